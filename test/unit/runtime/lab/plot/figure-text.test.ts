import { expect, test } from "vitest";
import { rangeText } from "../../../../../runtime/lab/plot/figure-text.ts";

test("a range whose ends round to the same figure is one figure", () => {
  expect(rangeText(1.999, 2.001, 2)).toBe("2.00");
  expect(rangeText(1.51, 1.59, 2)).toBe("1.51 to 1.59");
});
