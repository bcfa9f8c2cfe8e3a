/** What a node does with the records of migrations whose statements a purge has erased. */
import { expect, test } from "vitest";
import {
  parseRecord,
  statementStep,
} from "../../../../../../runtime/engine/store/migration/conversion/conversions.ts";
import { erasedStep } from "../../../../../../runtime/engine/store/migration/conversion/erased-steps.ts";
import { remainderOf } from "../../../../../../runtime/engine/store/migration/conversion/late-writes.ts";

const table = "CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER, w INTEGER)";
const scale = (column: string) =>
  statementStep(table, `UPDATE t SET ${column} = ${column} * ?`, [100]);

test("CT48: a statement is not repeated if an erased one of a concurrent migration may have been the same", () => {
  const record = { steps: [erasedStep(scale("v"))], held: {}, recent: {}, region: "", wrote: null };
  const stored = parseRecord(JSON.stringify(record))?.steps ?? [];
  const listed = { kind: "computed", table, columns: ["v"], isErased: true };
  expect(stored).toEqual([listed]);
  const done = new Set(stored.map((step) => JSON.stringify(step)));
  expect(remainderOf(scale("v"), done)).toEqual(listed);
  expect(remainderOf(erasedStep(scale("v")), done)).toEqual(listed);
  expect(remainderOf(scale("w"), done)).toEqual(scale("w"));
});
