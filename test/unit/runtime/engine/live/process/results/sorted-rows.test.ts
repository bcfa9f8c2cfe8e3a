import fc from "fast-check";
import { expect, test } from "vitest";
import { SortedRows } from "../../../../../../../runtime/engine/live/process/results/sorted-rows.ts";

const rowOf = (row: number, cells = "") => ({ row, cells });
const number = fc.integer({ min: 0, max: 20 });

test("LQ01: rows in chunks have the order and the positions of a plain list", () => {
  const steps = fc.array(fc.tuple(number, fc.boolean()), { maxLength: 60, size: "max" });
  fc.assert(
    fc.property(fc.uniqueArray(number), steps, (first, edits) => {
      const list = first.toSorted((a, b) => a - b).map((row) => rowOf(row));
      const sorted = new SortedRows(list, 2);
      for (const [row, removes] of edits) {
        const isBefore = (other: { row: number }) => other.row < row;
        const position = list.filter(isBefore).length;
        if (list[position]?.row !== row) {
          expect(sorted.insert(isBefore, rowOf(row))).toBe(position);
          list.splice(position, 0, rowOf(row));
        } else if (removes) {
          expect(sorted.remove(isBefore)).toBe(position);
          list.splice(position, 1);
        } else {
          list[position] = rowOf(row, "changed");
          expect(sorted.set(isBefore, rowOf(row, "changed"))).toBe(position);
          expect(sorted.get(isBefore)).toEqual(list[position]);
        }
      }
      expect([sorted.all(), sorted.size]).toEqual([list, list.length]);
    }),
  );
});
