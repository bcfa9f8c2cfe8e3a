/** PostgreSQL's hashtext(), with which programs turn a name into the key of an advisory lock. It is Bob Jenkins' lookup3. */

const rotated = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

export function hashtext(text: string): number {
  const length = Buffer.byteLength(text);
  const last = length - (length % 12);
  const bytes = Buffer.alloc(last + 12);
  bytes.write(text);
  const start = (0x9e3779b9 + length + 3_923_095) | 0;
  let [a, b, c] = [start, start, start];
  for (let at = 0; at <= last; at += 12) {
    a += bytes.readInt32LE(at);
    b += bytes.readInt32LE(at + 4);
    // PostgreSQL leaves the lowest byte of the last word empty.
    c += bytes.readInt32LE(at + 8) << (at === last ? 8 : 0);
    if (at === last) break;
    for (const bits of [4, 6, 8, 16, 19, 4])
      [a, b, c] = [b, (c + b) | 0, (a - c) ^ rotated(c, bits)];
  }
  for (const bits of [14, 11, 25, 16, 4, 14, 24])
    [a, b, c] = [b, ((c ^ b) - rotated(b, bits)) | 0, a];
  return b;
}
