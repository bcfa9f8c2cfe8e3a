/**
 * Makes calls one in each turn of the event loop, so that messages that come later need not wait for all. Groups take
 * turns.
 */
import { RoundRobin } from "../service/round-robin.ts";

export class OnePerTurn {
  readonly #waiting = new RoundRobin<() => void>();
  #isScheduled = false;
  #restsUntilMs = 0;

  add(call: () => void, group: string): void {
    this.#waiting.push(call, group);
    if (!this.#isScheduled) this.#turn();
  }

  /** No call is made before this time, by `performance.now`. */
  restUntil(ms: number): void {
    this.#restsUntilMs = ms;
  }

  stop(): void {
    this.#waiting.clear();
  }

  #turn(): void {
    this.#isScheduled = this.#waiting.size > 0;
    if (!this.#isScheduled) return;
    const restMs = this.#restsUntilMs - performance.now();
    if (restMs > 0) setTimeout(() => this.#turn(), restMs);
    else {
      setImmediate(() => this.#turn());
      this.#waiting.shift()?.();
    }
  }
}
