/**
 * A process-wide cache of decoded pushes (broadcast messages that carry a chunk). Only the hop count of a push changes as it is
 * forwarded. So many replicas in one process, as in a simulation, would decode the same bytes and make the same copies over and
 * over. The cache changes no result: bytes that differ anywhere else are decoded again. Like the codec, it relies on nobody
 * modifying bytes that were sent or received.
 */
import type { Chunk } from "../node/store.ts";
import { copyPush, hopsAt } from "../wire/gossip-messages.ts";

/** The size of the direct-mapped cache. A newer push evicts the older one in its slot. */
const slots = 512;
/** Longer pushes are not cached: they are rare, and decoding them again is a small part of their cost. */
const maxBytes = 1024;
/** Copies are kept for this many hop counts; a tree is seldom deeper. */
const maxKeptHops = 24;

export class KnownPush {
  readonly chunk: Chunk;
  /** Whether the push has a field that only a newer release knows. */
  readonly unknownField: boolean;
  readonly #bytes: Uint8Array;
  /** The same push by hop count, as it was received or passed on. */
  readonly #byHops: (Uint8Array | null)[] = [];

  constructor(bytes: Uint8Array, chunk: Chunk, unknownField: boolean) {
    this.#bytes = bytes;
    this.chunk = chunk;
    this.unknownField = unknownField;
    this.#keep(bytes[hopsAt] as number, bytes);
  }

  /** Whether `push` equals this one, ignoring the hop count. */
  is(push: Uint8Array): boolean {
    const hops = push[hopsAt] as number;
    if (this.#byHops[hops] === push) return true;
    const bytes = this.#bytes;
    if (bytes.length !== push.length) return false;
    // Compares from the end, since pushes are most likely to differ in their payloads.
    for (let i = bytes.length - 1; i >= 0; i--)
      if (bytes[i] !== push[i] && i !== hopsAt) return false;
    return true;
  }

  /** The push with the hop count for the next receiver. */
  relayed(hops: number): Uint8Array {
    const known = this.#byHops[hops];
    if (known !== undefined && known !== null) return known;
    const copy = copyPush(this.#bytes, hops);
    this.#keep(hops, copy);
    return copy;
  }

  #keep(hops: number, bytes: Uint8Array): void {
    if (hops >= maxKeptHops) return;
    while (this.#byHops.length <= hops) this.#byHops.push(null);
    this.#byHops[hops] = bytes;
  }
}

const known: (KnownPush | null)[] = Array.from({ length: slots }, () => null);

/** Clears the cache: the pushes of a finished run will not come again. */
export function discardPushes(): void {
  known.fill(null);
}

function slotOf(push: Uint8Array, version: number): number {
  // The actor's first bytes and the version distinguish pushes, except the chunks of one version.
  const actor = (push[hopsAt + 2] as number) | ((push[hopsAt + 3] as number) << 8);
  return (Math.imul(version, 0x9e3779b1) ^ Math.imul(actor, 0x85ebca6b)) >>> 23;
}

export function findPush(push: Uint8Array, version: number): KnownPush | null {
  const candidate = known[slotOf(push, version)] as KnownPush | null;
  return candidate !== null && candidate.is(push) ? candidate : null;
}

export function keepPush(push: Uint8Array, chunk: Chunk, unknownField: boolean): KnownPush {
  const kept = new KnownPush(push, chunk, unknownField);
  if (push.length <= maxBytes) known[slotOf(push, chunk.version)] = kept;
  return kept;
}
