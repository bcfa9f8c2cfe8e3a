/**
 * Time-slices writes to thousands of clients. After a few milliseconds the rest wait for the next turn of the event
 * loop, so that other requests are served in between.
 */
import { RoundRobin } from "../../process/round-robin.ts";
import type { Arrivals } from "./arrivals.ts";

const turnMs = 4;
/** While clients wait and connections keep coming. */
const shortTurnMs = 0.1;

export class Turns {
  readonly #waiting = new RoundRobin<() => void>();
  /** When this turn's time is over; null if nothing has been written in it. */
  #endMs: number | null = null;
  readonly #areArriving: () => boolean;

  constructor(arrivals: Arrivals) {
    this.#areArriving = arrivals.watch();
  }

  /** Whether this turn has time left for another write. */
  take(): boolean {
    const endMs = this.#endMs ?? this.#begin(turnMs);
    return this.#waiting.size === 0 && performance.now() < endMs;
  }

  /** @param write is called in one of the next turns. @param group takes turns with the other groups. */
  wait(write: () => void, group: string): void {
    this.#waiting.push(write, group);
  }

  #begin(ms: number): number {
    setImmediate(() => this.#end());
    return (this.#endMs = performance.now() + ms);
  }

  #end(): void {
    this.#endMs = null;
    if (this.#waiting.size === 0) return;
    const endMs = this.#begin(this.#areArriving() ? shortTurnMs : turnMs);
    do this.#waiting.shift()?.();
    while (this.#waiting.size > 0 && performance.now() < endMs);
  }
}
