/**
 * INSERTs that leave the key of a row to SQLite, in a replicated table with an INTEGER PRIMARY KEY, are
 * rewritten so that they ask `key-runs.ts` for it: the key may be missing among the columns, be NULL,
 * or come as NULL from a parameter or a SELECT. Everything else is left as it is written.
 */
import { isPunctuation, isWord, quoteName } from "../sql/quoting.ts";
import { foldCase } from "../../../core/crdt/parse-schema.ts";
import type { ColumnSchema, TableSchema } from "../../../core/crdt/schema.ts";
import { type Token, tokenize } from "../../../core/crdt/sql-tokens.ts";
import type { Db } from "../file/db.ts";
import { nextKeySql } from "./key-runs.ts";
import { rowidNames } from "./rowid-clocks.ts";
import { type Edit, edited } from "../sql/sql-edits.ts";
import { columnsInOrder } from "./table-columns.ts";

/** A table for which keys are chosen. */
export interface KeyedTable {
  readonly name: string;
  /** Its INTEGER PRIMARY KEY. */
  readonly key: string;
  /** As `columnsInOrder` tells them. */
  readonly columns: readonly string[];
}

/** By its name, however that is written; null: its keys are not chosen here. */
export type FindTable = (name: string) => KeyedTable | null;

/** Of replicated tables, those whose keys are chosen here. */
export function keyedTables(db: Db, schemas: Iterable<TableSchema>): FindTable {
  const tables = new Map<string, KeyedTable>();
  for (const { name, columns, keyColumns, rowidKey } of schemas) {
    if (!rowidKey) continue;
    const key = (columns[keyColumns[0] as number] as ColumnSchema).name;
    tables.set(foldCase(name), { name, key, columns: columnsInOrder(db, name) });
  }
  return (name) => tables.get(foldCase(name)) ?? null;
}

export interface AskingStatement {
  readonly sql: string;
  readonly table: KeyedTable;
}

/** @param tokens of `sql`, without directives. @returns null when the statement leaves no key open. */
export function askForKey(
  sql: string,
  tokens: readonly Token[],
  find: FindTable,
): AskingStatement | null {
  const edits: Edit[] = [];
  const table = new Insert(tokens, mainVerb(tokens), find).ask(edits);
  return table === null || edits.length === 0 ? null : { sql: edited(sql, edits), table };
}

/** The same for all statements in the body of a trigger. @returns `sql` itself when none leaves a key open. */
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

/** Where the statement itself begins, behind its WITH. */
export function mainVerb(tokens: readonly Token[]): number {
  if (!isWord(tokens[0], "WITH")) return 0;
  let at = isWord(tokens[1], "RECURSIVE") ? 2 : 1;
  for (;;) {
    // name [(columns)] AS [[NOT] MATERIALIZED] (select)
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

  /** @returns the table that rows are inserted into; null: its keys are not chosen here. */
  ask(edits: Edit[]): KeyedTable | null {
    let at = this.#from;
    if (!this.#isWord(at, "INSERT") && !this.#isWord(at, "REPLACE")) return null;
    at += this.#isWord(at + 1, "OR") ? 4 : 2;
    // The name may follow that of the database.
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
    // SQLite evaluates the key of a single row once more for BEFORE triggers, but a subquery only once.
    const once = `(SELECT ${next})`;
    if (this.#isWord(at, "DEFAULT")) {
      const end = (this.#tokens[at + 1] as Token).end;
      edits.push({ at: this.#at(at), end, text: `(${quoteName(table.key)}) VALUES (${once})` });
      return table;
    }
    if (place < 0) this.#insert(edits, (list as number) + 1, `${quoteName(table.key)}, `);
    const end = this.#endOfRows(at);
    const rows = this.#isWord(at, "VALUES") ? this.#valuesOf(at + 1, end) : null;
    if (rows === null) this.#askInSelect(edits, at, end, place, count, next);
    else for (const row of rows) this.#askInRow(edits, row, place, rows.length > 1 ? next : once);
    return table;
  }

  /** Where among the columns that are listed the key stands; −1: it is not. @param end behind the list. */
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

  /** Behind the VALUES or the SELECT. */
  #endOfRows(from: number): number {
    for (let at = from; at < this.#tokens.length; at++) {
      if (this.#is(at, "(")) at = closing(this.#tokens, at);
      else if (this.#is(at, ";") || this.#isWord(at, "RETURNING")) return at;
      else if (this.#isWord(at, "ON") && this.#isUpsert(at + 1)) return at;
    }
    return this.#tokens.length;
  }

  /** A join may be ON a column of that name. */
  #isUpsert(at: number): boolean {
    if (!this.#isWord(at, "CONFLICT")) return false;
    const behind = this.#is(at + 1, "(") ? closing(this.#tokens, at + 1) + 1 : at + 1;
    return this.#isWord(behind, "DO") || this.#isWord(behind, "WHERE");
  }

  /** Where each row of VALUES opens; null: something else stands there too. */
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

  #askInRow(edits: Edit[], open: number, place: number, next: string): void {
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
        this.#askInValue(edits, from, at, next);
        return;
      }
      from = at + 1;
    }
    if (left === 0) this.#askInValue(edits, from, close, next);
  }

  #askInValue(edits: Edit[], from: number, end: number, next: string): void {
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

  /** The rows of any other SELECT get their keys one after the other, in its order: SQLite runs what has an OFFSET by itself. */
  #askInSelect(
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

  /** Before the token at this index. */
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
