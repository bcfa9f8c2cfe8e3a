/** A node's wall clock, with skew, drift and injected jumps. Timers share only its `rate`. */

/** The true wall-clock time at which every run begins: 1 January 2026, UTC. */
export const epochWallMs = 1_767_225_600_000;

export class WallClock {
  /** The speed of the node's oscillator, which drives its timers and both its clocks. 1 is exact. */
  rate: number;
  /** Keeps the clocks continuous when the rate changes. */
  #baseUs = 0;
  #offsetMs: number;
  readonly #driftPpm: number;

  constructor(skewMs: number, driftPpm: number, rate = 1) {
    this.rate = rate;
    this.#offsetMs = skewMs;
    this.#driftPpm = driftPpm;
  }

  /** Milliseconds since 1970 by this node's clock; never negative. */
  read(nowUs: number): number {
    const ms =
      epochWallMs + this.#offsetMs + this.monotonicMs(nowUs) + (nowUs * this.#driftPpm) / 1e9;
    return ms > 0 ? ms : 0;
  }

  monotonicMs(nowUs: number): number {
    return (this.#baseUs + nowUs * this.rate) / 1000;
  }

  setRate(rate: number, nowUs: number): void {
    this.#baseUs += nowUs * (this.rate - rate);
    this.rate = rate;
  }

  jump(ms: number): void {
    this.#offsetMs += ms;
  }
}
