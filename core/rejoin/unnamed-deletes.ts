/**
 * Finds the deletes of generations without a name that a rebuilt node must write again (CT50). Copying the deleting version is not
 * enough: another node may return with that version abridged, and members keep whichever form reaches them first.
 */
import { endOf } from "../crdt/generation.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeChanges, type RowChange } from "../wire/changes.ts";
import type { Unseen } from "./unseen.ts";
import { allRows, readSlot, servedBy, tableOf } from "./unseen-versions.ts";

/** Call before anything is written into the snapshot. */
export function unnamedDeletes(unseen: Unseen): RowChange[] {
  const { from, into, isRegional } = unseen;
  if (from.baseline.length === 0) return [];
  const isInScope = ({ table }: RowChange): boolean =>
    [from, into].every((store) => {
      const schema = tableOf(store, table);
      return schema !== undefined && (schema.regional === true) === isRegional;
    });
  return [...endedInContents(unseen), ...endedInSnapshot(unseen)]
    .filter(isInScope)
    .map((change) => ({ table: change.table, key: change.key, ...endOf(change), cells: [] }));
}

/** The generations that the node has seen deleted, although it still has, and passes on, the versions that inserted them. */
function* endedInContents({ from, into, missing }: Unseen): Generator<RowChange> {
  const inserting = VersionSet.of(from.baseline)
    .common(missing)
    .without(VersionSet.of(from.waitingVersions()));
  for (const { chunks } of servedBy(from, inserting.ranges())) {
    for (const change of chunks.flatMap((chunk) => decodeChanges(chunk.payload, chunk))) {
      if (change.inserter !== undefined || change.causalLength % 2 === 0) continue;
      // A row that the snapshot has is judged by CT16, since it may be a newer one.
      const slots = [from, into].map((store) => readSlot(store, change));
      if (slots.every((slot) => slot === null || slot.causalLength % 2 === 0)) yield change;
    }
  }
}

/** The generations of the snapshot that the node has had, and for which it has a tombstone. */
function* endedInSnapshot({ from, into, unnamed }: Unseen): Generator<RowChange> {
  for (const { table, key, slots } of allRows(from)) {
    const end = slots.find(({ inserter }) => inserter === undefined)?.causalLength ?? 1;
    const theirs = end % 2 === 0 ? readSlot(into, { table, key }) : null;
    if (theirs === null || theirs.causalLength % 2 === 0 || theirs.causalLength > end) continue;
    if (unnamed.theirs.hasHad(table, theirs) === "yes")
      yield { table, key, causalLength: end - 1, cells: [] };
  }
}
