/**
 * Records in `patina_began` when the database was last empty, so that nodes which began empty cannot displace an older cluster's
 * data (CT14). The time is stored in the file, so that snapshots and backups carry the age of their data.
 */
import type { Db } from "../../../base/sqlite/db.ts";

/** 0 if an earlier release filled the database. */
export function readBeganMs(db: Db): number {
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_began'").get() === undefined)
    return 0;
  const ms = db.prepare("SELECT ms FROM patina_began").pluck().get() as number;
  // The file may be a snapshot from a member that is not trusted.
  return Number.isSafeInteger(ms) && ms > 0 ? ms : 0;
}

export function writeBeganMs(db: Db, ms: number): void {
  db.exec("CREATE TABLE IF NOT EXISTS patina_began (one INTEGER PRIMARY KEY, ms INTEGER NOT NULL)");
  db.prepare("REPLACE INTO patina_began VALUES (1, ?)").run(ms);
}
