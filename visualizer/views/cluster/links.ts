/**
 * Infers the broadcast tree (Plumtree) for the Cluster view from recent messages: a push shows an eager link, an IHave a lazy one.
 */
import type { Loaded } from "../../app/loaded.ts";
import { Kind } from "../../model/kinds.ts";
import { firstAt } from "../../model/trace.ts";

export interface TreeLink {
  readonly from: number;
  readonly to: number;
  readonly eager: boolean;
}

/** A link that has been unused for this long is not drawn. */
const memoryUs = 10_000_000;
const maxLooked = 60_000;
const treeMessages = ["push", "ihave", "graft", "prune"] as const;

export function treeLinks({ trace }: Loaded, event: number, t: number): TreeLink[] {
  const roles = trace.labels.map(({ msg }) =>
    treeMessages.find((one) => one === msg.toLowerCase()),
  );
  const eager = new Map<number, boolean>();
  const nodes = trace.nodes.length;
  const first = Math.max(firstAt(trace, t - memoryUs), event - maxLooked, 0);
  for (let i = first; i <= event; i++) {
    if (trace.kind[i] !== Kind.send) continue;
    const role = roles[trace.label[i] as number];
    if (role === undefined) continue;
    const n = trace.node[i] as number;
    const to = trace.peer[i] as number;
    // Prune and Graft speak of the link towards their sender.
    if (role === "push") eager.set(n * nodes + to, true);
    else if (role === "ihave") eager.set(n * nodes + to, false);
    else eager.set(to * nodes + n, role === "graft");
  }
  return [...eager].map(([key, isEager]) => ({
    from: Math.floor(key / nodes),
    to: key % nodes,
    eager: isEager,
  }));
}
