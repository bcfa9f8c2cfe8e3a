/** One timer for all connections of a carrier, set for the earliest deadline. */
import { performance } from "node:perf_hooks";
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
  #timer: NodeJS.Timeout | null = null;
  #timerMs = Number.POSITIVE_INFINITY;
  /** The connection whose deadline the timer is set for. */
  #timerFor: T | null = null;
  #closed = false;

  constructor(all: () => Iterable<T>, contention: Contention, due: (one: T) => void) {
    this.#all = all;
    this.#contention = contention;
    this.#due = due;
  }

  /** Call when a connection's deadline may have changed. */
  note(one: T): void {
    if (one.deadlineMs < this.#timerMs) this.#arm(one);
  }

  /** Re-arms the timer if its deadline has moved later, to avoid a needless wake-up. */
  settle(): void {
    const waits = this.#timerFor;
    if (waits !== null && waits.deadlineMs > this.#timerMs) this.#armNext();
  }

  close(): void {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  #armNext(): void {
    let next: T | null = null;
    for (const one of this.#all()) {
      if (one.deadlineMs < (next?.deadlineMs ?? Number.POSITIVE_INFINITY)) next = one;
    }
    if (next !== null) this.#arm(next);
  }

  #arm(one: T): void {
    if (this.#closed) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    const { deadlineMs } = one;
    this.#timerMs = deadlineMs;
    this.#timerFor = one;
    const now = performance.now();
    const ms = Math.min(Math.max(1, Math.ceil(deadlineMs - now)), 0x7fff_ffff);
    this.#timer = setTimeout(() => this.#onTimer(now + ms), ms);
  }

  #onTimer(setForMs: number): void {
    this.#timer = null;
    this.#timerMs = Number.POSITIVE_INFINITY;
    this.#timerFor = null;
    const now = performance.now();
    this.#contention.late(Math.max(0, now - setForMs));
    for (const one of this.#all()) if (one.deadlineMs <= now) this.#due(one);
    this.#armNext();
  }
}
