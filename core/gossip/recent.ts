/**
 * Recent broadcast messages: their bytes, to answer grafts (requests for a missed message), and which neighbours have them.
 * Bounded by count, bytes and age. The oldest is evicted first; after that a peer gets it through sync.
 */
import type { ActorId, Address } from "../base/ids.ts";
import { Arrivals } from "./arrivals.ts";
import type { GossipConfig } from "./config.ts";

/** One message of the broadcast: a chunk, as it is pushed by this node. */
export interface Recent {
  readonly actor: ActorId;
  readonly version: number;
  readonly index: number;
  readonly count: number;
  /** The push, with the hop count for the next receiver. */
  readonly bytes: Uint8Array;
  /** Hops travelled so far; 0 for this node's own messages and for spare copies. */
  readonly hops: number;
  /** The peer it first came from; null for this node's own messages. */
  readonly parent: Address | null;
  /** Whether it may wait in batches on its way. */
  readonly untimed: boolean;
  /** A bit mask of the neighbours that have the message or were sent an announcement. */
  told: number;
  readonly atMs: number;
  /** The monotonic time of the announcement, if one came before the message. `grafted` is the peer that was then asked. */
  announcedMs: number;
  grafted: Address | null;
}

export class RecentMessages {
  readonly #config: GossipConfig;
  readonly #arrivals = new Arrivals<Recent>();
  #bytes = 0;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  get size(): number {
    return this.#arrivals.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  find(actor: ActorId, version: number, index: number): Recent | undefined {
    return this.#arrivals.get(actor, version, index);
  }

  /** Adds a message that is not stored yet. */
  add(message: Recent): void {
    const bytes = message.bytes.length;
    if (!this.#arrivals.add(message, message.atMs, bytes)) return;
    this.#bytes += bytes;
    this.#evict(message.atMs);
  }

  /** Clears a neighbour's bit in all messages, because the bit now stands for a new neighbour. */
  discardTold(bit: number): void {
    const { size } = this.#arrivals;
    for (let i = 0; i < size; i++) this.#arrivals.at(i).told &= ~bit;
  }

  #evict(monoMs: number): void {
    const { recentMessages, recentBytes, recentMs } = this.#config;
    const arrivals = this.#arrivals;
    while (arrivals.size > 1) {
      const full = arrivals.size > recentMessages || this.#bytes > recentBytes;
      if (!full && monoMs - arrivals.oldestMs <= recentMs) break;
      this.#bytes -= arrivals.dropOldest();
    }
  }
}
