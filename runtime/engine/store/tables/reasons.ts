/**
 * `patina_reason` records why SQLite rejected a merged row, which then *stands aside* (is kept outside its table). A row that
 * stands aside without an entry there lost a UNIQUE conflict.
 */
import { quoteText } from "../../../../core/sql/quoting.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { type TablePlan, whereKey } from "./table-plan.ts";

export const reasonTableSql =
  'CREATE TABLE IF NOT EXISTS patina_reason ("table" TEXT, "key" TEXT, why TEXT NOT NULL, PRIMARY KEY ("table", "key")) WITHOUT ROWID';

/** An SQL expression that names a row by its key. @param keys SQL of its key columns. */
export function rowNameSql(keys: readonly string[]): string {
  // quote() cuts text at its first NUL, so text is written as hex.
  return keys
    .map((key) => `CASE typeof(${key}) WHEN 'text' THEN hex(${key}) ELSE quote(${key}) END`)
    .join(" || ',' || ");
}

/** @param aside the quoted name of the aside table. @param key the key's SQL parameters. */
export function keepReason(
  statements: StatementCache,
  plan: TablePlan,
  aside: string,
  key: readonly SqlValue[],
  why: string,
): void {
  const sql = plan.sql("keep reason", () => {
    const name = rowNameSql(plan.keyNames);
    return `REPLACE INTO patina_reason SELECT ${quoteText(plan.schema.name)}, ${name}, ? FROM ${aside} WHERE ${whereKey(plan)}`;
  });
  statements.get(sql).run([why, ...key]);
}

/** Call before the row is removed from the aside table. */
export function dropReason(
  statements: StatementCache,
  plan: TablePlan,
  aside: string,
  key: readonly SqlValue[],
): void {
  const sql = plan.sql("drop reason", () => {
    const name = `(SELECT ${rowNameSql(plan.keyNames)} FROM ${aside} WHERE ${whereKey(plan)})`;
    return `DELETE FROM patina_reason WHERE "table" = ${quoteText(plan.schema.name)} AND "key" = ${name}`;
  });
  statements.get(sql).run([...key]);
}

/** An SQL condition: SQLite rejected the aside row with this key. @param keys SQL of its key columns */
export function isRefusedSql({ schema }: TablePlan, keys: readonly string[]): string {
  const same = `"table" = ${quoteText(schema.name)} AND "key" = ${rowNameSql(keys)}`;
  return `EXISTS (SELECT 1 FROM patina_reason WHERE ${same})`;
}

export function isRefused(
  statements: StatementCache,
  plan: TablePlan,
  aside: string,
  key: readonly SqlValue[],
): boolean {
  const sql = plan.sql("is refused", () => {
    return `SELECT 1 FROM ${aside} AS o WHERE ${whereKey(plan)} AND ${isRefusedSql(
      plan,
      plan.keyNames.map((name) => `o.${name}`),
    )}`;
  });
  return statements.get(sql).get([...key]) !== undefined;
}
