import { expect, test } from "vitest";
import {
  type PageFacts,
  rangeText,
  reconciled,
} from "../../../../visualizer/console/tables/row-count.ts";

const only = { rows: 40, isFirst: true, isLast: true };
const first = { rows: 100, isFirst: true, isLast: false };
const middle = { rows: 100, isFirst: false, isLast: false };
const last = { rows: 50, isFirst: false, isLast: true };

test.each<[string, number | null, number | null, PageFacts, number | null, string]>([
  ["a single page needs no count", 0, 0, only, 40, "1–40"],
  ["a count from before an import is not shown", 0, 0, first, null, "1–100"],
  ["nor is one from before a delete", 900, 200, last, null, ""],
  ["a count that fits is shown", 2500, 1000, middle, 2500, "1,001–1,100"],
  ["a new page keeps the total until its place is known", 250, null, last, 250, ""],
])("%s", (_, total, before, page, shown, range) => {
  const counts = reconciled({ total, before }, page);
  expect([counts.total, rangeText(counts, page)]).toEqual([shown, range]);
});
