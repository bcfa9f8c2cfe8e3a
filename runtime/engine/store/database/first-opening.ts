/** Converts a file that was last opened by release 0.6.0 or earlier. Such a file has the table `patina_inserted`. */
import { isTable } from "../tables/rowid-clocks.ts";
import type { Engine } from "./engine.ts";

/**
 * Those releases did not record which insert began a row. The versions that may have inserted such rows are the baseline (CR39),
 * so all of the file's versions go into it. That replaces `patina_inserted`, except for its rows with `last <= 0`, which list the
 * node's former actors.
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
