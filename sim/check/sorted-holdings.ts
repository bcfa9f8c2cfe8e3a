import { compareIds } from "../../core/base/ids.ts";
import type { ActorHoldings } from "../../core/node/store.ts";

/** Sorts holdings (the versions that a store holds of each actor) by actor, in code unit order, so that they can be compared. */
export function sortedHoldings(holdings: readonly ActorHoldings[]): readonly ActorHoldings[] {
  return [...holdings].sort((a, b) => compareIds(a.actor, b.actor));
}
