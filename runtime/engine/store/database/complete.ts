/**
 * `patina_complete`: whether the database has held all of the cluster's data (RD06). It is stored in the file, so that
 * neither a restart nor a copy makes a part of the data look like the whole.
 */
import type { Db } from "../../../base/sqlite/db.ts";

/** True if an earlier release filled the database. */
export function readIsComplete(db: Db): boolean {
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_complete'").get() === undefined)
    return true;
  return db.prepare("SELECT complete FROM patina_complete").pluck().get() !== 0;
}

export function writeIsComplete(db: Db, isComplete: boolean): void {
  db.exec(
    "CREATE TABLE IF NOT EXISTS patina_complete (one INTEGER PRIMARY KEY, complete INTEGER NOT NULL)",
  );
  db.prepare("REPLACE INTO patina_complete VALUES (1, ?)").run(Number(isComplete));
}
