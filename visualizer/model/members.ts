/** Reconstructs each node's view of each member at one moment of a trace: the last `member` event of each (observer, subject). */
import { Kind, type StateName, stateNames } from "./kinds.ts";
import type { Trace } from "./trace.ts";

/** A full matrix is kept up to this many nodes: four bytes a pair. */
export const maxMatrixNodes = 2048;

/** In place of a `member` event: the observer never heard of the subject. */
export const unheard = -1;
/** Stands in place of a `member` event if the observer has considered the subject alive since the run began. */
export const aliveFromStart = -2;

/**
 * By node: 1 if it was present at the start of a run with `start: "warm"`, where all nodes know
 * each other. The trace has no `member` events for that.
 */
export function knownFromStart(trace: Trace): Uint8Array<ArrayBuffer> {
  const known = new Uint8Array(trace.nodes.length);
  if (trace.header.options["start"] !== "warm") return known;
  for (const { n, known: described } of trace.nodes) known[n] = described ? 1 : 0;
  for (let i = 0; i < trace.count; i++)
    if (trace.kind[i] === Kind.join) known[trace.node[i] as number] = 0;
  return known;
}

/** Every node's view of every member at one event. It moves forward incrementally, and backward by replaying from the start. */
export class MembershipMatrix {
  readonly nodes: number;
  /** observer × nodes + subject → its last `member` event, or `unheard` or `aliveFromStart`. */
  readonly last: Int32Array;
  readonly #known: Uint8Array;
  readonly #trace: Trace;
  readonly #events: Int32Array;
  #next = 0;

  /**
   * @param events the `member` and `restart` events, ascending.
   * @param known see `knownFromStart`.
   */
  constructor(trace: Trace, events: Int32Array, known: Uint8Array) {
    this.#trace = trace;
    this.#events = events;
    this.nodes = Math.min(trace.nodes.length, maxMatrixNodes);
    this.#known = known;
    this.last = new Int32Array(this.nodes * this.nodes);
    this.#begin();
  }

  #begin(): void {
    for (let observer = 0; observer < this.nodes; observer++)
      for (let about = 0; about < this.nodes; about++)
        this.last[observer * this.nodes + about] = first(this.#known, observer, about);
  }

  /** Makes `last` what it was just after `event`. */
  moveTo(event: number): void {
    if (this.#next > 0 && (this.#events[this.#next - 1] as number) > event) {
      this.#begin();
      this.#next = 0;
    }
    const { kind, node, peer } = this.#trace;
    while (this.#next < this.#events.length) {
      const i = this.#events[this.#next] as number;
      if (i > event) break;
      this.#next++;
      const observer = node[i] as number;
      if (observer >= this.nodes) continue;
      if (kind[i] === Kind.restart)
        this.last.fill(unheard, observer * this.nodes, (observer + 1) * this.nodes);
      else {
        const about = peer[i] as number;
        if (about < this.nodes) this.last[observer * this.nodes + about] = i;
      }
    }
  }
}

function first(known: Uint8Array, observer: number, about: number): number {
  return known[observer] === 1 && known[about] === 1 ? aliveFromStart : unheard;
}

/**
 * One observer's view just after `event`: by subject its last `member` event, or `unheard` or `aliveFromStart`.
 * @param own the observer's own events, ascending.
 */
export function viewOf(
  trace: Trace,
  { known, own, observer }: { known: Uint8Array; own: Int32Array; observer: number },
  event: number,
): Int32Array {
  const last = Int32Array.from({ length: trace.nodes.length }, (_, about) =>
    first(known, observer, about),
  );
  for (const i of own) {
    if (i > event) break;
    const kind = trace.kind[i];
    if (kind === Kind.restart) last.fill(unheard);
    else if (kind === Kind.member) last[trace.peer[i] as number] = i;
  }
  return last;
}

/** The state in a `member` event, or the one implied by `unheard` or `aliveFromStart`. */
export function stateOf(trace: Trace, memberEvent: number): StateName {
  if (memberEvent === aliveFromStart) return "alive";
  return memberEvent < 0
    ? "unknown"
    : (stateNames[trace.label[memberEvent] as number] ?? "unknown");
}
