/** Non-cryptographic hashes of numbers and text. They are the same on every machine. */

/** A hash of 64 bits as two signed 32-bit integers. */
export interface Lanes {
  hi: number;
  lo: number;
}

/** MurmurHash3's 32-bit finaliser (Appleby, public domain): each input bit affects each output bit. */
export function mix32(n: number): number {
  let h = n;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}

export function hashText(text: string): Lanes {
  let hi = 0x243f6a88;
  let lo = 0x13198a2e;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    hi = Math.imul(hi ^ unit, 0x01000193);
    lo = Math.imul(lo ^ unit, 0x5bd1e995) + i;
  }
  return { hi: mix32(hi ^ (lo >>> 3)), lo: mix32(lo) };
}
