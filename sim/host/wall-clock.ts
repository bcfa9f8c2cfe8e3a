/** A node's wall clock, with skew, drift and injected jumps. Timers do not use it. */

/** The true wall-clock time at which every run begins: 1 January 2026, UTC. */
export const epochWallMs = 1_767_225_600_000;

export class WallClock {
  #offsetMs: number;
  readonly #driftPpm: number;

  constructor(skewMs: number, driftPpm: number) {
    this.#offsetMs = skewMs;
    this.#driftPpm = driftPpm;
  }

  /** Milliseconds since 1970 by this node's clock; never negative. */
  read(nowUs: number): number {
    const ms = epochWallMs + this.#offsetMs + nowUs / 1000 + (nowUs * this.#driftPpm) / 1e9;
    return ms > 0 ? ms : 0;
  }

  jump(ms: number): void {
    this.#offsetMs += ms;
  }
}
