/**
 * Infers outages and partitions in a live trace from the traced nodes' membership views. A killed node reports nothing, but the
 * traced nodes consider it suspect, down or gone.
 */
import { Kind, State } from "./kinds.ts";
import { tellers } from "./tellers.ts";
import type { FaultBand, NodeSpan } from "./timeline.ts";
import type { Trace } from "./trace.ts";

/** A traced node that reported something this recently is running, whatever others think: they may be partitioned from it. */
const toldUs = 2_000_000;

const statusOf: Readonly<Record<number, NodeSpan["status"]>> = {
  [State.suspect]: "suspect",
  [State.down]: "down",
  [State.left]: "left",
};

/** Spans in which the traced nodes' latest view of a node is that it is not running. */
export function heldDownSpans(trace: Trace): NodeSpan[] {
  const spans: NodeSpan[] = [];
  const told = tellers(trace);
  const toldAt = new Float64Array(trace.nodes.length).fill(-Infinity);
  const lastWord: (NodeSpan["status"] | undefined)[] = [];
  const open = new Map<number, { readonly status: NodeSpan["status"]; readonly from: number }>();
  const close = (n: number, to: number): void => {
    const span = open.get(n);
    if (span !== undefined && to > span.from) spans.push({ n, to, disk: "", ...span });
    open.delete(n);
  };
  for (let i = 0; i < trace.count; i++) {
    const t = trace.t[i] as number;
    const teller = trace.node[i] as number;
    // A receiver may report the last messages of a node after its own trace has broken off.
    const isLateMessage = trace.kind[i] === Kind.send && toldAt[teller] === -Infinity;
    if (trace.kind[i] === Kind.note) {
      // The recorder has lost the node, so what the others say of it counts from now on.
      toldAt[teller] = -Infinity;
      const status = lastWord[teller];
      if (status !== undefined && !open.has(teller)) open.set(teller, { status, from: t });
    } else if (told[teller] === 1 && !isLateMessage) {
      toldAt[teller] = t;
      close(teller, t);
    }
    if (trace.kind[i] !== Kind.member) continue;
    const about = trace.peer[i] as number;
    const status = statusOf[trace.label[i] as number];
    lastWord[about] = status;
    if (open.get(about)?.status === status) continue;
    close(about, t);
    if (status !== undefined && t - (toldAt[about] as number) > toldUs)
      open.set(about, { status, from: t });
  }
  for (const n of open.keys()) close(n, Infinity);
  return spans;
}

type Cut = Pick<FaultBand, "from" | "to" | "event" | "groups">;

/** Finding the sides costs the square of this for each membership change. */
const maxCutNodes = 64;

/**
 * Infers partitions, which a live trace does not record. A dead node suspects nobody, so traced nodes that suspect each other are
 * cut off. The sides are the groups of nodes that still consider each other alive.
 */
export function seenCuts(trace: Trace): Cut[] {
  const told = tellers(trace);
  const nodes = [...told.keys()].filter((n) => told[n] === 1);
  if (nodes.length > maxCutNodes) return [];
  const doubted = new Map(nodes.map((n) => [n, new Set<number>()]));
  const doubts = (n: number, about: number): boolean => doubted.get(n)?.has(about) === true;
  const cuts: Cut[] = [];
  for (let event = 0; event < trace.count; event++) {
    if (trace.kind[event] !== Kind.member) continue;
    const state = trace.label[event];
    const isDoubt = state === State.suspect || state === State.down;
    const [n, about] = [trace.node[event] as number, trace.peer[event] as number];
    if (isDoubt === doubts(n, about)) continue;
    doubted.get(n)?.[isDoubt ? "add" : "delete"](about);
    const isCut = nodes.some((a) => nodes.some((b) => doubts(a, b) && doubts(b, a)));
    const sides = isCut ? components(nodes, (a, b) => !doubts(a, b) && !doubts(b, a)) : [];
    const t = trace.t[event] as number;
    const last = cuts.at(-1);
    if (last?.to === Infinity) {
      if (!isCut || sides.length < 2) cuts[cuts.length - 1] = { ...last, to: t };
      else if (sides.length > last.groups.length)
        cuts[cuts.length - 1] = { ...last, groups: sides };
    } else if (sides.length > 1) cuts.push({ from: t, to: Infinity, event, groups: sides });
  }
  return cuts;
}

function components(
  nodes: readonly number[],
  linked: (a: number, b: number) => boolean,
): number[][] {
  const left = new Set(nodes);
  const groups: number[][] = [];
  for (const first of left) {
    const group = [first];
    left.delete(first);
    for (const n of group)
      for (const other of left) if (linked(n, other) && left.delete(other)) group.push(other);
    groups.push(group);
  }
  return groups;
}
