/** Examines a column's stored values, to decide whether its definition can change without rewriting the table. */
import type { ColumnSchema } from "../../../../core/crdt/schema.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { nameInSql, takeApart } from "../../../../core/schema/schema-text.ts";
import { sequenceColumns, sequencesOf } from "../../../../core/schema/sequences.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { type ClockCell, isUnwritten } from "../clocks/clock-cell.ts";
import { commonOffset } from "../log/generation-names.ts";
import type { ClockTable } from "../clocks/clock-ranges.ts";
import { hasNoKeyedClockSql, hasRowids, rowidName } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/**
 * Whether some row's clock (the record of which versions wrote its cells) passes `test`. Spans, the clocks that a range of rows
 * shares, are not searched. @param also a further SQL condition on the clock table's row `k`
 */
export function hasClock(
  db: Db,
  { clock }: ClockTable,
  test: (cell: ClockCell) => boolean,
  also = "1",
): boolean {
  db.function("patina_test", (cell) => Number(test(cell as ClockCell)));
  // Many rows share a clock, and a call costs more than DISTINCT. The LIMIT keeps SQLite from moving the call inside.
  return [
    `SELECT 1 FROM (SELECT DISTINCT c FROM ${clock} LIMIT -1) WHERE patina_test(c)`,
    `SELECT 1 FROM ${clock} AS k WHERE patina_test(c) AND ${also}`,
  ].every((sql) => db.prepare(sql).get() !== undefined);
}

/**
 * Whether some live row has no value of its own in the column, and so would follow a change of the default. Reads clocks rather
 * than rows, so all buffered clocks must be flushed first.
 */
export function hasUnwritten(db: Db, plan: TablePlan, column: ColumnSchema): boolean {
  const i = plan.rules.dataColumns.indexOf(column);
  if (i < 0) return false;
  const lacks = (cell: ClockCell): boolean => isUnwritten(plan, cell, i);
  if (hasClock(db, plan, lacks)) return true;
  const isOlder = `BETWEEN 1 AND ${plan.since[i]}`;
  const rowids = hasRowids(db, plan.schema) ? plan.rowids : null;
  if (rowids === null && !plan.byInteger) return false;
  // Look for a span written before the column was added. Skip rows that are deleted, or whose own clock overrides the span.
  const counts = (at: string) =>
    rowids === null
      ? "1"
      : `EXISTS (SELECT 1 FROM ${plan.table} AS t WHERE t.${rowidName} = ${at} AND ${hasNoKeyedClockSql(plan)})`;
  if (rowids !== null && hasClock(db, rowids, lacks, counts("k.k0"))) return true;
  const { clock } = rowids ?? plan;
  const inOpenSpans = `WITH RECURSIVE r (at, last, c, step) AS (
    SELECT first, last, c, step FROM patina_span
    WHERE n = ${plan.n} AND min(c % ${commonOffset}, (c + step * (last - first)) % ${commonOffset}) ${isOlder}
      AND (SELECT count(*) FROM ${clock} WHERE k0 BETWEEN first AND last) <= last - first
    UNION ALL SELECT at + 1, last, c + step, step FROM r WHERE at < last) SELECT * FROM r`;
  const isOpen = `s.c % ${commonOffset} ${isOlder} AND s.at NOT IN (SELECT k0 FROM ${clock}) AND ${counts("s.at")}`;
  return db.prepare(`SELECT 1 FROM (${inOpenSpans}) AS s WHERE ${isOpen}`).get() !== undefined;
}

/** Whether the column becomes NOT NULL although some row of the table has NULL in it. */
export function losesNulls(
  db: Db,
  { table }: TablePlan,
  from: ColumnSchema,
  to: ColumnSchema,
): boolean {
  if (from.notNull || !to.notNull) return false;
  return (
    db.prepare(`SELECT 1 FROM ${table} WHERE ${quoteName(from.name)} IS NULL`).get() !== undefined
  );
}

/**
 * How many rows read as `column.defaultValue`. SQLite does not store an added column in the records that it has, so if
 * a new default changes this number, some record relied on the old one.
 */
export function countDefaults(db: Db, { table }: TablePlan, column: ColumnSchema): number {
  const name = quoteName(column.name);
  const isSame = `typeof(${name}) = typeof(:value) AND ${name} IS :value COLLATE BINARY`;
  const count = db.prepare(`SELECT count(*) FROM ${table} NOT INDEXED WHERE ${isSame}`).pluck();
  return count.get({ value: toSqlExact(column.defaultValue) }) as number;
}

export function hasRows(db: Db, table: string): boolean {
  return db.prepare(`SELECT 1 FROM ${quoteName(table)}`).get() !== undefined;
}

/**
 * Why a table cannot get the definition `next`: its rows would have no number in a new serial column. A schema change cannot take
 * numbers, since the sequence does not exist before it. Null if there is no such column, or no row.
 */
export function whyUnnumbered(
  db: Db,
  stored: Pick<SchemaObject, "name" | "sql">,
  next: SchemaObject,
): string | null {
  const known = new Set(takeApart(stored.sql).parts.map(({ column, was }) => was ?? column));
  const { parts } = takeApart(next.sql);
  const added = parts.flatMap(({ column, was }) => (known.has(was ?? column) ? [] : column));
  const serials = sequenceColumns(sequencesOf([next]), next.name);
  const serial = serials.find(({ name }) => added.includes(name));
  if (serial === undefined || !hasRows(db, stored.name)) return null;
  const update = `UPDATE ${nameInSql(next.name)} SET ${nameInSql(serial.name)} = nextval(${quoteText(serial.sequence.name)})`;
  const steps = next.local
    ? ""
    : `, or add it as INTEGER, change its type with patina schema apply --allow-destructive, and run ${update}`;
  return `existing rows would have no number in the new serial column ${serial.name}; add it with ALTER TABLE in PostgreSQL's dialect${steps}`;
}
