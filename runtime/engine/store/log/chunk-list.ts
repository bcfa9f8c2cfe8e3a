/** The chunks of one version, in order. A version may be larger than memory, so they can be read on demand. */
import type { Chunk } from "../../../../core/node/store.ts";

export interface ChunkList extends Iterable<Chunk> {
  readonly length: number;
  at(index: number): Chunk | undefined;
}

/** A list that keeps no chunk: each use reads it again. */
export function chunksOnDemand(length: number, at: (index: number) => Chunk): ChunkList {
  return {
    length,
    at,
    *[Symbol.iterator]() {
      for (let index = 0; index < length; index++) yield at(index);
    },
  };
}
