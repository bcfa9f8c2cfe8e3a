/** Long work on the main thread is done in slices, between which the event loop answers others. */

const sliceMs = 8;

export class TimeSlice {
  #sinceMs = performance.now();

  get isOver(): boolean {
    return performance.now() - this.#sinceMs > sliceMs;
  }

  /** Yields to the event loop, then starts the next slice. */
  async next(): Promise<void> {
    await new Promise((resolve) => setImmediate(resolve));
    this.#sinceMs = performance.now();
  }
}
