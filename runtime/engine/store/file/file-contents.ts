/** Reads a node's file as any SQLite tool would, so that simulated or real nodes can be compared with each other. */
import { closing } from "../../../base/closing.ts";
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import Database from "better-sqlite3";
import type { Db } from "../../../base/sqlite/db.ts";
import { classOfCode } from "../../../base/sqlite/error-class.ts";

export interface FileLook {
  /** By replicated table: its rows, each with the storage class and the exact value of every column. */
  readonly tables: ReadonlyMap<string, readonly string[]>;
  /** By virtual table: its index entries or rows. */
  readonly searches: ReadonlyMap<string, readonly string[]>;
  /** `patina_conflicts`, without rows of local tables, which differ from node to node. */
  readonly conflicts: readonly string[];
  /** Problems found by SQLite's integrity check. */
  readonly damage: readonly string[];
}

/** @param isWanted selects the tables to read. @throws SqliteError if something cannot be read. */
export function readFileContents(path: string, isWanted = (_table: string) => true): FileLook {
  using db = closing(new Database(path, { readonly: true }));
  const names = db
    .prepare("SELECT name FROM patina_object WHERE kind = 'table' AND local = 0 ORDER BY name")
    .pluck()
    .all() as string[];
  const searches = db
    .prepare("SELECT name, sql FROM patina_object WHERE kind = 'virtual' AND local = 0")
    .all() as { name: string; sql: string }[];
  const conflicts = db
    .prepare(
      'SELECT * FROM patina_conflicts WHERE "table" NOT IN (SELECT name FROM patina_object WHERE local = 1)',
    )
    .raw()
    .all() as unknown[][];
  return {
    tables: new Map(names.filter(isWanted).map((name) => [name, rowsOf(db, name)])),
    searches: new Map(searches.map(({ name, sql }) => [name, entriesOf(db, name, sql)])),
    conflicts: conflicts.map((row) => JSON.stringify(row)).sort(),
    damage: damageOf(db),
  };
}

/** Every word of a full-text index with its positions; for other virtual tables, their rows. */
function entriesOf(db: Db, name: string, sql: string): string[] {
  if (!/\bUSING\s+fts5\b/i.test(sql)) return rowsOf(db, name);
  const table = quoteText(name);
  db.exec(`CREATE VIRTUAL TABLE temp.patina_words USING fts5vocab('main', ${table}, 'instance')`);
  const rows = db.prepare("SELECT * FROM temp.patina_words").raw().all() as unknown[][];
  db.exec("DROP TABLE temp.patina_words");
  return rows.map((row) => JSON.stringify(row)).sort();
}

function damageOf(db: Db): string[] {
  try {
    const found = db.prepare("PRAGMA integrity_check").pluck().all() as string[];
    // Rows that break a CHECK are listed as conflicts.
    return found.filter((text) => text !== "ok" && !text.startsWith("CHECK constraint failed"));
  } catch (error) {
    // A local table may have a VIRTUAL column that SQLite cannot compute for some row.
    if (classOfCode((error as { code?: unknown }).code) === "statement") return [];
    throw error;
  }
}

/** Sorts columns by name, since a column added later comes last in one file and at its declared position in another. */
function rowsOf(db: Db, table: string): string[] {
  const columns = allColumnNames(db, table).sort();
  const values = columns.map((column) => {
    const name = quoteName(column);
    // `quote()` cuts text off at its first NUL.
    return `typeof(${name}) || ' ' || CASE typeof(${name}) WHEN 'text' THEN hex(${name}) ELSE quote(${name}) END`;
  });
  const sql = `SELECT ${values.join(" || ', ' || ")} FROM ${quoteName(table)}`;
  return (db.prepare(sql).pluck().all() as string[]).sort();
}
