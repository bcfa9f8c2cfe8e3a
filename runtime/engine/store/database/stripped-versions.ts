/** Lists the stripped versions: those whose content is gone from the log, which keeps only their actor, number and timestamp. */
import type { Chunk } from "../../../../core/node/store.ts";
import type { StrippedVersion } from "../log/timestamp-log.ts";
import type { Engine } from "./engine.ts";

export function* readStripped(engine: Engine): Generator<Pick<Chunk, "actor" | "version" | "hlc">> {
  const { db, actors, timestamps } = engine;
  const sql = "SELECT id, actor, sum AS version, ms, counter FROM patina_log WHERE version = 0";
  for (const some of [db.prepare<[], StrippedVersion>(sql).all(), timestamps.all()])
    for (const { actor, version, ms, counter } of some)
      yield { actor: actors.idOf(actor), version, hlc: { ms, counter } };
}
