/**
 * Votes on a claim to sequence numbers on behalf of a node whose store is stalled (SQ13). Only a cluster's first claim needs this.
 * In later ones, the witnesses (the voters of the last won claim) can outnumber the stalled node and go on without it.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { Interval } from "../base/interval-set.ts";
import type { Rng } from "../base/rng.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import { type AllocatorView, Peers } from "./peers.ts";
import { Ranges } from "./ranges.ts";
import { Voter } from "./voter.ts";

/** The part of the node's stored state that is needed to vote on its behalf. */
export interface Mandate {
  readonly actor: ActorId;
  readonly granted: readonly Interval[];
  readonly roster: readonly Address[];
}

/**
 * Extracts the mandate. Null if the node is a witness, or may become one through another node's claim. It could then help to win a
 * later claim without the nodes that remember this one.
 * @param ownClaim the id of the claim that the node is making
 */
export function mandateOf(ranges: Ranges, ownClaim?: number): Mandate | null {
  const { actor, granted, roster, openVotes } = ranges;
  if (!ranges.isBeforeFirstClaim || openVotes.some(({ id }) => id !== ownClaim)) return null;
  return { actor, granted: granted.ranges(), roster: [...roster] };
}

/** Whether the mandate still holds once a step with this view has been asked for. A lone node takes numbers without a vote. */
export function keepsMandate({ up, stalled = [], hasJoined }: AllocatorView): boolean {
  return !hasJoined || up.length + stalled.length > 0;
}

export interface StandIn {
  /** The vote to send to the claiming node. It is not stored, since the store is stalled. */
  readonly vote: RangeMessage<"vote">;
  /** Tells the node's own allocator that the range is taken, so that it does not claim the same range after the stall. */
  readonly reminder: RangeMessage<"lent">;
}

/** Computes the vote from the mandate alone. Null if that is unsafe, so that the claim must wait until the store works again. */
export function standIn(
  { actor, granted, roster }: Mandate,
  view: AllocatorView,
  rng: Rng,
  [from, claim]: readonly [Address, RangeMessage<"claim">],
): StandIn | null {
  if (claim.term > 0 || claim.absent.length > 0) return null;
  // A restart loses the vote. It must then lead the node to a voter that has stored the claim.
  const remembered = new Set([...roster, ...(view.remembered ?? [])]);
  if (![from, ...view.up].some((one) => remembered.has(one))) return null;
  const peers = new Peers(new Ranges(actor), rng, view);
  peers.ranges.grant([...granted, ...claim.granted]);
  peers.enrol([...roster, from, ...claim.roster]);
  peers.see(view);
  if (!peers.hasJoined) return null;
  const vote = new Voter(peers).vote(claim);
  return { vote, reminder: { kind: "lent", id: 0, ranges: [], granted: vote.granted } };
}
