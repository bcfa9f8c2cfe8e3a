/** Limits how fast a live query's initial rows and past changes are sent, in pages, to clients that are catching up. */
import type { LiveRoom } from "../../../config/memory.ts";

/**
 * Pages leave garbage in each process that they pass, and it must not grow faster than the memory guard can have it
 * collected. So the bytes sent per second are limited to this fraction of the memory for live queries.
 */
const perSecond = { part: 1 / 4, minBytes: 8 * 1024 * 1024 };
/** Unused time can be saved up for a burst, up to this much. */
const burstMs = 250;

export class PageRate {
  readonly #bytesOfMs: number;
  readonly #isBackedUp: () => boolean;
  /** The time at which the pages sent so far no longer exceed the rate. */
  #paidMs = -Infinity;

  constructor({ allBytes }: LiveRoom, isBackedUp: () => boolean) {
    this.#bytesOfMs = Math.max(perSecond.minBytes, allBytes * perSecond.part) / 1000;
    this.#isBackedUp = isBackedUp;
  }

  /** How long to wait before checking again; 0 if the next page may be sent. */
  get restMs(): number {
    return Math.max(this.#paidMs - performance.now(), this.#isBackedUp() ? 1 : 0);
  }

  sent(bytes: number): void {
    this.#paidMs = Math.max(this.#paidMs, performance.now() - burstMs) + bytes / this.#bytesOfMs;
  }
}
