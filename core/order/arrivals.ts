/** Groups the chunks of one delivery into complete versions, and keeps those until `gate.ts` merges or stages them. */
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import { compareHlc } from "../clock/hlc.ts";
import type { Chunk, Store } from "../node/store.ts";
import type { OrderPort } from "./port.ts";

export class Arrivals {
  /** By actor and version, the new chunks. The store has the other chunks of a large version as parts. */
  readonly complete = new Map<ActorId, Map<number, Chunk[]>>();
  /** The chunks that can change no row: of versions that are held, incomplete or contradictory. */
  readonly others: Chunk[] = [];
  /** The number of chunks in the request. */
  readonly size: number;
  readonly #store: Store;

  constructor(store: Store, port: OrderPort, chunks: readonly Chunk[]) {
    this.#store = store;
    this.size = chunks.length;
    for (const chunk of chunks) {
      const versions = this.complete.get(chunk.actor) ?? new Map<number, Chunk[]>();
      this.complete.set(chunk.actor, versions);
      const known = versions.get(chunk.version);
      if (known === undefined) versions.set(chunk.version, [chunk]);
      else known.push(chunk);
    }
    for (const versions of this.complete.values()) {
      for (const fresh of versions.values()) {
        if (completes(port, fresh)) continue;
        versions.delete((fresh[0] as Chunk).version);
        this.others.push(...fresh);
      }
    }
  }

  /** All chunks of a version, in order. @param fresh its entry in `complete` */
  chunksOf(fresh: readonly Chunk[]): Iterable<Chunk> {
    return fresh.length === 1 && fresh[0]?.count === 1 ? fresh : this.#withParts(fresh);
  }

  *#withParts(fresh: readonly Chunk[]): Generator<Chunk> {
    const { actor, version, count } = fresh[0] as Chunk;
    const byIndex = new Map(fresh.map((chunk) => [chunk.index, chunk]));
    for (let index = 0; index < count; index++) {
      const want = { actor, from: version, to: version, chunks: [[index, index] as const] };
      const chunk = byIndex.get(index) ?? this.#store.serve([want], 0).chunks[0];
      assert(chunk !== undefined, "the store serves the parts that it holds");
      yield chunk;
    }
  }
}

function completes(port: OrderPort, fresh: readonly Chunk[]): boolean {
  const first = fresh[0] as Chunk;
  if (port.heldOf(first.actor)?.has(first.version) === true) return false;
  const parts = port.partsOf(first.actor, first.version);
  if (parts === undefined && fresh.length === 1) return first.count === 1 && first.index === 0;
  const { count, hlc } = parts ?? first;
  const indexes = new Set<number>();
  for (const chunk of fresh) {
    if (chunk.count !== count || chunk.index >= count || compareHlc(chunk.hlc, hlc) !== 0)
      return false;
    if (parts?.have.has(chunk.index) !== true) indexes.add(chunk.index);
  }
  return indexes.size + (parts?.have.count ?? 0) === count;
}
