/** Splits a CREATE TABLE statement into the parts that can change independently, and joins them again. */
import { isPunctuation, quoteName } from "../sql/quoting.ts";
import { foldCase } from "./parse-schema.ts";
import {
  formerName,
  noHistoryWords,
  regionalWord,
  skipUnchangedComment,
  skipUnchangedWords,
  wholeRowsWords,
} from "./parse-table.ts";
import type { Declared } from "./schema-rows.ts";
import { SchemaError, type Token, tokenize } from "../sql/sql-tokens.ts";
import { listAt, stepOver, textOf, wordsOf } from "../sql/token-lists.ts";
import { edited, replacing } from "../sql/sql-edits.ts";
import { beginsTableConstraint, outlineColumn, withoutName } from "../sql/outline-table.ts";
import { columnAt } from "../sql/outline-expression.ts";
import { outlineCreate, outlineIndex } from "../sql/outline-create.ts";
import { memoize, memoizeWeakly } from "../base/memoize.ts";

export interface TablePart {
  /** The column's name; null for a table constraint. */
  readonly column: string | null;
  /** If the column was renamed, its id: the former name, by which replicated changes still refer to it. */
  readonly was: string | null;
  /** For a column, the text after its name; for a constraint, all of it. */
  readonly sql: string;
}

export interface TableText {
  readonly name: string;
  readonly was: string | null;
  /** Whether the table is local, so that its rows are not replicated. */
  readonly local: boolean;
  /** Whether the table is regional, so that its rows replicate only within a region. */
  readonly regional: boolean;
  readonly wholeRows: boolean;
  readonly skipUnchanged: boolean;
  readonly noHistory: boolean;
  /** Whether the table has `namedColumnsMark`. */
  readonly namesColumns: boolean;
  /** Columns and constraints as they are declared. */
  readonly parts: readonly TablePart[];
  /** The text after the columns: STRICT, WITHOUT ROWID. */
  readonly options: string;
}

/** The comment that follows the name of a regional table. */
export const regionalMark = `/* patina: ${regionalWord} */`;
/** Stands for `patina: whole rows` in the cluster's stored schema. */
export const wholeRowsMark = `/* ${wholeRowsWords} */`;
/** Stands for `patina: skip unchanged` in the cluster's stored schema. */
export const skipUnchangedMark = `/* ${skipUnchangedWords} */`;
/** Stands for `patina: no history` in the cluster's stored schema. */
export const noHistoryMark = `/* ${noHistoryWords} */`;
/**
 * Marks a table whose columns the schema files declare in another order than the table has (SC26). It is an ordinary comment, so
 * that releases without this rule accept it.
 */
export const namedColumnsMark = "/* an INSERT must name the columns */";

/** @param sql one CREATE TABLE that has already been validated. */
export const takeApart = memoize((sql: string): TableText => {
  const tokens = tokenize(sql);
  const { head, parts, rest } = cut(tokens);
  const name = head.find(isName);
  return {
    name: name === undefined ? "" : name.name,
    was: formerIn(head),
    local: says(head, "local"),
    regional: says(head, regionalWord),
    wholeRows: says(head, wholeRowsWords),
    skipUnchanged: says(head, skipUnchangedWords),
    noHistory: says(head, noHistoryWords),
    namesColumns: sql.includes(namedColumnsMark),
    parts: parts.map((part) => partOf(sql, part)),
    options: between(sql, rest),
  };
});

/** Whether one of the tokens is the comment `patina: WORD`. */
export function says(head: readonly Token[], word: string): boolean {
  return head.some((token) => token.kind === "directive" && token.text === word);
}

/** Splits the tokens of a CREATE TABLE: the name with its comments, each column and constraint, and the rest. */
function cut(tokens: readonly Token[]): {
  readonly head: readonly Token[];
  readonly parts: readonly (readonly Token[])[];
  readonly rest: readonly Token[];
} {
  const words = tokens.filter(({ kind }) => kind !== "directive");
  const at = outlineCreate(words).nameAt;
  const [named, begin] = [words[at], words[at + 1]];
  const open = begin === undefined ? tokens.length : tokens.indexOf(begin);
  const first = named === undefined ? 0 : tokens.indexOf(named);
  const before = tokens.slice(0, first).filter(({ kind }) => kind === "directive");
  const head = [...tokens.slice(first, open), ...before];
  // A local table may be created by AS SELECT.
  if (!isPunctuation(begin, "(")) return { head, parts: [], rest: tokens.slice(open) };
  const parts = listAt(tokens, open).filter((part) =>
    part.some(({ kind }) => kind !== "directive"),
  );
  return { head, parts, rest: tokens.slice(stepOver(tokens, open)) };
}

type Name = Extract<Token, { kind: "name" | "string" }>;

function isName(token: Token | undefined): token is Name {
  return token?.kind === "name" || token?.kind === "string";
}

/** The column's name; null for a constraint. */
function nameOf(part: readonly Token[]): Name | null {
  const first = part.find(({ kind }) => kind !== "directive");
  return isName(first) && !beginsTableConstraint([first], 0) ? first : null;
}

function partOf(sql: string, tokens: readonly Token[]): TablePart {
  const name = nameOf(tokens);
  if (name === null) {
    const at = tokens.findIndex(({ kind }) => kind !== "directive");
    return { column: null, was: null, sql: between(sql, tokens.slice(at)) };
  }
  const rest = tokens.slice(tokens.indexOf(name) + 1);
  const was = formerIn(rest.slice(0, 1));
  return { column: name.name, was, sql: between(sql, was === null ? rest : rest.slice(1)) };
}

function formerIn(tokens: readonly Token[]): string | null {
  for (const token of tokens) {
    const was = token.kind === "directive" ? formerName(token.text) : null;
    if (was !== null) return was;
  }
  return null;
}

/**
 * Adds a `patina: was` comment to the table and to each column whose id differs from its name. The rest of the text is
 * unchanged.
 * @param ids the ids, keyed by declared column name; the key null stands for the table
 */
export function withIds(sql: string, ids: ReadonlyMap<string | null, string>): string {
  if (hasIds(takeApart(sql), ids)) return sql;
  const { head, parts } = cut(tokenize(sql));
  const edits: { readonly from: number; readonly to: number; readonly text: string }[] = [];
  const settle = (name: Name, next: Token | undefined, id: string | undefined): void => {
    const former = next !== undefined && formerIn([next]) !== null ? next : null;
    const text = id === undefined || id === name.name ? "" : ` ${formerComment(id)}`;
    edits.push({ from: name.end, to: former?.end ?? name.end, text });
  };
  const [table] = head;
  if (isName(table)) settle(table, head[1], ids.get(null));
  for (const part of parts) {
    const name = nameOf(part);
    if (name !== null) settle(name, part[part.indexOf(name) + 1], ids.get(name.name));
  }
  let text = sql;
  for (const edit of edits.toReversed())
    text = text.slice(0, edit.from) + edit.text + text.slice(edit.to);
  return text;
}

function hasIds(table: TableText, ids: ReadonlyMap<string | null, string>): boolean {
  const has = (name: string, was: string | null, id = name): boolean =>
    was === (id === name ? null : id);
  return (
    has(table.name, table.was, ids.get(null)) &&
    table.parts.every(({ column, was }) => column === null || has(column, was, ids.get(column)))
  );
}

/** A renamed object keeps its id in a `patina: was` comment, so the id must not contain anything that would end that comment. */
export const canBeRenamed = (id: string): boolean => !/\*\/|[\n\r]/.test(id);

export function formerComment(id: string): string {
  if (!canBeRenamed(id))
    throw new SchemaError(`${id}: an object with this name cannot be renamed`, 0);
  return `/* patina: was ${/^\S+$/.test(id) && !id.includes('"') ? id : quoteName(id)} */`;
}

/** Two operators may have created the same table concurrently with different primary keys. Keeps the first one declared. */
export function withOneKey(parts: readonly TablePart[]): readonly TablePart[] {
  let hasKey = false;
  return parts.flatMap((part) => {
    const { clauses } = outlineColumn(/primary/i.test(part.sql) ? wordsOf(part.sql) : []);
    const key = clauses.find(({ kind }) => kind === "PRIMARY");
    if (key === undefined || !hasKey) {
      hasKey ||= key !== undefined;
      return part;
    }
    if (part.column === null) return [];
    return { ...part, sql: edited(part.sql, [replacing(withoutName(key), "")]).trim() };
  });
}

/**
 * Whether a column is generated.
 * @param definition the column's definition, with or without its name
 */
export function isGenerated(definition: string): boolean {
  if (!/\bAS\b/i.test(definition)) return false;
  return outlineColumn(wordsOf(definition)).clauses.some(({ kind }) => kind === "AS");
}

/** A string that is equal for constraints that differ only in formatting. */
export const constraintKey = memoize((sql: string): string => {
  return wordsOf(sql)
    .map(({ at, end }) => sql.slice(at, end))
    .join(" ");
});

function between(sql: string, tokens: readonly Token[]): string {
  return textOf(sql, tokens).trimEnd();
}

/** The names to translate a table and its columns to. */
export interface TableNames {
  readonly name: string;
  /** The translated column names, keyed by the current ones. */
  readonly columns: ReadonlyMap<string, string>;
}

/**
 * Translates between the ids and the SQL names of tables and columns. The cluster's schema stores indexes with ids,
 * because the node that writes such a row may know older names than the others.
 * @param to `name`: from ids to SQL names; `id`: the reverse
 */
export function tableNames(
  objects: readonly Declared[],
  to: "name" | "id",
): (table: string) => TableNames | null {
  const tables = new Map<string, TableText>();
  for (const { kind, sql } of objects) {
    if (kind !== "table") continue;
    const text = takeApart(sql);
    add(tables, to === "name" ? (text.was ?? text.name) : text.name, text);
  }
  return (table) => {
    const text = tables.get(table) ?? tables.get(foldCase(table));
    return text === undefined ? null : (translationsOf(text)?.[to] ?? null);
  };
}

/** A table's translations from ids to SQL names and back. Null if every name is its own id. */
const translationsOf = memoizeWeakly(({ name, was, parts }: TableText) => {
  if (was === null && parts.every((part) => part.was === null)) return null;
  const names = new Map<string, string>();
  const ids = new Map<string, string>();
  for (const part of parts) {
    if (part.column === null) continue;
    add(names, part.was ?? part.column, part.column);
    add(ids, part.column, part.was ?? part.column);
  }
  return { name: { name, columns: names }, id: { name: was ?? name, columns: ids } };
});

/** Adds a name as written, and also in lower case unless that is taken. */
function add<T>(map: Map<string, T>, name: string, value: T): void {
  map.set(name, value);
  if (!map.has(foldCase(name))) map.set(foldCase(name), value);
}

const readIndex = memoize((sql) => {
  const tokens: readonly Token[] = wordsOf(sql);
  return { tokens, table: outlineIndex(tokens).table };
});

/** The table that a CREATE INDEX names. */
export function indexedTable(sql: string): string {
  const { table } = readIndex(sql);
  return isName(table) ? table.name : "";
}

/** Renames the table and columns in a CREATE INDEX. @param find returns null if there is nothing to rename */
export function renameInIndex(sql: string, find: (table: string) => TableNames | null): string {
  const { tokens, table } = readIndex(sql);
  const other = isName(table) ? find(table.name) : null;
  if (!isName(table) || other === null) return sql;
  const edits: { readonly token: Token; readonly name: string }[] = [];
  if (foldCase(other.name) !== foldCase(table.name)) edits.push({ token: table, name: other.name });
  tokens.forEach((token, i) => {
    if (token.at <= table.at || token.kind !== "name" || columnAt(tokens, i) === null) return;
    const name = other.columns.get(token.name) ?? other.columns.get(foldCase(token.name));
    if (name !== undefined && foldCase(name) !== foldCase(token.name)) edits.push({ token, name });
  });
  let text = sql;
  for (const { token, name } of edits.toReversed())
    text = text.slice(0, token.at) + nameInSql(name) + text.slice(token.end);
  return text;
}

export function putTogether(table: TableText): string {
  const { name, was, local, regional, parts, options } = table;
  const lines = parts.map((part) => {
    const line =
      part.column === null
        ? part.sql
        : `${nameInSql(part.column)}${mark(part.column, part.was)} ${part.sql}`.trimEnd();
    // A trailing line comment would hide the comma that follows, so end the line first.
    return /--[^\n]*$/.test(line) ? `  ${line}\n` : `  ${line}`;
  });
  const rows = local ? " /* patina: local */" : regional ? ` ${regionalMark}` : "";
  const policy = table.wholeRows ? ` /* patina: ${wholeRowsWords} */` : "";
  const skips = table.skipUnchanged ? ` ${skipUnchangedComment}` : "";
  const history = table.noHistory ? ` /* patina: ${noHistoryWords} */` : "";
  const named = table.namesColumns ? ` ${namedColumnsMark}` : "";
  const columns = lines.length === 0 ? "" : ` (\n${lines.join(",\n")}\n)`;
  return `CREATE TABLE ${nameInSql(name)}${mark(name, was)}${rows}${policy}${skips}${history}${named}${columns} ${options}`.trimEnd();
}

function mark(name: string, was: string | null): string {
  return was === null || was === name ? "" : ` ${formerComment(was)}`;
}

/** Words that SQLite may read as keywords (sqlite.org/lang_keywords.html). */
export const keywords: ReadonlySet<string> = new Set(
  `ABORT ACTION ADD AFTER ALL ALTER ALWAYS ANALYZE AND AS ASC ATTACH AUTOINCREMENT BEFORE BEGIN BETWEEN BY CASCADE
CASE CAST CHECK COLLATE COLUMN COMMIT CONFLICT CONSTRAINT CREATE CROSS CURRENT CURRENT_DATE CURRENT_TIME
CURRENT_TIMESTAMP DATABASE DEFAULT DEFERRABLE DEFERRED DELETE DESC DETACH DISTINCT DO DROP EACH ELSE END ESCAPE EXCEPT
EXCLUDE EXCLUSIVE EXISTS EXPLAIN FAIL FILTER FIRST FOLLOWING FOR FOREIGN FROM FULL GENERATED GLOB GROUP GROUPS HAVING IF
IGNORE IMMEDIATE IN INDEX INDEXED INITIALLY INNER INSERT INSTEAD INTERSECT INTO IS ISNULL JOIN KEY LAST LEFT LIKE LIMIT
MATCH MATERIALIZED NATURAL NO NOT NOTHING NOTNULL NULL NULLS OF OFFSET ON OR ORDER OTHERS OUTER OVER PARTITION PLAN
PRAGMA PRECEDING PRIMARY QUERY RAISE RANGE RECURSIVE REFERENCES REGEXP REINDEX RELEASE RENAME REPLACE RESTRICT RETURNING
RIGHT ROLLBACK ROW ROWS SAVEPOINT SELECT SET TABLE TEMP TEMPORARY THEN TIES TO TRANSACTION TRIGGER UNBOUNDED UNION
UNIQUE UPDATE USING VACUUM VALUES VIEW VIRTUAL WHEN WHERE WINDOW WITH WITHOUT`.split(/\s+/),
);

/** A string that is equal for tokens that differ only in layout, letter case, or quotes that a name does not need. */
export function spellingOf(sql: string, tokens: readonly Token[]): string {
  const words = tokens.map((token) => {
    if (token.kind !== "name") return sql.slice(token.at, token.end);
    return token.quote === "" ? foldCase(token.name) : nameInSql(foldCase(token.name));
  });
  return words.join(" ");
}

/** The name, in quotes only if it needs them. */
export function nameInSql(name: string): string {
  const isPlain = /^[A-Za-z_][A-Za-z0-9_]*$/.test(name) && !keywords.has(name.toUpperCase());
  return isPlain ? name : quoteName(name);
}
