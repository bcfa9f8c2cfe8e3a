/** Answers `Store.ownInserts` from the insert log. */
import { hashText } from "../../../core/base/hash.ts";
import type { OwnInserts, VersionRange } from "../../../core/node/store.ts";
import { fingerprintOf } from "../log/insert-log.ts";
import type { Engine } from "./engine.ts";

export function readOwnInserts(engine: Engine, versions: readonly VersionRange[]): OwnInserts {
  engine.foldNow();
  const fingerprints = new Set<number>();
  const unrecorded: VersionRange[] = [];
  for (const { actor, from, to } of versions) {
    const log = engine.actors.find(actor);
    if (log === undefined) continue;
    const isOwn = log === engine.own || actor === engine.regionalActor;
    const first = engine.inserts.firstOf(log.n) ?? (isOwn ? Infinity : 0);
    if (from < first) unrecorded.push({ actor, from, to: Math.min(to, first - 1) });
    for (const one of engine.inserts.read(log.n, from, to)) fingerprints.add(one);
  }
  return {
    has: (table, key, causalLength) =>
      fingerprints.has(fingerprintOf(hashText(table).lo, key, causalLength)),
    unrecorded,
  };
}
