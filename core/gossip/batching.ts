/**
 * Batches versions under load. Waking a node for a packet, a signature and a transaction costs many times what one more
 * version in them does, and every node pays it. So a node has a budget: about one batch in `batchMs`. A version that
 * follows a pause never waits.
 *
 * If every node kept its own time, a version would wait at every hop. Instead versions climb quickly to the root of the
 * region's tree, and only the root waits a whole interval. Every other node forwards and stores what it holds when
 * its parent's batch arrives. Its own timer is the fallback, so a wrong or dead parent only causes delay.
 */
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import type { IdSource } from "../node/ids.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { Peers } from "./overlay.ts";
import type { Recent } from "./recent.ts";

/** The rate is averaged over about this long. */
const rateWindowMs = 500;
/** On a machine without a spare core, as when a whole cluster shares one, the interval is this many times as long. */
const busyIntervals = 3;
/** Only commits report how busy the machine is, so the last report counts for this long. */
const busyForMs = 5000;
/** A batch of this size leaves at once: it gains nothing by growing. */
export const maxBatchBytes = 64 * 1024;
/** Batches go to the parent at this part of the interval. More often would wake the root for nearly every version. */
const upPart = 1 / 2;
/** A node waits for its parent's next batch until this many intervals after the last. */
const patienceIntervals = 2;
/** A peer's batch may be early by this part of the interval. Otherwise jitter would make it wait again at every hop. */
const earlyPart = 1 / 4;
/** The rest of a peer's batch, or of a group commit, arrives within this time of its first version. */
const restMs = 2;
/** In a region, an awaited version that waits nowhere arrives within this time of the question about it. */
const hurryMs = 10;

export type BatchDelay = Pick<Batching, "delayMs" | "delayedVersions">;

/** The pushes that wait to go in one direction of the tree. */
class Batch {
  readonly timer: TimerSlot;
  pushes: Effect[] = [];
  bytes = 0;
  releasedMs = -Infinity;
  /** The sender whose message last released the batch (null: this node), and when. */
  #releasedBy: { readonly from: Address | null; readonly atMs: number } | null = null;

  constructor(ids: IdSource) {
    this.timer = new TimerSlot(ids);
  }

  /** Whether the message belongs with the one that released the batch. */
  isRest({ parent: from, atMs }: Recent): boolean {
    return this.#releasedBy?.from === from && atMs < this.#releasedBy.atMs + restMs;
  }

  /** When the budget allows the message to leave. */
  dueMs({ parent: from, atMs }: Recent, intervalMs: number): number {
    const dueMs = this.releasedMs + intervalMs;
    return from !== null && dueMs - atMs <= intervalMs * earlyPart ? atMs : dueMs;
  }

  /** Call after adding the pushes of `message`. They leave by `dueMs`. */
  leaveBy(dueMs: number, message: Recent, out: Effect[]): void {
    const { parent: from, atMs } = message;
    this.bytes += message.bytes.length;
    if (this.isRest(message)) this.release(this.releasedMs, out);
    else if (dueMs <= atMs || this.bytes >= maxBatchBytes) {
      this.release(atMs, out);
      this.#releasedBy = { from, atMs };
    } else if (!this.timer.armed) this.timer.arm(atMs, dueMs - atMs, out);
  }

  release(monoMs: number, out: Effect[]): void {
    this.releasedMs = monoMs;
    this.bytes = 0;
    this.timer.disarm();
    if (this.pushes.length === 0) return;
    for (const push of this.pushes) out.push(push);
    this.pushes = [];
  }
}

export class Batching {
  readonly #batchMs: number;
  readonly #peers: Peers;
  /** Pushes to the parent, and to other regions. */
  readonly #up: Batch;
  /** All other pushes. Received versions are stored when these leave. */
  readonly #down: Batch;
  #perSec = 0;
  #countedMs = 0;
  /** This node's share of the last few dozen versions. */
  #ownShare = 0;
  /** When this node last wrote. */
  #ownMs = -Infinity;
  #busy = 0;
  #busyUntilMs = 0;
  #hurryUntilMs = -Infinity;
  /** When the parent's batch last released this node's own, and the earliest time at which the next may. */
  #followedMs = -Infinity;
  #followFromMs = -Infinity;

  constructor(batchMs: number, peers: Peers, ids: IdSource) {
    this.#batchMs = batchMs;
    this.#peers = peers;
    this.#up = new Batch(ids);
    this.#down = new Batch(ids);
  }

  /** Whether received chunks wait to be stored. */
  get isHolding(): boolean {
    return this.#down.timer.armed;
  }

  /** @param busy how busy this node's machine is, from 0 to 1 */
  setBusy({ monoMs }: Now, busy: number): void {
    this.#busy = busy;
    this.#busyUntilMs = monoMs + busyForMs;
  }

  /**
   * How much later than usual a version may arrive now, because the nodes on its way batch it too. Whatever takes a
   * late version for a lost one must allow for that.
   */
  delayMs({ monoMs }: Now): number {
    const intervalMs = this.#intervalMs(monoMs);
    if (intervalMs === 0) return 0;
    // Enough for a flood, where a hop takes half an interval on average, and a path has up to 3 log2 n hops.
    return 1.5 * intervalMs * (32 - Math.clz32(this.#peers.aliveAddresses().length + 1));
  }

  /**
   * Whether other nodes should batch this node's versions. If it writes most of the cluster's versions, its own batches are
   * enough.
   */
  isShared({ monoMs }: Now): boolean {
    return this.#ownShare < 3 / 4 && this.#intervalMs(monoMs) > 0;
  }

  /** About how many versions are on their way during `delayMs`. */
  delayedVersions(now: Now): number {
    return (this.#rate(now.monoMs) * this.delayMs(now)) / 1000;
  }

  /**
   * Call for each new chunk, after it was spread. Holds back those of its pushes that must wait.
   * @param parent this node's parent in the tree; null if it has none
   * @param first the index in `out` of the chunk's first effect
   */
  add(message: Recent, parent: Address | null, first: number, out: Effect[]): void {
    const { parent: from, atMs } = message;
    const up = this.#up;
    const down = this.#down;
    if (message.index === 0) this.#count(atMs, from === null);
    const intervalMs = this.#intervalFor(message);
    if (from === null) this.#ownMs = atMs;
    if (intervalMs > 0 || up.timer.armed || down.timer.armed) this.#hold(parent, first, out);
    if (intervalMs === 0) {
      this.#releaseAll(atMs, out);
      return;
    }
    const isOfParent = from !== null && from === parent;
    if (up.pushes.length > 0 && !isOfParent) {
      up.leaveBy(up.dueMs(message, intervalMs * upPart), message, out);
    }
    const fallbackMs = Math.max(
      down.dueMs(message, intervalMs),
      this.#followedMs + intervalMs * patienceIntervals,
    );
    const follows = isOfParent && !down.isRest(message) && this.#follows(atMs, intervalMs);
    down.leaveBy(follows ? atMs : fallbackMs, message, out);
  }

  /** Releases the batches now, and lets the next versions pass: somebody waits for one that may be on its way. */
  hurry({ monoMs }: Now, out: Effect[]): void {
    this.#releaseAll(-Infinity, out);
    this.#hurryUntilMs = monoMs + hurryMs;
  }

  timer({ monoMs }: Now, token: number, out: Effect[]): boolean {
    if (this.#up.timer.take(token)) this.#up.release(monoMs, out);
    else if (this.#down.timer.take(token)) this.#down.release(monoMs, out);
    else return false;
    return true;
  }

  /** Whether a message from the parent releases the batch. At most two do in an interval, since the parent may not batch at all. */
  #follows(monoMs: number, intervalMs: number): boolean {
    if (monoMs < this.#followFromMs) return false;
    this.#followFromMs = Math.max(this.#followFromMs + intervalMs / 2, monoMs);
    this.#followedMs = monoMs;
    return true;
  }

  /** Moves the pushes in `out`, from index `first` on, into their batches. */
  #hold(parent: Address | null, first: number, out: Effect[]): void {
    const climbs = (to: Address): boolean =>
      parent !== null &&
      (to === parent || this.#peers.regionOf(to) !== this.#peers.regionOf(parent));
    let kept = first;
    for (let i = first; i < out.length; i++) {
      const effect = out[i] as Effect;
      if (effect.type !== "send" || effect.kind !== "push") out[kept++] = effect;
      else (climbs(effect.to) ? this.#up : this.#down).pushes.push(effect);
    }
    out.length = kept;
  }

  #releaseAll(monoMs: number, out: Effect[]): void {
    this.#up.release(monoMs, out);
    this.#down.release(monoMs, out);
  }

  #count(monoMs: number, isOwn: boolean): void {
    this.#ownShare += (Number(isOwn) - this.#ownShare) / 16;
    this.#perSec = this.#rate(monoMs) + 1000 / rateWindowMs;
    this.#countedMs = monoMs;
  }

  /** The cluster's versions a second, which each node knows because it sees them all. */
  #rate(monoMs: number): number {
    return this.#perSec * Math.max(0, 1 - (monoMs - this.#countedMs) / rateWindowMs);
  }

  #busyIntervalMs(monoMs: number): number {
    return monoMs < this.#busyUntilMs ? this.#batchMs * this.#busy * busyIntervals : 0;
  }

  /** The batch interval: 0 while under half a version arrives per `batchMs` (longer if busy), rising to all of it at one version. */
  #intervalMs(monoMs: number): number {
    const wholeMs = Math.max(this.#batchMs, this.#busyIntervalMs(monoMs));
    const used = (this.#rate(monoMs) * wholeMs) / 1000;
    return wholeMs * Math.min(1, Math.max(0, 2 * used - 1));
  }

  #intervalFor({ parent: from, atMs, untimed }: Recent): number {
    if (atMs < this.#hurryUntilMs) return 0;
    if (from !== null) return untimed ? this.#intervalMs(atMs) : 0;
    // After a pause in this node's own commits, no second one is likely to join the batch.
    const busyMs = this.#busyIntervalMs(atMs);
    return Math.max(this.#intervalMs(atMs), atMs - this.#ownMs < busyMs ? busyMs : 0);
  }
}
