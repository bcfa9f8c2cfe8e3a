/** A Bloom filter with one hash, with which a revert asks the members about many rows in a small message. */
import { hashText } from "../../../core/base/hash.ts";
import { encodeKeyText } from "../../../core/crdt/key.ts";
import type { Value } from "../../../core/crdt/value.ts";

/** One row in 32 passes by mistake. */
const bytesPerRow = 4;

export class KeyFilter {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  static forRows(count: number): KeyFilter {
    return new KeyFilter(new Uint8Array(bytesPerRow * Math.max(count, 1024)));
  }

  add(row: string): void {
    const bit = this.#bitOf(row);
    this.bytes[bit >>> 3] = (this.bytes[bit >>> 3] ?? 0) | (1 << (bit % 8));
  }

  mayHave(row: string): boolean {
    const bit = this.#bitOf(row);
    return ((this.bytes[bit >>> 3] ?? 0) & (1 << (bit % 8))) !== 0;
  }

  #bitOf(row: string): number {
    return (hashText(row).lo >>> 0) % (8 * this.bytes.length);
  }
}

/** @param table its id */
export function rowText(table: string, key: readonly Value[]): string {
  return `${table}\0${encodeKeyText(key)}`;
}
