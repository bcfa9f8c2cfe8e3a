import { expect, test } from "vitest";
import { atLeastText, rangeText, shareText } from "../../../../../runtime/lab/plot/figure-text.ts";

test("a range whose ends round to the same figure is one figure", () => {
  expect(rangeText(1.999, 2.001, 2)).toBe("2.00");
  expect(rangeText(1.51, 1.59, 2)).toBe("1.51 to 1.59");
});

test("only a complete share reads as 100 % or as all", () => {
  expect([1, 0.99999, 0.57].map((share) => shareText(share, 1))).toEqual([
    "100 %",
    "99.9 %",
    "57.0 %",
  ]);
  expect([1, 0.99999].map(atLeastText)).toEqual(["all", "at least 99.9 % of the"]);
});
