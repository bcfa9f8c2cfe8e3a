/**
 * Stores the clocks of live rows (the records of which version wrote each cell) by rowid, in tables whose key is not the rowid. A
 * rowid takes three bytes where a key takes twenty, and rows inserted together have consecutive rowids, so they share one span (a
 * clock for a range). `patina_clock_TABLE` then holds the tombstones, which have no rowid, and the clocks of rows inserted or
 * changed by a merge. An entry there overrides the one under the row's rowid. Every insert gives the row a clock, by key or by
 * rowid, so a stale entry from an earlier row with the same rowid is never mistaken for its clock.
 *
 * A row's rowid never changes. An UPDATE that sets one is refused. VACUUM renumbers only tables without any index, though its
 * documentation promises less: it copies indexes unchanged, and they point to rowids. A table whose key is not the rowid always
 * has an index.
 */
import { rowidNames } from "../../../base/sqlite/table-info.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Affinity, TableSchema } from "../../../../core/crdt/schema.ts";
import { rangeClockSql, type ClockTable } from "../clocks/clock-ranges.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { TablePlan } from "./table-plan.ts";
import { mark } from "../../../base/process/marks.ts";

export const rowidName = "_rowid_";

/** Larger rowids are not safe as JavaScript numbers; the clocks of such rows are stored by key. */
const maxRowid = 2 ** 52;

/** Converts a rowid returned by SQLite; 0 if no clock can be stored under it. */
export function rowidOf(told: unknown): number {
  const rowid = Number(told);
  return rowid >= 1 && rowid <= maxRowid ? rowid : 0;
}

export class RowidPlace implements ClockTable {
  readonly #plan: TablePlan;
  readonly n: number;
  readonly table: string;
  readonly clock: string;
  readonly clockKeys: readonly string[] = ["k0"];
  readonly keyAffinities: readonly Affinity[] = ["integer"];
  readonly byInteger = true;

  constructor(plan: TablePlan) {
    this.#plan = plan;
    this.n = plan.n;
    this.table = quoteName(plan.schema.name);
    this.clock = quoteName(rowidClockNameOf(plan.schema.name));
  }

  sql(name: string, make: () => string): string {
    return this.#plan.sql(`rowids: ${name}`, make);
  }
}

export function rowidClockNameOf(table: string): string {
  return `patina_rowid_${table}`;
}

export function rowidClockTableSql(table: string): string {
  return `CREATE TABLE ${quoteName(rowidClockNameOf(table))} (k0 INTEGER PRIMARY KEY, c INTEGER)`;
}

/** Whether the table's clocks can be stored by rowid. @param columns names of all columns, generated ones included. */
export function mayHaveRowids(schema: TableSchema, columns: readonly string[]): boolean {
  if (schema.rowidKey || schema.withoutRowid) return false;
  return !columns.some((name) => rowidNames.includes(foldCase(name)));
}

export function hasRowids(db: Db, { name }: TableSchema): boolean {
  return isTable(db, rowidClockNameOf(name));
}

/** Looks the table up by name instead of scanning `sqlite_schema`, which may have thousands of rows. */
export function isTable(db: Db, name: string): boolean {
  return db.prepare("SELECT 1 FROM pragma_table_info(?) LIMIT 1").get(name) !== undefined;
}

/** An SQL expression: the clock stored under the rowid of row `t`, or NULL. */
export function rowidClockSql({ rowids }: TablePlan): string {
  const place = rowids as ClockTable;
  const rowid = `t.${rowidName}`;
  return `ifnull((SELECT c FROM ${place.clock} WHERE k0 = ${rowid}), ${rangeClockSql(place, rowid)})`;
}

/** An SQL condition: no clock is stored under the key of row `t`. */
export function hasNoKeyedClockSql({ clock, clockKeys, keyNames }: TablePlan): string {
  const same = clockKeys.map((k, i) => `${k} = t.${keyNames[i]}`).join(" AND ");
  return `NOT EXISTS (SELECT 1 FROM ${clock} WHERE ${same})`;
}

/** Deleting rows leaves their spans as they are. This removes those that cover no row any more. */
export function dropEmptySpans(db: Db, { n, table }: TablePlan): void {
  const rows = `SELECT 1 FROM ${table} AS t WHERE t.${rowidName} BETWEEN s.first AND s.last`;
  const drop = db.prepare(`DELETE FROM patina_span AS s WHERE n = ? AND NOT EXISTS (${rows})`);
  if (drop.run(n).changes > 0) mark("purge: empty span dropped");
}

/** Statements that move all clocks from rowids to keys. All buffered clocks must be flushed first. */
export function leaveRowidsSql(plan: TablePlan): string[] {
  const keys = plan.keyNames.map((name) => `t.${name}`).join(", ");
  return [
    `INSERT INTO ${plan.clock} SELECT ${keys}, ${rowidClockSql(plan)} FROM ${plan.table} AS t WHERE ${hasNoKeyedClockSql(plan)}`,
    `DELETE FROM patina_span WHERE n = ${plan.n}`,
  ];
}
