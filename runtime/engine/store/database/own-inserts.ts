/** Answers `Store.ownInserts` from the logs of inserts and arrivals. */
import { hashText } from "../../../../core/base/hash.ts";
import type { OwnInserts, VersionRange } from "../../../../core/node/store.ts";
import { fingerprintOf } from "../../../../core/crdt/fingerprint.ts";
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
    *arrivals() {
      for (const { n, ...arrival } of engine.arrivals.read())
        yield { actor: engine.actors.idOf(n), ...arrival };
    },
  };
}

/** See `Store.withOriginsOf`. */
export function withOriginsOf(engine: Engine, source: Engine, work: () => void): void {
  engine.arrivals.isOn = false;
  try {
    work();
  } finally {
    engine.arrivals.isOn = true;
  }
  source.foldNow();
  const ours = new Map<number, number>();
  for (const { n, actor } of source.actors.logs) {
    const log = source.region.has(actor) ? engine.actors.find(actor) : undefined;
    if (log !== undefined) ours.set(n, log.n);
  }
  const arrivals = [...source.arrivals.read()].filter(({ n }) => ours.has(n));
  engine.inTransaction(() => {
    for (const [theirs, n] of ours) engine.inserts.copy(source.inserts, theirs, n);
    engine.arrivals.replay(arrivals.map((one) => ({ ...one, n: ours.get(one.n) as number })));
    engine.fold();
  });
}
