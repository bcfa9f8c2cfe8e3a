/**
 * Rows older than a column have no value of their own and show its default. Before that default changes, they get it as
 * their value: a backfill. It changes nothing that a client sees and loses to any write, so a large table is filled in
 * slices, between other transactions. The definition can then change in place.
 */
import { normalise } from "../../../../core/crdt/affinity.ts";
import { keyBytes } from "../../../../core/crdt/key.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { valuesEqual } from "../../../../core/crdt/value.ts";
import type { Engine } from "../database/engine.ts";
import { KeyRange } from "../merge/key-range.ts";
import { hasUnwritten } from "../schema/column-contents.ts";
import { withConstants } from "../schema/expression-defaults.ts";
import { type CopyWriter, copiedCell, intoGenerations } from "./copy-writer.ts";

/** What is left to fill in one table. The table and the columns are given by their ids. */
export interface Backfill {
  readonly table: string;
  readonly columns: readonly string[];
  /** The text of the key to continue at. */
  readonly from: string;
}

/** Whether rows keep the old default. They do not keep a NULL that is no longer allowed: users expect the new one then. */
export function keptDefault({ defaultValue }: ColumnSchema, after: ColumnSchema): boolean {
  if (defaultValue === null && after.notNull) return false;
  return !valuesEqual(normalise(defaultValue, after.affinity), after.defaultValue);
}

/**
 * What must be filled before a table gets this definition; null if nothing.
 * @param isUndo rows that lost a NULL get it back
 */
export function backfillFor(engine: Engine, table: TableSchema, isUndo = false): Backfill | null {
  const plan = engine.byId.get(idOf(table));
  if (plan === undefined) return null;
  const next = new Map(withConstants(table).columns.map((column) => [idOf(column), column]));
  const columns = plan.rules.dataColumns.filter((before) => {
    const after = next.get(idOf(before));
    if (after === undefined || !keptDefault(before, after)) return false;
    if (isUndo && before.notNull && after.defaultValue === null) return false;
    engine.flushNow();
    return hasUnwritten(engine.db, plan, before);
  });
  return columns.length === 0 ? null : { table: plan.id, columns: columns.map(idOf), from: "" };
}

/** Fills about `maxRows` rows. @returns what is left, or null */
export function backfill(
  engine: Engine,
  writer: CopyWriter,
  work: Backfill,
  maxRows = Infinity,
): Backfill | null {
  // Another change may have dropped the table or a column since the last slice.
  const plan = engine.byId.get(work.table);
  if (plan === undefined) return null;
  const defaults = plan.rules.dataColumns.flatMap((column, at) => {
    const cell = copiedCell(column, column.defaultValue);
    return work.columns.includes(cell.column) ? [{ at, cell }] : [];
  });
  engine.flushNow();
  let count = 0;
  for (const rows of new KeyRange(engine, plan, keyBytes(work.from), keyBytes("")).batches(false)) {
    const changes = rows.flatMap((row) => {
      const cells = defaults.filter(({ at }) => row.origins[at] === null).map(({ cell }) => cell);
      return intoGenerations({ table: plan.id, key: row.key, cells }, generationsOf(row));
    });
    writer.copy(plan.schema, changes);
    count += rows.length;
    if (count >= maxRows) return { ...work, from: rows.at(-1)?.keyText ?? "" };
  }
  return null;
}
