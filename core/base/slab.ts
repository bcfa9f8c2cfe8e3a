/**
 * Copies of short byte strings, carved out of shared buffers. In V8 a Uint8Array of more than 64 bytes with its own
 * buffer costs about a microsecond, and a view of an existing buffer a twentieth of that. This matters at hundreds of
 * thousands of messages a second.
 *
 * A view keeps its whole slab alive, so long-lived and short-lived data use different slabs. Copy a view before sending
 * it to another thread: a structured clone would take the whole slab along.
 */
import { assert } from "./assert.ts";

/** V8 keeps typed arrays up to this size inside its own heap: cheap, and sharing nothing. */
export const inHeapBytes = 64;

export class Slab {
  readonly #slabBytes: number;
  #slab: Uint8Array;
  #used = 0;

  /** @param slabBytes size of the shared buffers; data longer than a quarter of it gets its own buffer. */
  constructor(slabBytes: number) {
    assert(slabBytes >= 4 * inHeapBytes, "a slab holds several pieces");
    this.#slabBytes = slabBytes;
    this.#slab = new Uint8Array(0);
  }

  /** A copy of `source[from, to)`. Nothing else writes to its bytes. */
  copy(source: Uint8Array, from: number, to: number): Uint8Array {
    const size = to - from;
    if (size <= inHeapBytes || size > this.#slabBytes >> 2) return source.slice(from, to);
    if (this.#used + size > this.#slab.length) {
      this.#slab = new Uint8Array(this.#slabBytes);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used += size;
    const slab = this.#slab;
    if (size <= 128) for (let i = 0; i < size; i++) slab[start + i] = source[from + i] as number;
    else slab.set(source.subarray(from, to), start);
    return slab.subarray(start, start + size);
  }
}
