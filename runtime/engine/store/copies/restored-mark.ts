/**
 * Marks a restored database that has not accepted its schema files yet. The `backup` flag cannot serve for this: it is cleared at
 * the first start, and the node may be restarted before the cluster's schema has reached it.
 */
import type { Db } from "../../../base/sqlite/db.ts";

export function hasRestoredMark(db: Db): boolean {
  const there = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_restored'");
  return there.get() !== undefined;
}

export function setRestoredMark(db: Db, isSet: boolean): void {
  db.exec(
    isSet
      ? "CREATE TABLE IF NOT EXISTS patina_restored (unused)"
      : "DROP TABLE IF EXISTS patina_restored",
  );
}
