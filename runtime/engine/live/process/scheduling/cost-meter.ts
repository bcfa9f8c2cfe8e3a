/** Measures a live query's CPU use as a fraction of one core over the last minute, from 0 to 1. */
const spanMs = 60_000;

export class CostMeter {
  #beganMs = performance.now();
  #ms = 0;
  #msBefore = 0;

  add(ms: number): void {
    this.#roll();
    this.#ms += ms;
  }

  /** @param runningMs the time spent so far on unfinished work. */
  part(runningMs = 0): number {
    this.#roll();
    const pastMs = performance.now() - this.#beganMs;
    // Count the share of the previous window that still falls within the last minute.
    return Math.min(1, (runningMs + this.#ms + this.#msBefore * (1 - pastMs / spanMs)) / spanMs);
  }

  #roll(): void {
    const pastMs = performance.now() - this.#beganMs;
    if (pastMs < spanMs) return;
    this.#msBefore = pastMs < 2 * spanMs ? this.#ms : 0;
    this.#ms = 0;
    this.#beganMs += Math.floor(pastMs / spanMs) * spanMs;
  }
}
