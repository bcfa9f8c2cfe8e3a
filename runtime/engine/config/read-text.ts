/**
 * Turns the bytes of users' files into text, however an editor saved them: UTF-8 or UTF-16, with or without a byte-order
 * mark. Invalid bytes are an error, never replaced.
 */
import { readFileSync } from "node:fs";
import { analyse } from "chardet";

/** The file can be read, but not as text. */
export class NotTextError extends Error {
  override name = "NotTextError";
}

/** @throws NotTextError, whose message says what to do; or the system's error if the file cannot be read */
export function readText(path: string): string {
  return textOf(readFileSync(path));
}

/** @throws NotTextError */
export function textOf(bytes: Buffer): string {
  const decoder = new StrictDecoder(encodingOf(bytes));
  return withLineFeeds(decoder.decode(bytes) + decoder.decode(null));
}

/** With CR-only line endings a file would be a single line, and the first comment would hide the rest. */
export function withLineFeeds(text: string): string {
  return text.includes("\n") ? text : text.replaceAll("\r", "\n");
}

/**
 * Only the forms of Unicode count, since chardet takes UTF-8 with one damaged byte for a code page. A single zero byte
 * in UTF-8 already gives UTF-16 a confidence of 20.
 */
export function encodingOf(head: Buffer): string {
  const matches = analyse(head.subarray(0, 32)).filter(({ confidence }) => confidence > 20);
  return matches.find(({ name }) => name.startsWith("UTF-16"))?.name ?? "utf-8";
}

/** Decodes a text piece by piece, without its byte-order mark, and counts its lines. */
export class StrictDecoder {
  readonly encoding: string;
  /** The line that has been reached; after an error, the one with the invalid bytes. */
  line: number;
  readonly #decoder;
  #hasBegun = false;

  /** @throws RangeError if the encoding is unknown */
  constructor(encoding: string, line = 1) {
    this.#decoder = new TextDecoder(encoding, { fatal: true });
    this.encoding = this.#decoder.encoding;
    this.line = line;
  }

  /** @param piece null at the end @throws NotTextError */
  decode(piece: Uint8Array | null): string {
    try {
      const text = this.#decoder.decode(piece ?? undefined, { stream: piece !== null });
      this.line += lineBreaks(text);
      this.#hasBegun = true;
      return text;
    } catch {
      const loose = new TextDecoder(this.encoding).decode(piece ?? undefined);
      // A later piece may begin inside a character.
      const at = loose.indexOf("\ufffd", this.#hasBegun ? 3 : 0);
      this.line += lineBreaks(loose.slice(0, Math.max(0, at)));
      const name = this.encoding.toUpperCase();
      throw new NotTextError(`is not ${name} (line ${this.line}): save it as UTF-8`);
    }
  }
}

export function lineBreaks(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count++;
  return count;
}
