/** Tells refusals between nodes from other failures, and explains them. The text on the wire is fixed: released nodes match it. */
import type { Unreached } from "../../../../core/wait/readiness.ts";
import { leastReseedId } from "../../../config/reseed-ids.ts";

const mismatch = /it belongs to the cluster with id (\d+), this node to (\d+)/;

/** Whether the reason means that a peer was reached, but one side rejected the other. */
export function isRefusal(why: string): boolean {
  if (why.includes("this very node")) return false;
  return /^(it turned this node away|turned away|its certificate|the authority's|it has no cert|it belongs to|it speaks|it calls itself)/.test(
    why,
  );
}

/** What the transport's reason means for readiness. */
export function unreachedOf(why: string): Unreached {
  if (!isRefusal(why)) return { kind: why === "nobody listens there" ? "closed" : "silent" };
  const kind = why.includes("it belongs to the cluster with id") ? "otherCluster" : "refused";
  return { kind, why: explainRefusal(why) };
}

/** Restates the refusal from this node's side, with the remedy. Other reasons are returned unchanged. */
export function explainRefusal(why: string): string {
  const match = mismatch.exec(why);
  if (match === null) return why;
  const [first, second] = [Number(match[1]), Number(match[2])];
  // In a reason quoted from the peer, "it" is this node.
  const [own, peer] = why.startsWith("it turned this node away")
    ? [first, second]
    : [second, first];
  return `the peer is in the cluster with id ${peer}, but this node has id ${own}; ${remedy(own, peer)}`;
}

function remedy(own: number, peer: number): string {
  if (peer >= leastReseedId) {
    return `if this node missed a reseed or was emptied after one, stop it and run patina reseed --join ${peer} (on an empty node, gossip.reseed_id = ${peer} does the same)`;
  }
  if (own >= leastReseedId)
    return `if the peer missed the reseed, stop it and run patina reseed --join ${own} there`;
  return "check gossip.cluster_id and gossip.bootstrap";
}
