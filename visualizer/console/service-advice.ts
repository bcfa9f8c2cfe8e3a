/** The console's advice for a service instance that is not healthy, chosen by its `reason` in `catalog_health`. */

export interface Unwell {
  readonly id: string;
  readonly node: string;
  readonly reason: string;
}

/** `catalog_health` says "left" where the console and the node's list of problems say "stopped". */
export function reasonText(reason: string): string {
  return reason === "node has left" ? "node is stopped" : reason;
}

/** Null for a passing instance. */
export function adviceFor({ id, node, reason }: Unwell): string | null {
  const forget = `If it is gone for good, run patina members forget ${node}.`;
  if (reason === "") return null;
  if (reason === "node has left") return `Start ${node}. ${forget}`;
  if (reason === "node is down") return `Check the host ${node} and its network. ${forget}`;
  if (reason === "node is silent") return `Check the load and the network of ${node}.`;
  if (reason.startsWith("node is not in"))
    return `Add ${node} to catalog_nodes, or deregister ${id}.`;
  if (reason.startsWith("maintenance"))
    return `When the work is done, run patina services maintenance off --node ${node}. If it concerns only this instance, add ${id}.`;
  return `Look at ${id} on ${node}. It is passing again as soon as its checks are.`;
}
