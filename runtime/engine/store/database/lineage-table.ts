/** Stores the lineage: the marks by which a node recognizes whether a peer belongs to its cluster (`core/lineage`). */
import type { SavedLineage } from "../../../../core/lineage/lineage.ts";
import type { Db } from "../../../base/sqlite/db.ts";

export function readLineage(db: Db): SavedLineage | null {
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_lineage'").get() === undefined)
    return null;
  const state = db.prepare("SELECT state FROM patina_lineage").pluck().get() as string | undefined;
  return state === undefined ? null : (JSON.parse(state) as SavedLineage);
}

export function writeLineage(db: Db, lineage: SavedLineage): void {
  db.exec(
    "CREATE TABLE IF NOT EXISTS patina_lineage (one INTEGER PRIMARY KEY, state TEXT NOT NULL)",
  );
  db.prepare("REPLACE INTO patina_lineage VALUES (1, ?)").run(JSON.stringify(lineage));
}
