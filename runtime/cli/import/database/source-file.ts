/** Opens the SQLite file that is being imported as one unchanging snapshot, and finds the user's objects in it. */
import { copyFileSync, existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { exportedPositions } from "../../../../core/schema/sequences.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { asidePrefix } from "../../../base/sqlite/schema-copy.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { type ObjectKind, ownPrefix } from "../../../../core/schema/schema-source.ts";
import { withoutCatalog } from "../../../engine/catalog/schema.ts";
import type { Input } from "../input.ts";
import type { Dump } from "../source.ts";

export interface FoundObject {
  readonly kind: ObjectKind;
  readonly name: string;
  /** The table of an index or a trigger; otherwise the object's own name. */
  readonly table: string;
  readonly sql: string;
}

/** @throws SqliteError */
export async function openSnapshot(file: string, input: Input): Promise<Db> {
  try {
    return snapshotOf(new Database(file, { readonly: true }));
  } catch (error) {
    if (!/^SQLITE_(READONLY|CANTOPEN)/.test((error as { code?: string }).code ?? "")) throw error;
    // SQLite has to write: to roll back a journal, or to index a WAL in a read-only folder.
    const [from, copy] = [realpathSync(file), join(await input.scratch(), "recovered")];
    for (const ending of ["", "-wal", "-journal"]) {
      if (existsSync(from + ending)) copyFileSync(from + ending, copy + ending);
    }
    return snapshotOf(new Database(copy));
  }
}

function snapshotOf(db: Db): Db {
  try {
    db.exec("PRAGMA trusted_schema = OFF; BEGIN; SELECT count(*) FROM sqlite_schema");
    return db;
  } catch (error) {
    db.close();
    throw error;
  }
}

/** The names that Corrosion and cr-sqlite give their tables, indexes and triggers. */
const ofCorrosion = /^(?:__corro_|_*crsql_)|__crsql_/;

export function userObjectsOf(db: Db): { readonly program: string; objects: FoundObject[] } {
  const all = db
    .prepare(
      `SELECT iif(sql LIKE 'CREATE VIRTUAL %', 'virtual', type) AS kind, name, tbl_name AS "table", sql
       FROM sqlite_schema
       WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite~_%' ESCAPE '~' AND name <> '${exportedPositions}'
         AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
       ORDER BY rowid`,
    )
    .all() as FoundObject[];
  if (all.some(({ name }) => name === "patina_object")) {
    // A node rewrites triggers and indexes in its file, and keeps the user's text here.
    const tables = new Map(all.map(({ name, table }) => [foldCase(name), table]));
    const stored = db
      .prepare("SELECT kind, name, sql FROM patina_object WHERE sql <> '' ORDER BY n")
      .all() as Omit<FoundObject, "table">[];
    const objects = withoutCatalog(stored)
      .filter(({ name }) => !name.startsWith(ownPrefix))
      .map((object) => ({ ...object, table: tables.get(foldCase(object.name)) ?? object.name }));
    return { program: "Patina", objects };
  }
  const objects = all.filter(
    ({ name, table }) => !ofCorrosion.test(name) && !ofCorrosion.test(table),
  );
  return { program: objects.length < all.length ? "Corrosion" : "SQLite", objects };
}

/** In a node's own file or a backup: the side tables that hold rows which a merge conflict keeps out of these tables. */
export function asideTablesOf(db: Db, tables: readonly string[]): string[] {
  return tables
    .map((table) => asidePrefix + table)
    .filter((name) => hasRow(db, `sqlite_schema WHERE name = ${quoteText(name)}`))
    .filter((name) => hasRow(db, quoteName(name)));
}

export function positionsOf(db: Db): Dump["positions"] {
  if (!hasRow(db, `sqlite_schema WHERE name = '${exportedPositions}'`)) return new Map();
  const sql = `SELECT concat(name), max(last) FROM ${exportedPositions} WHERE typeof(last) = 'integer' GROUP BY 1`;
  const rows = db.prepare(sql).raw().safeIntegers().all() as [string, bigint][];
  return new Map(rows.map(([name, value]) => [name, { value, isUsed: true }]));
}

export function hasRow(db: Db, from: string): boolean {
  return db.prepare(`SELECT 1 FROM ${from} LIMIT 1`).get() !== undefined;
}
