/** Chooses the members that a node remembers, so that it can find the cluster through them at its next start (SW29). */
import type { Address } from "../base/ids.ts";

/** The most members remembered. A few are enough: any one of them leads to the others. */
export const maxRemembered = 16;

/** Up to `maxRemembered` members, spread evenly over the list. */
export function sampleMembers(members: readonly Address[]): readonly Address[] {
  if (members.length <= maxRemembered) return members;
  const step = members.length / maxRemembered;
  return Array.from({ length: maxRemembered }, (_, i) => members[Math.floor(i * step)] as Address);
}
