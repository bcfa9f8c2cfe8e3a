/**
 * Normalises values that an earlier release stored but that a write now refuses or changes: counters that are not
 * integers, and keys stored as a REAL here but as the equal INTEGER on peers. When such a file is opened, they get the
 * form they have on peers.
 */
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { countOf, isCount } from "../../../../core/crdt/policies.ts";
import { addRow, counterBase, setCell } from "../../../../core/crdt/row.ts";
import { StateSum } from "../../../../core/crdt/state-hash.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Engine } from "../database/engine.ts";
import { allRows } from "./key-range.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import { RowBatch } from "./row-batch.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";

export function normaliseStored(engine: Engine): void {
  if (engine.normalised) return;
  engine.inFlushedTransaction(() => {
    engine.flush();
    for (const plan of engine.plans.values()) {
      // Normalise the keys first, while no clocks are buffered.
      if (!plan.schema.rowidKey) normaliseKeys(engine, plan);
      if (plan.rules.hasCounters) normaliseCounters(engine, plan);
    }
    engine.settle();
    engine.normalised = true;
  });
}

function normaliseCounters(engine: Engine, plan: TablePlan): void {
  const { rules } = plan;
  const counters = rules.policies.flatMap((policy, i) => (policy === "counter" ? [i] : []));
  const keys = keysWithBadCounters(engine, plan, counters);
  if (keys.length === 0) return;
  const texts = keys.map((key) => encodeKeyText(key));
  const set = new RowBatch(engine, plan);
  set.load(keys, texts);
  keys.forEach((key, at) => {
    const row = set.row(key, texts[at] as string);
    for (const i of counters) {
      const value = countOf(counterBase(row, i));
      const origin = row.origins[i] as LogOrigin | null;
      if (origin !== null && row.slots === null) setCell(rules, row, i, value, origin, plan.sum);
    }
    set.changed(key, texts[at] as string);
  });
  set.flush();
}

/** Keys of rows with a non-integer counter, or a counter that had a non-integer base before an increment. */
function keysWithBadCounters(
  engine: Engine,
  plan: TablePlan,
  counters: readonly number[],
): (readonly Value[])[] {
  const { keyNames, dataNames } = plan;
  const odd = counters.map((i) => `typeof(${dataNames[i]}) <> 'integer'`).join(" OR ");
  const { table, aside } = engine.rows(plan);
  const keys: (readonly Value[])[] = [];
  for (const name of [table.name, ...(aside === null ? [] : [aside.name])]) {
    const found = engine.db.prepare(`SELECT ${keyNames.join(", ")} FROM ${name} WHERE ${odd}`);
    const rows = found.raw().safeIntegers().all() as unknown[][];
    for (const row of rows) keys.push(row.map(fromSqlExact));
  }
  for (const found of allRows(engine, plan, false)) {
    for (const { key, counters: held } of found) {
      if (held?.some((counter) => counter !== null && !isCount(counter.base)) === true)
        keys.push(key);
    }
  }
  return keys;
}

/** Converts REAL keys to the equal INTEGER. Of these, only the smallest (-2^63) enters the digest in its stored form. */
function normaliseKeys(engine: Engine, plan: TablePlan): void {
  const { table, aside } = engine.rows(plan);
  const limit = "9223372036854775808.0";
  let changes = 0;
  plan.keyAffinities.forEach((affinity, i) => {
    if (affinity === "real" || affinity === "text") return;
    const inTable = [table.name, ...(aside === null ? [] : [aside.name])];
    const places = inTable.map((name) => [name, plan.keyNames[i] as string] as const);
    for (const [name, column] of [...places, [plan.clock, plan.clockKeys[i] as string] as const]) {
      const whole = `${column} >= -${limit} AND ${column} < ${limit} AND ${column} = CAST(${column} AS INTEGER)`;
      changes += engine.db
        .prepare(
          `UPDATE ${name} SET ${column} = CAST(${column} AS INTEGER) WHERE typeof(${column}) = 'real' AND ${whole}`,
        )
        .run().changes;
    }
  });
  if (changes > 0) recomputeDigest(engine, plan);
}

function recomputeDigest(engine: Engine, plan: TablePlan): void {
  const sum = new StateSum();
  for (const rows of allRows(engine, plan, true)) {
    for (const row of rows) if (row.alive) addRow(plan.rules, row, sum);
  }
  plan.sum.a = sum.a;
  plan.sum.b = sum.b;
}
