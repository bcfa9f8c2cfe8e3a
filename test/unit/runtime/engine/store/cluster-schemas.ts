/** What the tests of the cluster's schema share. */
import { storedStatements } from "../../../../../runtime/engine/store/file/stored-statements.ts";
import type { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";

export const kv = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)";
export const wide = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT, w INTEGER DEFAULT 7)";

export function schemaOf(store: SqliteStore): string[] {
  return storedStatements(store.engine.db);
}
