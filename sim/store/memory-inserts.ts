/** Tracks which rows a memory store's own versions inserted (`Store.ownInserts`). */
import type { ActorId } from "../../core/base/ids.ts";
import { encodeKeyText } from "../../core/crdt/key.ts";
import type { PreparedChange } from "../../core/crdt/merge.ts";
import type { OwnInserts, VersionRange } from "../../core/node/store.ts";

/** By each author that the store has written as, and by version. */
export type MemoryInserts = Map<ActorId, Map<number, readonly PreparedChange[]>>;

export function ownInsertsIn(
  inserts: MemoryInserts,
  versions: readonly VersionRange[],
): OwnInserts {
  const lives = new Set<string>();
  const unrecorded: VersionRange[] = [];
  for (const { actor, from, to } of versions) {
    const own = inserts.get(actor);
    if (own === undefined) continue;
    for (let version = from; version <= to; version++) {
      if (!own.has(version)) unrecorded.push({ actor, from: version, to: version });
      for (const { rules, keyText, causalLength } of own.get(version) ?? []) {
        lives.add(JSON.stringify([rules.id, keyText, causalLength]));
      }
    }
  }
  return {
    has: (table, key, causalLength) =>
      lives.has(JSON.stringify([table, encodeKeyText(key), causalLength])),
    unrecorded,
  };
}
