/** Reads the versions that a peer has requested: complete ones from the log, and chunks of partial ones from `patina_part`. */
import { serveFrom, type VersionSource } from "../../../../core/node/serve-versions.ts";
import type { Served, Want } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import type { ActorLog } from "../log/actor-table.ts";
import { readPart } from "./parts.ts";

export function serveVersions(engine: Engine, wants: readonly Want[], maxBytes: number): Served {
  const source: VersionSource<ActorLog> = {
    find: (actor) => engine.actors.find(actor),
    highest: (log, from, to) => {
      const logged = engine.log.highest(log.n, from, to);
      if (logged === null) return null;
      const { version, count } = logged;
      return { version, count, chunk: (index) => engine.log.chunk(log, logged, index) };
    },
    part: (log, partial, index) => readPart(engine, log, partial, index),
  };
  return serveFrom(source, wants, maxBytes);
}
