/** How often a node tries to get a purge round, and why its attempts fail. */

/** The pause between two attempts. It doubles with each failure: a member may be away for days. */
const usual = { leastMs: 10_000, mostMs: 120_000 };
/** The pause between two attempts while somebody waits for the purge. */
const hurried = { leastMs: 1000, mostMs: 8000 };
/** How long a call of `hurry` has effect. Whoever waits for a purge calls it more often than this. */
const hurriedForMs = 10_000;

interface Failure {
  readonly why: string;
  readonly firstMs: number;
  readonly lastMs: number;
}

export class RoundAttempts {
  readonly #longestMs: number;
  #triedMs = -Infinity;
  #hurriedMs = -Infinity;
  #failures = 0;
  /** Rounds in a row that have succeeded, but left out writes that were due. */
  #futile = 0;
  #failure: Failure | null = null;

  /** @param longestMs no pause is longer, unless the shortest is */
  constructor(longestMs: number) {
    this.#longestMs = Math.max(longestMs, usual.leastMs);
  }

  /** Whether rounds succeed without covering what is due. It takes two to cover a version that some member lacks. */
  get areFutile(): boolean {
    return this.#futile >= 2;
  }

  /** Whether an attempt may be made now. If so, it counts as made. @param isForOld whether only old writes call for it */
  take(nowMs: number, isForOld: boolean): boolean {
    const isHurried = nowMs - this.#hurriedMs < hurriedForMs;
    const { leastMs, mostMs } = isHurried ? hurried : usual;
    const afterFailures = Math.min(doubled(leastMs, this.#failures), mostMs, this.#longestMs / 2);
    const afterFutile = isForOld ? doubled(leastMs, this.#futile) / 2 : 0;
    const pauseMs = Math.max(leastMs, afterFailures, afterFutile);
    if (nowMs - this.#triedMs < Math.min(pauseMs, isHurried ? mostMs : this.#longestMs))
      return false;
    this.#triedMs = nowMs;
    return true;
  }

  failed(nowMs: number, why: string): void {
    this.#failure = { why, firstMs: this.failure(nowMs)?.firstMs ?? nowMs, lastMs: nowMs };
    this.#failures++;
  }

  /** Call when a round has succeeded, whoever asked for it. */
  succeeded(nowMs: number): void {
    this.#triedMs = nowMs;
    this.#failure = null;
    this.#failures = 0;
  }

  /** Call when it is known what a round has covered. */
  covered(isAllThatWasDue: boolean): void {
    this.#futile = isAllThatWasDue ? 0 : this.#futile + 1;
  }

  hurry(nowMs: number): void {
    if (nowMs - this.#hurriedMs >= hurriedForMs) [this.#failures, this.#futile] = [0, 0];
    this.#hurriedMs = nowMs;
  }

  /** Call when what has blocked a round may be over. */
  retrySoon(): void {
    this.#failures = 0;
  }

  /** Null if the last attempt has not failed, or the node has stopped trying. */
  failure(nowMs: number): Failure | null {
    const isRecent = nowMs - (this.#failure?.lastMs ?? -Infinity) < 1.5 * usual.mostMs;
    return isRecent ? this.#failure : null;
  }
}

function doubled(ms: number, times: number): number {
  return ms * (1 << Math.min(times, 30));
}
