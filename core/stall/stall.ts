/**
 * Defines when a node is stalled: it answers, but its store leaves work waiting (ST01). All code that waits for members checks
 * this.
 */
import type { Address } from "../base/ids.ts";
import type { Stall } from "../wire/bulletin-messages.ts";

export type { Stall };

/** A node is stalled when work has waited this long for its store. */
export const stalledAfterMs = 2000;

/** For this long after a stall, the store may still be applying changes older than those that members have announced. */
export const settleMs = 3000;

/** Null for a node that makes progress, however overloaded, or does not run. */
export type StallOf = (member: Address) => Stall | null;

/** Whether the store fails or hangs, so that waiting for it is of no use. With any other cause, the store is still working. */
export function cannotStore(stall: Pick<Stall, "cause"> | null | undefined): boolean {
  return stall?.cause === "failing" || stall?.cause === "hung";
}
