/**
 * Batches versions under load. Waking a node for a packet, a signature and a transaction costs many times what one more
 * version in them does, and every node pays it. Each node sees all versions, so it knows the cluster's rate. When that
 * is high, it forwards and stores new versions at most once in `batchMs`. Every node does so, not only authors: in a
 * large fleet the rate is high although each author seldom writes. A version that follows a pause never waits.
 */
import type { Effect, Now } from "../node/event.ts";
import type { IdSource } from "../node/ids.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { Peers } from "./overlay.ts";
import type { Recent } from "./recent.ts";

/** The rate is averaged over about this long. */
const rateWindowMs = 500;
/**
 * Batching begins when all members together apply this many versions a second, which takes most of a core. So a small
 * cluster keeps its short delay up to a higher rate than a fleet.
 */
const busyAppliesPerSec = 750;
/** On a machine without a spare core, as when a whole cluster shares one, own commits wait this many intervals. */
const busyIntervals = 3;
/** A batch of this size leaves at once: it gains nothing by growing. */
export const maxBatchBytes = 64 * 1024;
/** A peer's batch may be early by this part of the interval. Otherwise jitter would make it wait again at every hop. */
const earlyPart = 1 / 4;
/** The rest of a peer's batch, or of a group commit, arrives within this time of its first version. */
const restMs = 2;
/** In a region, an awaited version that waits nowhere arrives within this time of the question about it. */
const hurryMs = 10;

export type BatchDelay = Pick<Batching, "delayMs" | "delayedVersions">;

export class Batching {
  /** How busy this node's machine is, from 0 to 1. */
  busy = 0;
  readonly #batchMs: number;
  readonly #peers: Peers;
  readonly #timer: TimerSlot;
  #perSec = 0;
  #countedMs = 0;
  #releasedMs = -Infinity;
  #passUntilMs = -Infinity;
  #pushes: Effect[] = [];
  #bytes = 0;

  constructor(batchMs: number, peers: Peers, ids: IdSource) {
    this.#batchMs = batchMs;
    this.#peers = peers;
    this.#timer = new TimerSlot(ids);
  }

  /** Whether any chunks wait for their batch to leave. */
  get isHolding(): boolean {
    return this.#timer.armed;
  }

  /**
   * How much later than usual a version may arrive now, because the nodes on its way batch it too. Whatever takes a
   * late version for a lost one must allow for that.
   */
  delayMs({ monoMs }: Now): number {
    const load = this.#load(monoMs);
    // A hop takes half an interval on average, and the longest paths have about 3 log2 n hops.
    return load === 0 ? 0 : 1.5 * load * this.#batchMs * (32 - Math.clz32(this.#members));
  }

  /** About how many versions are on their way in that time. */
  delayedVersions(now: Now): number {
    return (this.#rate(now.monoMs) * this.delayMs(now)) / 1000;
  }

  /**
   * Call for each new chunk, before it is spread. If it may leave, the waiting ones go first.
   * @returns whether it must wait, in which case its pushes go to `hold`
   */
  waits({ monoMs }: Now, message: Recent, out: Effect[]): boolean {
    const isOwn = message.parent === null;
    if (message.index === 0) this.#count(monoMs);
    if (monoMs < this.#passUntilMs) return false;
    const intervalMs =
      this.#batchMs * Math.max(this.#load(monoMs), isOwn ? this.busy * busyIntervals : 0);
    const leftMs = this.#releasedMs + intervalMs - monoMs;
    this.#bytes += message.bytes.length;
    // A message that shapes the tree must not be delayed on its way.
    const isEarly = isOwn ? leftMs > 0 : message.untimed && leftMs > intervalMs * earlyPart;
    if (isEarly && this.#bytes < maxBatchBytes) {
      if (!this.#timer.armed) this.#timer.arm(monoMs, leftMs, out);
      return true;
    }
    this.#release(monoMs, out);
    this.#passUntilMs = monoMs + restMs;
    return false;
  }

  /** Moves the pushes in `out`, from index `from` on, into the batch. */
  hold(from: number, out: Effect[]): void {
    let kept = from;
    for (let i = from; i < out.length; i++) {
      const effect = out[i] as Effect;
      if (effect.type === "send" && effect.kind === "push") this.#pushes.push(effect);
      else out[kept++] = effect;
    }
    out.length = kept;
  }

  /** Releases the batch now, and lets the next versions pass: somebody waits for one that may be on its way. */
  hurry({ monoMs }: Now, out: Effect[]): void {
    this.#release(-Infinity, out);
    this.#passUntilMs = monoMs + hurryMs;
  }

  timer({ monoMs }: Now, token: number, out: Effect[]): boolean {
    if (!this.#timer.take(token)) return false;
    this.#release(monoMs, out);
    return true;
  }

  get #members(): number {
    return this.#peers.aliveAddresses().length + 1;
  }

  #count(monoMs: number): void {
    this.#perSec = this.#rate(monoMs) + 1000 / rateWindowMs;
    this.#countedMs = monoMs;
  }

  /** The cluster's versions a second. */
  #rate(monoMs: number): number {
    return this.#perSec * Math.max(0, 1 - (monoMs - this.#countedMs) / rateWindowMs);
  }

  /** 0 up to the rate at which batching begins, rising to 1 at twice that rate. */
  #load(monoMs: number): number {
    const perSec = this.#rate(monoMs);
    // Below one version an interval no batch would form, however many members there are.
    const lonePerSec = 1000 / this.#batchMs;
    if (perSec <= lonePerSec) return 0;
    const fromPerSec = Math.max(lonePerSec, busyAppliesPerSec / this.#members);
    return Math.min(1, Math.max(0, perSec / fromPerSec - 1));
  }

  #release(monoMs: number, out: Effect[]): void {
    this.#releasedMs = monoMs;
    this.#bytes = 0;
    this.#timer.disarm();
    if (this.#pushes.length === 0) return;
    for (const push of this.#pushes) out.push(push);
    this.#pushes = [];
  }
}
