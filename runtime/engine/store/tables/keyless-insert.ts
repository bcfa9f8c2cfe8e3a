/**
 * Rewrites INSERTs that leave the key to SQLite, in a replicated table with an INTEGER PRIMARY KEY, to get the key from
 * `key-runs.ts`. The key may be missing from the column list, be a NULL literal, or be NULL from a parameter or a SELECT. Columns
 * with a sequence are added to a column list that lacks them. If such a column cannot hold NULL, a NULL is also replaced by the
 * next value. Everything else is left as written.
 */
import { columnsOf, rowidNames } from "../../../base/sqlite/table-info.ts";
import { isPunctuation, isWord, quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { ColumnSchema, TableSchema } from "../../../../core/crdt/schema.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { nextKeySql } from "./key-runs.ts";
import { type Edit, edited, inserting, replacing } from "../../../../core/sql/sql-edits.ts";
import { listAt, nameOf, type Tokens, wordsOf } from "../../../../core/sql/token-lists.ts";
import {
  outlineInsert,
  outlineWrite,
  rowsIn,
  type WriteOutline,
} from "../../../../core/sql/outline-write.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import { keepNullsMark, sequenceColumns, sequencesOf } from "../../../../core/schema/sequences.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";

/** A column with a sequence. */
export interface Serial {
  readonly column: string;
  /** The sequence's case-folded name. */
  readonly sequence: string;
  /** Whether the column belongs to the primary key. */
  readonly isKey: boolean;
  readonly allowsNull: boolean;
}

/** A table whose keys are generated. */
export interface KeyedTable {
  readonly name: string;
  /** The name of the table's INTEGER PRIMARY KEY column; null if the table only has sequences. */
  readonly key: string | null;
  readonly serials: readonly Serial[];
  /** The table's columns, as returned by `columnNames`. */
  readonly columns: readonly string[];
}

/** Finds a table by name, ignoring case. Null if its keys are not generated here. */
export type FindTable = (name: string) => KeyedTable | null;

/** The SQL expression for the next value of a sequence, by its case-folded name. */
export const nextValueSql = (name: string): string => `patina_next_value(${quoteText(name)})`;

/** A lookup of the tables whose keys are generated here. @param schemas the replicated tables */
export function keyedTables(db: Db, schemas: Iterable<TableSchema>): FindTable {
  const tables = new Map<string, Pick<KeyedTable, "name" | "key">>();
  const sequences = sequencesOf(storedSchema(db));
  const add = (name: string, key: string | null) => tables.set(foldCase(name), { name, key });
  for (const { columns } of sequences.values()) for (const { table } of columns) add(table, null);
  for (const { name, columns, keyColumns, rowidKey } of schemas)
    if (rowidKey) add(name, (columns[keyColumns[0] as number] as ColumnSchema).name);
  const describe = memoizeWeakly(({ name, key }: Pick<KeyedTable, "name" | "key">) => {
    const columns = columnsOf(db, name);
    const serials = sequenceColumns(sequences, name).map(({ name: column, sequence }) => {
      const info = columns.find((one) => foldCase(one.name) === foldCase(column));
      const isKey = (info?.pk ?? 0) > 0;
      const allowsNull = !isKey && info?.notnull !== 1;
      return { column, sequence: foldCase(sequence.name), isKey, allowsNull };
    });
    return { name, key, serials, columns: columns.map((column) => column.name) };
  });
  return (name) => {
    const table = tables.get(foldCase(name));
    return table === undefined ? null : describe(table);
  };
}

export interface AskingStatement {
  readonly sql: string;
  readonly table: KeyedTable;
  /** The statement's values for serial columns, if it uses their sequences only where these values are NULL; otherwise null. */
  readonly givenSerials: readonly Tokens[] | null;
}

/** @returns null if the statement needs no generated key. */
export function askForKey(
  sql: string,
  write: WriteOutline | null,
  find: FindTable,
): AskingStatement | null {
  const edits: Edit[] = [];
  const asked = ask(sql, write, find, edits);
  return asked === null || edits.length === 0 ? null : { ...asked, sql: edited(sql, edits) };
}

/** Like `askForKey`, for all statements in a trigger body. @returns `sql` itself if none needs a generated key. */
export function askInTrigger(sql: string, find: FindTable): string {
  const edits: Edit[] = [];
  for (const statement of outlineTrigger(wordsOf(sql)).statements)
    ask(sql, outlineWrite(statement), find, edits);
  return edited(sql, edits);
}

/** Position of the INTEGER PRIMARY KEY among these case-folded names; −1 if it is not listed. */
function placeOfKey({ key, columns }: KeyedTable, listed: readonly string[]): number {
  if (key === null) return -1;
  const named = new Set(columns.map(foldCase));
  const names = [foldCase(key), ...rowidNames.filter((name) => !named.has(name))];
  return listed.findLastIndex((name) => names.includes(name));
}

/** Adds the edits for one statement. @returns null if the keys of its table are not generated here. */
function ask(
  sql: string,
  write: WriteOutline | null,
  find: FindTable,
  edits: Edit[],
): Omit<AskingStatement, "sql"> | null {
  if (write?.verb !== "INSERT" || foldCase(write.schema ?? "main") !== "main") return null;
  const table = find(write.table);
  if (table === null) return null;
  const { columns, source } = outlineInsert(write);
  if (source.length === 0 || columns?.length === 0) return null;
  const isEmpty = isWord(source[0], "DEFAULT");
  const given = columns?.map((name) => nameOf(name) ?? "") ?? table.columns;
  const listed = isEmpty ? [] : given.map(foldCase);
  const rows = rowsIn(source);
  // SQLite evaluates the key expression of a single row a second time for BEFORE triggers, but a subquery only once.
  const key = nextKeySql(table.name);
  const next = isEmpty || rows?.length === 1 ? `(SELECT ${key})` : key;
  const place = placeOfKey(table, listed);
  const added = new Map(table.key !== null && place < 0 ? [[table.key, next]] : []);
  // What takes the place of NULL, by the position in the list of columns.
  const forNull = new Map(place < 0 ? [] : [[place, next]]);
  const keepsNulls = sql.endsWith(keepNullsMark, (source[0] as Token).at);
  for (const { column, sequence, allowsNull } of table.serials) {
    const at = listed.indexOf(foldCase(column));
    if (at < 0) added.set(column, nextValueSql(sequence));
    else if (!allowsNull && !keepsNulls) forNull.set(at, nextValueSql(sequence));
  }
  const names = [...added.keys()].map(quoteName).join(", ");
  const values = [...added.values()];
  if (isEmpty) {
    edits.push(replacing(source.slice(0, 2), `(${names}) VALUES (${values.join(", ")})`));
    return { table, givenSerials: null };
  }
  if (columns !== null && added.size > 0)
    edits.push(inserting((columns[0] as Token).at, `${names}, `));
  else if (forNull.size === 0) return null;
  if (rows === null) edits.push(...queryEdits(source, forNull, listed.length, values));
  const givenSerials: Tokens[] = [];
  for (const row of rows ?? []) {
    if (added.size > 0)
      edits.push(inserting((source[row + 1] as Token).at, `${values.join(", ")}, `));
    if (forNull.size === 0) continue;
    listAt(source, row).forEach((value, at) => {
      const generated = forNull.get(at);
      if (generated === undefined || value.length === 0) return;
      edits.push(...keyEdits(value, generated));
      if (at !== place) givenSerials.push(value);
    });
  }
  const omitsSerial = table.serials.some(({ column }) => added.has(column));
  return { table, givenSerials: rows === null || omitsSerial ? null : givenSerials };
}

function keyEdits(value: Tokens, next: string): Edit[] {
  const unsigned =
    isPunctuation(value[0], "-") || isPunctuation(value[0], "+") ? value.slice(1) : value;
  if (unsigned.length === 1 && unsigned[0]?.kind === "number") return [];
  if (value.length === 1 && isWord(value[0], "NULL")) return [replacing(value, next)];
  return enclosing(value, "ifnull(", `, ${next})`);
}

/** Wraps any other SELECT so that its rows get keys in its order. SQLite does not flatten a subquery with an OFFSET. */
function queryEdits(
  query: Tokens,
  forNull: ReadonlyMap<number, string>,
  count: number,
  added: readonly string[],
): Edit[] {
  const names = Array.from({ length: count }, (_, i) => `c${i}`);
  const given = names.map((name, i) =>
    forNull.has(i) ? `ifnull(${name}, ${forNull.get(i)})` : name,
  );
  const named = `SELECT ${names.map((name) => `NULL AS ${name}`).join(", ")} WHERE 0 UNION ALL `;
  const columns = [...added, ...(forNull.size === 0 ? ["*"] : given)].join(", ");
  const first = forNull.size === 0 ? "" : named;
  return enclosing(
    query,
    `SELECT ${columns} FROM (${first}SELECT * FROM (`,
    ") LIMIT -1 OFFSET 0) WHERE true",
  );
}

function enclosing(tokens: Tokens, before: string, after: string): Edit[] {
  return [
    inserting((tokens[0] as Token).at, before),
    inserting((tokens.at(-1) as Token).end, after),
  ];
}
