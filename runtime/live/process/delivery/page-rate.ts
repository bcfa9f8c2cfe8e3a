/** Limits how fast pages of first rows and past changes are sent. */
import type { LiveRoom } from "../../../config/memory.ts";

/**
 * Pages leave garbage in each process that they pass, and it must not grow faster than the memory guard can have it
 * collected. So in one second they may be this part of the memory that live queries have.
 */
const perSecond = { part: 1 / 4, leastBytes: 8 * 1024 * 1024 };
/** Time in which no pages were sent is made up for, up to this much. */
const burstMs = 250;

export class PageRate {
  readonly #bytesOfMs: number;
  readonly #isBackedUp: () => boolean;
  /** The time at which the pages so far are within the rate. */
  #paidMs = -Infinity;

  constructor({ allBytes }: LiveRoom, isBackedUp: () => boolean) {
    this.#bytesOfMs = Math.max(perSecond.leastBytes, allBytes * perSecond.part) / 1000;
    this.#isBackedUp = isBackedUp;
  }

  /** How long the next page must wait before it asks again; 0 if it may go. */
  get restMs(): number {
    return Math.max(this.#paidMs - performance.now(), this.#isBackedUp() ? 1 : 0);
  }

  sent(bytes: number): void {
    this.#paidMs = Math.max(this.#paidMs, performance.now() - burstMs) + bytes / this.#bytesOfMs;
  }
}
