/**
 * Deduplicates chunks among the replicas of one process, as in a simulation, where every fetched chunk equals one that
 * another replica already holds. Sharing one object saves memory, and lets readers of the payload recognise it by
 * identity. A pure cache: it changes no result, since chunks are never modified.
 */
import { bytesEqual } from "../crdt/value.ts";
import type { Chunk } from "../node/store.ts";

/**
 * The size of the direct-mapped cache: enough for half a minute at a hundred commits per second. A newer chunk evicts
 * the older.
 */
const slots = 4096;

export class ChunkPool {
  #chunks: (Chunk | null)[] = [];

  /** Returns an equal chunk seen before, or else `chunk` itself. */
  share(chunk: Chunk): Chunk {
    if (this.#chunks.length === 0) {
      this.#chunks.length = slots;
      this.#chunks.fill(null);
    }
    const slot = slotOf(chunk);
    const met = this.#chunks[slot] as Chunk | null;
    if (met !== null && isSame(met, chunk)) return met;
    this.#chunks[slot] = chunk;
    return chunk;
  }
}

function slotOf({ actor, version, index }: Chunk): number {
  const actorBits = (actor.charCodeAt(0) << 8) ^ (actor.charCodeAt(1) << 4) ^ actor.charCodeAt(2);
  return (Math.imul(version, 0x9e3779b1) ^ Math.imul(actorBits + index, 0x85ebca6b)) >>> 20;
}

function isSame(a: Chunk, b: Chunk): boolean {
  if (a === b) return true;
  if (a.version !== b.version || a.actor !== b.actor) return false;
  if (a.index !== b.index || a.count !== b.count) return false;
  if (a.hlc.ms !== b.hlc.ms || a.hlc.counter !== b.hlc.counter) return false;
  const sameSeal =
    a.seal === undefined || b.seal === undefined ? a.seal === b.seal : bytesEqual(a.seal, b.seal);
  return sameSeal && bytesEqual(a.payload, b.payload);
}
