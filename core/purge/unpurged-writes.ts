/**
 * Tracks how long a node has held versions that are not purged and erased yet, for `schedule.ts`. It times them in batches, on its
 * own monotonic clock: a version's timestamp is only as good as its actor's clock.
 */
import type { VersionRange } from "../node/store.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import { VersionSet } from "../sync/version-set.ts";

/** Overflow policy: the last batch grows, so that its newer versions count as older than they are. */
const maxBatches = 16;

/** Versions that a purge has covered, and that the node's files may still hold. */
export interface Unerased {
  readonly sinceMs: number;
  readonly coveredMs: number;
  readonly era: number;
}

export class UnpurgedWrites {
  readonly tracker: VersionTracker;
  readonly #batchMs: number;
  /** Oldest first. Each has all versions that were held and not stable when it was closed. */
  #closed: { readonly sinceMs: number; readonly versions: VersionSet }[] = [];
  /** When the first version after those arrived; Infinity if none has. */
  #openMs = Infinity;
  #stable = new VersionSet();
  #unerased: Unerased[] = [];
  #count = 0;
  #lookedMs: number;

  /** @param sinceMs stands for the arrival of what the version tracker holds already */
  constructor(tracker: VersionTracker, batchMs: number, sinceMs: number) {
    this.tracker = tracker;
    this.#batchMs = batchMs;
    this.#lookedMs = sinceMs;
  }

  /** When the oldest version that no purge has covered arrived, at the earliest; Infinity if there is none. */
  get uncoveredMs(): number {
    return this.#closed[0]?.sinceMs ?? this.#openMs;
  }

  /** The oldest versions that are covered but not erased. */
  get unerased(): Unerased | undefined {
    return this.#unerased[0];
  }

  /** Call about once a second, and before the other methods. */
  look(nowMs: number): void {
    // What has arrived since the last look must not count as held at that look.
    if (this.tracker.heldVersions !== this.#count)
      this.#openMs = Math.min(this.#openMs, this.#lookedMs + 1, nowMs);
    this.#count = this.tracker.heldVersions;
    this.#lookedMs = nowMs;
    this.closeUpTo(nowMs - this.#batchMs);
  }

  /** Keeps the versions that arrive from now on apart from those that were held at this time. */
  closeUpTo(atMs: number): void {
    if (this.#openMs > atMs) return;
    const held = new VersionSet();
    for (const { actor, held: versions } of this.tracker.actors()) held.addAll(actor, versions);
    const last = this.#closed.length === maxBatches ? this.#closed.pop() : undefined;
    const sinceMs = last?.sinceMs ?? this.#openMs;
    this.#closed.push({ sinceMs, versions: held.without(this.#stable) });
    this.#openMs = Infinity;
  }

  /** Call when the node may purge these versions. */
  cover(nowMs: number, era: number, stable: readonly VersionRange[]): void {
    this.closeUpTo(nowMs);
    const sinceMs = this.uncoveredMs;
    this.#stable = VersionSet.of(stable);
    this.#closed = this.#closed.filter(({ versions }) => versions.without(this.#stable).count > 0);
    if (sinceMs === Infinity || stable.length === 0) return;
    const last = this.#unerased.length === maxBatches ? this.#unerased.pop() : undefined;
    this.#unerased.push({ sinceMs, coveredMs: nowMs, ...last, era });
  }

  erased(erasedEra: number): void {
    this.#unerased = this.#unerased.filter(({ era }) => era > erasedEra);
  }
}
