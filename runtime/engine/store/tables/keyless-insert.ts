/**
 * Rewrites INSERTs that leave the key to SQLite, in a replicated table with an INTEGER PRIMARY KEY, to get the key from
 * `key-runs.ts`. The key may be missing from the column list, be a NULL literal, or be NULL from a parameter or a
 * SELECT. Columns with a sequence are added to a list that lacks them. Everything else
 * is left as written.
 */
import { columnNames, rowidNames } from "../../../base/sqlite/table-info.ts";
import { isPunctuation, isWord, quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { ColumnSchema, TableSchema } from "../../../../core/crdt/schema.ts";
import { type Token, tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { nextKeySql } from "./key-runs.ts";
import { type Edit, edited } from "../../../../core/sql/sql-edits.ts";
import { sequenceColumns, sequencesOf } from "../../../../core/schema/sequences.ts";
import { storedSchema } from "../file/stored-statements.ts";

/** A table whose keys are generated. */
export interface KeyedTable {
  readonly name: string;
  /** The name of the table's INTEGER PRIMARY KEY column; null if the table only has sequences. */
  readonly key: string | null;
  /** The columns with a sequence, and its folded name. */
  readonly serials: readonly (readonly [column: string, sequence: string])[];
  /** The table's columns, as returned by `columnNames`. */
  readonly columns: readonly string[];
}

/** Finds a table by name, ignoring case. Null if its keys are not generated here. */
export type FindTable = (name: string) => KeyedTable | null;

/** The SQL expression for the next value of a sequence, by its folded name. */
export const nextValueSql = (name: string): string => `patina_next_value(${quoteText(name)})`;

/** A lookup of the tables whose keys are generated here. @param schemas the replicated tables */
export function keyedTables(db: Db, schemas: Iterable<TableSchema>): FindTable {
  const tables = new Map<string, KeyedTable>();
  const sequences = sequencesOf(storedSchema(db));
  const add = (name: string, key: string | null): void => {
    const serials = sequenceColumns(sequences, name).map(
      (column) => [column.name, foldCase(column.sequence.name)] as const,
    );
    tables.set(foldCase(name), { name, key, serials, columns: columnNames(db, name) });
  };
  for (const { columns } of sequences.values()) for (const { table } of columns) add(table, null);
  for (const { name, columns, keyColumns, rowidKey } of schemas)
    if (rowidKey) add(name, (columns[keyColumns[0] as number] as ColumnSchema).name);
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

/** Position of the INTEGER PRIMARY KEY among these folded names; −1 if it is not listed. */
function placeOfKey({ key, columns }: KeyedTable, listed: readonly string[]): number {
  if (key === null) return -1;
  const named = new Set(columns.map(foldCase));
  const names = [foldCase(key), ...rowidNames.filter((name) => !named.has(name))];
  return listed.findLastIndex((name) => names.includes(name));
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
    const isEmpty = this.#isWord(at, "DEFAULT");
    const listed = isEmpty
      ? []
      : list === null
        ? table.columns.map(foldCase)
        : this.#names(list, at);
    const end = this.#endOfRows(at);
    const rows = this.#isWord(at, "VALUES") ? this.#valuesOf(at + 1, end) : null;
    // SQLite evaluates the key expression of a single row a second time for BEFORE triggers, but a subquery only once.
    const key = nextKeySql(table.name);
    const next = isEmpty || rows?.length === 1 ? `(SELECT ${key})` : key;
    const place = placeOfKey(table, listed);
    const added = new Map(table.key !== null && place < 0 ? [[table.key, next]] : []);
    for (const [column, sequence] of table.serials)
      if (!listed.includes(foldCase(column))) added.set(column, nextValueSql(sequence));
    const [names, values] = [[...added.keys()].map(quoteName).join(", "), [...added.values()]];
    if (isEmpty) {
      const text = `(${names}) VALUES (${values.join(", ")})`;
      edits.push({ at: this.#at(at), end: (this.#tokens[at + 1] as Token).end, text });
      return table;
    }
    if (added.size > 0) this.#insert(edits, (list as number) + 1, `${names}, `);
    else if (place < 0) return table;
    if (rows === null) this.#rewriteSelect(edits, [at, end], place, listed.length, next, values);
    for (const row of rows ?? []) {
      if (added.size > 0) this.#insert(edits, row + 1, `${values.join(", ")}, `);
      if (place >= 0) this.#rewriteRow(edits, row, place, next);
    }
    return table;
  }

  /** The folded names in a column list. @param end the token index after the list. */
  #names(list: number, end: number): string[] {
    const tokens = this.#tokens.slice(list, end);
    return tokens.flatMap((token) => ("name" in token ? [foldCase(token.name)] : []));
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
    [from, end]: readonly [number, number],
    place: number,
    count: number,
    next: string,
    added: readonly string[],
  ): void {
    const names = Array.from({ length: count }, (_, i) => `c${i}`);
    const given = names.map((name, i) => (i === place ? `ifnull(${name}, ${next})` : name));
    const named = `SELECT ${names.map((name) => `NULL AS ${name}`).join(", ")} WHERE 0 UNION ALL `;
    const columns = [...added, ...(place < 0 ? ["*"] : given)].join(", ");
    const first = place < 0 ? "" : named;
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
