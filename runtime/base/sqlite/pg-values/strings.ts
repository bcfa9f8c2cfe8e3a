/** PostgreSQL's string functions where SQLite's differ or are missing. They count code points. */
import { PgError } from "./pg-error.ts";

const maxLength = 64 * 2 ** 20;
const isAscii = (text: string): boolean => !/[^\0-\x7f]/.test(text);

/** Unicode's simple case mapping: one character for one, whatever its neighbours. */
export function changeCase(text: string, method: "toUpperCase" | "toLowerCase"): string {
  if (isAscii(text)) return text[method]();
  return text.replace(/[a-z]+|[^\0-\x7f]/giu, (signs) => {
    const changed = signs[method]();
    if (changed.length === signs.length) return changed;
    return signs === "\u0130" ? "i" : signs;
  });
}

/** The index in `text` after `count` characters from the index `from`. */
function advance(text: string, count: number, from = 0): number {
  let at = from;
  for (let n = 0; n < count && at < text.length; n++) at += text.codePointAt(at)! > 0xffff ? 2 : 1;
  return at;
}

function lengthOf(text: string): number {
  let count = 0;
  for (let at = 0; at < text.length; at = advance(text, 1, at)) count++;
  return count;
}

export function substring(text: string, from: number, count = Infinity): string {
  if (count < 0) throw new PgError("22011", "negative substring length not allowed");
  const start = advance(text, from - 1);
  return text.slice(start, advance(text, count + Math.min(from - 1, 0), start));
}

export const left = (text: string, count: number): string =>
  text.slice(0, advance(text, count < 0 ? lengthOf(text) + count : count));

export const right = (text: string, count: number): string =>
  text.slice(advance(text, count < 0 ? -count : lengthOf(text) - count));

export function splitPart(text: string, separator: string, n: number): string {
  if (n === 0) throw new PgError("22023", "field position must not be zero");
  return (separator === "" ? [text] : text.split(separator)).at(n > 0 ? n - 1 : n) ?? "";
}

/** The parts between the separators, in any case. As in the extension `citext`, an empty separator gives the characters. */
export const splitInAnyCase = (text: string, separator: string): string[] =>
  text.split(new RegExp(RegExp.escape(separator), "iu"));

export function replaceInAnyCase(text: string, from: string, to: string): string {
  const parts = splitInAnyCase(text, from);
  return join(from === "" ? ["", ...parts, ""] : parts, to);
}

export function repeat(text: string, count: number): string {
  if (text.length * count > maxLength) throw new PgError("54000", "requested length too large");
  return text.repeat(Math.max(count, 0));
}

export function join(parts: readonly string[], separator: string): string {
  if (separator.length * parts.length > maxLength)
    throw new PgError("54000", "requested length too large");
  return parts.join(separator);
}

export function pad(text: string, length: number, fill: string, side: "left" | "right"): string {
  const missing = length - lengthOf(text);
  if (missing <= 0 || fill === "") return left(text, Math.max(length, 0));
  const padding = left(repeat(fill, Math.ceil(missing / lengthOf(fill))), missing);
  return side === "left" ? padding + text : text + padding;
}

/** The GLOB pattern for a LIKE pattern. GLOB respects case, as PostgreSQL's LIKE does. */
export function globOf(pattern: string, escape: string): string {
  if (lengthOf(escape) > 1) throw new PgError("22025", "invalid escape string");
  // SQLite takes 50,000 bytes, and at most every second character is an escape.
  if (pattern.length > 100_000) throw new PgError("54000", "LIKE pattern is too long");
  let [glob, isEscaped] = ["", false];
  for (const sign of pattern) {
    const isEscape: boolean = !isEscaped && sign === escape;
    if (!isEscape && !isEscaped && (sign === "%" || sign === "_")) glob += sign === "%" ? "*" : "?";
    else if (!isEscape) glob += "*?[".includes(sign) ? `[${sign}]` : sign;
    isEscaped = isEscape;
  }
  if (isEscaped) throw new PgError("22025", "LIKE pattern must not end with escape character");
  return glob;
}

/** A `character(n)` without its trailing spaces, which do not count. */
export function unpadded(text: string): string {
  let end = text.length;
  while (text[end - 1] === " ") end--;
  return text.slice(0, end);
}
