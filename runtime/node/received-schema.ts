/**
 * Reads the schema that the host received when it joined. That copy goes out of date, so only a database without a schema uses it.
 */
import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import type { SchemaSource } from "../../core/schema/schema-source.ts";
import type { NodeConfig } from "../engine/config/node-config.ts";
import { readSchemaFiles } from "../engine/config/schema-files.ts";
import { pathOf } from "../engine/config/member-files.ts";

export function receivedSchema({ db }: NodeConfig): SchemaSource[] {
  const path = pathOf("schema", db.path);
  return db.schemaPaths.length === 0 && existsSync(path) && !hasSchema(db.path)
    ? readSchemaFiles([path])
    : [];
}

function hasSchema(path: string): boolean {
  if (!existsSync(path)) return false;
  let db: Database.Database | undefined;
  try {
    db = new Database(path, { readonly: true });
    if (db.prepare("SELECT 1 FROM sqlite_schema").get() === undefined) return false;
    return (
      db.prepare("SELECT 1 FROM patina_object WHERE name NOT GLOB 'patina_*'").get() !== undefined
    );
  } catch {
    // The writer reports the fault when it opens the file.
    return true;
  } finally {
    db?.close();
  }
}
