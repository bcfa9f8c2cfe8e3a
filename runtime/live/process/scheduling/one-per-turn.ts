/**
 * Makes calls one in each turn of the event loop, so that messages that come later need not wait for all. Groups take
 * turns.
 */
import { RoundRobin } from "../../../process/round-robin.ts";

export class OnePerTurn {
  readonly #waiting = new RoundRobin<() => void>();
  #isScheduled = false;
  readonly #restMs: () => number;

  /** @param restMs how long the next call must wait. */
  constructor(restMs = (): number => 0) {
    this.#restMs = restMs;
  }

  add(call: () => void, group: string): void {
    this.#waiting.push(call, group);
    if (!this.#isScheduled) this.#turn();
  }

  stop(): void {
    this.#waiting.clear();
  }

  #turn(): void {
    this.#isScheduled = this.#waiting.size > 0;
    if (!this.#isScheduled) return;
    const restMs = this.#restMs();
    if (restMs > 0) setTimeout(() => this.#turn(), restMs);
    else {
      setImmediate(() => this.#turn());
      this.#waiting.shift()?.();
    }
  }
}
