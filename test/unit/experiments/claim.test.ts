import { expect, test } from "vitest";
import {
  above,
  atLeast,
  atMost,
  below,
  exactly,
  inPaper,
  predicted,
  target,
  withinFactor,
  withinPercent,
} from "../../../experiments/framework/bounds.ts";
import { allOf, claim } from "../../../experiments/framework/claim.ts";
import { milliseconds, percent, whole } from "../../../experiments/framework/units.ts";

test.each([
  [150, "150 ms (within a factor of 2 of 98 ms)", withinFactor(2, 98), true],
  [2025, "2,025 ms (more than a factor of 2 from 98 ms)", withinFactor(2, 98), false],
  [48, "48 ms (more than a factor of 2 from 98 ms)", withinFactor(2, 98), false],
  [9, "9 ms (agrees with the paper: within 10 % of 10 ms)", inPaper(withinPercent(10, 10)), true],
  [
    8,
    "8 ms (differs from the paper: more than 10 % from 10 ms)",
    inPaper(withinPercent(10, 10)),
    false,
  ],
  [5, "5 ms (target met: at most 5 ms)", target(atMost(5)), true],
  [4, "4 ms (target missed: less than 5 ms)", target(atLeast(5)), false],
  [5, "5 ms (against the prediction: not less than 5 ms)", predicted(below(5)), false],
  [6, "6 ms (as predicted: more than SWIM's 5 ms)", predicted(above(5, "SWIM's {}")), true],
  [[1, 7, 3], "1 to 7 ms (some are more than 5 ms)", atMost(5), false],
])("%j reads %s", (measured, words, bound, holds) => {
  expect(claim("It takes {}", measured, milliseconds, bound)).toEqual({
    text: `It takes ${words}.`,
    holds,
  });
});

test("rounding never contradicts the verdict", () => {
  expect(claim("{}", 2.004, whole, atMost(2)).text).toBe("2.004 (more than 2).");
  expect(claim("{}", 0.99999, percent, exactly(1)).text).toBe("99.999 % (not 100 %).");
});

test.each([
  [[], 1],
  [[1, NaN], 1],
  [1, NaN],
])("%o against %d is not confirmed", (measured, most) => {
  expect(claim("It has {}", measured, whole, atMost(most))).toEqual({
    text: "It has … (not measured).",
    holds: false,
  });
});

test("a mark for several claims holds only if each does", () => {
  const of = (value: number) => claim("{}", value, whole, atMost(1));
  expect(allOf(of(0), of(1)).holds).toBe(true);
  expect(allOf(of(1), of(2))).toEqual({ text: "1 (at most 1). 2 (more than 1).", holds: false });
});
