/**
 * Finds the tellers: the nodes whose data and membership view are in a trace. A simulated trace covers all nodes. A live trace
 * covers only the nodes that it comes from; for the others it has only messages.
 */
import { Kind } from "./kinds.ts";
import type { Trace } from "./trace.ts";

/**
 * The kinds of events that only a teller has. A live trace begins with its node's view of the others, whether or not anything is
 * written.
 */
const ofTellers: ReadonlySet<number> = new Set([Kind.member, Kind.state, Kind.commit, Kind.apply]);

/** By node number: 1 where the trace comes from the node. */
export function tellers(trace: Trace): Uint8Array<ArrayBuffer> {
  const told = new Uint8Array(trace.nodes.length);
  if (trace.header.source === "sim") return told.fill(1);
  for (let i = 0; i < trace.count; i++) {
    const kind = trace.kind[i] as number;
    if (ofTellers.has(kind)) told[trace.node[i] as number] = 1;
  }
  return told;
}
