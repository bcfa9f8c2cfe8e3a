/**
 * Carries `last_insert_rowid()` and `changes()` from one request to the next, for the shell and the console. On a node
 * both start at 0 in each transaction, since all clients share its connection.
 */
import { type Lexeme, lexemes } from "../../core/sql/sql-text.ts";
import { lastInsertCalls, rowidMark } from "../../core/sql/last-insert-calls.ts";
import { verbOf } from "../../core/sql/outline-write.ts";
import type { PatinaClient, StatementAnswer, TransactOptions } from "./client.ts";

const call = /^["`[]?(last_insert_rowid|changes)["`\]]?$/i;
const carriedCall =
  /\(\/\*carried\*\/coalesce\(nullif\((.*?)(?:\/\* patina: rowid \*\/)?, 0\), -?\d+\)\)/gs;

export class LastWrite {
  #key: number | bigint = 0;
  /** The rowid of the last inserted row. It differs from `#key` if the table has a serial primary key. */
  #rowid: number | bigint = 0;
  #changes: number | bigint = 0;

  /**
   * Rewrites each call of these functions in `sql`, so that it returns the previous request's value in place of 0.
   * @param hasWritten an earlier statement of the same transaction has set `changes()`, perhaps to 0.
   */
  carry(sql: string, hasWritten = false): string {
    if (!/last_insert_rowid|changes/i.test(sql)) return sql;
    const rowidCalls = lastInsertCalls(sql).filter(({ meansRowid }) => meansRowid);
    let [text, at] = ["", 0];
    let [name, open]: (Lexeme | undefined)[] = [];
    for (const close of lexemes(sql)) {
      if (close.text === ")" && open?.text === "(" && name !== undefined && call.test(name.text)) {
        const meansRowid = rowidCalls.some(({ end }) => end === close.to);
        const [inserted, mark] = meansRowid ? [this.#rowid, rowidMark] : [this.#key, ""];
        const value = /rowid/i.test(name.text) ? inserted : hasWritten ? 0 : this.#changes;
        text += `${sql.slice(at, name.from)}(/*carried*/coalesce(nullif(${sql.slice(name.from, close.to)}${mark}, 0), ${value}))`;
        at = close.to;
      }
      [name, open] = [open, close];
    }
    return text + sql.slice(at);
  }

  /** @throws PatinaError */
  async transaction(
    client: PatinaClient,
    statements: readonly string[],
    options: TransactOptions,
  ): Promise<StatementAnswer[]> {
    const write = statements.findIndex((sql) =>
      /^(INSERT|REPLACE|UPDATE|DELETE)$/.test(verbOf(sql)),
    );
    const all = [
      ...statements,
      `SELECT last_insert_rowid() ${rowidMark}`,
      "SELECT last_insert_rowid(), changes()",
    ];
    const carried = all.map((sql, i) => this.carry(sql, write >= 0 && i > write));
    const { results } = await client.transaction(carried, options);
    const values = results.slice(statements.length).flatMap(({ rows }) => rows?.[0] ?? []);
    [this.#rowid = 0, this.#key = 0, this.#changes = 0] = values as (number | bigint)[];
    return results.slice(0, statements.length);
  }
}

/** A column without AS is named after its expression. This gives the names as the user wrote them. */
export function namesAsWritten(columns: readonly string[]): string[] {
  return columns.map((name) => name.replace(carriedCall, "$1"));
}
