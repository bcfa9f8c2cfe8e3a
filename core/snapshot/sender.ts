/** Serves snapshots to peers that are being rebuilt: decides when to copy the database, what to send, and when to remove the copy. */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import {
  noSnapshot,
  type SnapshotPart,
  snapshotComing,
  toCompare,
  type TransferEffect,
} from "./transfer.ts";

/** How long a disconnected receiver can still resume. */
const keptMs = 600_000;
/**
 * The most snapshots kept. Overflow policy: those unused for `idleMs` are deleted; if there are none, the receiver is
 * refused.
 */
const maxSnapshots = 4;
const idleMs = 30_000;

/** A range of a snapshot. The host reads it and then calls `read`. */
export interface Window {
  readonly type: "read";
  readonly to: Address;
  readonly id: number;
  readonly from: number;
  readonly length: number;
}

export type SenderEffect =
  | TransferEffect
  | Window
  /** Copy the database, then call `copied`. */
  | { readonly type: "copy"; readonly id: number }
  | { readonly type: "remove"; readonly id: number };

export type Copy = Pick<SnapshotPart, "id" | "total" | "digest">;

export interface SenderOptions {
  /** Whether this node can send a snapshot. It then takes no part in a purge round that is in progress. */
  readonly mayGive: () => boolean;
  readonly partBytes: number;
  /** The bytes sent per request. */
  readonly windowBytes: number;
  readonly rng: Rng;
}

interface Snapshot extends Copy {
  /** The peers that have not received the whole snapshot yet. */
  readonly receivers: Set<Address>;
  /** The receivers that want this snapshot only to compare it with another. */
  readonly comparing: ReadonlySet<Address>;
  usedMs: number;
}

export class TransferSender {
  readonly #options: SenderOptions;
  readonly #snapshots = new Map<number, Snapshot>();
  /** The peers waiting for the snapshot that is being made. They all get the same one. */
  readonly #waiting = new Set<Address>();
  readonly #comparing = new Set<Address>();

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Handles a request for snapshot `id` at offset `from`. An unknown id starts a new snapshot; the end offset finishes one. */
  asked(nowMs: number, receiver: Address, id: number, from: number, out: SenderEffect[]): void {
    const snapshot = this.#snapshots.get(id);
    const isComparing = snapshot?.comparing.has(receiver) ?? (id === 0 && from === toCompare);
    if (snapshot !== undefined && from >= snapshot.total) this.#release(receiver, out);
    else if (!this.#options.mayGive() && !isComparing)
      out.push({ type: "send", to: receiver, message: noSnapshot });
    else if (snapshot !== undefined) this.#sendWindow(nowMs, receiver, snapshot, from, out);
    else {
      const isFirst = this.#waiting.size === 0;
      this.#waiting.add(receiver);
      if (isComparing) this.#comparing.add(receiver);
      out.push({ type: "send", to: receiver, message: snapshotComing });
      this.#release(receiver, out);
      if (isFirst) this.#make(nowMs, out);
    }
  }

  /**
   * Call when the database has been copied.
   * @param copy the copy, or the reason why it failed
   */
  copied(nowMs: number, copy: Copy | string, out: SenderEffect[]): void {
    const [waiting, comparing] = [[...this.#waiting], new Set(this.#comparing)];
    this.#waiting.clear();
    this.#comparing.clear();
    if (typeof copy === "string") {
      const message = "could not create a snapshot of the database for a peer";
      out.push({ type: "log", level: "warn", message, fields: { why: copy } });
      for (const to of waiting) out.push({ type: "send", to, message: noSnapshot });
      return;
    }
    // Ask `mayGive` again: a node rebuilt from this snapshot has no part in a purge round that began meanwhile.
    const refused = this.#options.mayGive() ? [] : waiting.filter((one) => !comparing.has(one));
    const receivers = waiting.filter((one) => !refused.includes(one));
    if (receivers.length === 0) out.push({ type: "remove", id: copy.id });
    for (const to of refused) out.push({ type: "send", to, message: noSnapshot });
    if (receivers.length === 0) return;
    const snapshot = { ...copy, receivers: new Set(receivers), comparing, usedMs: nowMs };
    this.#snapshots.set(copy.id, snapshot);
    assert(this.#snapshots.size <= maxSnapshots, "no more snapshots are kept than the limit");
    for (const to of receivers) {
      const message = "sending a snapshot of this node's database to a peer";
      out.push({ type: "log", level: "info", message, fields: { to, bytes: copy.total } });
      this.#sendWindow(nowMs, to, snapshot, 0, out);
    }
  }

  /**
   * Call with the bytes of a requested range.
   * @param window null if the range could not be read
   */
  read({ to, id, from }: Window, window: Uint8Array | null, out: SenderEffect[]): void {
    const snapshot = this.#snapshots.get(id);
    if (window === null || snapshot === undefined) {
      this.#remove(id, out);
      out.push({ type: "send", to, message: noSnapshot });
      return;
    }
    const { total, digest } = snapshot;
    assert(from + window.length <= total, "a window ends within its snapshot");
    const { partBytes } = this.#options;
    for (let at = 0; at < window.length; at += partBytes) {
      const bytes = window.subarray(at, at + partBytes);
      const message = { kind: "snapshotPart", id, total, from: from + at, bytes, digest } as const;
      out.push({ type: "send", to, message });
    }
  }

  /** Call about once a second. */
  tick(nowMs: number, out: SenderEffect[]): void {
    for (const to of this.#waiting) out.push({ type: "send", to, message: snapshotComing });
    this.#removeIdle(nowMs, keptMs, out);
  }

  close(nowMs: number, out: SenderEffect[]): void {
    this.#removeIdle(nowMs, 0, out);
  }

  #make(nowMs: number, out: SenderEffect[]): void {
    if (this.#snapshots.size >= maxSnapshots) this.#removeIdle(nowMs, idleMs, out);
    if (this.#snapshots.size >= maxSnapshots) {
      this.copied(nowMs, `${maxSnapshots} snapshots are already being sent`, out);
      return;
    }
    // Random, so that after a restart of this node no receiver resumes with the bytes of a different snapshot.
    out.push({ type: "copy", id: 1 + this.#options.rng.below(2 ** 31 - 1) });
  }

  #sendWindow(
    nowMs: number,
    to: Address,
    snapshot: Snapshot,
    from: number,
    out: SenderEffect[],
  ): void {
    snapshot.usedMs = nowMs;
    const length = Math.min(this.#options.windowBytes, snapshot.total - from);
    out.push({ type: "read", to, id: snapshot.id, from, length });
  }

  /** Records that `receiver` no longer needs the snapshot that it was receiving. */
  #release(receiver: Address, out: SenderEffect[]): void {
    for (const { id, receivers } of this.#snapshots.values()) {
      if (receivers.delete(receiver) && receivers.size === 0) this.#remove(id, out);
    }
  }

  #removeIdle(nowMs: number, forMs: number, out: SenderEffect[]): void {
    for (const { id, usedMs } of this.#snapshots.values()) {
      if (nowMs - usedMs >= forMs) this.#remove(id, out);
    }
  }

  #remove(id: number, out: SenderEffect[]): void {
    if (this.#snapshots.delete(id)) out.push({ type: "remove", id });
  }
}
