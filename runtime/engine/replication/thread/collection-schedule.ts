/** Limits how often this node starts a round of tombstone collection. */

/** The minimum time between two rounds of tombstone collection that this node starts. */
const collectEveryMs = 10_000;
/** The limit to which that interval backs off while rounds fail. */
const collectEveryMaxMs = 120_000;
/** Rounds that fail for this long are a problem. */
const blockedAfterMs = 60_000;

export class CollectionSchedule {
  #collectedMs = -Infinity;
  #collectEveryMs = collectEveryMs;
  #failure: { readonly why: string; readonly firstMs: number; readonly lastMs: number } | null =
    null;

  /** Whether a round may start now. If so, it counts as started. */
  takeRound(nowMs: number): boolean {
    if (nowMs - this.#collectedMs < this.#collectEveryMs) return false;
    this.#collectedMs = nowMs;
    return true;
  }

  /** Backs off after a failed round: a member of an older release never answers. */
  ended(nowMs: number, why: string | null): void {
    const firstMs = this.#lastingFailure(nowMs)?.firstMs ?? nowMs;
    this.#failure = why === null ? null : { why, firstMs, lastMs: nowMs };
    this.#collectEveryMs =
      why === null ? collectEveryMs : Math.min(this.#collectEveryMs * 2, collectEveryMaxMs);
  }

  /** Call when what has blocked a round may be over. */
  retrySoon(): void {
    this.#collectEveryMs = collectEveryMs;
  }

  /** Why this node's rounds keep failing; null if they do not. */
  whyBlocked(nowMs: number): string | null {
    const failure = this.#lastingFailure(nowMs);
    return failure && failure.lastMs - failure.firstMs >= blockedAfterMs ? failure.why : null;
  }

  /** A node that has stopped trying has too few tombstones, or is no longer the leader. */
  #lastingFailure(nowMs: number) {
    const isRecent = nowMs - (this.#failure?.lastMs ?? -Infinity) < 1.5 * collectEveryMaxMs;
    return isRecent ? this.#failure : null;
  }
}
