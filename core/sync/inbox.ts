/**
 * The queue in which chunks from broadcast and sync wait for the store. Only one `receive` runs at a time. Chunks that
 * arrive meanwhile go in the next, so a slow store gets larger batches instead of a longer queue. Overflow policy: a
 * chunk that does not fit is dropped before it is marked as pending, so the version tracker still shows it as missing and sync
 * fetches it later. After a store failure all pending marks are cleared, and nothing is accepted until the retry.
 */
import { Backoff } from "../base/backoff.ts";
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import type { Effect, Now, StoreResponse } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { IdSource } from "../node/ids.ts";
import type { Chunk, StoreSummary, VersionOutcome, VersionRange } from "../node/store.ts";
import type { ChunkPool } from "./chunk-pool.ts";
import type { SyncConfig } from "./config.ts";
import type { VersionTracker } from "./version-tracker.ts";
import { VersionSet } from "./version-set.ts";

/** Limits on the waiting chunks, from broadcast and sync together. */
export const maxInboxBytes = 16 * 1024 * 1024;
export const maxInboxChunks = 16_384;
/** Limits on one store call: the store holds its rows in memory, and local transactions wait for it to end. */
const maxBatchBytes = 1024 * 1024;
const maxBatchChunks = 1024;

type Via = "gossip" | "sync";

const none: readonly VersionRange[] = [];

/** The changes to the version tracker caused by one answer of the store. */
export interface Received {
  readonly via: Via;
  /** How many versions became complete. */
  readonly held: number;
  readonly outcomes: readonly VersionOutcome[];
  readonly released: readonly VersionRange[];
  readonly summary: StoreSummary;
}

interface Batch {
  readonly id: number;
  readonly via: Via;
  readonly chunks: readonly Chunk[];
  readonly overwritten: readonly VersionRange[];
  readonly orders: StageOrders | null;
  readonly pushedMs: number;
}

/** What the store is to do with staged versions (those that wait for an earlier write): apply `vouched`, drop the others. */
interface StageOrders {
  readonly vouched: VersionRange[];
  readonly abandoned: ActorId[];
  readonly discarded: ActorId[];
}

export class Inbox {
  readonly #tracker: VersionTracker;
  readonly #config: SyncConfig;
  readonly #ids: IdSource;
  readonly #pool: ChunkPool | null;
  #gossip: Chunk[] = [];
  /** When `#gossip` was last empty. */
  #pushedMs = Infinity;
  #sync: Chunk[] = [];
  #release: VersionRange[] = [];
  #orders: StageOrders | null = null;
  #bytes = 0;
  #dropped = 0;
  #batch: Batch | null = null;
  #lastVia: Via = "sync";
  #retryAtMs = 0;
  readonly #backoff: Backoff;
  #failing = false;

  /** @param pool shared by the replicas of the process; null if each keeps its own chunks. */
  constructor(
    tracker: VersionTracker,
    config: SyncConfig,
    ids: IdSource,
    pool: ChunkPool | null = null,
  ) {
    this.#pool = pool;
    this.#tracker = tracker;
    this.#config = config;
    this.#ids = ids;
    this.#backoff = new Backoff(config.storeRetryMs, config.storeRetryMaxMs);
  }

  get size(): number {
    return this.#gossip.length + this.#sync.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Since when pushed chunks have waited for the store (ST01); Infinity if none does. */
  get pushedMs(): number {
    const queuedMs = this.#gossip.length > 0 ? this.#pushedMs : Infinity;
    return Math.min(queuedMs, this.#batch?.pushedMs ?? Infinity);
  }

  get maxBytes(): number {
    return this.#config.inboxBytes ?? maxInboxBytes;
  }

  /** Whether the store failed recently. Nothing is accepted until `retryAtMs`. */
  get failing(): boolean {
    return this.#failing;
  }

  /** Whether staged versions are about to be dropped. `release` must not be called meanwhile: its versions may depend on them. */
  get isDropping(): boolean {
    return droppedBy(this.#orders).length + droppedBy(this.#batch?.orders ?? null).length > 0;
  }

  get retryAtMs(): number {
    return this.#retryAtMs;
  }

  /** Accepts chunks again after a store failure. */
  resume(): void {
    this.#failing = false;
  }

  /**
   * Takes a chunk for which `VersionTracker.verdict` has returned `new`. Returns false, and marks nothing, if the inbox is full or
   * the store is failing.
   */
  take(chunk: Chunk, via: Via, nowMs = Infinity): boolean {
    if (this.#failing) return false;
    assert(chunk.index < chunk.count, "a chunk's index is less than its version's chunk count");
    const bytes = chunk.payload.length;
    const full = this.#bytes + bytes > this.maxBytes && this.size > 0;
    if (full || this.size >= maxInboxChunks || !this.#mark(chunk)) {
      this.#dropped++;
      return false;
    }
    this.#bytes += bytes;
    const kept = this.#pool === null ? chunk : this.#pool.share(chunk);
    if (this.#gossip.length === 0) this.#pushedMs = nowMs;
    // Usually there is only one chunk, and an array literal takes a third of the memory that `push` would allocate.
    if (via === "sync") this.#sync.push(kept);
    else if (this.#gossip.length === 0) this.#gossip = [kept];
    else if (kept.count > 1) this.#gossip.push(kept);
    // A whole version goes ahead of the parts of large ones (GO22).
    else this.#gossip.splice(this.#gossip.findLastIndex(({ count }) => count === 1) + 1, 0, kept);
    return true;
  }

  /**
   * Takes a requested chunk that contradicts the version tracker. The store then drops what it has of that version, so that it
   * can be requested again.
   */
  takeContradicting(chunk: Chunk): void {
    if (this.#failing || this.size >= maxInboxChunks) return;
    this.#bytes += chunk.payload.length;
    this.#sync.push(chunk);
  }

  /**
   * Queues what `marker-pool.ts` has found safe to apply: markers (empty changesets for overwritten versions), and staged versions
   * that a peer has vouched for by listing them as applied. The caller guarantees what `Delivery` asks.
   */
  release(overwritten: readonly VersionRange[], vouched = none): void {
    assert(!this.isDropping, "nothing is released while staged versions are being dropped");
    for (const range of this.#valid(vouched)) this.#nextOrders.vouched.push(range);
    for (const range of this.#valid(overwritten)) {
      const tracker = this.#tracker.get(range.actor);
      assert(tracker !== undefined, "a marker's actor is in the tracker");
      tracker.setPending(range.from, range.to, true);
      this.#release.push(range);
    }
  }

  /** Has the store drop the actor's staged versions with its next call. */
  drop(actor: ActorId, how: "abandoned" | "discarded"): void {
    this.#nextOrders[how].push(actor);
  }

  /** Makes a call to the store even without chunks, in which it looks at its staged versions again. */
  revisitStage(): void {
    this.#orders = this.#nextOrders;
  }

  get #nextOrders(): StageOrders {
    return (this.#orders ??= { vouched: [], abandoned: [], discarded: [] });
  }

  get #hasSyncWork(): boolean {
    return this.#sync.length > 0 || this.#release.length > 0 || this.#orders !== null;
  }

  #valid(ranges: readonly VersionRange[]): readonly VersionRange[] {
    const voided = this.#tracker.voided?.among(ranges);
    return voided ? VersionSet.of(ranges).without(voided).ranges() : ranges;
  }

  /** Sends the next batch to the store, unless it is busy or failing. */
  flush(out: Effect[]): void {
    if (this.#dropped > 0) {
      notify({ type: "overflow", queue: "inbox", count: this.#dropped }, out);
      this.#dropped = 0;
    }
    if (this.#batch !== null || this.#failing) return;
    if (this.#gossip.length === 0 && !this.#hasSyncWork) return;
    const via = this.#nextVia();
    const queue = via === "gossip" ? this.#gossip : this.#sync;
    const chunks = this.#cut(queue, via);
    let overwritten = none;
    let orders: StageOrders | null = null;
    if (via === "sync") {
      orders = this.#orders;
      this.#orders = null;
      overwritten = this.#release;
      this.#release = [];
    }
    this.#lastVia = via;
    const pushedMs = via === "gossip" ? this.#pushedMs : Infinity;
    this.#batch = { id: this.#ids.next(), via, chunks, overwritten, orders, pushedMs };
    out.push({
      type: "store",
      id: this.#batch.id,
      request: { type: "receive", chunks, overwritten, via, ...orders },
    });
  }

  /** Handles the store's answer to request `id`. Returns null if it failed or the request is not the inbox's. */
  stored(now: Now, id: number, response: StoreResponse): Received | null {
    const batch = this.#batch;
    if (batch === null || batch.id !== id) return null;
    this.#batch = null;
    if (response.type !== "receive") {
      assert(
        response.type === "failed",
        "the store answers a receive with its result or a failure",
      );
      this.#fail(now, batch);
      return null;
    }
    this.#backoff.reset();
    let held = 0;
    for (const range of batch.overwritten) {
      this.#tracker.get(range.actor)?.setPending(range.from, range.to, false);
      held += this.#tracker.hold(range.actor, range.from, range.to);
    }
    held += this.#book(batch, response.versions);
    for (const { actor, held: ranges, hasMore } of response.unstaged ?? []) {
      if (this.#tracker.open(actor) === null) continue;
      for (const [from, to] of ranges) held += this.#tracker.hold(actor, from, to);
      if (!hasMore) this.#tracker.unstage(actor);
    }
    return {
      via: batch.via,
      held,
      outcomes: response.late ? [...response.versions, ...response.late] : response.versions,
      released: batch.overwritten,
      summary: response.summary,
    };
  }

  #mark(chunk: Chunk): boolean {
    return this.#tracker.setPending(chunk.actor, chunk.version, chunk.index, chunk.count);
  }

  /** Broadcast and sync take turns, so that a large sync does not delay fresh writes, nor the reverse. */
  #nextVia(): Via {
    if (this.#gossip.length === 0) return "sync";
    if (!this.#hasSyncWork) return "gossip";
    return this.#lastVia === "gossip" ? "sync" : "gossip";
  }

  #cut(queue: Chunk[], via: Via): readonly Chunk[] {
    let bytes = 0;
    let n = 0;
    while (n < queue.length && n < maxBatchChunks) {
      const more = (queue[n] as Chunk).payload.length;
      if (n > 0 && bytes + more > maxBatchBytes) break;
      bytes += more;
      n++;
    }
    this.#bytes -= bytes;
    assert(this.#bytes >= 0, "the inbox's byte count does not become negative");
    if (n === queue.length) {
      if (via === "gossip") this.#gossip = [];
      else this.#sync = [];
      return queue;
    }
    return queue.splice(0, n);
  }

  /** Records the outcomes in the version tracker; returns how many versions became held. */
  #book(batch: Batch, outcomes: readonly VersionOutcome[]): number {
    const tracker = this.#tracker;
    let held = 0;
    let whole = 0;
    // The last outcome of each version that was rejected.
    let rejected: Map<string, VersionOutcome> | null = null;
    for (let i = 0; i < outcomes.length; i++) {
      const outcome = outcomes[i] as VersionOutcome;
      const { actor, version, type } = outcome;
      if (type === "applied" || type === "quarantined") {
        held += tracker.hold(actor, version, version);
        whole++;
      }
      if (type === "buffered" && outcome.have === outcome.of)
        tracker.stage({ actor, from: version, to: version });
      if (type === "rejected") rejected ??= new Map();
      if (rejected === null) continue;
      const key = keyOf(outcome);
      if (type === "rejected" || rejected.has(key)) rejected.set(key, outcome);
    }
    // The usual case: each chunk was a whole version.
    if (whole === batch.chunks.length && rejected === null) return held;
    for (const outcome of rejected?.values() ?? []) this.#refuse(batch, outcome);
    // Chunks that are neither complete nor refused by now were buffered, or the store already has them.
    for (const chunk of batch.chunks) {
      if (rejected?.has(keyOf(chunk)) === true) continue;
      const { actor, version, index, count } = chunk;
      if (tracker.get(actor)?.staged?.has(version) === true) continue;
      if (count > 1) tracker.holdChunk(actor, version, index, count);
      else held += tracker.hold(actor, version, version);
    }
    return held;
  }

  /**
   * The store dropped what it had of a version. If it kept later chunks of the same batch, `last` says how many: they
   * are that version's last chunks in the batch.
   */
  #refuse(batch: Batch, last: VersionOutcome): void {
    const { actor, version } = last;
    const own = batch.chunks.filter((c) => c.actor === actor && c.version === version);
    for (const { index, count } of own) this.#tracker.clearPending(actor, version, index, count);
    this.#tracker.refuse(actor, version);
    if (last.type !== "buffered") return;
    const kept = new Set<number>();
    for (let i = own.length - 1; i >= 0 && kept.size < last.have; i--) {
      const { index, count } = own[i] as Chunk;
      kept.add(index);
      this.#tracker.holdChunk(actor, version, index, count);
    }
  }

  #fail(now: Now, batch: Batch): void {
    this.#failing = true;
    this.#retryAtMs = now.monoMs + this.#backoff.next();
    for (const chunks of [batch.chunks, this.#gossip, this.#sync]) {
      for (const { actor, version, index, count } of chunks) {
        this.#tracker.clearPending(actor, version, index, count);
      }
    }
    for (const { actor, from, to } of [...batch.overwritten, ...this.#release]) {
      this.#tracker.get(actor)?.setPending(from, to, false);
    }
    // The store may have dropped staged versions before it failed. Those that it still has are found when they come again.
    for (const actor of droppedBy(batch.orders)) this.#tracker.unstage(actor);
    this.#orders = null;
    this.#gossip = [];
    this.#sync = [];
    this.#release = [];
    this.#bytes = 0;
  }
}

function droppedBy(orders: StageOrders | null): readonly ActorId[] {
  return orders === null ? [] : [...orders.abandoned, ...orders.discarded];
}

function keyOf({ actor, version }: { readonly actor: ActorId; readonly version: number }): string {
  return `${actor}/${version}`;
}
