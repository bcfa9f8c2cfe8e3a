/**
 * Downloads a snapshot for a node that must be rebuilt: chooses the peer to ask, and resumes after an interruption. A partial
 * download is discarded only when another snapshot begins to arrive.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { type SnapshotPart, toCompare, type TransferEffect } from "./transfer.ts";

/** A request is repeated after this long without an answer. */
const askAgainMs = 3000;
/** After this long without an answer the next peer is asked too. */
const askNextMs = 10_000;
/** The pause after a disk error. It is long because each try makes a peer copy its database. */
const pauseMs = 30_000;
/** How long to avoid a peer whose snapshot was rejected. */
const refusedForMs = 60_000;

/** If the disk fails, the host drops the call's further effects and calls `failed`. */
export type ReceiverEffect =
  | TransferEffect
  /** A progress message for the operator. */
  | { readonly type: "progress"; readonly what: string }
  /** Truncate the partial file, check that there is enough disk space, and note its source for `resume`. */
  | { readonly type: "begin"; readonly from: Address; readonly id: number; readonly total: number }
  | { readonly type: "append"; readonly bytes: Uint8Array; readonly isLast: boolean }
  /** The file is complete. `digest` is the checksum that the sender reported. */
  | { readonly type: "taken"; readonly from: Address; readonly digest: Uint8Array }
  | { readonly type: "discard" };

interface Download {
  readonly from: Address;
  readonly id: number;
  /** How many bytes the file has so far. */
  at: number;
  /** The end of the range requested so far. */
  askedTo: number;
}

export class TransferReceiver {
  readonly #windowBytes: number;
  #download: Download | null = null;
  /** The peer that was asked for a new snapshot. */
  #asked: Address | null = null;
  #askedMs = -Infinity;
  #heardMs = -Infinity;
  /** The peers asked in the current pass through the list. */
  readonly #tried = new Set<Address>();
  readonly #refusedUntilMs = new Map<Address, number>();
  #pausedUntilMs = -Infinity;
  /** The peer that sent the completed snapshot. */
  #takenFrom: Address | null = null;

  /** @param windowBytes the bytes that a sender sends per request */
  constructor(windowBytes: number) {
    this.#windowBytes = windowBytes;
  }

  /**
   * Continues a download from before a restart. Call before the first `want`.
   * @param at how many bytes the file has; null if it was complete, so that only `refuse` leads to another request
   */
  resume(nowMs: number, from: Address, id: number, at: number | null): void {
    if (at === null) this.#takenFrom = from;
    else [this.#download, this.#heardMs] = [{ from, id, at, askedTo: at }, nowMs];
  }

  /**
   * Call about once a second while this node needs a snapshot.
   * @param senders candidate senders, best first
   * @param sick those of them that may be dead, or are stalled. A stalled member's copy is old, and its disk may have no room
   * @param isSecond whether the snapshot is to confirm another
   */
  want(
    nowMs: number,
    senders: readonly Address[],
    out: ReceiverEffect[],
    sick: readonly Address[] = [],
    isSecond = false,
  ): void {
    if (this.#takenFrom !== null || nowMs < this.#pausedUntilMs) return;
    const download = this.#download;
    if (download !== null && nowMs - this.#askedMs >= askAgainMs) {
      this.#requestWindow(nowMs, download, out);
    }
    const fit = senders.filter(
      (peer) => peer !== download?.from && (this.#refusedUntilMs.get(peer) ?? -Infinity) <= nowMs,
    );
    const healthy = fit.find((peer) => !this.#tried.has(peer) && !sick.includes(peer));
    const asked = download === null ? this.#asked : null;
    // A new node learns of a stall only after it has asked.
    const isAskedUnfit =
      asked !== null &&
      (!senders.includes(asked) || (sick.includes(asked) && healthy !== undefined));
    if (nowMs - this.#heardMs < askNextMs && !isAskedUnfit) return;
    if (fit.every((peer) => this.#tried.has(peer))) this.#tried.clear();
    const next = healthy ?? fit.find((peer) => !this.#tried.has(peer));
    if (next === undefined) return;
    this.#tried.add(next);
    this.#asked = next;
    this.#heardMs = nowMs;
    const kind = isSecond ? "second snapshot, to confirm the first," : "snapshot";
    out.push({ type: "progress", what: `it has requested a ${kind} from ${next}` });
    const from = isSecond ? toCompare : 0;
    out.push({ type: "send", to: next, message: { kind: "askSnapshot", id: 0, from } });
  }

  expects(from: Address): boolean {
    return from === this.#asked || from === this.#download?.from;
  }

  /** Call only after the effects of the previous part have been carried out. */
  heard(nowMs: number, from: Address, part: SnapshotPart, out: ReceiverEffect[]): void {
    if (!this.expects(from)) return;
    const { id, total, bytes, digest } = part;
    if (total === 0) {
      if (from === this.#download?.from) this.#download = null;
      this.#heardMs = -Infinity;
      return;
    }
    this.#heardMs = this.#askedMs = nowMs;
    if (id === 0) return;
    if (id !== this.#download?.id && part.from === 0) {
      out.push({ type: "begin", from, id, total });
      this.#download = { from, id, at: 0, askedTo: this.#windowBytes };
    }
    const download = this.#download;
    if (download?.id !== id || download.at !== part.from) return;
    this.#asked = null;
    download.at += bytes.length;
    out.push({ type: "append", bytes, isLast: download.at >= total });
    if (download.at >= total) {
      assert(this.#takenFrom === null, "a complete snapshot is refused before another is taken");
      this.#end(from, part, out);
      this.#takenFrom = from;
      out.push({ type: "taken", from, digest });
    } else if (download.at >= download.askedTo) {
      const percent = Math.floor((100 * download.at) / total);
      const what = `it is receiving a snapshot from ${from} (${percent} % done)`;
      out.push({ type: "progress", what });
      this.#requestWindow(nowMs, download, out);
    }
  }

  /** Call when a part could not be stored. */
  failed(
    nowMs: number,
    from: Address,
    part: SnapshotPart,
    why: string,
    out: ReceiverEffect[],
  ): void {
    this.#end(from, part, out);
    this.#takenFrom = null;
    this.#pausedUntilMs = nowMs + pauseMs;
    const message = `could not store the snapshot of a peer's database; retrying every ${pauseMs / 1000} s`;
    out.push({ type: "log", level: "error", message, fields: { from, why } });
    out.push({ type: "progress", what: `${message}: ${why}` }, { type: "discard" });
  }

  /** Call when the completed snapshot is not enough, through no fault of its sender. */
  wantAnother(): void {
    this.#takenFrom = null;
  }

  /** Rejects the completed snapshot, so that another peer is asked. @param from its sender, if it is not the last download */
  refuse(nowMs: number, why: string, out: ReceiverEffect[], from = this.#takenFrom): void {
    if (from === null) return;
    this.#takenFrom = null;
    this.#refusedUntilMs.set(from, nowMs + refusedForMs);
    const message = "the snapshot of a peer's database was refused";
    out.push({ type: "log", level: "error", message, fields: { from, why } });
    const what = `the snapshot from ${from} was refused, requesting another: ${why}`;
    out.push({ type: "progress", what });
  }

  #requestWindow(nowMs: number, download: Download, out: ReceiverEffect[]): void {
    const { from: to, id, at } = download;
    download.askedTo = at + this.#windowBytes;
    this.#askedMs = nowMs;
    out.push({ type: "send", to, message: { kind: "askSnapshot", id, from: at } });
  }

  /** Tells the sender that the transfer is over, so that it can remove its copy. */
  #end(to: Address, { id, total }: SnapshotPart, out: ReceiverEffect[]): void {
    out.push({ type: "send", to, message: { kind: "askSnapshot", id, from: total } });
    this.#download = this.#asked = null;
    this.#heardMs = -Infinity;
    this.#tried.clear();
  }
}
