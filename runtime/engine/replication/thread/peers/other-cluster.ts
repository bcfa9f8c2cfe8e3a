/** Explains why one node refused another, and what the refusal means for readiness. */
import type { Unreached } from "../../../../../core/life-cycle/readiness.ts";
import { isLaterReseed, minReseedId } from "../../../../../core/life-cycle/reseed-ids.ts";
import { clusterIdsIn, isStrangerReason } from "../../../transport/control.ts";
import type { Cause } from "../../../transport/transport.ts";

export const strangerRemedy =
  "check gossip.bootstrap. On the nodes that were given the wrong addresses, have founded a second cluster, or were away when the others went back to a backup, and on no other: correct that setting, or export the rows to keep, stop all of those nodes, and only then move their databases and voter-* files away, so that they join empty; to merge the rows of both clusters, of which those with equal keys become one, set gossip.merge_with";
export const otherAuthorityRemedy =
  "if a host has lost its disk and founded a second cluster with --init, export the rows to keep, stop it, move its folder away, and start it with --join and a token of the first cluster; if a host has missed the replacement of the authority, have it join again (docs/operate/joining.md); otherwise check gossip.bootstrap and gossip.tls on both nodes";

export function unreachedOf(why: string, cause: Cause): Unreached {
  if (cause === "closed") return { kind: "closed" };
  // A peer with an expired certificate is as good as down.
  if (cause === "other" || (cause === "refusedHere" && why.includes("expired")))
    return { kind: "silent" };
  const kind = clusterIdsIn(why) === null ? "refused" : "otherCluster";
  return { kind, why: explainRefusal(why, cause) };
}

/** Restates a mismatch of cluster ids from this node's side, with the remedy. Other reasons are returned unchanged. */
export function explainRefusal(why: string, cause: Cause): string {
  if (isStrangerReason(why))
    return `the peer is in another cluster, and each has data of its own; ${strangerRemedy}`;
  const ids = differingIds(why, cause);
  if (ids === null) return why;
  const { own, peer } = ids;
  return `the peer is in the cluster with id ${peer}, but this node has id ${own}; ${remedy(own, peer)}`;
}

/** The two cluster ids; null if the refusal has another reason. */
export function differingIds(why: string, cause: Cause): Record<"own" | "peer", number> | null {
  const ids = clusterIdsIn(why);
  if (ids === null) return null;
  const [refused, refusing] = ids;
  return cause === "refusedByPeer"
    ? { own: refused, peer: refusing }
    : { own: refusing, peer: refused };
}

function remedy(own: number, peer: number): string {
  if (peer >= minReseedId && !(own >= minReseedId && isLaterReseed(own, peer))) {
    return `if this node missed a reseed or was emptied after one, stop it and run patina reseed --join ${peer} (on an empty node, gossip.reseed_id = ${peer} does the same)`;
  }
  if (own >= minReseedId)
    return `if the peer missed the reseed, stop it and run patina reseed --join ${own} there`;
  return "check gossip.cluster_id and gossip.bootstrap";
}
