/** Converts a file that a release up to 0.6.0 has had open last. Such a file has the table `patina_inserted`. */
import { isTable } from "../tables/rowid-clocks.ts";
import type { Engine } from "./engine.ts";

/**
 * Any of its versions may have inserted rows without a name, so all are its baseline (CR39). That replaces its records
 * of such inserts. Two kinds of row among those named the node's former actors.
 */
export function convertReleasedFile(engine: Engine): void {
  const { db, actors, baseline } = engine;
  if (!isTable(db, "patina_inserted")) return;
  engine.inTransaction(() => {
    for (const { actor, head } of actors.logs) baseline.add({ actor, version: head });
    db.exec(`
      REPLACE INTO patina_former_actor
        SELECT actor, iif(last = 0, NULL, first) FROM patina_inserted WHERE last <= 0 ORDER BY last;
      DROP TABLE patina_inserted;
      DROP TABLE IF EXISTS patina_arrived;`);
  });
}
