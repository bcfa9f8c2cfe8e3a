/** Converts a default to its column's type, as PostgreSQL does. SQLite would store `'true'` as text, and `1.005` unrounded. */
import type { Db } from "../../../base/sqlite/db.ts";
import { fitArguments, type Modifier } from "../../../base/sqlite/pg-values/modifiers.ts";

/**
 * @param sql the default, as SQLite's SQL
 * @returns SQL for the value that PostgreSQL would store; null if the default is that already, or is not of the type
 */
export function convertedDefault(
  copy: Db,
  sql: string,
  type: string,
  modifier: Modifier | null,
): string | null {
  const isLiteral = /^\(?'[^']*'\s*\)?$/.test(sql);
  const mayDiffer = isLiteral
    ? /^(bool|uuid|inet|bpchar|numeric|bytea|time\w*)$/
    : /^(bool|uuid|numeric)$/;
  if (sql === "NULL" || !mayDiffer.test(type)) return null;
  const cast = (value: string): string =>
    `pg_cast(${value}, '${isLiteral ? "text" : type}', '${type}')`;
  const converted = (value: string): string =>
    modifier === null
      ? cast(value)
      : `pg_fit(${cast(value)}, '${type}', ${fitArguments(modifier).join(", ")})`;
  try {
    // One value stands for all that a random default gives.
    const sample = `WITH sample (v) AS MATERIALIZED (SELECT ${sql})`;
    const changed = `SELECT quote(${converted("v")}) FROM sample WHERE CAST(${converted("v")} AS TEXT) IS NOT CAST(v AS TEXT) OR ${Number(type === "bytea")}`;
    const literal = copy.prepare<[], string>(`${sample} ${changed}`).pluck().get();
    if (literal === undefined) return null;
    return isLiteral ? `(${literal})` : converted(sql);
  } catch {
    // Reading the column reports the value, with the column's name.
    return null;
  }
}
