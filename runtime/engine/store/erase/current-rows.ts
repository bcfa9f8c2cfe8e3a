/** Decides whether a transaction's stored result rows may be kept after a purge: only if the database still holds them. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import type { Engine } from "../database/engine.ts";
import type { AnsweredRows } from "../local/answered-rows.ts";

/** Whether a table has all these rows now. Only rows with their key are looked for, since any other needs a scan. */
export function areCurrentRows({ plans, statements }: Engine, answer: AnsweredRows): boolean {
  if (answer.rows.length === 0) return true;
  const names = answer.columns.map(foldCase);
  return [...plans.values()].some(({ schema }) => {
    const columns = schema.columns.map(({ name }) => foldCase(name));
    const hasKey = schema.keyColumns.every((i) => names.includes(columns[i] as string));
    if (!hasKey || !names.every((name) => columns.includes(name))) return false;
    // The column's own collation finds the row by its index.
    const same = names.map(quoteName).map((name) => `${name} IS ? AND ${name} IS ? COLLATE BINARY`);
    const find = statements.get(
      `SELECT 1 FROM ${quoteName(schema.name)} WHERE ${same.join(" AND ")}`,
    );
    return answer.rows.every(
      (row) => find.get(row.map(toSqlExact).flatMap((value) => [value, value])) !== undefined,
    );
  });
}
