/**
 * Chooses the members that a node names when it reports its versions to a new node (RD13). The member list would not do: it may
 * arrive later than the data, and lacks those that were away when its sender started.
 */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import { type KnownMember, maxKnownMembers } from "../wire/known-members.ts";
import { isRunning } from "../members/member-view.ts";

/** Of a running region other than the asker's, a few members are enough to show that it exists. */
const perOtherRegion = 3;

export function knownMembers(replica: Replica, nowMs: number, asker: Address): KnownMember[] {
  const { membership, members, regional } = replica;
  if (regional === null) return [];
  const region = membership.memberOf(asker)?.region;
  const away = members.absent(nowMs).toReversed();
  const byRegion = Map.groupBy(
    [membership.identity, ...members.others().filter(isRunning)],
    (one) => one.region,
  );
  const running = [...byRegion]
    .flatMap(([its, all]) => (its === region ? all : all.slice(0, perOtherRegion)))
    .map((one): KnownMember => ({ ...one, state: "down", awayMs: 0 }));
  return [...away, ...running]
    .filter(({ address }) => address !== asker)
    .sort((a, b) => Number(b.region === region) - Number(a.region === region))
    .slice(0, maxKnownMembers);
}
