/**
 * Decides which links may be pruned. All sources share one tree, and a duplicate proves a cycle. But concurrent
 * messages from two sources reveal the same cycle at two places, and it would be cut at both. So only the messages of
 * one source prune links. This reference source has the smallest hash among those heard recently, so all nodes soon
 * agree on it. Each node keeps one parent towards it: the neighbour that delivered its first message. The parent is not
 * dropped just because another neighbour was faster once. Parents follow one message's path through the cluster, so
 * they form no cycle and no node is cut off.
 */
import type { ActorId, Address } from "../base/ids.ts";
import { seedOfId } from "../sync/set-hash.ts";

/** A source that is silent for this long is not the reference any more. */
const silentMs = 30_000;
/** The parent is replaced after more than this many reference messages in a row came only from other neighbours. */
const missesAllowed = 3;

export class Trunk {
  #source: ActorId | null = null;
  #hash = 0;
  #heardMs = 0;
  #parent: Address | null = null;
  #misses = 0;

  /** Null at the reference source, and until one of its messages has shown the way. */
  get parent(): Address | null {
    return this.#parent;
  }

  /** Records the first arrival of a message of `source`, from `from` (null: this node's own). */
  fresh(monoMs: number, source: ActorId, from: Address | null): void {
    if (source !== this.#source && !this.#adopt(monoMs, source)) return;
    this.#heardMs = monoMs;
    if (this.#parent === null || from === null) {
      this.#parent = from;
      this.#misses = 0;
    } else if (from === this.#parent) {
      this.#misses = 0;
    } else if (++this.#misses > missesAllowed) {
      this.#parent = from;
      this.#misses = 0;
    }
  }

  /** Notes that `source` is active, from a message that says nothing about the tree. */
  heard(monoMs: number, source: ActorId): void {
    if (source === this.#source || this.#adopt(monoMs, source)) this.#heardMs = monoMs;
  }

  /**
   * Handles a duplicate: a message of `source` arrived from `first` and then from `from`, which proves a cycle. Returns
   * the neighbour whose link is to be cut; null if none.
   */
  duplicate(source: ActorId, first: Address | null, from: Address): Address | null {
    if (source !== this.#source || first === from) return null;
    if (from !== this.#parent) return from;
    // The parent was slower this time; it is not gone, though.
    this.#misses = 0;
    return first;
  }

  /** Whether this link delivers the reference source's messages. The other side must not prune it. */
  isParent(address: Address): boolean {
    return address === this.#parent;
  }

  isReference(source: ActorId): boolean {
    return source === this.#source;
  }

  /** Makes `address` the parent, because it delivers the reference source's messages sooner. */
  follow(address: Address): void {
    this.#parent = address;
    this.#misses = 0;
  }

  /** Call when the neighbour at `address` is gone. */
  drop(address: Address): void {
    if (address === this.#parent) this.#parent = null;
  }

  #adopt(monoMs: number, source: ActorId): boolean {
    const hash = seedOfId(source).lo >>> 0;
    const silent = this.#source === null || monoMs - this.#heardMs > silentMs;
    if (!silent && hash >= this.#hash) return false;
    this.#source = source;
    this.#hash = hash;
    this.#parent = null;
    return true;
  }
}
