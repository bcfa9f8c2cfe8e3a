/**
 * Keeps a stopped node's database readable for other users. A reader needs the files `-wal` and `-shm`, and may not be
 * allowed to create them (sqlite.org/wal.html, section 5). SQLite deletes both when the last connection closes, unless
 * that connection is read-only.
 */
import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import type { Db } from "../../../base/sqlite/db.ts";

export const logSuffixes = ["-wal", "-shm"] as const;

/** Closes a connection that may write. Only a node's database keeps its log: temporary copies have no lock file. */
export function closeKeepingLog(db: Db): void {
  if (!db.open || db.memory || !existsSync(`${db.name}-lock`)) {
    db.close();
    return;
  }
  ifPossible(() => {
    if (db.inTransaction) db.exec("ROLLBACK");
    // Checkpoint as SQLite does when the last connection closes, so that the file alone is a complete copy.
    db.pragma("busy_timeout = 0");
    db.pragma("wal_checkpoint(TRUNCATE)");
  });
  whileReading(db.name, () => db.close());
}

/** Creates the -wal and -shm files if the database needs them. SQLite gives them its mode and, when run as root, its owner. */
export function provideLog(path: string): void {
  whileReading(path, () => {});
}

function whileReading(path: string, work: () => void): void {
  let reader: Db | undefined;
  try {
    ifPossible(() => {
      reader = new Database(path, { readonly: true, timeout: 0 });
      reader.pragma("schema_version");
    });
    work();
  } finally {
    reader?.close();
  }
}

/** A damaged file or a full disk must not prevent closing. The log then still holds every commit. */
function ifPossible(work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!(error instanceof Database.SqliteError)) throw error;
  }
}
