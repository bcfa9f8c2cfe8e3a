/**
 * Tracks since when all live nodes have had the same state hash. Updated on each change, with a running sum of the
 * hashes: if all are equal, the sum is the hash times the node count, so most disagreement shows without a scan.
 */
import { hashOfSummary } from "../../core/crdt/state-summary.ts";
import type { WireHash } from "../../core/wire/wire-hash.ts";
import type { SimNode } from "../host/node.ts";
import type { Kernel } from "../kernel/kernel.ts";

export class Agreement {
  /** Since when all live nodes have had the same hash; −1 while they differ. */
  sinceUs = 0;
  /** When a live node's state last changed. */
  changedUs = 0;
  /** When a live node's regional tables last changed. They are not part of the state hash. */
  regionalUs = 0;
  readonly #kernel: Kernel;
  /** The state hash of each node; null for a node that is not live. */
  readonly #hashes: (WireHash | null)[] = [];
  /** The shared hash, while the live nodes agree. */
  #common: WireHash | null = null;
  #live = 0;
  #sumHi = 0;
  #sumLo = 0;

  constructor(kernel: Kernel) {
    this.#kernel = kernel;
  }

  /** How many different states there are. */
  get states(): number {
    const seen = new Set<string>();
    for (const hash of this.#hashes) if (hash !== null) seen.add(`${hash.hi}/${hash.lo}`);
    return seen.size;
  }

  /** Records a live node's new or changed state. */
  changed(node: SimNode): void {
    if (!node.live) return;
    this.changedUs = this.#kernel.nowUs;
    this.#drop(node.n);
    const hash = hashOfSummary(node.summary);
    this.#hashes[node.n] = hash;
    this.#live++;
    this.#sumHi = (this.#sumHi + hash.hi) | 0;
    this.#sumLo = (this.#sumLo + hash.lo) | 0;
    this.#updateAgreement(hash);
  }

  regionChanged(node: SimNode): void {
    if (node.live) this.regionalUs = this.#kernel.nowUs;
  }

  /** Removes a node that is no longer live. */
  gone(node: SimNode): void {
    this.#drop(node.n);
    this.#updateAgreement(this.#hashes.find((hash) => hash !== null) ?? null);
  }

  #drop(n: number): void {
    while (this.#hashes.length <= n) this.#hashes.push(null);
    const hash = this.#hashes[n] as WireHash | null;
    if (hash === null) return;
    this.#hashes[n] = null;
    this.#live--;
    this.#sumHi = (this.#sumHi - hash.hi) | 0;
    this.#sumLo = (this.#sumLo - hash.lo) | 0;
  }

  /** @param one the hash of any live node, usually the node that changed; null if no node is live */
  #updateAgreement(one: WireHash | null): void {
    if (one !== null && !this.#allEqual(one)) {
      this.sinceUs = -1;
      this.#common = null;
    } else {
      if (this.sinceUs < 0) this.sinceUs = this.#kernel.nowUs;
      this.#common = one;
    }
  }

  #allEqual({ hi, lo }: WireHash): boolean {
    const common = this.#common;
    if (common !== null && common.hi === hi && common.lo === lo) return true;
    if (Math.imul(hi, this.#live) !== this.#sumHi || Math.imul(lo, this.#live) !== this.#sumLo) {
      return false;
    }
    return this.#hashes.every((hash) => hash === null || (hash.hi === hi && hash.lo === lo));
  }
}
