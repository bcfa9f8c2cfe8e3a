/**
 * The rows that new clients read, as they were when these began. Once the result has changed they take memory of their
 * own, which clients that do not read would hold for a minute.
 */
import type { LiveRow } from "../../../service/live.ts";
import type { Subscription } from "../subscription.ts";

export interface Snapshot {
  readonly live: Subscription;
  readonly rows: readonly LiveRow[];
  /** The rows are those after this change. */
  readonly change: number;
  /** The estimated memory of the rows. */
  readonly bytes: number;
  readonly listeners: Set<number>;
  /** When a page of it was last asked for. */
  readMs: number;
}

/** The memory of one element of an array. */
const slotBytes = 8;

export class Snapshots {
  readonly #mostBytes: number;
  /** The oldest first. */
  readonly #all = new Set<Snapshot>();

  constructor(mostBytes: number) {
    this.#mostBytes = mostBytes;
  }

  /** Call between the subscription's runs. */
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

  /** The one to give up, because all together take too much memory: the one unread for longest. Null if they fit. */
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
    return bytes > this.#mostBytes ? idlest : null;
  }
}
