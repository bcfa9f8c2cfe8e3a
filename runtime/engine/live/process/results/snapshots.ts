/**
 * Keeps the snapshots of a live query's result from which new clients read their first rows. Once the result has changed, a
 * snapshot takes memory of its own, which a stalled client would hold for a minute. Their total size is therefore limited.
 */
import type { LiveRow } from "../../../../client/wire/live-row.ts";
import type { Subscription } from "../subscription.ts";

export interface Snapshot {
  readonly live: Subscription;
  readonly rows: readonly LiveRow[];
  /** The number of the last change that the rows include. */
  readonly change: number;
  /** The estimated memory of the rows. */
  readonly bytes: number;
  readonly listeners: Set<number>;
  /** When a page of this snapshot was last requested. */
  readMs: number;
}

/** The memory of one element of an array. */
const slotBytes = 8;

export class Snapshots {
  readonly #maxBytes: number;
  /** All snapshots, oldest first. */
  readonly #all = new Set<Snapshot>();

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Takes a snapshot of the subscription's rows. Call it only between runs. */
  take(live: Subscription, listeners: Iterable<number>): Snapshot {
    const { rows, bytes } = live.query.result;
    const snapshot = {
      live,
      rows,
      change: live.lastChange,
      bytes,
      listeners: new Set(listeners),
      readMs: performance.now(),
    };
    this.#all.add(snapshot);
    return snapshot;
  }

  release(snapshot: Snapshot, listener: number): void {
    snapshot.listeners.delete(listener);
    if (snapshot.listeners.size === 0) this.#all.delete(snapshot);
  }

  /** If the snapshots take too much memory, the least recently read one, which should be dropped. Otherwise null. */
  get surplus(): Snapshot | null {
    let bytes = 0;
    let idlest: Snapshot | null = null;
    /** For each subscription, the change of its next newer snapshot. */
    const newer = new Map<Subscription, number>();
    for (const snapshot of [...this.#all].reverse()) {
      const { live, rows, change } = snapshot;
      const changes = (newer.get(live) ?? live.lastChange) - change;
      newer.set(live, change);
      // Rows that have not changed are shared with the newer one.
      if (changes > 0)
        bytes += rows.length * slotBytes + snapshot.bytes * Math.min(1, changes / rows.length);
      if (change < live.lastChange && snapshot.readMs <= (idlest?.readMs ?? Infinity))
        idlest = snapshot;
    }
    return bytes > this.#maxBytes ? idlest : null;
  }
}
