/**
 * Turns the bytes of users' files into text, however an editor saved them: UTF-8 or UTF-16, with or without a byte-order
 * mark. Invalid bytes are an error, never replaced. Libraries that detect encodings would not do: they take UTF-8 with
 * one damaged byte for a code page.
 */
import { readFileSync } from "node:fs";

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

export function markedEncoding(head: Buffer): string | undefined {
  const mark = head.toString("hex", 0, 3);
  if (mark === "efbbbf") return "utf-8";
  if (mark.startsWith("fffe")) return "utf-16le";
  return mark.startsWith("feff") ? "utf-16be" : undefined;
}

/** Without a byte-order mark, UTF-16 shows by its zeros: one in each digit, delimiter and Latin letter. */
export function encodingOf(head: Buffer): string {
  const wide = (bytes: Buffer): string | undefined => {
    const zeros = (side: number): number => bytes.filter((b, i) => !b && i % 2 === side).length;
    const [even, odd] = [zeros(0), zeros(1)];
    if (Math.max(even, odd) < Math.max(2, bytes.length / 8, 8 * Math.min(even, odd))) return;
    return odd > even ? "utf-16le" : "utf-16be";
  };
  return (
    markedEncoding(head) ?? wide(head.subarray(0, 1024)) ?? wide(head.subarray(0, 4)) ?? "utf-8"
  );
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
