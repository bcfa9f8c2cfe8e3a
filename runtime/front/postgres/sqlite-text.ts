/** Splits a client's SQL into statements and finds their parameters, for PostgreSQL listeners that use SQLite's dialect. */
import { splitStatements } from "../../../core/sql/sql-splitter.ts";
import { eachPart } from "../../../core/sql/sql-text.ts";
import { verbOf } from "../../../core/sql/outline-write.ts";
import { PgError } from "../../base/sqlite/pg-values/pg-error.ts";
import type { Query } from "./sql/statement.ts";

const maxStatements = 100_000;

export function statementsOf(text: string): string[] {
  const statements: string[] = [];
  for (const { sql } of splitStatements(text)) {
    if (statements.push(sql) > maxStatements)
      throw new PgError("54000", `too many statements in one query: the limit is ${maxStatements}`);
  }
  return statements;
}

/** Writes `$2` as `?2`: to SQLite, `$2` is a name, which is numbered by its place in the text. */
export function scan(text: string): { sql: string; count: number; verb: Query["verb"] } {
  let [sql, copied, count] = ["", 0, 0];
  const names = new Set<string>();
  const isClosed = eachPart(text, (part, at) => {
    if (/^[$?:@]\d+$/.test(part)) {
      sql += `${text.slice(copied, at)}?`;
      copied = at + 1;
      count = Math.max(count, Number(part.slice(1)));
    } else if (part === "?") count++;
    else if (/^[:@$]/.test(part) && !names.has(part)) {
      names.add(part);
      count++;
    }
  });
  if (!isClosed) throw new PgError("42601", "unterminated quoted string or identifier");
  const verb = verbOf(text);
  return {
    sql: sql + text.slice(copied),
    count,
    verb: verb === "UPDATE" || verb === "DELETE" ? verb : "INSERT",
  };
}
