/** Finds the rows of an imported database that the cluster would refuse, before anything is written. */
import { isUtf8 } from "node:buffer";
import Database from "better-sqlite3";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { keyOf } from "../../../base/sqlite/table-info.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { plural } from "../../common/format.ts";
import { tableCell } from "../../common/row-format.ts";
import { parentOf, refersTo, type TableCopy } from "./table-copy.ts";

const shownRows = 3;

/**
 * @param hasRows whether the cluster's table already has rows, to which those of the source may refer.
 * @returns a line for each constraint that rows break.
 */
export async function checkRows(
  source: Db,
  model: Db,
  tables: readonly TableCopy[],
  hasRows: (table: string) => Promise<boolean>,
): Promise<string[]> {
  source.function("is_utf8", (bytes: Buffer) => Number(isUtf8(bytes)));
  const isUtf16 = source.pragma("encoding", { simple: true }) !== "UTF-8";
  const problems: string[] = [];
  for (const table of tables) {
    const { name, from, target, values, identity } = table;
    const key = keyOf(source, name);
    const find = (condition: string, what: string, shown: readonly string[] = []): string[] => {
      const names = [...new Set([...(key.length > 0 ? key : identity), ...shown])];
      const sql = `SELECT count(*) OVER (), ${names.map((one) => `c.${quoteName(one)}`).join()}
        FROM ${from} AS c WHERE ${condition} LIMIT ${shownRows}`;
      const rows = source.prepare(sql).raw().safeIntegers().all() as unknown[][];
      const count = Number(rows[0]?.[0] ?? 0);
      const examples = rows.map((row) =>
        names
          .map((one, i) => `${one} = ${tableCell(fromSqlExact(row[i + 1])).slice(0, 60)}`)
          .join(", "),
      );
      const more = count > shownRows ? "; …" : "";
      return count === 0
        ? []
        : [`${name}: ${plural(count, "row")} ${what} (${examples.join("; ")}${more})`];
    };
    for (const reference of table.references) {
      const parent = parentOf(tables, reference);
      if (parent === undefined) continue;
      const filled = reference.from.map((column) => `c.${quoteName(column)} IS NOT NULL`);
      // A join, unlike a subquery, gets an automatic index if the parent has none.
      const id = identity.map((column) => `c.${column}`).join();
      const orphans = `SELECT ${id} FROM ${from} AS c LEFT JOIN ${parent.from} AS p ON ${refersTo(reference)}
        WHERE ${filled.join(" AND ")} AND p.${quoteName(reference.to[0] ?? "")} IS NULL`;
      const what = `with a foreign key that is not in ${parent.name}`;
      const found = find(`(${id}) IN (${orphans})`, what, reference.from);
      if (found.length > 0 && !(await hasRows(parent.target.table))) problems.push(...found);
    }
    const definition = model
      .prepare("SELECT sql FROM sqlite_schema WHERE name = ? COLLATE NOCASE")
      .pluck()
      .get(target.table) as string;
    for (const { sql } of checkExpressions(definition)) {
      try {
        problems.push(...find(`NOT (${sql})`, `failing CHECK (${sql})`));
      } catch (error) {
        // It names a column that only the cluster's table has, for example. The node still checks it.
        if (!(error instanceof Database.SqliteError) || error.code !== "SQLITE_ERROR") throw error;
      }
    }
    // The driver would replace the invalid bytes. Only text that is not ASCII is handed to the function.
    const isInvalid = (value: string): string =>
      `CASE WHEN typeof(${value}) = 'text' AND (length(${value}) <> octet_length(${value}) OR ${value} GLOB '*[^' || char(1, 45, 127) || ']*')
        THEN NOT is_utf8(CAST(${value} AS BLOB)) END`;
    if (isUtf16 || find(`1 IN (${values.map(isInvalid).join()})`, "").length === 0) continue;
    for (const [i, value] of values.entries()) {
      const what = `whose ${target.columns[i]} is not UTF-8; convert it, or CAST it to BLOB`;
      problems.push(...find(isInvalid(value), what));
    }
  }
  return problems;
}
