/**
 * Makes a table hold exactly what will be replicated, and refuses what cannot be replicated:
 * - text that is not UTF-8, or a value that a counter cannot count, fails the transaction;
 * - −0.0 in a column without affinity becomes 0.0;
 * - a REAL without a fraction becomes an INTEGER in a key column that would keep it as a REAL (`normaliseKey`);
 * - a write to a max or min column that does not beat a value written earlier is undone;
 * - a write to a column with a custom policy is joined with what the cell held.
 */
import { isUtf8 } from "node:buffer";
import { assert } from "../../../../core/base/assert.ts";
import { checkCount } from "../../../../core/crdt/op-values.ts";
import type { ColumnSchema } from "../../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { type ClockCell, isUnwritten } from "../clocks/clock-cell.ts";
import type { Engine } from "../database/engine.ts";
import type { RowChange } from "../capture/row-changes.ts";
import type { RowTable } from "../tables/row-table.ts";
import { notUtf8 } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { afterWrite } from "../../../../core/crdt/joined-cell.ts";

/** @param cell the row's clock before the transaction. @throws OpError */
export function normaliseRow(
  engine: Engine,
  plan: TablePlan,
  pending: RowChange,
  cell: ClockCell | null,
): void {
  const { values, key } = pending;
  const table = tableOf(engine, plan, pending);
  if (pending.born && isKeyReal(plan, key)) table.rewriteKey(key);
  const mended: number[] = [];
  for (let i = 0; i < values.length; i++) {
    const value = values[i];
    if (typeof value === "string") {
      if (value.includes("\ufffd")) checkText(table, plan, key, i);
    } else if (isBareZero(plan, i, value)) mended.push(i);
  }
  if (plan.hasPolicies) checkCounts(plan, values);
  if (plan.hasPolicies) mended.push(...applyPolicies(plan, pending, cell));
  if (mended.length > 0) table.update([{ key, values: pending.values }], [...new Set(mended)]);
}

/** The table that holds the row after the transaction: its own, or the aside table. */
function tableOf(engine: Engine, plan: TablePlan, { standsAside }: RowChange): RowTable {
  const { table, aside } = engine.rows(plan);
  return standsAside && aside !== null ? aside : table;
}

/**
 * Checks that text is valid UTF-8. U+FFFD may stand for invalid bytes, so this reads the raw bytes.
 * @throws OpError
 */
function checkText(table: RowTable, plan: TablePlan, key: readonly Value[], i: number): void {
  const bytes = table.bytesOf(key, i);
  assert(bytes !== null, "a written row exists");
  if (!isUtf8(bytes))
    throw notUtf8(`column ${plan.rules.dataColumns[i]?.name} of ${plan.schema.name}`);
}

/** @throws OpError */
export function checkCounts({ rules }: TablePlan, values: readonly (Value | undefined)[]): void {
  for (let i = 0; i < values.length; i++) {
    const value = values[i];
    if (value !== undefined) checkCount(rules, rules.dataColumns[i] as ColumnSchema, value);
  }
}

/** Applies the columns' merge policies to the written values. @returns the columns that this changes */
export function applyPolicies(
  plan: TablePlan,
  pending: RowChange,
  cell: ClockCell | null,
): number[] {
  const isUpdate = cell !== null && pending.aliveBefore && !pending.born;
  return plan.rules.dataColumns.flatMap((column, i) => {
    const written = pending.values[i];
    if (written === undefined) return [];
    const before = isUpdate ? (pending.before[i] ?? null) : null;
    if (column.customPolicy === undefined && (!isUpdate || isUnwritten(plan, cell, i))) return [];
    const earlier = (pending.replaced ?? []).filter(([at]) => at === i).map(([, value]) => value);
    const value = [...earlier, written].reduce(
      (held, next) => (valuesEqual(held, next) ? held : afterWrite(column, held, next)),
      before,
    );
    if (valuesEqual(value, written)) return [];
    pending.values = pending.values.with(i, value);
    return [i];
  });
}

const minInteger = -(2n ** 63n);

/** Whether a key column may hold a REAL that must become an INTEGER; see `normaliseKey`. */
function isKeyReal({ keyAffinities }: TablePlan, key: readonly Value[]): boolean {
  return key.some((value, i) => {
    if (typeof value !== "number" && typeof value !== "bigint") return false;
    return keyAffinities[i] === "blob" || value === minInteger;
  });
}

function isBareZero(plan: TablePlan, i: number, value: Value | undefined): boolean {
  if (typeof value !== "object" || value === null || plan.dataAffinities[i] !== "blob")
    return false;
  return !(value instanceof Uint8Array) && value.real === 0;
}
