/** How versions travel. Only stores of the same era exchange them (CT04). */
import { commonSlot } from "./unnamed-generations.ts";
import { type Change, hasReached, isNamed, versionId } from "./slots.ts";
import {
  inOrder,
  isObsolete,
  nextNumber,
  receive,
  restOn,
  type Store,
  type Version,
} from "./store.ts";

export function lackedBy(store: Store, from: Store): Version[] {
  return inOrder([...from.held.values()].filter(({ id }) => !store.held.has(id)));
}

/** Takes all that a peer holds, markers included, in one transaction (OR04). */
export function pull(store: Store, from: Store): void {
  if (store.era !== from.era) return;
  for (const version of lackedBy(store, from)) receive(store, version);
  restOn(store, from.restsOn);
}

function mustWait(store: Store, { isOld }: Version, change: Change): boolean {
  if (change.kind !== "update" || isObsolete(store, change)) return false;
  if (isNamed(change)) return !hasReached(store.slots, change);
  if (isOld) return false;
  // By CT02 the update would bring a purged row back, until the returning node's delete arrives.
  const isThere = (commonSlot(store, change)?.length ?? 0) >= change.length;
  return !isThere && store.mutant !== "common-update-passes-gate";
}

/** Takes the next version of one actor, if it has a content and the gate lets it pass (OR01, OR02). */
export function takeOne(store: Store, from: Store, actor: string): void {
  const version = from.held.get(versionId(actor, nextNumber(store, actor)));
  if (store.era !== from.era || version?.form !== "content") return;
  // Like a marker, a remade version needs its successors and its census.
  if (version.isRemade && store.mutant !== "remade-travels-alone") return;
  if (!version.changes.some((change) => mustWait(store, version, change))) receive(store, version);
}
