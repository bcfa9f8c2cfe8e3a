/** Finds the staged versions in a trace: those that have arrived whole at a node, and wait there for an earlier write. */
import type { HeldIndex } from "./held.ts";
import { Kind } from "./kinds.ts";
import { pairFirst, pairSecond, type Trace } from "./trace.ts";

/** By the event that begins a wait, ascending: the event that ends it, or `trace.count` if none does. */
export type Waits = ReadonlyMap<number, number>;

/** Whether the event begins a wait: a version that is buffered with all its chunks can only be waiting for an earlier write. */
export function isWait(trace: Trace, event: number): boolean {
  const parts = trace.aux[event] as number;
  return trace.kind[event] === Kind.buffer && pairFirst(parts) === pairSecond(parts);
}

/** A wait ends when the node holds the version, which need not be by an `apply`, or when it loses its data. */
export function buildWaits(trace: Trace, held: HeldIndex): Waits {
  const waits = new Map<number, number>();
  if (!held.complete) return waits;
  const lastEnds = new Map<number, number>();
  for (let event = 0; event < trace.count; event++) {
    if (!isWait(trace, event)) continue;
    const n = trace.node[event] as number;
    const version = trace.ref[event] as number;
    const key = version * trace.nodes.length + n;
    // A second copy of a waiting version begins no second wait.
    if ((lastEnds.get(key) ?? -1) > event) continue;
    const period = held.periods[n]?.find(({ to }) => event < to);
    const since = period?.since[version] ?? -1;
    const end = since >= 0 ? since : (period?.to ?? trace.count);
    lastEnds.set(key, end);
    if (end > event) waits.set(event, end);
  }
  return waits;
}

/** The events that began the waits which are open at node `n` after `event`, oldest first. */
export function waitsAt(trace: Trace, waits: Waits, n: number, event: number): number[] {
  const open: number[] = [];
  for (const [begin, end] of waits) {
    if (begin > event) break;
    if (end > event && trace.node[begin] === n) open.push(begin);
  }
  return open;
}
