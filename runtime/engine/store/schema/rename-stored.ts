/**
 * Renames the database's tables and columns to match a schema, without writing any row. Dependent objects such as views
 * and triggers are recreated with the schema; indexes stay.
 */
import Database from "better-sqlite3";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import {
  putTogether,
  type TablePart,
  type TableText,
  takeApart,
} from "../../../../core/schema/schema-text.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { closing } from "../../../base/closing.ts";
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import { guardsOf } from "../capture/capture-triggers.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import { halfOf } from "../../../base/sqlite/text/virtual-triggers.ts";
import { isTable, rowidClockNameOf } from "../tables/rowid-clocks.ts";
import { SearchTables } from "../tables/search-tables.ts";
import { asideNameOf, clockNameOf } from "../tables/table-plan.ts";
import { SchemaRefusedError } from "./schema-refusal.ts";
import { renameOnCopy } from "./schema-edits.ts";
import { parentsIn } from "./table-shapes.ts";
import { changedParts } from "../../../../core/schema/changed-parts.ts";

type NamePair = readonly [from: string, to: string];

interface Renaming {
  readonly stored: SchemaObject;
  readonly from: TableText;
  readonly to: TableText;
}

/** Does the renames. Call in a transaction, after a flush. @returns whether any were needed. @throws SchemaRefusedError */
export function renameStored({ db }: Engine, sources: readonly SchemaSource[]): boolean {
  const split = splitSchema(sources);
  // The error is reported when the schema is applied.
  if (!split.ok) return false;
  const stored = storedSchema(db);
  const changed = changedParts(stored, split.objects);
  const renamings = renamingsOf(changed.before, changed.after);
  if (renamings.length === 0) return false;
  dropReaders(
    db,
    stored,
    renamings.map(({ from }) => from.name),
    renamings.map(({ to }) => to.name),
  );
  renameTables(db, tablesToRename(renamings));
  for (const renaming of renamings) {
    try {
      renameColumns(db, renaming);
    } catch (error) {
      throw asRefusal(error, renaming.to, split.objects);
    }
  }
  updateStoredTables(db, stored, renamings, split.objects);
  updateStoredIndexes(db, changed.after);
  return true;
}

/**
 * Converts SQLite's error for a column that it cannot rename into a schema refusal. Disk errors are not converted: the
 * change is retried after them.
 */
function asRefusal(
  error: unknown,
  { name, options }: TableText,
  next: readonly SchemaObject[],
): unknown {
  const { code, message } = error as { readonly code?: string; readonly message: string };
  if (code !== "SQLITE_ERROR") return error;
  // SQLite 3.54 overlooks the INTEGER PRIMARY KEY in a UNIQUE constraint when it renames columns of a WITHOUT ROWID
  // table.
  const hint = /\bROWID\b/i.test(options)
    ? "; if a UNIQUE constraint includes the key, remove that constraint first, in a separate change"
    : "";
  const { source = "schema", line = 1 } = next.find((object) => object.name === name) ?? {};
  const why = `SQLite cannot rename the columns of ${name} (${message})${hint}`;
  return new SchemaRefusedError({ source, line, name, why });
}

function renamingsOf(
  stored: readonly SchemaObject[],
  next: readonly SchemaObject[],
): readonly Renaming[] {
  const isTableObject = ({ kind }: SchemaObject): boolean => kind === "table";
  const wanted = new Map(
    next.filter(isTableObject).map(({ sql }) => {
      const text = takeApart(sql);
      return [text.was ?? text.name, text];
    }),
  );
  const tables = stored.filter(isTableObject).map((object) => {
    const from = takeApart(object.sql);
    return { stored: object, from, to: wanted.get(from.was ?? from.name) ?? null };
  });
  const taken = new Set(
    tables.flatMap(({ from, to }) =>
      to === null || to.name === from.name ? [] : [foldCase(to.name)],
    ),
  );
  return tables.flatMap(({ stored: object, from, to }, i): Renaming[] => {
    if (to === null) {
      if (!taken.has(foldCase(from.name))) return [];
      return [{ stored: object, from, to: { ...from, name: `${inTheWay}${i}` } }];
    }
    const isSame = from.name === to.name && columnsToRename(from, to).length === 0;
    return isSame ? [] : [{ stored: object, from, to }];
  });
}

/** Prefix of the temporary name for a table or column that is about to be dropped and whose name is being reused. */
const inTheWay = "gone~";

function tablesToRename(renamings: readonly Renaming[]): NamePair[] {
  return renamings.flatMap(({ from, to }): NamePair[] =>
    from.name === to.name ? [] : [[from.name, to.name]],
  );
}

function columnsToRename(from: TableText, to: TableText): NamePair[] {
  const names = new Map(to.parts.map(({ column, was }) => [was ?? column, column]));
  const renamed = from.parts.flatMap(({ column, was }) => {
    const next = names.get(was ?? column) ?? null;
    return column === null || next === null || next === column ? [] : [[column, next] as const];
  });
  const taken = new Set(renamed.map(([, next]) => foldCase(next)));
  const gone = from.parts.flatMap(({ column, was }, i) => {
    const isGone = column !== null && !names.has(was ?? column) && taken.has(foldCase(column));
    return isGone ? [[column, `${inTheWay}${i}`] as const] : [];
  });
  return [...gone, ...renamed];
}

/**
 * Drops views, triggers and virtual tables, which SQLite would check on every rename. They are recreated later.
 * @param taken new table names, which an index or a virtual table may currently have
 */
export function dropReaders(
  db: Db,
  stored: readonly SchemaObject[],
  tables: readonly string[],
  taken: readonly string[] = [],
): void {
  const search = new SearchTables(db, stored);
  const names = new Set(tables.map(foldCase));
  const ways = new Set(taken.map(foldCase));
  const discard = db.prepare("DELETE FROM patina_object WHERE name = ?");
  for (const { kind, name, local, tokens } of stored) {
    const isInTheWay = ways.has(foldCase(name));
    const reads =
      kind === "virtual" &&
      tokens.some((token) => "name" in token && names.has(foldCase(token.name)));
    const isVirtual = kind === "virtual" && !local && (reads || isInTheWay);
    const isIndex = kind === "index" && isInTheWay;
    if (kind !== "view" && kind !== "trigger" && !isVirtual && !isIndex) continue;
    db.exec(`DROP ${isVirtual ? "TABLE" : kind.toUpperCase()} IF EXISTS ${quoteName(name)}`);
    if (isVirtual) search.discard(name);
    if (kind === "trigger") db.exec(`DROP TRIGGER IF EXISTS ${quoteName(halfOf(name))}`);
    discard.run(name);
  }
  db.exec("DROP VIEW IF EXISTS patina_conflicts");
}

/**
 * Renames tables together with their clock tables, aside tables and guard triggers (which block writes by other programs).
 * @param keepsReferences leaves the foreign keys of other tables as they are
 */
export function renameTables(db: Db, tables: readonly NamePair[], keepsReferences = false): void {
  if (tables.length === 0) return;
  const indexesOf = db.prepare<[string], string>(
    "SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name = ? AND sql IS NOT NULL",
  );
  for (const [from] of tables) {
    for (const event of ["insert", "update", "delete"])
      db.exec(`DROP TRIGGER IF EXISTS ${quoteName(`patina_guard_${event}_${from}`)}`);
    // The aside table's indexes are named after the table, and are recreated when needed.
    for (const name of indexesOf.pluck().all(asideNameOf(from)))
      db.exec(`DROP INDEX ${quoteName(name)}`);
  }
  const all = [String, clockNameOf, rowidClockNameOf, asideNameOf]
    .flatMap((nameOf) => tables.map(([from, to]): NamePair => [nameOf(from), nameOf(to)]))
    .filter(([from]) => isTable(db, from));
  // With both names on the copy, SQLite notices if the new one is taken.
  renameOnCopy(db, all.flat(), (copy) => {
    copy.pragma(`legacy_alter_table = ${keepsReferences}`);
    alterTables(copy, all);
  });
  for (const [from, to] of viaTemporaryNames(tables)) {
    db.prepare('UPDATE patina_reason SET "table" = ? WHERE "table" = ?').run(to, from);
    db.prepare("UPDATE patina_object SET name = ? WHERE name = ?").run(to, from);
  }
  for (const [, to] of tables)
    if (isTable(db, clockNameOf(to))) for (const sql of guardsOf(to)) db.exec(sql);
}

/** One table or column may take the name that another gives up. */
function viaTemporaryNames(pairs: readonly NamePair[]): NamePair[] {
  return [
    ...pairs.map(([from], i): NamePair => [from, `patina_renamed_${i}`]),
    ...pairs.map(([, to], i): NamePair => [`patina_renamed_${i}`, to]),
  ];
}

function renameColumns(db: Db, { from, to }: Renaming): void {
  const columns = columnsToRename(from, to);
  if (columns.length === 0) return;
  const tables = [to.name, asideNameOf(to.name)];
  renameOnCopy(db, tables, (copy) => {
    for (const table of tables) {
      // An aside table may lack the generated columns, or not exist at all.
      const has = new Set(allColumnNames(copy, table).map(foldCase));
      alterColumns(
        copy,
        table,
        columns.filter(([name]) => has.has(foldCase(name))),
      );
    }
  });
}

function alterTables(db: Db, tables: readonly NamePair[]): void {
  for (const [from, to] of viaTemporaryNames(tables))
    db.exec(`ALTER TABLE ${quoteName(from)} RENAME TO ${quoteName(to)}`);
}

function alterColumns(db: Db, table: string, columns: readonly NamePair[]): void {
  for (const [from, to] of viaTemporaryNames(columns))
    db.exec(`ALTER TABLE ${quoteName(table)} RENAME COLUMN ${quoteName(from)} TO ${quoteName(to)}`);
}

/**
 * Updates the stored table statements to the new names, including uses in a CHECK or in another table's foreign key.
 * The renames are run on an empty copy, so that SQLite finds every use.
 */
function updateStoredTables(
  db: Db,
  stored: readonly SchemaObject[],
  renamings: readonly Renaming[],
  next: readonly SchemaObject[],
): void {
  using copy = closing(new Database(":memory:"));
  const renamed = new Set(renamings.map(({ from }) => foldCase(from.name)));
  const tables = stored.filter(
    ({ kind, name, sql }) =>
      kind === "table" && [foldCase(name), ...parentsIn(sql)].some((one) => renamed.has(one)),
  );
  for (const { sql } of tables) copy.exec(sql);
  const away = tablesToRename(renamings);
  alterTables(copy, away);
  for (const { from, to } of renamings) alterColumns(copy, to.name, columnsToRename(from, to));
  const named = new Map(away);
  const wanted = new Map(next.map(({ name, sql }) => [name, sql]));
  const found = copy.prepare("SELECT sql FROM sqlite_schema WHERE name = ?").pluck();
  const keep = db.prepare("UPDATE patina_object SET sql = ? WHERE name = ?");
  for (const { name: before, sql } of tables) {
    const name = named.get(before) ?? before;
    const now = found.get(name) as string;
    const goal = wanted.get(name);
    keep.run(asDeclared(takeApart(sql), takeApart(now), goal ?? sql), name);
  }
}

/** The renamed statement, using the schema's own text for each part that is equivalent. */
function asDeclared(before: TableText, now: TableText, goal: string): string {
  const words = new Map(takeApart(goal).parts.map((part) => [wordsOf(whole(part)), part]));
  const parts = now.parts.map((part, i) => {
    const old = before.parts[i];
    const was = part.column === null ? null : (old?.was ?? old?.column ?? null);
    return { ...part, sql: words.get(wordsOf(whole(part)))?.sql ?? part.sql, was };
  });
  const { local, regional, was, name } = before;
  return putTogether({
    ...now,
    local,
    regional,
    wholeRows: before.wholeRows,
    skipUnchanged: before.skipUnchanged,
    noHistory: before.noHistory,
    namesColumns: before.namesColumns,
    was: was ?? name,
    parts,
  });
}

function whole({ column, sql }: TablePart): string {
  return column === null ? sql : `${quoteName(column)} ${sql}`;
}

/** Keeps an index from being recreated if it already matches the schema after the renames. */
function updateStoredIndexes(db: Db, next: readonly SchemaObject[]): void {
  const found = db
    .prepare("SELECT sql FROM sqlite_schema WHERE type = 'index' AND name = ?")
    .pluck();
  const keep = db.prepare("UPDATE patina_object SET sql = ? WHERE kind = 'index' AND name = ?");
  for (const { kind, name, sql } of next) {
    if (kind !== "index") continue;
    const now = found.get(name) as string | undefined;
    if (now !== undefined && wordsOf(now) === wordsOf(sql)) keep.run(sql, name);
  }
}

/** A comparable form of the SQL, without the quotes that SQLite puts around names. */
function wordsOf(sql: string): string {
  return JSON.stringify(
    tokenize(sql)
      .filter(({ kind }) => kind !== "directive")
      .map((token) => {
        return "name" in token && token.kind === "name"
          ? foldCase(token.name)
          : sql.slice(token.at, token.end);
      }),
  );
}
