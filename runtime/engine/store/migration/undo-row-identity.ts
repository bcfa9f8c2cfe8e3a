/**
 * Ties the saved values of a dropped column (`schema-undo.ts`) to the rows they came from. The key is not enough, since the row
 * may be deleted and another inserted with it. A generation (a row from its insert to its delete) is normally named after its
 * insert. It owns the saved value if this node held that insert when it saved the values, or if an undo has restored the table
 * since. Rows of earlier releases have no such name and share the "common slot", so each saved row also stores its causal length,
 * which rises with each insert and delete.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { generationsOf, slotOf } from "../../../../core/crdt/slots.ts";
import type { SchemaStep } from "../../../../core/schema/schema-history.ts";
import { includesInsert, isRestored, type Versions } from "../../../../core/schema/schema-undo.ts";
import { type ClockCell, wasReinserted } from "../clocks/clock-cell.ts";
import { hasClock } from "../schema/column-contents.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import { readRows } from "./copy-writer.ts";
import { thresholds } from "../../../base/process/thresholds.ts";

export const generationColumn = "patina_life";

/** A table of saved values. */
export interface Saved {
  readonly copy: string;
  /** The saved table's key columns, in the order of the primary key. */
  readonly keys: readonly string[];
  /** The table that has the rows now. */
  readonly plan: TablePlan;
  /** The last version of each actor that this node held when it saved them. */
  readonly heads: Versions;
}

/** This node's version vector, for `Saved.heads`. It is empty unless the file has named generations. */
export function headsOf({ actors, origins }: Engine): Versions {
  const logs = origins.names.hasAny ? [...actors.logs].filter(({ head }) => head > 0) : [];
  return Object.fromEntries(logs.map(({ actor, head }) => [actor, head]));
}

/** The living generations that had a saved value. @param length the saved row's `generationColumn` */
export function generationsThatHad(
  row: Row,
  length: number,
  heads: Versions,
  steps: readonly SchemaStep[],
): Row[] {
  return generationsOf(row).filter((generation) =>
    generation.inserter === undefined
      ? generation.causalLength === length
      : includesInsert(heads, generation) || isRestored(steps, generation),
  );
}

interface SavedRow {
  readonly rowid: bigint;
  readonly values: Value[];
}

export function* savedRows(
  db: Db,
  copy: string,
  columns: readonly string[],
): Generator<SavedRow[]> {
  const list = ["_rowid_", ...columns.map(quoteName)].join(", ");
  const select = db
    .prepare(
      `SELECT ${list} FROM ${copy} WHERE _rowid_ > ? ORDER BY _rowid_ LIMIT ${thresholds.scanRows}`,
    )
    .raw()
    .safeIntegers();
  for (let after = 0n; ; ) {
    const rows = select.all(after) as [bigint, ...unknown[]][];
    const last = rows.at(-1);
    if (last === undefined) return;
    [after] = last;
    yield rows.map(([rowid, ...values]) => ({ rowid, values: values.map(fromSqlExact) }));
  }
}

/** Records the current causal lengths. Call inside a transaction, like all functions below. */
export function saveCausalLengths(engine: Engine, saved: Saved): void {
  const { plan } = saved;
  engine.flush();
  // The column's default is right for all rows that were never inserted a second time.
  const isLater = (cell: ClockCell): boolean => wasReinserted(plan, cell);
  if (![plan, plan.rowids].some((one) => one !== null && hasClock(engine.db, one, isLater))) return;
  const set = engine.db.prepare(
    `UPDATE ${saved.copy} SET ${generationColumn} = ? WHERE _rowid_ = ?`,
  );
  for (const { rowid, generation } of changedRows(engine, saved, [])) set.run(generation, rowid);
}

/**
 * Deletes the saved values of rows that are gone, and sets the causal length of the rest to 1. Call before the table is dropped:
 * an undo gives all its rows new generations, and on a node of 0.6.0 these are unnamed and have the causal length 1.
 */
export function resetCausalLengths(
  engine: Engine,
  saved: Saved,
  steps: readonly SchemaStep[],
): void {
  const remove = engine.db.prepare(`DELETE FROM ${saved.copy} WHERE _rowid_ = ?`);
  for (const { rowid } of changedRows(engine, saved, steps)) remove.run(rowid);
  engine.db.exec(`UPDATE ${saved.copy} SET ${generationColumn} = 1 WHERE ${generationColumn} <> 1`);
}

/** Deletes the saved values of deleted rows. Call before a purge, after which a new row can reuse the old causal length. */
export function discardDeleted({ db }: Engine, { copy, keys, plan }: Saved): void {
  if (plan.dead === 0) return;
  const isSameKey = plan.rules.keyColumns
    .map(({ name }, i) => `here.${quoteName(name)} = ${copy}.${quoteName(keys[i] as string)}`)
    .join(" AND ");
  const isMissing = [plan.schema.name, asideNameOf(plan.schema.name)]
    .filter((table) => isTable(db, table))
    .map((table) => `NOT EXISTS (SELECT 1 FROM ${quoteName(table)} AS here WHERE ${isSameKey})`);
  db.exec(`DELETE FROM ${copy} WHERE ${isMissing.join(" AND ")}`);
}

/** The saved rows whose generation is not the one in the table. */
function* changedRows(
  engine: Engine,
  { copy, keys, plan, heads }: Saved,
  steps: readonly SchemaStep[],
): Generator<{ readonly rowid: bigint; readonly generation: number }> {
  engine.flush();
  for (const batch of savedRows(engine.db, copy, [generationColumn, ...keys])) {
    const rows = readRows(
      engine,
      plan,
      batch.map(({ values }) => values.slice(1)),
    );
    for (const [i, row] of rows.entries()) {
      const { rowid, values } = batch[i] as SavedRow;
      if (generationsThatHad(row, Number(values[0]), heads, steps).length > 0) continue;
      yield { rowid, generation: slotOf(row, undefined)?.causalLength ?? 0 };
    }
  }
}
