/** The changes that make one list of rows another are true, in their order, and as few as can be. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ResultList, type ResultChange } from "../../../../../runtime/client/wire/result-list.ts";
import type { LiveRow } from "../../../../../runtime/client/wire/live-row.ts";
import { deep } from "../../../../depth.ts";

/** What somebody has who follows. */
function apply(rows: readonly LiveRow[], changes: readonly ResultChange[]): LiveRow[] {
  const list = [...rows];
  for (const { type, row, cells, place } of changes) {
    const at = list.findIndex((one) => one.row === row);
    expect(at < 0, `${type} of row ${row}`).toBe(type === "insert");
    if (type === "delete") expect([place, list[at]?.cells]).toEqual([at, cells]);
    if (at >= 0) list.splice(at, 1);
    if (type !== "delete") list.splice(place ?? list.length, 0, { row, cells });
  }
  return list;
}

const cell = fc.oneof(fc.constantFrom("null", "1", "2", "3.5", "[1,2]", "[]", '"a"', '"a,\\"]b"'));
const row = fc.array(cell, { minLength: 3, maxLength: 3 }).map((cells) => `[${cells.join(",")}]`);

describe("a list of rows", () => {
  test("LQ01: becomes the next one through the reported changes, including positions", () => {
    const lists = fc.array(fc.array(row, { maxLength: 9 }), { minLength: 2, maxLength: 5 });
    fc.assert(
      fc.property(lists, fc.boolean(), (runs, ordered) => {
        const list = new ResultList();
        let followed: LiveRow[] = [];
        for (const fresh of runs) {
          const changes = list.replace(fresh, ordered);
          if (ordered) followed = apply(followed, changes);
          else {
            const rows = new Map(followed.map(({ row, cells }) => [row, cells]));
            for (const { type, row, cells } of changes) {
              expect(rows.has(row)).toBe(type !== "insert");
              if (type === "delete") rows.delete(row);
              else rows.set(row, cells);
            }
            expect(rows.size).toBe(fresh.length);
            followed = fresh.map((_, i) => {
              const { row } = list.rows[i] as LiveRow;
              return { row, cells: rows.get(row) as string };
            });
          }
          expect(followed.map(({ cells }) => cells)).toEqual(fresh);
          expect(followed).toEqual(list.rows);
        }
      }),
      { numRuns: deep(700) },
    );
  });

  const told = (before: readonly string[], now: readonly string[], ordered = false) => {
    const list = new ResultList();
    list.replace(before, ordered);
    return list.replace(now, ordered).map(({ type, row, place }) => [type, row, place]);
  };

  test("LQ01: only what moves is moved", () => {
    const rows = ["[1]", "[2]", "[3]", "[4]", "[5]"];
    expect(told(rows, ["[5]", "[1]", "[2]", "[3]", "[4]"], true)).toEqual([["update", 5, 0]]);
    expect(told(rows, ["[2]", "[3]", "[1]", "[5]"], true)).toEqual([
      ["delete", 4, 3],
      ["update", 1, 2],
    ]);
  });

  test("LQ02: a row that has changed is reported as an update if it can be recognized", () => {
    expect(told(["[0]"], ["[1]"])).toEqual([["update", 1, null]]);
    expect(told(['["a",1,2]', '["b",1,3]'], ['["a",1,3]', '["c",1,3]'])).toEqual([
      ["delete", 2, null],
      ["update", 1, null],
      ["insert", 3, null],
    ]);
    // The first column is no key here, the first two are.
    expect(told(['["a",1,2]', '["a",2,3]'], ['["a",1,5]', '["a",2,3]'])).toEqual([
      ["update", 1, null],
    ]);
    expect(told(["[1,2]", "[1,3]"], ["[1,2]", "[1,4]"])).toEqual([
      ["delete", 2, null],
      ["insert", 3, null],
    ]);
  });
});
