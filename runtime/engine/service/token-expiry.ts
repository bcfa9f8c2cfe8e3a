/** Notices when an API token expires. New requests need no timer, but those that are open must be ended. */

/** Timers do not follow the wall clock, which may be set forward, so it is read at least this often. */
const longestPauseMs = 1000;

export class TokenExpiry {
  readonly #expired: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(expired: () => void) {
    this.#expired = expired;
  }

  /** Replaces the times to wait for. Past ones stay relevant, since a wrong clock may be set back. */
  watch(timesMs: readonly number[], sinceMs = Date.now()): void {
    this.close();
    if (timesMs.length === 0) return;
    const nextMs = Math.min(...timesMs.filter((ms) => ms > sinceMs));
    const look = (): void => {
      const nowMs = Date.now();
      this.watch(timesMs, nowMs);
      if (nowMs >= nextMs) this.#expired();
    };
    this.#timer = setTimeout(look, Math.min(nextMs - sinceMs, longestPauseMs)).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
  }
}
