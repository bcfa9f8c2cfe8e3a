/** Finds the versions that no other member is known to hold (RD11), among the shared tables or the region's. */
import type { ActorId } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import type { Member } from "../swim/member-list.ts";
import type { PeerHoldings } from "../sync/peer-holdings.ts";
import type { VersionSet } from "../sync/version-set.ts";

/** The nodes that replicate the same tables as this one. */
export interface Group {
  readonly holdings: PeerHoldings;
  readonly actor: ActorId;
  /** Null for the shared tables. */
  readonly region: string | null;
  /** Without this node, and those that an operator has forgotten. */
  readonly members: readonly Member[];
}

export function groupsOf(replica: Replica): Group[] {
  const { regional, peerHoldings, actor } = replica;
  const self = replica.membership.identity;
  const members = replica.members.others();
  const all = { holdings: peerHoldings, actor, region: null, members };
  if (regional === null) return [all];
  const near = members.filter(({ region }) => region === self.region);
  return [
    all,
    {
      holdings: regional.peerHoldings,
      actor: regional.actor,
      region: self.region,
      members: near,
    },
  ];
}

export function isIn(group: Group, { region }: Pick<Member, "region">): boolean {
  return group.region === null || region === group.region;
}

/** The members that have neither stopped nor begun to. */
export function stayingIn({ members, holdings }: Group): Member[] {
  return members.filter(
    ({ state, address }) => state !== "left" && holdings.reports.get(address)?.isLeaving !== true,
  );
}

/**
 * The subset of `versions` that no other member has confirmed, or written itself. A member that has stopped may have relied on
 * this node, so its copy counts only when the whole cluster stops.
 */
export function unsharedIn(group: Group, versions: VersionSet): VersionSet {
  const actors = new Set(keepersIn(group).map(({ actor }) => actor));
  actors.delete(group.actor);
  const rest = copiesIn(group).reduce((left, copy) => left.without(copy), versions);
  return rest.filter(({ actor }) => !actors.has(actor));
}

/** What the other members have confirmed, as far as it counts for `unsharedIn`. */
export function copiesIn(group: Group): VersionSet[] {
  return keepersIn(group).flatMap(({ address }) => group.holdings.copies.get(address) ?? []);
}

function keepersIn(group: Group): readonly Member[] {
  const staying = stayingIn(group);
  return staying.length > 0 ? staying : group.members;
}
