/** Stores the log id from which on the file's generations are named after their inserts (`log/generation-names.ts`). */
import type { Db } from "../../../base/sqlite/db.ts";
import { isTable } from "../tables/rowid-clocks.ts";

/** Returns Infinity if the file has no named generations. */
export function readNamedSince(db: Db): number {
  if (!isTable(db, "patina_named")) return Infinity;
  return db.prepare("SELECT since FROM patina_named").pluck().get() as number;
}

export function writeNamedSince(db: Db, since: number): void {
  db.exec("CREATE TABLE patina_named (since INTEGER NOT NULL)");
  db.prepare("INSERT INTO patina_named VALUES (?)").run(since);
}
