/**
 * Drops local tables and their columns when the cluster's schema has dropped them. Every node has rows of its own, so
 * each saves them, and restores them itself after an undo.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type Declared, localKey } from "../../../../core/schema/schema-rows.ts";
import { takeApart } from "../../../../core/schema/schema-text.ts";
import { affinityOf, zeroOf } from "../../../../core/crdt/affinity.ts";
import { oneLine } from "../../../../core/sql/sql-tokens.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnsOf, rowidOf } from "../../../base/sqlite/table-info.ts";
import { storedSchema } from "../file/stored-statements.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { literal } from "../schema/aside-schema.ts";
import { constantOf, defaultClause } from "../schema/expression-defaults.ts";
import type { LocalUndo, SavedLocal } from "../schema/apply-schema.ts";
import { dropReaders } from "../schema/rename-stored.ts";
import { attempt } from "../schema/schema-refusal.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import { isTable } from "../tables/rowid-clocks.ts";

/** Rows that have no saved value for a restored column, which has no constant default either. */
export interface MadeUp {
  readonly table: string;
  readonly column: string;
  readonly count: number;
  /** The value that these rows get; undefined if the default is evaluated for each row. */
  readonly value: Value | undefined;
}

/** The local tables of `before` that `next` lacks, or lacks columns of. */
export function shrunkLocalTables<T extends Declared>(
  before: readonly T[],
  next: readonly Declared[],
): T[] {
  const left = localTablesIn(next);
  return [...localTablesIn(before)].flatMap(([key, object]) => {
    const to = left.get(key);
    return to === undefined || droppedColumns(object, to).length > 0 ? [object] : [];
  });
}

/** The ids of the columns that only `from` has. */
export function droppedColumns(from: Declared, to: Declared): string[] {
  const kept = declaredColumns(to);
  return [...declaredColumns(from).keys()].filter((id) => !kept.has(id));
}

export function localTablesIn<T extends Declared>(objects: readonly T[]): Map<string, T> {
  return new Map(objects.filter(({ local }) => local).map((one) => [keyOfLocal(one), one]));
}

function keyOfLocal(object: Declared): string {
  return localKey(object.kind, object.kind === "table" ? idOfTable(object) : foldCase(object.name));
}

export function idOfTable({ name, sql }: Declared): string {
  return takeApart(sql).was ?? name;
}

/** The table's columns, by id: the name that a column had before any rename. */
export function declaredColumns({
  kind,
  sql,
}: Declared): Map<string, { name: string; sql: string }> {
  const parts = kind === "table" ? takeApart(sql).parts : [];
  return new Map(
    parts.flatMap(({ column, was, sql: definition }) =>
      column === null ? [] : [[was ?? column, { name: column, sql: oneLine(definition) }] as const],
    ),
  );
}

/** Copies a table's rows with their rowids. The columns have no types, so that no value is converted. */
export function copyLocalTable(db: Db, table: string, into: string): void {
  const columns = columnsOf(db, table).map(({ name }) => quoteName(name));
  const rowid = rowidOf(db, table) ?? "NULL";
  db.exec(`CREATE TABLE ${into} (patina_rowid, ${columns.join()})`);
  db.exec(`INSERT INTO ${into} SELECT ${rowid}, ${columns.join()} FROM ${quoteName(table)}`);
  saveCounter(db, table, into);
}

/**
 * Drops, narrows and restores local tables to match `sources`. Call inside a transaction, before the schema is applied, so that no
 * trigger exists yet to fire on the copied rows.
 * @param isUndo every new column is a restored one
 * @returns whether anything changed. @throws SchemaRefusedError
 */
export function changeLocalTables(
  db: Db,
  sources: readonly SchemaSource[],
  mayDrop: (key: string) => boolean,
  undo: LocalUndo | undefined,
  isUndo = false,
): boolean {
  const split = splitSchema(sources);
  // The error is reported when the schema is applied.
  if (!split.ok) return false;
  const [stored, next] = [localTablesIn(storedSchema(db)), localTablesIn(split.objects)];
  let changed = false;
  for (const [key, object] of stored) {
    if (next.has(key) || !mayDrop(key)) continue;
    drop(db, object, object.kind === "virtual" ? undo?.shelfFor(object) : undefined);
    changed = true;
  }
  for (const [key, object] of next) {
    const old = stored.get(key);
    const saved = undo?.savedFor(object, old) ?? [];
    const isNarrower = old !== undefined && droppedColumns(old, object).length > 0;
    // Recreate the table even if this node has no saved values, since SQLite cannot add every column in place.
    const added = old === undefined ? [] : droppedColumns(object, old);
    const isRestored = added.some((id) => isUndo || undo?.restores?.(object, id) === true);
    if (saved.length === 0 && !isNarrower && !isRestored) continue;
    // Another definition could convert or reject values. That is refused when the schema is applied.
    if (old !== undefined && !keepsDefinitions(old, object)) continue;
    attempt(object, () => recreate(db, object, old, saved));
    changed = true;
  }
  return changed;
}

function keepsDefinitions(from: Declared, to: Declared): boolean {
  const next = declaredColumns(to);
  return [...declaredColumns(from)].every(([id, { sql }]) => (next.get(id)?.sql ?? sql) === sql);
}

/**
 * Drops a local table.
 * @param shelf if set, the table is kept under this name instead
 */
function drop(db: Db, { name }: SchemaObject, shelf?: string): void {
  dropReaders(db, storedSchema(db), [name]);
  db.prepare(
    "DELETE FROM patina_object WHERE name = :name OR (kind = 'index' AND name IN (SELECT name FROM pragma_index_list(:name)))",
  ).run({ name });
  if (shelf === undefined) db.exec(`DROP TABLE ${quoteName(name)}`);
  else db.exec(`ALTER TABLE ${quoteName(name)} RENAME TO ${shelf}`);
}

/** Creates a local table anew, and fills it from its present rows and `saved`. @param old the table as it is now, if it exists */
export function recreate(
  db: Db,
  object: SchemaObject,
  old: SchemaObject | undefined,
  saved: readonly SavedLocal[],
): MadeUp[] {
  const { kind, name, sql } = object;
  const sources = [...saved];
  let madeUp: MadeUp[] = [];
  if (old !== undefined) {
    copyLocalTable(db, old.name, "patina_moving");
    const columns = new Map([...declaredColumns(old)].map(([id, column]) => [id, column.name]));
    sources.unshift({ copy: "patina_moving", columns });
    drop(db, old);
  }
  dropReaders(db, storedSchema(db), [], [name]);
  if (kind === "virtual") {
    db.exec(`ALTER TABLE ${sources[0]?.copy} RENAME TO ${quoteName(name)}`);
  } else {
    db.exec(sql);
    madeUp = fill(db, object, sources);
    for (const table of ["patina_moving", counterOf("patina_moving")])
      db.exec(`DROP TABLE IF EXISTS ${table}`);
  }
  db.prepare(
    "INSERT INTO patina_object (kind, name, local, sql, since, keyed) VALUES (?, ?, 1, ?, '[]', 1)",
  ).run(kind, name, sql);
  return madeUp;
}

/** Fills a local table from saved copies. The first has the rows; the others add columns, joined by primary key or else by rowid. */
export function fill(
  db: Db,
  object: Declared,
  sources: readonly SavedLocal[],
  onConflict: "ABORT" | "IGNORE" = "ABORT",
): MadeUp[] {
  const declared = new Map(
    [...declaredColumns(object)].map(([id, one]) => [one.name, { id, ...one }]),
  );
  const columns = columnsOf(db, object.name);
  const valueIn = (at: number, column: string): string | null => {
    const { copy, columns: names } = sources[at] as SavedLocal;
    const name = names.get(declared.get(column)?.id ?? column) ?? "";
    return columnsOf(db, copy).some((one) => one.name === name)
      ? `s${at}.${quoteName(name)}`
      : null;
  };
  const keys = columns.filter(({ pk }) => pk > 0);
  const joined = sources.map(({ copy }, at) => {
    const pairs = keys.map(({ name }) => [valueIn(at, name), valueIn(0, name)]);
    const known = pairs.flat().includes(null) ? [] : (pairs as Pair[]);
    const on = sameRow(known, [`s${at}.patina_rowid`, "s0.patina_rowid"]);
    return at === 0 ? `${copy} AS s0` : `LEFT JOIN ${copy} AS s${at} ON ${on}`;
  });
  const from = joined.join(" ");
  const values = new Map<string, string>();
  const madeUp: MadeUp[] = [];
  const rowid = rowidOf(db, object.name);
  if (rowid !== null) values.set(rowid, "s0.patina_rowid");
  for (const { name, type, notnull } of columns) {
    const at = sources.findIndex((_, i) => valueIn(i, name) !== null);
    const expression = defaultClause(`c ${declared.get(name)?.sql ?? ""}`)?.expression ?? "NULL";
    const constant = constantOf(expression);
    const zero = constant === null && notnull === 1 ? zeroOf(affinityOf(type)) : undefined;
    const otherwise = zero === undefined ? `(${expression}\n)` : literal(db, zero);
    const isMissing = at < 0 ? "1" : `s${at}._rowid_ IS NULL`;
    const value = at < 0 ? "NULL" : valueIn(at, name);
    values.set(quoteName(name), `iif(${isMissing}, ${otherwise}, ${value})`);
    if (at === 0 || (constant !== undefined && zero === undefined)) continue;
    const missing = db.prepare(`SELECT count(*) FROM ${from} WHERE ${isMissing}`).pluck();
    madeUp.push({ table: object.name, column: name, count: missing.get() as number, value: zero });
  }
  for (const { copy } of /\bAUTOINCREMENT\b/i.test(object.sql) ? sources : [])
    restoreCounter(db, object.name, copy);
  db.exec(
    `INSERT OR ${onConflict} INTO ${quoteName(object.name)} (${[...values.keys()].join()}) SELECT ${[...values.values()].join()} FROM ${from}`,
  );
  return madeUp.filter(({ count }) => count > 0);
}

/** Two SQL expressions. */
export type Pair = [saved: string, present: string];

/** The SQL condition that a saved row belongs to a current row. The key of a table with rowids may hold NULL. */
export function sameRow(keys: readonly Pair[], rowids: Pair): string {
  const byRowid = rowids.join(" = ");
  if (keys.length === 0) return byRowid;
  const isWhole = keys.map(([, present]) => `${present} NOTNULL`).join(" AND ");
  return `${keys.map((pair) => pair.join(" IS ")).join(" AND ")} AND (${isWhole} OR ${byRowid})`;
}

/** The name of the table that saves the AUTOINCREMENT counter for a copy, if the original had one. */
export function counterOf(copy: string): string {
  return `${copy}_counter`;
}

/** @param schema the database that has the table, if it is attached */
export function saveCounter(db: Db, table: string, copy: string, schema = "main"): void {
  const has = `SELECT 1 FROM ${schema}.sqlite_schema WHERE name = 'sqlite_sequence'`;
  if (db.prepare(has).get() === undefined) return;
  const counter = `SELECT seq FROM ${schema}.sqlite_sequence WHERE name = ${quoteText(table)}`;
  if (db.prepare(counter).get() !== undefined)
    db.exec(`CREATE TABLE main.${counterOf(copy)} AS ${counter}`);
}

/** Restores the saved AUTOINCREMENT counter, but never lowers the current one. */
export function restoreCounter(db: Db, table: string, copy: string): void {
  if (!isTable(db, counterOf(copy))) return;
  const name = quoteText(table);
  db.exec(
    `DELETE FROM sqlite_sequence WHERE name = ${name} AND seq < (SELECT seq FROM ${counterOf(copy)});
     INSERT INTO sqlite_sequence SELECT ${name}, seq FROM ${counterOf(copy)}
     WHERE NOT EXISTS (SELECT 1 FROM sqlite_sequence WHERE name = ${name})`,
  );
}
