/**
 * A running 64-bit hash over small integers and text. It shows whether two runs were identical, even if their traces
 * were not written. Two lanes of multiply and shift (the constants are xxHash's primes); not cryptographic.
 */
export class RunningHash {
  #a = 0x27d4eb2f;
  #b = 0x165667b1;

  /** Adds the low 32 bits of any number to the hash. */
  word(x: number): void {
    const a = Math.imul(this.#a ^ x, 0x9e3779b1);
    this.#a = a ^ (a >>> 15);
    const b = Math.imul((this.#b + x) | 0, 0x85ebca77);
    this.#b = b ^ (b >>> 13);
  }

  /** Adds a non-negative integer of up to 53 bits to the hash. */
  integer(n: number): void {
    this.word(n | 0);
    this.word((n / 0x1_0000_0000) | 0);
  }

  text(text: string): void {
    this.word(text.length);
    for (let i = 0; i < text.length; i++) this.word(text.charCodeAt(i));
  }

  bytes(bytes: Uint8Array): void {
    this.word(bytes.length);
    for (let i = 0; i < bytes.length; i++) this.word(bytes[i] as number);
  }

  /** The hash of all input so far, as 16 hex digits. */
  digest(): string {
    return hex(finish(this.#a, this.#b)) + hex(finish(this.#b, this.#a));
  }
}

function finish(a: number, b: number): number {
  let x = a ^ Math.imul(b, 0xc2b2ae3d);
  x = Math.imul(x ^ (x >>> 16), 0x7feb352d);
  x = Math.imul(x ^ (x >>> 15), 0x846ca68b);
  return (x ^ (x >>> 16)) >>> 0;
}

function hex(x: number): string {
  return x.toString(16).padStart(8, "0");
}
