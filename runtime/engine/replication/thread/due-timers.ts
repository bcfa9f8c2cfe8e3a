/** Runs the timers that the replica asks for, using a heap and one real timer for the earliest of them. */
import { KeyedHeap } from "../../../../core/base/heap.ts";
import { Alarm } from "../../../base/process/alarm.ts";

export class DueTimers {
  readonly #fire: (token: number) => void;
  readonly #late: (ms: number) => void;
  readonly #heap = new KeyedHeap<number>();
  readonly #alarm = new Alarm((lateMs) => this.#run(lateMs));
  #stopped = false;

  /** @param late receives the event loop delay: how late each round of timers ran, in ms */
  constructor(fire: (token: number) => void, late: (ms: number) => void = () => {}) {
    this.#fire = fire;
    this.#late = late;
  }

  /** @param nowMs the value of `performance.now()` */
  add(nowMs: number, token: number, delayMs: number): void {
    this.#heap.push(nowMs + delayMs, token);
    this.#arm();
  }

  stop(): void {
    this.#stopped = true;
    this.#alarm.cancel();
    this.#heap.clear();
  }

  #arm(): void {
    const dueMs = this.#heap.minKey;
    if (!this.#stopped && dueMs !== this.#alarm.dueMs) this.#alarm.set(dueMs);
  }

  #run(lateMs: number): void {
    const nowMs = performance.now();
    this.#late(lateMs);
    // Timers set by these callbacks wait for the next round, however short their delay.
    for (let left = this.#heap.size; left > 0 && this.#heap.minKey <= nowMs; left--) {
      const token = this.#heap.pop();
      if (this.#stopped || token === undefined) return;
      this.#fire(token);
    }
    this.#arm();
  }
}
