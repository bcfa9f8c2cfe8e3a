/** Finds the encoding of a text and decodes it. Invalid bytes are an error, never replaced. */
import { isAscii } from "node:buffer";
import { TextDecoder } from "node:util";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";

export class Decoder {
  readonly #name: string;
  #decoder: TextDecoder;
  /** True while all bytes were ASCII, which UTF-8 and Windows-1252 share. */
  #isOpen: boolean;
  #line = 1;

  /** @throws CliError if the given encoding is unknown. */
  constructor(name: string, head: Buffer, given: string | undefined) {
    this.#name = name;
    const known = markedEncoding(head) ?? given ?? wideEncoding(head);
    this.#isOpen = known === undefined;
    try {
      this.#decoder = strict(known ?? "utf-8");
    } catch {
      throw usageError(`--encoding: unknown encoding ${given}; try utf-8 or windows-1252`);
    }
  }

  get encoding(): string {
    return this.#decoder.encoding;
  }

  /** @param chunk null at the end. @throws CliError */
  decode(chunk: Buffer | null): string {
    if (this.#isOpen && chunk !== null && !isAscii(chunk)) {
      this.#isOpen = false;
      // Text in Windows-1252 hardly ever holds a valid UTF-8 sequence; damaged UTF-8 does.
      const loose = new TextDecoder().decode(chunk, { stream: true });
      const isUtf8 = !loose.includes("\ufffd") || /[^\p{ASCII}\ufffd]/u.test(loose);
      if (!isUtf8 && !chunk.includes("\ufffd")) this.#decoder = strict("windows-1252");
    }
    try {
      const text = this.#decoder.decode(chunk ?? undefined, { stream: chunk !== null });
      this.#line += lineBreaks(text);
      return text;
    } catch {
      const loose = new TextDecoder(this.encoding).decode(chunk ?? undefined);
      // The chunk may begin inside a character.
      const line = this.#line + lineBreaks(loose.slice(0, Math.max(0, loose.indexOf("\ufffd", 3))));
      throw new CliError(
        exitCodes.failure,
        `${this.#name}, line ${line}: not valid ${this.encoding}; correct it, or name the encoding with --encoding`,
      );
    }
  }
}

function strict(encoding: string): TextDecoder {
  return new TextDecoder(encoding, { fatal: true });
}

function markedEncoding(head: Buffer): string | undefined {
  const mark = head.toString("hex", 0, 3);
  if (mark === "efbbbf") return "utf-8";
  if (mark.startsWith("fffe")) return "utf-16le";
  return mark.startsWith("feff") ? "utf-16be" : undefined;
}

/** UTF-16 without a byte-order mark: every other byte of digits, delimiters and Latin letters is zero. */
function wideEncoding(head: Buffer): string | undefined {
  const start = head.subarray(0, 1024);
  const zeros = (side: number): number => start.filter((b, i) => b === 0 && i % 2 === side).length;
  const [even, odd] = [zeros(0), zeros(1)];
  if (Math.max(even, odd) < Math.max(2, start.length / 8, 8 * Math.min(even, odd)))
    return undefined;
  return odd > even ? "utf-16le" : "utf-16be";
}

export function lineBreaks(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count++;
  return count;
}
