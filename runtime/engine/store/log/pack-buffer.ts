/**
 * Holds the metadata of small versions that wait to be packed into one log row, as entries of one numeric array. Thousands wait,
 * and as long-lived objects they would cost more in garbage collection than everything else here.
 */
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { HeadWriter } from "./version-pack.ts";

/** How many numbers are stored per version. */
const width = 7;

export class PackBuffer {
  #fields = new Float64Array(64 * width);
  length = 0;

  push(
    id: number,
    actor: number,
    version: number,
    { ms, counter }: Hlc,
    size: number,
    sealSize: number,
  ): void {
    let at = this.length++ * width;
    if (at === this.#fields.length) {
      const grown = new Float64Array(2 * at);
      grown.set(this.#fields);
      this.#fields = grown;
    }
    const told = this.#fields;
    told[at++] = id;
    told[at++] = actor;
    told[at++] = version;
    told[at++] = ms;
    told[at++] = counter;
    told[at++] = size;
    told[at] = sealSize;
  }

  idOf(i: number): number {
    return this.#fields[i * width] as number;
  }

  /** The size of version `i`'s payload and seal, in bytes. */
  bytesOf(i: number): number {
    const at = i * width;
    return (this.#fields[at + 5] as number) + (this.#fields[at + 6] as number);
  }

  /** Encodes the pack head for positions `from` to `to` (exclusive), whose contents are contiguous. */
  headOf(from: number, to: number, contentSize: number): Uint8Array {
    const head = new HeadWriter(contentSize, to - from);
    const told = this.#fields;
    let begin = 0;
    for (let i = from; i < to; i++) {
      const at = i * width;
      const [size, sealSize] = [told[at + 5] as number, told[at + 6] as number];
      head.add(
        told[at] as number,
        told[at + 1] as number,
        told[at + 2] as number,
        told[at + 3] as number,
        told[at + 4] as number,
        begin,
        size,
        sealSize,
      );
      begin += size + sealSize;
    }
    return head.finish();
  }

  /** Keeps only the versions whose positions `keep` accepts. */
  filter(keep: (i: number) => boolean): void {
    let kept = 0;
    for (let i = 0; i < this.length; i++) {
      if (!keep(i)) continue;
      const from = i * width;
      this.#fields.copyWithin(kept++ * width, from, from + width);
    }
    this.length = kept;
  }
}
