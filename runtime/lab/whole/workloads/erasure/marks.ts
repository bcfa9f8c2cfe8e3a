/** Makes and finds the marker words with which the workload `erasure` detects deleted data in files: `qq`, six digits, `zz`. */
import { zstdDecompressSync } from "node:zlib";

const zstdMagic = Buffer.from("28b52ffd", "hex");

export function wordOf(mark: number): string {
  return `qq${String(mark).padStart(6, "0")}zz`;
}

/** The numbers of the words in these values, also where they are written in hex. */
export function marksOf(...values: unknown[]): Set<number> {
  const found = new Set<number>();
  for (const value of values) {
    const text =
      value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : String(value);
    for (const [, plain, hex = ""] of text.matchAll(/qq(\d{6})zz|7171((?:3\d){6})7A7A/gi))
      found.add(Number(plain ?? Buffer.from(hex, "hex").toString()));
  }
  return found;
}

/** Also looks inside all that is compressed. */
export function marksInBytes(bytes: Buffer): Set<number> {
  return marksOf(bytes, ...unpacked(bytes));
}

function* unpacked(bytes: Buffer): Generator<Buffer> {
  for (let at = bytes.indexOf(zstdMagic); at >= 0; ) {
    const next = bytes.indexOf(zstdMagic, at + 1);
    try {
      yield zstdDecompressSync(bytes.subarray(at, next < 0 ? undefined : next));
    } catch {
      // The frame goes on in another page.
    }
    at = next;
  }
}
