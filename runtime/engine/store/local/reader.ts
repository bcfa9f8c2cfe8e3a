/**
 * Read-only connections for other threads and processes. They see only whole committed transactions, and neither wait
 * for writers nor block them.
 */
import Database from "better-sqlite3";
import { addPgFunctions } from "../../../base/sqlite/pg-values/functions.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { addCorrosionViews } from "../schema/corrosion-views.ts";
import {
  busyTimeoutMs,
  checkLayout,
  toOpenError,
  checkDatabaseFile,
} from "../database/open-database.ts";

export interface ReaderOptions {
  /** Page cache in KiB. Default 8 MiB. */
  readonly cacheKiB?: number;
}

/** The functions that triggers in the file call. */
const ownFunctions = [
  "patina_writes_only_through_a_node",
  "patina_is_local",
  "patina_fires",
  "patina_step",
  "patina_end",
  "patina_next_key",
  "patina_next_value",
];

/**
 * Opens a read-only better-sqlite3 connection. Untrusted statements must pass `checkRead` first: ATTACH and VACUUM INTO
 * reach other files even here.
 * @throws StoreOpenError
 */
export function openReader(path: string, { cacheKiB = 8192 }: ReaderOptions = {}): Db {
  checkDatabaseFile(path);
  let db: Db | null = null;
  try {
    db = new Database(path, { readonly: true, fileMustExist: true, timeout: busyTimeoutMs });
    checkLayout(db, path);
    // Triggers call these functions, so EXPLAIN of a write would fail without stubs.
    for (const name of ownFunctions) db.function(name, { varargs: true }, () => null);
    addPgFunctions(db);
    // A sort may be larger than memory. Setting this drops TEMP views, so it comes before they are added.
    db.pragma("temp_store = FILE");
    addCorrosionViews(db);
    db.pragma("query_only = ON");
    db.pragma(`cache_size = -${cacheKiB}`);
    return db;
  } catch (error) {
    db?.close();
    throw toOpenError(path, error);
  }
}
