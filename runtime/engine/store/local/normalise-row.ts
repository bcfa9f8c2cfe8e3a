/**
 * Makes a table hold exactly what will be replicated, and refuses what cannot be replicated:
 * - text that is not UTF-8, or a value that a counter cannot count, fails the transaction;
 * - −0.0 in a column without affinity becomes 0.0;
 * - a REAL without a fraction becomes an INTEGER in a key column that would keep it as a REAL (`normaliseKey`);
 * - a write to a max or min column that does not beat a value written earlier is undone.
 */
import { isUtf8 } from "node:buffer";
import { assert } from "../../../../core/base/assert.ts";
import { checkCount } from "../../../../core/crdt/op-values.ts";
import { extremeOrder } from "../../../../core/crdt/policies.ts";
import { Row } from "../../../../core/crdt/row.ts";
import type { ColumnSchema } from "../../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { type ClockCell, unpackCell } from "../clocks/clock-cell.ts";
import type { Engine } from "../database/engine.ts";
import type { RowChange } from "../capture/row-changes.ts";
import type { RowTable } from "../tables/row-table.ts";
import { notUtf8 } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";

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
  const held = plan.hasPolicies ? heldExtremes(engine, plan, pending, cell) : null;
  if (mended.length === 0 && held === null) return;
  const shown = values.slice();
  for (const [i, value] of held ?? []) {
    shown[i] = value;
    if (!mended.includes(i)) mended.push(i);
  }
  table.update([{ key, values: shown }], mended);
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

/** The max and min columns whose old value wins, with that value; null if there are none. */
function heldExtremes(
  engine: Engine,
  plan: TablePlan,
  pending: RowChange,
  cell: ClockCell | null,
): Map<number, Value> | null {
  if (cell === null || !pending.aliveBefore || pending.born) return null;
  const row = new Row(plan.rules, pending.keyText, pending.key);
  unpackCell(plan, cell, row, engine.origins);
  let held: Map<number, Value> | null = null;
  for (let i = 0; i < pending.values.length; i++) {
    const policy = plan.rules.policies[i];
    const value = pending.values[i];
    const before = pending.before[i];
    if ((policy !== "max" && policy !== "min") || value === undefined || before === undefined)
      continue;
    if (row.origins[i] === null || valuesEqual(value, before)) continue;
    if (extremeOrder(policy, value, before) > 0) continue;
    held ??= new Map();
    held.set(i, before);
  }
  return held;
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
