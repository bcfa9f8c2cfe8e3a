/**
 * Finds members of older releases, which keep purges from erasing the contents of old versions (CT32). Such members could not be
 * rebuilt from a database without those contents.
 */
import type { Known } from "../members/record.ts";
import type { PurgeState } from "../node/purge-state.ts";
import { type Identity, protocolOf } from "../swim/identity.ts";
import type { MemberView } from "../members/member-view.ts";

/** The first version of the protocol whose nodes erase. */
const erasingProtocol = 2;

export function canErase(member: Pick<Identity, "protocol">): boolean {
  return protocolOf(member) >= erasingProtocol;
}

/** Whether this member's release could not use a snapshot of a store in this purge state. */
export function isTooOld(member: Pick<Identity, "protocol">, { erases }: PurgeState): boolean {
  return erases === true && !canErase(member);
}

/** The members that cannot erase, whether they are running or are absent and may return. */
export function olderMembers(members: MemberView, nowMs: number): Known[] {
  return [...members.running(), ...members.absent(nowMs)].filter((one) => !canErase(one));
}

const maxNamed = 5;

/** Why a node erases nothing, in words. */
export function untilUpgraded(older: readonly Known[]): string {
  const names = older.slice(0, maxNamed).map(({ name, address }) => name ?? address);
  const more = older.length > maxNamed ? ` and ${older.length - maxNamed} more` : "";
  return `nothing is erased until ${names.join(", ")}${more} ${older.length === 1 ? "is" : "are"} upgraded`;
}
