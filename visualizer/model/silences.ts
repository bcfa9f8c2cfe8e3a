/**
 * Reconstructs each node's failure reports at one moment of a trace: the members it takes for silent (unresponsive, not yet down).
 */
import { Kind } from "./kinds.ts";
import type { Trace } from "./trace.ts";

/** By member: the `silent` event that is in force. */
export type FailureReports = ReadonlyMap<number, number>;

const none: FailureReports = new Map();

/** A node keeps failure reports only in memory, so they end with its process, without a `cleared` event. */
export function endsFailureReports(kind: number): boolean {
  return kind === Kind.crash || kind === Kind.restart || kind === Kind.leave;
}

export class Silences {
  readonly #trace: Trace;
  readonly #events: Int32Array;
  readonly #byObserver = new Map<number, Map<number, number>>();
  #next = 0;

  /** @param events those that begin or end failure reports, ascending. */
  constructor(trace: Trace, events: Int32Array) {
    this.#trace = trace;
    this.#events = events;
  }

  /** The observer's failure reports just after `event`. Valid until another event is asked for. */
  at(observer: number, event: number): FailureReports {
    if (this.#next > 0 && (this.#events[this.#next - 1] as number) > event) {
      this.#byObserver.clear();
      this.#next = 0;
    }
    while (this.#next < this.#events.length && (this.#events[this.#next] as number) <= event)
      this.#take(this.#events[this.#next++] as number);
    return this.#byObserver.get(observer) ?? none;
  }

  #take(event: number): void {
    const { kind, node, peer } = this.#trace;
    const [observer, about] = [node[event] as number, peer[event] as number];
    const failureReports = this.#byObserver.get(observer) ?? new Map<number, number>();
    this.#byObserver.set(observer, failureReports);
    if (kind[event] === Kind.silent) failureReports.set(about, event);
    else if (kind[event] === Kind.cleared) failureReports.delete(about);
    else failureReports.clear();
  }
}
