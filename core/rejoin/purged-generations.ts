/**
 * Reconstructs purged deletes during a rebuild. A store that has purged while cut off from the snapshot's side has no tombstones
 * left for its deletes. But it has applied every stable version (one that all members of its purge held). So a generation (a row,
 * from insert to delete) that such a version inserted, and that the store lacks, was deleted (CT24).
 */
import { encodeKeyText } from "../crdt/key.ts";
import { birthOf, endOf, generationText, nameOfGeneration } from "../crdt/generation.ts";
import { idOf } from "../crdt/schema.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeChanges, type RowChange } from "../wire/changes.ts";
import { allStable } from "../node/purge-state.ts";
import { KnownVersions } from "../sync/receipts.ts";
import type { Store } from "../node/store.ts";
import { allRows, readSlot, servedBy } from "./unseen-versions.ts";

/** The deletes of the named generations that `into` has, or will have once its quarantine is released, and `from` has purged. */
export function findPurgedGenerations(from: Store, into: Store, isRegional: boolean): RowChange[] {
  const stable = new KnownVersions(VersionSet.of(allStable(from.collection)));
  const tables = new Set(
    from.tables.filter((one) => (one.regional === true) === isRegional).map(idOf),
  );
  const deletes = new Map<string, RowChange>();
  for (const generation of [generationsIn(into), waitingGenerationsIn(into)]
    .values()
    .flatMap((generations) => generations)) {
    const { table, key } = generation;
    const birth = birthOf(generation);
    if (birth === null || !tables.has(table) || !stable.has(birth)) continue;
    if (readSlot(from, generation)?.causalLength === generation.causalLength) continue;
    deletes.set(generationText(table, encodeKeyText(key), generation), {
      table,
      key,
      ...endOf(generation),
      cells: [],
    });
  }
  return [...deletes.values()];
}

/** The store's living generations, as changes without cells. */
export function* generationsIn(store: Store): Generator<RowChange> {
  for (const { table, key, slots } of allRows(store)) {
    for (const slot of slots)
      if (slot.causalLength % 2 === 1) yield { table, key, ...nameOfGeneration(slot), cells: [] };
  }
}

function* waitingGenerationsIn(store: Store): Generator<RowChange> {
  for (const { chunks } of servedBy(store, store.waitingVersions())) {
    for (const chunk of chunks)
      yield* decodeChanges(chunk.payload, chunk).filter(
        ({ causalLength }) => causalLength % 2 === 1,
      );
  }
}
