/** Creates a schema in an empty database in memory, where SQLite can answer questions about it. */
import Database from "better-sqlite3";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import type { Db } from "./db.ts";
import { addPgFunctions } from "./pg-values/functions.ts";
import { allColumnsOf, type Column, type Readable } from "./table-info.ts";
import { conflictColumns } from "./text/conflict-columns.ts";
import { leftOutColumns, leftOutTable } from "./text/left-out-columns.ts";
import { quoteName } from "../../../core/sql/quoting.ts";

type Connection = Readable & Parameters<typeof addPgFunctions>[0] & { exec(sql: string): unknown };

export const asidePrefix = "patina_aside_";

/** A copy in the store's build of SQLite, with empty stand-ins for Patina's own tables. The caller closes it. */
export function schemaCopy(statements: readonly string[]): Db {
  const copy = new Database(":memory:");
  createSchema(copy, statements);
  addStandIns(copy, statements.some(namesAside));
  return copy;
}

/** SQLite's message for a statement that cannot be prepared in an empty database, or null. */
export function prepareError(sql: string): string | null {
  const db = new Database(":memory:");
  try {
    addPgFunctions(db);
    db.prepare(sql);
    return null;
  } catch (error) {
    return (error as Error).message;
  } finally {
    db.close();
  }
}

/** @returns false if this build of SQLite could not run one of the statements, which then created nothing. */
export function createSchema(copy: Connection, statements: readonly string[]): boolean {
  addPgFunctions(copy);
  return createEach(copy, statements);
}

/** Like `createSchema`, in a copy that has its functions. */
export function createEach(copy: Connection, statements: readonly string[]): boolean {
  let isComplete = true;
  for (const statement of statements) {
    try {
      if (!isOwn(statement)) copy.exec(statement);
    } catch {
      isComplete = false;
    }
  }
  return isComplete;
}

/** The columns of a table or view; none for a view that reads a table that the copy lacks. */
export function knownColumns(copy: Readable, relation: string): Column[] {
  return unlessThrown(() => allColumnsOf(copy, relation), []);
}

/** Whether the statement creates one of Patina's own objects, whose names begin with `patina_`. */
export function isOwn(statement: string): boolean {
  return /^\s*CREATE\s+(?:UNIQUE\s+|VIRTUAL\s+|TEMP\s+|TEMPORARY\s+)*(?:TABLE|INDEX|VIEW|TRIGGER)\s+(?:IF\s+NOT\s+EXISTS\s+)?["'`[]?patina_/i.test(
    statement,
  );
}

export function namesAside(sql: string): boolean {
  return /patina_aside_/i.test(sql);
}

/**
 * Adds empty tables for those of Patina's own that users' queries and views may read.
 * @param withAsides also a `patina_aside_` table for each table, which doubles the size of the copy.
 */
export function addStandIns(copy: Connection, withAsides: boolean): void {
  const create = "CREATE TABLE IF NOT EXISTS";
  copy.exec(`${create} patina_conflicts (${conflictColumns})`);
  copy.exec(`${create} ${leftOutTable} (id INTEGER PRIMARY KEY, ${leftOutColumns})`);
  if (!withAsides) return;
  const tables = copy.prepare(
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage <> 0 AND name NOT LIKE 'sqlite~_%' ESCAPE '~' AND name NOT LIKE 'patina~_%' ESCAPE '~'",
  );
  for (const { name } of tables.all() as { name: string }[])
    copy.exec(
      `${create} ${quoteName(asidePrefix + name)} AS SELECT * FROM ${quoteName(name)} WHERE 0`,
    );
}
