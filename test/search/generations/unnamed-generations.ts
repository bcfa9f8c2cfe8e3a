/**
 * How a returning node tells whether a side has had a generation that an earlier release left without a name (CT16). It uses
 * only what a store has: its rows, its versions and its baseline.
 */
import { isAlive, type Slot, slotName, type VersionId } from "./slots.ts";
import { isStableTombstone, type Store } from "./store.ts";

/** A stable tombstone counts as dropped already (CT02). */
export function commonSlot(store: Store, like: Slot): Slot | undefined {
  const slot = store.slots.get(slotName(like));
  return slot === undefined || isStableTombstone(store, slot) ? undefined : slot;
}

function hasApplied(store: Store, id: VersionId): boolean {
  return store.held.has(id) && !store.quarantine.has(id);
}

/** Whether `side` has had this generation of `owner`. */
export function hasHad(side: Store, owner: Store, generation: Slot): "yes" | "no" | "in doubt" {
  const { mutant } = side;
  const isRelated = [...owner.held.keys()].some((id) => side.held.has(id));
  if (!isRelated || side.baseline.size === 0) return "no";
  const slot = owner.slots.get(slotName(generation));
  const cells = slot !== undefined && isAlive(slot) ? Object.values(slot.cells) : [];
  if (cells.some(({ version }) => hasApplied(side, version))) return "yes";
  const isKnown = [...owner.baseline].every((id) => hasApplied(side, id));
  return isKnown && mutant !== "no-baseline" ? "yes" : "in doubt";
}
