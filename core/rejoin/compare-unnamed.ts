/** Compares a stale store's generations without a name with the snapshot's, for the node's census (CT49). */
import { idOf } from "../crdt/schema.ts";
import type { Store } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { StoreOutline, UnnamedContent } from "../wire/census.ts";
import type { RowChange } from "../wire/changes.ts";
import { generationsIn } from "./purged-generations.ts";
import type { UnnamedGenerations } from "./unnamed-generations.ts";
import { readSlot } from "./unseen-versions.ts";

export interface Compared {
  readonly store: Store;
  /** Its shared versions, or those of its region. */
  readonly held: VersionSet;
  /** What the other store has had of this one's. */
  readonly generations: UnnamedGenerations;
}

/**
 * Call before anything is written into the snapshot.
 * @param maybePurged the deletes of the snapshot's generations in doubt that the node lacks
 */
export function compareUnnamed(
  from: Compared,
  into: Compared,
  isRegional: boolean,
  maybePurged: readonly RowChange[],
): UnnamedContent {
  const outlineOf = ({ store, held }: Compared): StoreOutline => ({
    applied: held.without(VersionSet.of(store.waitingVersions())).ranges(),
    baseline: VersionSet.of(store.baseline).common(held).ranges(),
    tables: store.tables.filter((one) => (one.regional === true) === isRegional).map(idOf),
  });
  const node = outlineOf(from);
  // The rows that both have may be nearly the whole database, so they are not listed.
  const isBrought = (ours: RowChange): boolean => {
    if (ours.inserter !== undefined || !node.tables.includes(ours.table)) return false;
    const theirs = readSlot(into.store, ours);
    if (theirs === null || theirs.causalLength % 2 === 0) return true;
    // An earlier release may have inserted the snapshot's row after purging ours, whose tombstone would then end both.
    return (
      theirs.causalLength < ours.causalLength &&
      into.generations.hasHad(ours.table, theirs) !== "in doubt"
    );
  };
  const brought = generationsIn(from.store).filter(isBrought);
  return { node, snapshot: outlineOf(into), differences: [...brought, ...maybePurged] };
}
