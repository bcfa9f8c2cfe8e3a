/**
 * Finds foreign keys whose target does not exist. SQLite accepts them in a schema, then rejects every row of their
 * table. Programs that never turn foreign keys on do not notice; here they are always on.
 */
import Database from "better-sqlite3";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { SchemaObject, SchemaRefusal } from "../../../../core/schema/schema-source.ts";
import { changedParts } from "../../../../core/schema/changed-parts.ts";
import { closing } from "../../../base/closing.ts";
import { parentsIn } from "./table-shapes.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";

/** The foreign keys without a target that `after` has and `before` did not. */
export function newDeadReferences(
  before: readonly SchemaObject[],
  after: readonly SchemaObject[],
): SchemaRefusal[] {
  const changed = changedParts(before, after);
  const names = new Set([...changed.before, ...changed.after].map(({ table }) => foldCase(table)));
  const isTouched = (table: SchemaObject): boolean =>
    withParents(table).some((name) => names.has(name));
  const dead = deadReferences(after, isTouched);
  if (dead.length === 0) return [];
  const known = new Set(deadReferences(before, isTouched).map(({ why }) => why));
  return dead.filter(({ why }) => !known.has(why));
}

const withParents = ({ name, sql }: SchemaObject): string[] => [foldCase(name), ...parentsIn(sql)];

/** @returns the problem with each table that cannot accept any row. */
export function deadReferences(
  objects: readonly SchemaObject[],
  isChecked: (table: SchemaObject) => boolean = () => true,
): SchemaRefusal[] {
  const tables = objects.filter(({ kind }) => kind === "table");
  const referring = tables.filter((table) => parentsIn(table.sql).length > 0 && isChecked(table));
  if (referring.length === 0) return [];
  const needed = new Set(referring.flatMap(withParents));
  using db = closing(new Database(":memory:"));
  try {
    db.pragma("foreign_keys = ON");
    const indexes = objects.filter(({ kind, unique }) => kind === "index" && unique);
    for (const { table, sql } of [...tables, ...indexes])
      if (needed.has(foldCase(table))) db.exec(sql);
    return referring.flatMap((object) => {
      const { name, source, line } = object;
      const reason = whyNoRow(db, name);
      if (reason === null) return [];
      return [{ source, line, why: `table ${name} cannot accept any rows: ${reason}` }];
    });
  } catch (error) {
    // This is only a warning and must not block startup: what an older SQLite accepted may fail to be created now.
    if (error instanceof Database.SqliteError) return [];
    throw error;
  }
}

function whyNoRow(db: Database.Database, table: string): string | null {
  try {
    // This INSERT is never run: compiling it is enough to resolve the foreign keys.
    db.prepare(`INSERT INTO ${quoteName(table)} DEFAULT VALUES`);
    return null;
  } catch (error) {
    return whyDead((error as Error).message);
  }
}

/** Explains an SQLite error about a foreign key; null for any other error. */
export function whyDead(message: string): string | null {
  const missing = /^no such table: main\.(.+)$/s.exec(message)?.[1];
  if (missing !== undefined) {
    return `its foreign key refers to ${missing}, which is not a table in the schema; add that table, or remove the foreign key`;
  }
  const parent = /^foreign key mismatch - ".*" referencing "(.+)"$/s.exec(message)?.[1];
  if (parent === undefined) return null;
  return `its foreign key refers to columns of ${parent} that are neither its primary key nor UNIQUE; create a UNIQUE index on them, or remove the foreign key`;
}
