/**
 * UTF-8 (RFC 3629). Encoding replaces a lone surrogate by U+FFFD, as SQLite's bindings do. Decoding refuses every
 * sequence that a correct encoder never produces: overlong forms, surrogates, values past U+10FFFF.
 */

/** The one API of its host that the core uses. The WHATWG Encoding Standard fixes its every result. */
declare const TextDecoder: new (
  encoding: "utf-8",
  options: { fatal: boolean; ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** ASCII of up to this length is built faster here than by a call into the host. */
const maxShortBytes = 32;

const replacement = 0xfffd;

export function utf8Length(text: string): number {
  const units = text.length;
  let bytes = units;
  for (let i = 0; i < units; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    if (unit < 0x800) bytes += 1;
    else if (isPairAt(text, i, unit)) {
      bytes += 2;
      i++;
    } else bytes += 2;
  }
  return bytes;
}

/**
 * Writes `text` into `target` at `at` and returns the offset after it. The caller ensures that it fits: three bytes per
 * UTF-16 code unit always suffice. Most texts are names and short values, which this loop writes two to four times as
 * fast as `TextEncoder.encodeInto` does.
 */
export function writeUtf8(text: string, target: Uint8Array, at: number): number {
  const units = text.length;
  let end = at;
  for (let i = 0; i < units; i++) {
    let code = text.charCodeAt(i);
    if (code < 0x80) {
      target[end++] = code;
      continue;
    }
    if (code < 0x800) {
      target[end++] = 0xc0 | (code >> 6);
      target[end++] = 0x80 | (code & 0x3f);
      continue;
    }
    if (isPairAt(text, i, code)) {
      code = 0x10000 + ((code - 0xd800) << 10) + (text.charCodeAt(++i) - 0xdc00);
      target[end++] = 0xf0 | (code >> 18);
      target[end++] = 0x80 | ((code >> 12) & 0x3f);
    } else {
      if (code >= 0xd800 && code <= 0xdfff) code = replacement;
      target[end++] = 0xe0 | (code >> 12);
    }
    target[end++] = 0x80 | ((code >> 6) & 0x3f);
    target[end++] = 0x80 | (code & 0x3f);
  }
  return end;
}

export function encodeUtf8(text: string): Uint8Array {
  const bytes = new Uint8Array(utf8Length(text));
  writeUtf8(text, bytes, 0);
  return bytes;
}

/** The text in `bytes[from, to)`, or null when these bytes are not well-formed UTF-8. */
export function decodeUtf8(
  bytes: Uint8Array,
  from: number = 0,
  to: number = bytes.length,
): string | null {
  if (to - from <= maxShortBytes && isAscii(bytes, from, to)) return shortAscii(bytes, from, to);
  try {
    return decoder.decode(bytes.subarray(from, to));
  } catch (error) {
    // The error of another realm, such as a test runner's, is no instance of this realm's class.
    if ((error as Error).name !== "TypeError") throw error;
    return null;
  }
}

/** Builds no string for ASCII, since a value may have 64 MiB. */
export function isUtf8(bytes: Uint8Array, from: number, to: number): boolean {
  return isAscii(bytes, from, to) || decodeUtf8(bytes, from, to) !== null;
}

function isAscii(bytes: Uint8Array, from: number, to: number): boolean {
  let bits = 0;
  for (let i = from; i < to; i++) bits |= bytes[i] as number;
  return bits < 0x80;
}

/** True when code unit `unit` at `i` and the one after it are a surrogate pair. */
function isPairAt(text: string, i: number, unit: number): boolean {
  if (unit < 0xd800 || unit > 0xdbff) return false;
  // Past the end charCodeAt gives NaN, whose bits are 0.
  return (text.charCodeAt(i + 1) & 0xfc00) === 0xdc00;
}

/** Four at a time: String.fromCharCode with few arguments is compiled to a plain allocation. */
function shortAscii(b: Uint8Array, from: number, to: number): string {
  let text = "";
  let i = from;
  for (; i + 4 <= to; i += 4) {
    text += String.fromCharCode(
      b[i] as number,
      b[i + 1] as number,
      b[i + 2] as number,
      b[i + 3] as number,
    );
  }
  for (; i < to; i++) text += String.fromCharCode(b[i] as number);
  return text;
}
