/**
 * The 64-bit digest of replicated state: the sum (two lanes, each modulo 2^32) of one hash for each live row and one
 * for each of its timestamped cells. A sum can be updated incrementally and does not depend on order. It covers table, key
 * and causal length, and each cell's column name, value, timestamp and actor: stores with equal digests hold equal data and
 * would merge alike. It does not resist deliberate collisions.
 */
import { assert } from "../base/assert.ts";
import { mix32 } from "../base/hash.ts";
import type { Value } from "./value.ts";

const float = new DataView(new ArrayBuffer(8));

function nextA(a: number, word: number): number {
  const mixed = Math.imul(a ^ word, 0x85ebca6b);
  return (mixed << 13) | (mixed >>> 19);
}

/** @param a the other half, which has taken the word already */
function nextB(b: number, word: number, a: number): number {
  const mixed = Math.imul((b + word) | 0, 0xc2b2ae35) ^ a;
  return (mixed << 17) | (mixed >>> 15);
}

/** A long blob is hashed in blocks of this size, so that V8 optimizes the loop within the first blob. */
const blockBytes = 1024;

/** Mixes 32-bit words into 64 bits of state; each step is a bijection of the state. */
export class Hasher {
  a = 0;
  b = 0;

  begin(a: number, b: number): void {
    this.a = a;
    this.b = b;
  }

  word(w: number): void {
    this.a = nextA(this.a, w);
    this.b = nextB(this.b, w, this.a);
  }

  /** Makes every bit of the result depend on every bit of the state. */
  finish(): void {
    const a = mix32(this.a ^ Math.imul(this.b, 0x27d4eb2f));
    this.b = mix32(this.b ^ a);
    this.a = mix32((a + this.b) | 0);
  }

  text(text: string): void {
    const units = text.length;
    let i = 0;
    let a = this.a | 0;
    let b = this.b | 0;
    for (; i + 2 <= units; i += 2) {
      const word = text.charCodeAt(i) | (text.charCodeAt(i + 1) << 16);
      a = nextA(a, word);
      b = nextB(b, word, a);
    }
    this.begin(a, b);
    if (i < units) this.word(text.charCodeAt(i));
    this.word(units);
  }

  bytes(bytes: Uint8Array): void {
    const n = bytes.length;
    let i = 0;
    if (n >= blockBytes) {
      const view = new DataView(bytes.buffer, bytes.byteOffset, n);
      for (; i + blockBytes <= n; i += blockBytes) this.#block(view, i);
    }
    for (; i + 4 <= n; i += 4) {
      this.word(
        (bytes[i] as number) |
          ((bytes[i + 1] as number) << 8) |
          ((bytes[i + 2] as number) << 16) |
          ((bytes[i + 3] as number) << 24),
      );
    }
    for (; i < n; i++) this.word(bytes[i] as number);
    this.word(n);
  }

  #block(view: DataView, from: number): void {
    let a = this.a | 0;
    let b = this.b | 0;
    for (let at = from; at < from + blockBytes; at += 4) {
      const word = view.getInt32(at, true);
      a = nextA(a, word);
      b = nextB(b, word, a);
    }
    this.begin(a, b);
  }

  /** Hashes a value: first its storage class, then its full content. */
  value(value: Value): void {
    switch (typeof value) {
      case "number":
        if (Number.isInteger(value)) this.#integer(value | 0, Math.floor(value / 0x1_0000_0000));
        else this.#real(value);
        return;
      case "bigint":
        this.#integer(Number(BigInt.asIntN(32, value)), Number(BigInt.asIntN(32, value >> 32n)));
        return;
      case "string":
        this.word(3);
        this.text(value);
        return;
      default:
        if (value === null) this.word(0);
        else if (value instanceof Uint8Array) {
          this.word(4);
          this.bytes(value);
        } else this.#real(value.real);
    }
  }

  #integer(low: number, high: number): void {
    this.word(1);
    this.word(low);
    this.word(high | 0);
  }

  #real(n: number): void {
    float.setFloat64(0, n);
    this.word(2);
    this.word(float.getInt32(0));
    this.word(float.getInt32(4));
  }
}

/** A running sum of hashes and the number of live rows that it covers. */
export class StateSum {
  a = 0;
  b = 0;
  rows = 0;

  add(hasher: Hasher): void {
    this.a = (this.a + hasher.a) | 0;
    this.b = (this.b + hasher.b) | 0;
  }

  remove(hasher: Hasher): void {
    this.a = (this.a - hasher.a) | 0;
    this.b = (this.b - hasher.b) | 0;
  }

  addSum(other: StateSum): void {
    this.a = (this.a + other.a) | 0;
    this.b = (this.b + other.b) | 0;
    this.rows += other.rows;
    assert(this.rows >= 0, "the row count of a sum is not negative");
  }

  removeSum(other: StateSum): void {
    this.a = (this.a - other.a) | 0;
    this.b = (this.b - other.b) | 0;
    this.rows -= other.rows;
  }

  /** The sum as 16 hex digits; all zeros if there are no rows. */
  hex(): string {
    return hexOfLanes(this.a, this.b);
  }
}

/** Formats the two 32-bit halves of a hash as 16 hex digits. */
export function hexOfLanes(a: number, b: number): string {
  // In one piece: a string that is joined from parts must be flattened by whoever reads it.
  for (let i = 0; i < 8; i++) {
    hexUnits[i] = hexDigits.charCodeAt((a >>> (28 - 4 * i)) & 15);
    hexUnits[i + 8] = hexDigits.charCodeAt((b >>> (28 - 4 * i)) & 15);
  }
  return String.fromCharCode.apply(null, hexUnits);
}

const hexDigits = "0123456789abcdef";
const hexUnits = Array.from({ length: 16 }, () => 0);
