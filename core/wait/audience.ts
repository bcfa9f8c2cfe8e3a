/** Selects the members that must confirm a write when a client waits for it to replicate (`wait=N|all|decided`). */
import { hashText } from "../base/hash.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import { addressesOf } from "../members/member-view.ts";

export type PeersWanted = number | "all" | "decided";

/** Whether only the members of this node's region get the actor's versions. */
export function isRegional({ regional }: Replica, actor: ActorId): boolean {
  return (
    regional !== null && (actor === regional.actor || regional.tracker.get(actor) !== undefined)
  );
}

/** The members that get this actor's versions, this node among them. */
export function audienceOf(replica: Replica, actor: ActorId, wanted: PeersWanted): Address[] {
  const { members } = replica;
  // A member that is cut off may be writing the same rows.
  const all = wanted === "decided" ? members.possiblyRunning() : members.running();
  return addressesOf(receiversOf(replica, actor, all));
}

/**
 * The members that are down or stopped, and that would get the actor's versions. A stopped one counts only while it is
 * listed, or the former hosts of a fleet that scales would outnumber those that run.
 */
export function absentFrom(replica: Replica, actor: ActorId, nowMs: number): Address[] {
  const { listedMs } = replica.records.patience;
  const absent = replica.members
    .absent(nowMs)
    .filter(({ state, awayMs }) => state === "down" || awayMs < listedMs);
  return addressesOf(receiversOf(replica, actor, absent));
}

function receiversOf<T extends { readonly region: string }>(
  replica: Replica,
  actor: ActorId,
  members: T[],
): T[] {
  const { region } = replica.membership.identity;
  return isRegional(replica, actor) ? members.filter((one) => one.region === region) : members;
}

/** A digest of the addresses, equal on two nodes if they would ask the same members. */
export function digestOf(addresses: readonly Address[]): number {
  return hashText(addresses.toSorted().join(" ")).hi >>> 0;
}
