/**
 * Records in `patina_complete` whether the database has ever held all of the cluster's data (RD06). The flag is in the file, so
 * that a node that is restarted or copied halfway through catching up does not serve partial data as if it were complete.
 */
import type { Db } from "../../../base/sqlite/db.ts";
import { dropAgreement } from "./purge-record.ts";
import type { Engine } from "./engine.ts";

const marks = { incomplete: 0, complete: 1, restored: 2, reseeded: 3 };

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

/** An operator has declared this backup to be all of the cluster's data. */
export function markReseeded(db: Db): void {
  writeMark(db, marks.reseeded);
}

/** Call when a copy is opened for the first time. It may be of any age, so it counts as restored (RD12). */
export function markCopied({ db, purges }: Engine): void {
  if (readMark(db) !== marks.complete) return;
  dropAgreement(db);
  purges.load();
  markRestored(db);
}

/** Call when a node opens its database. The backup flag counts only then, since snapshots have the flag too. */
export function markOpened(engine: Engine, isBackup: boolean): void {
  if (readMark(engine.db) === marks.reseeded) writeMark(engine.db, marks.complete);
  else if (isBackup) markCopied(engine);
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
