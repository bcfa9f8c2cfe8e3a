/** A snapshot from another region lacks this node's regional rows. The node copies them into the new database. */
import { type Change, hasReached, mergeSlot } from "./slots.ts";
import { emptyStore, inOrder, receive, type Store } from "./store.ts";

/** Contents still mention purged generations, which a new store would bring back. */
function isRemembered(own: Store, change: Change): boolean {
  if (own.mutant === "copy-region-unfiltered") return true;
  if (own.mutant === "copy-region-by-row") {
    return [...own.slots.values()].some((slot) => slot.key === change.key);
  }
  return hasReached(own.slots, change);
}

export function copyRegion(own: Store, actor: string): Store {
  const copy = emptyStore(actor, own.mutant);
  for (const version of inOrder(own.held.values())) {
    if (own.quarantine.has(version.id)) continue;
    const changes = version.changes.filter((change) => isRemembered(own, change));
    receive(copy, { ...version, changes });
  }
  // Stripped versions bring no cells.
  for (const slot of own.slots.values()) mergeSlot(copy.slots, slot);
  return {
    ...copy,
    baseline: own.baseline,
    lacksSchema: own.lacksSchema,
    held: new Map(own.held),
    quarantine: new Set(own.quarantine),
    era: own.era,
    stable: own.mutant === "copy-region-forgets-stable" ? new Set() : own.stable,
    restsOn: own.restsOn,
  };
}
