/**
 * Allocates many integer arrays with the same lifetime from a few large buffers. Every buffer outside V8's heap brings
 * the next garbage collection closer by its size, and a collection scans all live objects. Ten thousand member lists
 * cause about fifty collections if allocated one by one, and a dozen from an arena.
 */
import { assert } from "./assert.ts";

const firstWords = 1024;
/** 256 MB. If the next array does not fit, the rest of the buffer is wasted. */
const maxWords = 64 * 1024 * 1024;

export class Arena {
  #buffer = new Int32Array(0);
  #used = 0;
  #nextWords = firstWords;

  /** An array of zeros. */
  take(length: number): Int32Array<ArrayBuffer> {
    assert(length >= 0 && Number.isInteger(length), "an array length is an integer");
    if (this.#used + length > this.#buffer.length) {
      this.#buffer = new Int32Array(Math.max(length, this.#nextWords));
      this.#nextWords = Math.min(maxWords, this.#buffer.length * 2);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used += length;
    return this.#buffer.subarray(start, start + length);
  }
}
