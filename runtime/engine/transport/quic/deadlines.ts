/** Runs the timeouts of all QUIC connections on one timer, which is set for the earliest deadline. */
import { performance } from "node:perf_hooks";
import { Alarm } from "../../../base/process/alarm.ts";
import type { Contention } from "../contention.ts";

export interface Timed {
  /** The next deadline, by `performance.now()`; Infinity for none. */
  readonly deadlineMs: number;
}

/**
 * When to call quiche next. Adds 1 ms, because a timer that fires early finds nothing due and would count as an
 * unanswered packet.
 * @param leftMs the time left, rounded down to whole milliseconds; null for no timeout.
 */
export function dueMs(nowMs: number, leftMs: number | null): number {
  return leftMs === null ? Number.POSITIVE_INFINITY : nowMs + leftMs + 1;
}

export class Deadlines<T extends Timed> {
  readonly #all: () => Iterable<T>;
  readonly #contention: Contention;
  readonly #due: (one: T) => void;
  readonly #alarm = new Alarm((lateMs) => this.#ring(lateMs));
  #closed = false;

  constructor(all: () => Iterable<T>, contention: Contention, due: (one: T) => void) {
    this.#all = all;
    this.#contention = contention;
    this.#due = due;
  }

  /**
   * Call when a connection's deadline may have changed. The alarm is not put off for one that has moved later, since
   * Node.js wakes the thread even for a timer that has been cleared.
   */
  note({ deadlineMs }: T): void {
    if (deadlineMs < this.#alarm.dueMs && !this.#closed) this.#alarm.set(deadlineMs);
  }

  close(): void {
    this.#closed = true;
    this.#alarm.cancel();
  }

  #ring(lateMs: number): void {
    const now = performance.now();
    this.#contention.late(lateMs);
    for (const one of this.#all()) if (one.deadlineMs <= now) this.#due(one);
    for (const one of this.#all()) this.note(one);
  }
}
