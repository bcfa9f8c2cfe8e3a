/** Reconstructs a row that a local transaction touched as it was before, with its merge metadata. */
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { netChange } from "../../../../core/crdt/net-change.ts";
import { Row } from "../../../../core/crdt/row.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { VersionName } from "../../../../core/wire/changes.ts";
import { inTable } from "../clocks/clock-blob.ts";
import { type ClockCell, takeValues, unpackCell } from "../clocks/clock-cell.ts";
import type { Engine } from "../database/engine.ts";
import { applyPolicies, checkCounts } from "./normalise-row.ts";
import type { RowChange } from "../capture/row-changes.ts";
import { describeKey } from "../tables/row-table.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** The row as it was before the transaction. @throws InconsistencyError when table and clock contradict each other. */
export function rowBefore(
  engine: Engine,
  plan: TablePlan,
  pending: RowChange,
  cell: ClockCell | null,
): Row {
  const row = new Row(plan.rules, pending.keyText, pending.key);
  if (cell !== null) unpackCell(plan, cell, row, engine.origins);
  if (row.alive !== pending.aliveBefore) {
    const what = `row ${describeKey(pending.key)} of ${plan.table}`;
    throw new InconsistencyError(`${what} does not match its clock`);
  }
  if (!row.alive) return row;
  takeValues(row, row.values.includes(inTable) ? allBefore(engine, plan, pending) : pending.before);
  if ((plan.rules.hasCounters || row.slots !== null) && pending.alive && !pending.born) {
    // Counters, and the values of several generations, come from the clock, even if the transaction did not capture them.
    pending.values = row.values.map((value, i) => {
      const told = pending.values[i];
      return told === undefined ? value : told;
    });
  }
  return row;
}

/** A column that the transaction did not capture is unchanged in the table. */
function allBefore(engine: Engine, plan: TablePlan, { key, before, alive }: RowChange): Value[] {
  const now = alive ? engine.rows(plan).read([key])[0]?.values : undefined;
  return plan.slots.map((_, i) => {
    const value = before[i] === undefined ? now?.[i] : before[i];
    assert(value !== undefined, "a deleted row's values are captured");
    return value;
  });
}

/**
 * The latest timestamp that the row's changes overwrite, or null.
 * @throws OpError for a value that a counter cannot count.
 */
export function overwrittenBy(
  engine: Engine,
  plan: TablePlan,
  pending: RowChange,
  cell: ClockCell | null,
  named: VersionName | null,
): Hlc | null {
  if (cell === null) return null;
  const row = rowBefore(engine, plan, pending, cell);
  // This runs before rows are validated, so counters must be checked here.
  if (plan.hasPolicies && pending.alive) checkCounts(plan, pending.values);
  if (plan.rules.joined.length > 0 && pending.alive) applyPolicies(plan, pending, cell);
  return netChange(plan.rules, row, pending, engine.actorOf(plan), named)?.overwrites ?? null;
}
