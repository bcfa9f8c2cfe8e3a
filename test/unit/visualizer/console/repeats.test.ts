import { expect, test } from "vitest";
import { Repeats } from "../../../../visualizer/console/sql/repeats.ts";

test("a write runs once for a double click or a held key, and again after a pause", () => {
  const repeats = new Repeats();
  expect(repeats.isRepeat("a", 0)).toBe(false);
  repeats.wrote("a", 20);
  expect(repeats.isRepeat("b", 100)).toBe(false);
  for (let ms = 600; ms <= 3000; ms += 30) expect(repeats.isRepeat("a", ms)).toBe(true);
  expect(repeats.isRepeat("a", 4000)).toBe(false);
});
