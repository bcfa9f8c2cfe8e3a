/**
 * The format of a pack, which stores many small versions in one row: a head that lists them, and their contents
 * concatenated and compressed together. A row of its own would cost a small version several times its size.
 */
import { CorruptionError } from "../../../base/sqlite/store-error.ts";
import { crc32 } from "node:zlib";
import { assert } from "../../../../core/base/assert.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { Writer } from "../../../../core/wire/writer.ts";

/** A version of one chunk, in a pack. */
export interface PackedVersion {
  readonly id: number;
  /** The actor's number. */
  readonly actor: number;
  readonly version: number;
  readonly ms: number;
  readonly counter: number;
  /** The payload's offset in the pack's content, its size, and the size of the seal (signature) after it (0: none). */
  readonly at: number;
  readonly size: number;
  readonly sealSize: number;
}

/**
 * Flags in each entry's first byte. `follows`: the next version after the previous entry, in the next log row. `leaps`:
 * the version and the log row advance by the same larger step. `zero`: its counter is 0. `sized`: it has the same size
 * as the previous entry.
 */
const flags = { follows: 1, sealed: 2, gap: 4, leaps: 8, zero: 16, sized: 32 };

const writer = new Writer(4096);

/** @param versions sorted by id, which is also content order. @param contentSize the pack's total content size. */
export function encodeHead(versions: readonly PackedVersion[], contentSize: number): Uint8Array {
  const head = new HeadWriter(contentSize, versions.length);
  for (const { id, actor, version, ms, counter, at, size, sealSize } of versions) {
    head.add(id, actor, version, ms, counter, at, size, sealSize);
  }
  return head.finish();
}

/** Encodes a head entry by entry, in id and content order. Only one may be in use at a time. */
export class HeadWriter {
  #id = 0;
  #actor = 0;
  #version = 0;
  #ms = 0;
  #size = 0;
  #end = 0;

  /** @param contentSize the pack's total content size. @param count its number of versions. */
  constructor(contentSize: number, count: number) {
    writer.reset();
    writer.varint(contentSize);
    writer.varint(count);
  }

  add(
    id: number,
    actor: number,
    version: number,
    ms: number,
    counter: number,
    at: number,
    size: number,
    sealSize: number,
  ): void {
    assert(id > this.#id && at >= this.#end, "the versions of a pack are in order");
    const step = id - this.#id;
    const inStep = actor === this.#actor && version === this.#version + step;
    const gap = at - this.#end;
    writer.u8(
      (inStep ? (step === 1 ? flags.follows : flags.leaps) : 0) |
        (sealSize > 0 ? flags.sealed : 0) |
        (gap > 0 ? flags.gap : 0) |
        (counter === 0 ? flags.zero : 0) |
        (size === this.#size ? flags.sized : 0),
    );
    if (!inStep || step > 1) writer.varint(step);
    if (!inStep) {
      writer.varint(actor);
      writer.varint(version);
    }
    writer.varint(zigzag(ms - this.#ms));
    if (counter !== 0) writer.varint(counter);
    if (size !== this.#size) writer.varint(size);
    if (sealSize > 0) writer.varint(sealSize);
    if (gap > 0) writer.varint(gap);
    this.#id = id;
    this.#actor = actor;
    this.#version = version;
    this.#ms = ms;
    this.#size = size;
    this.#end = at + size + sealSize;
  }

  finish(): Uint8Array {
    const bytes = writer.finish();
    const whole = new Uint8Array(bytes.length + 4);
    whole.set(bytes);
    new DataView(whole.buffer).setUint32(bytes.length, crc32(bytes));
    return whole;
  }
}

/** How many numbers a saved reader position takes. */
export const markSize = 10;

/** Iterates over the versions listed in a head. */
export class HeadReader implements PackedVersion {
  readonly #bytes: Uint8Array;
  readonly #reader: Reader;
  #left: number;
  /** The content size of the whole pack. */
  readonly contentSize: number;
  id = 0;
  actor = 0;
  version = 0;
  ms = 0;
  counter = 0;
  at = 0;
  size = 0;
  sealSize = 0;

  /** @param what the name to use in the error message. @throws CorruptionError */
  constructor(head: Uint8Array, what: string) {
    // In a damaged file the column may hold anything.
    if (!(head instanceof Uint8Array)) throw new CorruptionError(`the list of ${what} is damaged`);
    const size = head.length - 4;
    const bytes = head.subarray(0, Math.max(0, size));
    const sum = size < 0 ? 0 : new DataView(head.buffer, head.byteOffset).getUint32(size);
    if (size < 1 || crc32(bytes) !== sum) {
      throw new CorruptionError(`the list of ${what} is damaged`);
    }
    this.#bytes = bytes;
    this.#reader = new Reader(bytes);
    this.contentSize = this.#reader.varint();
    this.#left = this.#reader.varint();
  }

  /** How many versions remain. */
  get left(): number {
    return this.#left;
  }

  /** Advances to the next version. @returns false when there is none. */
  next(): boolean {
    if (this.#left === 0) return false;
    this.#left--;
    const r = this.#reader;
    const flag = r.u8();
    const step = (flag & flags.follows) !== 0 ? 1 : r.varint();
    this.id += step;
    if ((flag & (flags.follows | flags.leaps)) !== 0) this.version += step;
    else {
      this.actor = r.varint();
      this.version = r.varint();
    }
    this.ms += unzigzag(r.varint());
    this.counter = (flag & flags.zero) !== 0 ? 0 : r.varint();
    this.at += this.size + this.sealSize;
    if ((flag & flags.sized) === 0) this.size = r.varint();
    this.sealSize = (flag & flags.sealed) !== 0 ? r.varint() : 0;
    if ((flag & flags.gap) !== 0) this.at += r.varint();
    return true;
  }

  /** Saves the reader's position as `markSize` numbers, from index `to` on. */
  mark(marks: Float64Array, to: number): void {
    marks[to] = this.id;
    marks[to + 1] = this.actor;
    marks[to + 2] = this.version;
    marks[to + 3] = this.ms;
    marks[to + 4] = this.counter;
    marks[to + 5] = this.at;
    marks[to + 6] = this.size;
    marks[to + 7] = this.sealSize;
    marks[to + 8] = this.#left;
    marks[to + 9] = this.#reader.remaining;
  }

  /** Seeks back or forward to a position saved by `mark`. */
  resume(marks: Float64Array, from: number): void {
    this.id = marks[from] as number;
    this.actor = marks[from + 1] as number;
    this.version = marks[from + 2] as number;
    this.ms = marks[from + 3] as number;
    this.counter = marks[from + 4] as number;
    this.at = marks[from + 5] as number;
    this.size = marks[from + 6] as number;
    this.sealSize = marks[from + 7] as number;
    this.#left = marks[from + 8] as number;
    this.#reader.restart(this.#bytes, this.#bytes.length - (marks[from + 9] as number));
  }

  entry(): PackedVersion {
    const { id, actor, version, ms, counter, at, size, sealSize } = this;
    return { id, actor, version, ms, counter, at, size, sealSize };
  }
}

function zigzag(n: number): number {
  return n < 0 ? -2 * n - 1 : 2 * n;
}

function unzigzag(n: number): number {
  return n % 2 === 1 ? -(n + 1) / 2 : n / 2;
}
