/**
 * Keeps an excerpt of the file of known peers (`known-peers.ts`) in `patina_peers`. A node that has lost that file would otherwise take
 * itself for the only member. The row counts only for the actor that wrote it, so a backup or a snapshot does not pass it on.
 */
import type { Engine } from "../../../store/database/engine.ts";
import { isTable } from "../../../store/tables/rowid-clocks.ts";

export function readPeersExcerpt({ db, identity }: Engine): string | null {
  if (!isTable(db, "patina_peers")) return null;
  const select = db.prepare("SELECT excerpt FROM patina_peers WHERE actor = ?").pluck();
  return (select.get(identity.actor) as string | undefined) ?? null;
}

export function writePeersExcerpt({ db, identity }: Engine, excerpt: string): void {
  db.exec(
    "CREATE TABLE IF NOT EXISTS patina_peers (one INTEGER PRIMARY KEY, actor TEXT NOT NULL, excerpt TEXT NOT NULL)",
  );
  db.prepare("REPLACE INTO patina_peers VALUES (1, ?, ?)").run(identity.actor, excerpt);
}
