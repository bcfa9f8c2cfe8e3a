/**
 * Rewrites INSERTs that leave the key to SQLite, in a replicated table with an INTEGER PRIMARY KEY, to get the key from
 * `key-runs.ts`. The key may be missing from the column list, be a NULL literal, or be NULL from a parameter or a
 * SELECT. Everything else is left as written.
 */
import { columnNames, rowidNames } from "../../../base/sqlite/table-info.ts";
import { isPunctuation, isWord, quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { ColumnSchema, TableSchema } from "../../../../core/crdt/schema.ts";
import { type Token, tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { nextKeySql } from "./key-runs.ts";
import { type Edit, edited } from "../../../../core/sql/sql-edits.ts";

/** A table whose keys are generated. */
export interface KeyedTable {
  readonly name: string;
  /** The name of the table's INTEGER PRIMARY KEY column. */
  readonly key: string;
  /** The table's columns, as returned by `columnNames`. */
  readonly columns: readonly string[];
}

/** Finds a table by name, ignoring case. Null if its keys are not generated here. */
export type FindTable = (name: string) => KeyedTable | null;

/** A lookup of the replicated tables whose keys are generated here. */
export function keyedTables(db: Db, schemas: Iterable<TableSchema>): FindTable {
  const tables = new Map<string, KeyedTable>();
  for (const { name, columns, keyColumns, rowidKey } of schemas) {
    if (!rowidKey) continue;
    const key = (columns[keyColumns[0] as number] as ColumnSchema).name;
    tables.set(foldCase(name), { name, key, columns: columnNames(db, name) });
  }
  return (name) => tables.get(foldCase(name)) ?? null;
}

export interface AskingStatement {
  readonly sql: string;
  readonly table: KeyedTable;
}

/** @param tokens the tokens of `sql`, without directives. @returns null if the statement needs no generated key. */
export function askForKey(
  sql: string,
  tokens: readonly Token[],
  find: FindTable,
): AskingStatement | null {
  const edits: Edit[] = [];
  const table = new Insert(tokens, mainVerb(tokens), find).ask(edits);
  return table === null || edits.length === 0 ? null : { sql: edited(sql, edits), table };
}

/** Like `askForKey`, for all statements in a trigger body. @returns `sql` itself if none needs a generated key. */
export function askInTrigger(sql: string, find: FindTable): string {
  const tokens = tokenize(sql).filter(({ kind }) => kind !== "directive");
  const edits: Edit[] = [];
  const begin = tokens.findIndex((token) => isWord(token, "BEGIN"));
  if (begin < 0) return sql;
  for (let at = begin + 1; at < tokens.length; at++) {
    if (at > begin + 1 && !isPunctuation(tokens[at - 1], ";")) continue;
    new Insert(tokens, at, find).ask(edits);
  }
  return edited(sql, edits);
}

/** Index of the statement's main keyword, after any WITH clause. */
export function mainVerb(tokens: readonly Token[]): number {
  if (!isWord(tokens[0], "WITH")) return 0;
  let at = isWord(tokens[1], "RECURSIVE") ? 2 : 1;
  for (;;) {
    // Each common table expression has the form: name [(columns)] AS [[NOT] MATERIALIZED] (select)
    at++;
    if (isPunctuation(tokens[at], "(")) at = closing(tokens, at) + 1;
    while (at < tokens.length && !isPunctuation(tokens[at], "(")) at++;
    at = closing(tokens, at) + 1;
    if (!isPunctuation(tokens[at], ",")) return at;
    at++;
  }
}

/** Index of the parenthesis that closes the one at `open`. */
function closing(tokens: readonly Token[], open: number): number {
  let depth = 0;
  for (let at = open; at < tokens.length; at++) {
    if (isPunctuation(tokens[at], "(")) depth++;
    if (isPunctuation(tokens[at], ")") && --depth === 0) return at;
  }
  return tokens.length;
}

class Insert {
  readonly #tokens: readonly Token[];
  readonly #from: number;
  readonly #find: FindTable;

  /** @param from index of the token that the statement begins with. */
  constructor(tokens: readonly Token[], from: number, find: FindTable) {
    this.#tokens = tokens;
    this.#from = from;
    this.#find = find;
  }

  /** Adds the edits for this statement. @returns the target table; null if its keys are not generated here. */
  ask(edits: Edit[]): KeyedTable | null {
    let at = this.#from;
    if (!this.#isWord(at, "INSERT") && !this.#isWord(at, "REPLACE")) return null;
    at += this.#isWord(at + 1, "OR") ? 4 : 2;
    // The table name may be qualified with a database name.
    if (this.#is(at + 1, ".")) {
      if (!this.#isWord(at, "MAIN")) return null;
      at += 2;
    }
    const name = this.#tokens[at++];
    if (name?.kind !== "name" && name?.kind !== "string") return null;
    const table = this.#find(name.name);
    if (table === null) return null;
    if (this.#isWord(at, "AS")) at += 2;
    const list = this.#is(at, "(") ? at : null;
    if (list !== null) at = closing(this.#tokens, list) + 1;
    const place = list === null ? table.columns.indexOf(table.key) : this.#placeOf(table, list, at);
    const count = list === null ? table.columns.length : (at - list - 1) / 2;
    const next = nextKeySql(table.name);
    // SQLite evaluates the key expression of a single row a second time for BEFORE triggers, but a subquery only once.
    const once = `(SELECT ${next})`;
    if (this.#isWord(at, "DEFAULT")) {
      const end = (this.#tokens[at + 1] as Token).end;
      edits.push({ at: this.#at(at), end, text: `(${quoteName(table.key)}) VALUES (${once})` });
      return table;
    }
    if (place < 0) this.#insert(edits, (list as number) + 1, `${quoteName(table.key)}, `);
    const end = this.#endOfRows(at);
    const rows = this.#isWord(at, "VALUES") ? this.#valuesOf(at + 1, end) : null;
    if (rows === null) this.#rewriteSelect(edits, at, end, place, count, next);
    else for (const row of rows) this.#rewriteRow(edits, row, place, rows.length > 1 ? next : once);
    return table;
  }

  /** Position of the key in the column list; −1 if it is not listed. @param end the token index after the list. */
  #placeOf({ key, columns }: KeyedTable, list: number, end: number): number {
    const named = new Set(columns.map(foldCase));
    const names = [foldCase(key), ...rowidNames.filter((name) => !named.has(name))];
    let place = -1;
    for (let at = list + 1; at < end; at += 2) {
      const token = this.#tokens[at];
      if (token?.kind !== "name" && token?.kind !== "string") continue;
      if (names.includes(foldCase(token.name))) place = (at - list - 1) / 2;
    }
    return place;
  }

  /** Index of the first token after the VALUES or the SELECT. */
  #endOfRows(from: number): number {
    for (let at = from; at < this.#tokens.length; at++) {
      if (this.#is(at, "(")) at = closing(this.#tokens, at);
      else if (this.#is(at, ";") || this.#isWord(at, "RETURNING")) return at;
      else if (this.#isWord(at, "ON") && this.#isUpsert(at + 1)) return at;
    }
    return this.#tokens.length;
  }

  /** Distinguishes ON CONFLICT from a join ON a column named `conflict`. */
  #isUpsert(at: number): boolean {
    if (!this.#isWord(at, "CONFLICT")) return false;
    const behind = this.#is(at + 1, "(") ? closing(this.#tokens, at + 1) + 1 : at + 1;
    return this.#isWord(behind, "DO") || this.#isWord(behind, "WHERE");
  }

  /** Index of the opening parenthesis of each VALUES row; null if there is more than a plain list of rows. */
  #valuesOf(from: number, end: number): number[] | null {
    const rows: number[] = [];
    for (let at = from; ; at++) {
      if (!this.#is(at, "(")) return null;
      rows.push(at);
      at = closing(this.#tokens, at) + 1;
      if (at >= end) return rows;
      if (!this.#is(at, ",")) return null;
    }
  }

  #rewriteRow(edits: Edit[], open: number, place: number, next: string): void {
    if (place < 0) {
      this.#insert(edits, open + 1, `${next}, `);
      return;
    }
    const close = closing(this.#tokens, open);
    let from = open + 1;
    let left = place;
    for (let at = from; at < close; at++) {
      if (this.#is(at, "(")) at = closing(this.#tokens, at);
      if (!this.#is(at, ",")) continue;
      if (left-- === 0) {
        this.#rewriteValue(edits, from, at, next);
        return;
      }
      from = at + 1;
    }
    if (left === 0) this.#rewriteValue(edits, from, close, next);
  }

  #rewriteValue(edits: Edit[], from: number, end: number, next: string): void {
    const [first, last] = [this.#tokens[from] as Token, this.#tokens[end - 1] as Token];
    const isAlone = end - from === 1;
    if (last.kind === "number" && (isAlone || end - from === 2)) return;
    if (isAlone && this.#isWord(from, "NULL")) {
      edits.push({ at: first.at, end: first.end, text: next });
      return;
    }
    this.#insert(edits, from, "ifnull(");
    edits.push({ at: last.end, end: last.end, text: `, ${next})` });
  }

  /**
   * Wraps any other SELECT so that its rows get keys in its order. SQLite does not flatten a subquery with an OFFSET.
   */
  #rewriteSelect(
    edits: Edit[],
    from: number,
    end: number,
    place: number,
    count: number,
    next: string,
  ): void {
    const names = Array.from({ length: count }, (_, i) => `c${i}`);
    const given = names.map((name, i) => (i === place ? `ifnull(${name}, ${next})` : name));
    const named = `SELECT ${names.map((name) => `NULL AS ${name}`).join(", ")} WHERE 0 UNION ALL `;
    const [columns, first] = place < 0 ? [`${next}, *`, ""] : [given.join(", "), named];
    this.#insert(edits, from, `SELECT ${columns} FROM (${first}SELECT * FROM (`);
    const last = this.#tokens[end - 1] as Token;
    edits.push({ at: last.end, end: last.end, text: ") LIMIT -1 OFFSET 0) WHERE true" });
  }

  /** Inserts text before the token at this index. */
  #insert(edits: Edit[], at: number, text: string): void {
    edits.push({ at: this.#at(at), end: this.#at(at), text });
  }

  #at(index: number): number {
    return (this.#tokens[index] as Token).at;
  }

  #is(at: number, text: string): boolean {
    return isPunctuation(this.#tokens[at], text);
  }

  #isWord(at: number, word: string): boolean {
    return isWord(this.#tokens[at], word);
  }
}
