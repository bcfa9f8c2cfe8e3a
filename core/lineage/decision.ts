/** Decides whether a node admits a peer in the handshake, if both are in a cluster (a *side*) already (LN01 to LN05, LN07, LN08). */
import { claimsConflict } from "../sequence/claims.ts";
import { compareSides, type Greeting, haveOneOrigin, mayJoin } from "./greeting.ts";

/** `prevail`: the peer must enter this node's cluster. `yield`: the reverse. `unite`: neither gives anything up. */
export type Decision = "refuse" | "prevail" | "unite" | "yield";

/**
 * Sides with a common past are `related`, or `forked` if they have since claimed the same sequence numbers. Sides without one are
 * `invited` if either has a reason to join the other, and otherwise `foreign`.
 */
type Relation = "related" | "forked" | "invited" | "foreign";

/** Which side has more to lose. `pinned`: neither has, but this one may have issued keys from a sequence, and so cannot yield. */
type Standing = "ahead" | "level" | "pinned" | "behind";

const decisions: Readonly<Record<Relation, Readonly<Record<Standing, Decision>>>> = {
  related: { ahead: "prevail", level: "unite", pinned: "unite", behind: "yield" },
  // A side that yields gives up its claims, which ends the conflict.
  forked: { ahead: "prevail", level: "refuse", pinned: "refuse", behind: "yield" },
  // Only an operator can invite a pinned side.
  invited: { ahead: "prevail", level: "yield", pinned: "unite", behind: "yield" },
  foreign: { ahead: "refuse", level: "refuse", pinned: "refuse", behind: "refuse" },
};

/** @param isRelated whether the two sides have a common past (LN01) */
export function decisionOn(own: Greeting, peer: Greeting, isRelated: boolean): Decision {
  return decisions[relationOf(own, peer, isRelated)][standingOf(own, peer)];
}

function relationOf(own: Greeting, peer: Greeting, isRelated: boolean): Relation {
  if (isRelated) return haveForked(own, peer) ? "forked" : "related";
  return mayJoin(own, peer) || mayJoin(peer, own) ? "invited" : "foreign";
}

function standingOf(own: Greeting, peer: Greeting): Standing {
  const order = haveOneOrigin(own, peer) ? 0 : compareSides(own, peer);
  if (order !== 0) return order > 0 ? "ahead" : "behind";
  return own.history === "exclusive" ? "pinned" : "level";
}

/** Whether both sides have claimed the same sequence numbers, and no operator has ordered a merge (LN08). */
function haveForked(own: Greeting, peer: Greeting): boolean {
  const isMerge = own.expects === "merge" || peer.expects === "merge";
  return !isMerge && claimsConflict(own.claims, peer.claims);
}
