/**
 * The protocol's timers: a heap and one event loop timer. Incoming messages are handled before due timers, so that
 * after a stall a node reads what it missed before acting on timeouts. The event loop runs timers before I/O, so due
 * timers are deferred to its check phase.
 */
import { KeyedHeap } from "../../../../core/base/heap.ts";

export class DueTimers {
  readonly #fire: (token: number) => void;
  readonly #late: (ms: number) => void;
  readonly #heap = new KeyedHeap<number>();
  #timer: NodeJS.Timeout | null = null;
  #timerMs = Infinity;
  #stopped = false;

  /** @param late receives the event loop delay: how late each round of timers ran, in ms */
  constructor(fire: (token: number) => void, late: (ms: number) => void) {
    this.#fire = fire;
    this.#late = late;
  }

  get size(): number {
    return this.#heap.size;
  }

  /** @param nowMs the value of `performance.now()` */
  add(nowMs: number, token: number, delayMs: number): void {
    this.#heap.push(nowMs + delayMs, token);
    this.#arm(nowMs);
  }

  stop(): void {
    this.#stopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#heap.clear();
  }

  #arm(nowMs: number): void {
    const dueMs = this.#heap.minKey;
    if (this.#stopped || dueMs >= this.#timerMs || dueMs === Infinity) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timerMs = dueMs;
    // Node.js takes delays of a millisecond at least, and may fire a fraction early.
    const delayMs = Math.max(1, Math.ceil(dueMs - nowMs));
    this.#timer = setTimeout(() => setImmediate(() => this.#run()), delayMs);
  }

  #run(): void {
    const nowMs = performance.now();
    this.#late(Math.max(0, nowMs - this.#timerMs));
    this.#timer = null;
    this.#timerMs = Infinity;
    // Timers set by these callbacks wait for the next round, however short their delay.
    for (let left = this.#heap.size; left > 0 && this.#heap.minKey <= nowMs; left--) {
      const token = this.#heap.pop();
      if (this.#stopped || token === undefined) return;
      this.#fire(token);
    }
    this.#arm(performance.now());
  }
}
