/** A node's wall clock, with skew, drift and injected jumps. Timers share only its `rate`. */
import type { Rng } from "../../core/base/rng.ts";

/** The true wall-clock time at which every run begins: 1 January 2026, UTC. */
export const epochWallMs = 1_767_225_600_000;

export class WallClock {
  /** The speed of the node's oscillator, which drives its timers and both its clocks. 1 is exact. */
  rate: number;
  /** What restarts have added to the monotonic clock. */
  originMs = 0;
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
      epochWallMs + this.#offsetMs + this.#elapsedMs(nowUs) + (nowUs * this.#driftPpm) / 1e9;
    return ms > 0 ? ms : 0;
  }

  monotonicMs(nowUs: number): number {
    return this.originMs + this.#elapsedMs(nowUs);
  }

  /** Restarts the monotonic clock at zero or within an hour of it, so that a stored reading is too late or too early. */
  restart(nowUs: number, rng: Rng): void {
    const readingMs = rng.below(2) * rng.below(3_600_000);
    this.originMs = readingMs - Math.floor(this.#elapsedMs(nowUs));
  }

  #elapsedMs(nowUs: number): number {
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
