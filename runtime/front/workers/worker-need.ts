/**
 * Decides from thread load how many API workers a node needs: none while the main thread has capacity, then two, then
 * twice as many whenever all are busy. It scales down once fewer would have been enough for a minute.
 */

/** A thread that uses this fraction of a core makes its clients wait. */
const busyPart = 0.7;
/** The target load per worker. */
const aimedPart = 0.5;
/** Below this total load, the main thread can serve all clients alone. */
const littlePart = 0.3;
/** This many busy samples in a row rule out a short burst. */
const busySamples = 2;
const calmLooks = 60;

export class WorkerNeed {
  readonly #max: number;
  #busy = 0;
  #calm = 0;
  /** The most workers needed at any sample of the current calm period. */
  #needed = 0;

  constructor(most: number) {
    this.#max = most;
  }

  /**
   * Call once a second. `main` and `workers` are the fractions of a core that each thread has used since the last call.
   * @returns how many workers should run.
   */
  poll(main: number, workers: readonly number[]): number {
    const there = workers.length;
    const sum = workers.reduce((all, part) => all + part, 0);
    const isBusy = there === 0 ? main >= busyPart : sum >= busyPart * there;
    this.#busy = isBusy ? this.#busy + 1 : 0;
    if (this.#busy >= busySamples && there < this.#max) {
      this.#busy = 0;
      this.#calm = 0;
      return Math.min(this.#max, Math.max(2, there * 2));
    }
    // Keep one for new connections while the main thread is busy with connections that it cannot hand over.
    const enough = Math.max(1, Math.ceil(sum / aimedPart));
    const needed = sum + main < littlePart ? 0 : Math.min(there, enough);
    this.#needed = this.#calm === 0 ? needed : Math.max(this.#needed, needed);
    if (++this.#calm < calmLooks) return there;
    this.#calm = 0;
    return this.#needed;
  }
}
