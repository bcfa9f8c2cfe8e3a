/**
 * The simulator's randomness: seedrandom's alea, seeded with a path of names. A fork's seed is its parent's path plus
 * its purpose, and never depends on how much the parent has drawn. So a fork costs nothing until its first draw, and
 * adding a draw in one place changes no other stream.
 *
 * A large cluster has tens of thousands of rarely used streams, so cache misses dominate. The library only seeds a
 * stream. Its 32 bytes of state are then packed next to those of the run's other streams and stepped in place.
 */
// oxlint-disable-next-line typescript/triple-slash-reference -- an ambient module has nothing to import
/// <reference path="./alea.d.ts" />
import alea from "seedrandom/lib/alea.js";
import type { Rng } from "../../core/base/rng.ts";
import { splitSeed } from "./branches.ts";

/** The numbers in one stream's state: s0, s1, s2 and the carry, as the library calls them. */
const stateNumbers = 4;
const firstStreams = 16;
const maxStreams = 4096;
/** The generator's multiplier, and 2^-32. */
const multiplier = 2_091_639;
const unit32 = 2.3283064365386963e-10;

/** The states of one run's streams, in blocks that are never moved. */
class Streams {
  readonly #blocks: Float64Array[] = [];
  #block = new Float64Array(0);
  #used = 0;

  /** Seeds a new stream and returns the block that holds its state, at offset `at`. */
  begin(seed: string): Float64Array<ArrayBuffer> {
    if (this.#used === this.#block.length) {
      const streams = this.#block.length / stateNumbers;
      const more = Math.min(maxStreams, Math.max(firstStreams, streams * 2));
      this.#block = new Float64Array(more * stateNumbers);
      this.#blocks.push(this.#block);
      this.#used = 0;
    }
    const { c, s0, s1, s2 } = alea(seed, { state: true }).state();
    this.#block.set([s0, s1, s2, c], this.#used);
    this.#used += stateNumbers;
    return this.#block;
  }

  /** Changes what every stream that has begun will draw next, whichever other streams there are. */
  divert(by: Rng): void {
    const offset = by.unit();
    for (const block of this.#blocks) {
      for (let at = 0; at < block.length; at += stateNumbers)
        block[at] = ((block[at] as number) + offset) % 1;
    }
  }

  /** The offset of the newest stream's state in its block. */
  get at(): number {
    return this.#used - stateNumbers;
  }
}

const notBegun = new Float64Array(0);

class AleaRng implements Rng {
  readonly #path: string;
  readonly #streams: Streams;
  #block = notBegun;
  #at = 0;

  constructor(path: string, streams: Streams) {
    this.#path = path;
    this.#streams = streams;
  }

  fork(purpose: string): Rng {
    return new AleaRng(`${this.#path}/${purpose}`, this.#streams);
  }

  uint32(): number {
    return (this.unit() * 0x1_0000_0000) >>> 0;
  }

  below(bound: number): number {
    return Math.floor(this.unit() * bound);
  }

  unit(): number {
    if (this.#block === notBegun) this.#begin();
    const state = this.#block;
    const at = this.#at;
    const t = multiplier * (state[at] as number) + (state[at + 3] as number) * unit32;
    const carry = t | 0;
    const drawn = t - carry;
    state[at] = state[at + 1] as number;
    state[at + 1] = state[at + 2] as number;
    state[at + 2] = drawn;
    state[at + 3] = carry;
    return drawn;
  }

  #begin(): void {
    this.#block = this.#streams.begin(this.#path);
    this.#at = this.#streams.at;
  }
}

/** The root stream of a run. Any string is a seed. */
export function createRng(seed: string): Rng {
  return createDivertibleRng(seed).rng;
}

/** Returns a run's root stream, and `divert`, which changes all further draws so that the run branches (`branches.ts`). */
export function createDivertibleRng(seed: string): { rng: Rng; divert: (by: Rng) => void } {
  const streams = new Streams();
  const rng = new AleaRng(`patina:${splitSeed(seed).root}`, streams);
  return { rng, divert: (by) => streams.divert(by) };
}

/** 32 lower-case hex digits, as identities and actors are written. */
export function randomHexId(rng: Rng): string {
  let text = "";
  for (let i = 0; i < 4; i++) text += rng.uint32().toString(16).padStart(8, "0");
  return text;
}

export function pick<T>(rng: Rng, items: readonly T[]): T {
  return items[rng.below(items.length)] as T;
}
