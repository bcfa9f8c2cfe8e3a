/** Explains a refusal between nodes with different cluster ids. The text on the wire is fixed: released nodes match it. */
import { leastReseedId } from "../config/reseed-ids.ts";

const mismatch = /it belongs to the cluster with id (\d+), this node to (\d+)/;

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
