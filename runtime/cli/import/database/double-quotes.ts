/**
 * Old scripts write strings in double quotes, which most builds of SQLite accept where no column has that name
 * (sqlite.org/quirks.html). The store's build does not, so an import rewrites such strings with single quotes.
 */
import { outlineInsert, outlineWrite, rowsIn } from "../../../../core/sql/outline-write.ts";
import { isPunctuation, quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { edited, replacing } from "../../../../core/sql/sql-edits.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { closingOf, isQuery, wordsOf } from "../../../../core/sql/token-lists.ts";
import type { Db } from "../../../base/sqlite/db.ts";

type Run = (sql: string) => void;

/** SQLite has no code for this error, and the binding does not give its position. */
const complaint = /no such column: "(.*)" - should this be a string literal in single-quotes\?$/s;

/** Runs a statement, and rewrites the strings in it and in the views and triggers that it uses. @throws what `run` throws */
export function runWithStrings(db: Db, statement: string, run: Run): void {
  for (let sql = statement; ; ) {
    try {
      return run(sql);
    } catch (error) {
      const name = refusedString(error);
      if (name === undefined) throw error;
      const rewritten = withValuesQuoted(sql) ?? withOneQuoted(sql, name, run);
      if (rewritten !== null) sql = rewritten;
      else if (!quoteInSchema(db, name, () => run(sql))) throw error;
    }
  }
}

function refusedString(error: unknown): string | undefined {
  return complaint.exec((error as Error).message)?.[1];
}

function isDoubleQuoted(token: Token): token is Token & { kind: "name" } {
  return token.kind === "name" && token.quote === '"';
}

/** Rewrites all strings in an INSERT's VALUES at once, which is safe as no column can be named there. Null if there are none. */
function withValuesQuoted(sql: string): string | null {
  const write = outlineWrite(wordsOf(sql));
  if (write?.verb !== "INSERT") return null;
  const { source } = outlineInsert(write);
  if (rowsIn(source) === null) return null;
  const edits = [];
  for (let at = 0; at < source.length; at++) {
    const token = source[at] as Token;
    if (isPunctuation(token, "(") && isQuery(source.slice(at + 1, at + 2)))
      at = closingOf(source, at);
    else if (isDoubleQuoted(token) && !isPunctuation(source[at + 1], "("))
      edits.push(replacing([token], quoteText(token.name)));
  }
  return edits.length === 0 ? null : edited(sql, edits);
}

/**
 * Rewrites the occurrence of `name` that SQLite refused; others may be real names. Each is tried in backticks, which always mean a
 * name: the statement still fails, but the message changes if that is the place in question. Null if the text has no such place.
 */
function withOneQuoted(sql: string, name: string, run: Run): string | null {
  for (const token of wordsOf(sql)) {
    if (!isDoubleQuoted(token) || token.name !== name) continue;
    const spelled = (text: string): string => edited(sql, [replacing([token], text)]);
    try {
      run(spelled(`\`${name.replaceAll("`", "``")}\``));
    } catch (error) {
      if (refusedString(error) !== name) return spelled(quoteText(name));
    }
  }
  return null;
}

/** SQLite reads the body of a view or trigger only when a statement uses it. @returns whether one had the string */
function quoteInSchema(db: Db, name: string, runStatement: () => void): boolean {
  const wasWritable = db.pragma("writable_schema", { simple: true }) as number;
  for (const schema of ["sqlite_schema", "sqlite_temp_schema"]) {
    const objects = db
      .prepare(
        `SELECT rowid, sql FROM ${schema} WHERE type IN ('view', 'trigger') AND instr(sql, ?)`,
      )
      .all(quoteName(name)) as { rowid: number; sql: string }[];
    for (const { rowid, sql } of objects) {
      const store = (text: string): void => {
        db.exec("PRAGMA writable_schema = ON");
        db.prepare(`UPDATE ${schema} SET sql = ? WHERE rowid = ?`).run(text, rowid);
        db.exec(`PRAGMA writable_schema = RESET; PRAGMA writable_schema = ${wasWritable}`);
      };
      const rewritten = withOneQuoted(sql, name, (text) => {
        store(text);
        runStatement();
      });
      store(rewritten ?? sql);
      if (rewritten !== null) return true;
    }
  }
  return false;
}
