/**
 * `patina_complete`: whether the database has held all of the cluster's data (RD06). It is stored in the file, so that
 * neither a restart nor a copy makes a part of the data look like the whole.
 */
import type { Db } from "../../../base/sqlite/db.ts";

const marks = { incomplete: 0, complete: 1, restored: 2 };

export function readIsComplete(db: Db): boolean {
  return readMark(db) === marks.complete;
}

/** Whether the database comes from a backup, and has not caught up with its cluster since (RD12). */
export function readIsRestored(db: Db): boolean {
  return readMark(db) === marks.restored;
}

export function writeIsComplete(db: Db, isComplete: boolean): void {
  writeMark(db, isComplete ? marks.complete : marks.incomplete);
}

export function markRestored(db: Db): void {
  writeMark(db, marks.restored);
}

function readMark(db: Db): unknown {
  // Earlier releases have no such table.
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_complete'").get() === undefined)
    return marks.complete;
  return db.prepare("SELECT complete FROM patina_complete").pluck().get();
}

function writeMark(db: Db, mark: number): void {
  db.exec(
    "CREATE TABLE IF NOT EXISTS patina_complete (one INTEGER PRIMARY KEY, complete INTEGER NOT NULL)",
  );
  db.prepare("REPLACE INTO patina_complete VALUES (1, ?)").run(mark);
}
