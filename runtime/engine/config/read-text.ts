/** Reads text files however an editor saved them: UTF-8 or UTF-16, with or without a byte-order mark. */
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
export function textOf(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    // Strips a byte-order mark.
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    // With CR-only line endings the file would be a single line, and the first comment would hide the rest.
    return text.includes("\n") ? text : text.replaceAll("\r", "\n");
  } catch {
    throw new NotTextError(
      encoding === "utf-8"
        ? `is not UTF-8 (${firstInvalidLine(bytes)}): save it as UTF-8`
        : `has a ${encoding.toUpperCase()} byte order mark but is not valid ` +
            `${encoding.toUpperCase()}: save it as UTF-8`,
    );
  }
}

export function encodingOf([first, second, third, fourth]: Uint8Array):
  | "utf-8"
  | "utf-16le"
  | "utf-16be" {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  // No byte-order mark: such files start with ASCII characters, which UTF-16 pairs with a zero byte.
  if (first !== 0 && second === 0 && third !== 0 && fourth === 0) return "utf-16le";
  if (first === 0 && second !== 0 && third === 0 && fourth !== 0) return "utf-16be";
  return "utf-8";
}

/** Locates the first line that is not valid UTF-8. Usually it has an accented letter in a legacy code page. */
function firstInvalidLine(bytes: Uint8Array): string {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let line = 1;
  for (let from = 0; from < bytes.length; line++) {
    const newline = bytes.indexOf(0x0a, from);
    const to = newline < 0 ? bytes.length : newline + 1;
    const part = bytes.subarray(from, to);
    try {
      decoder.decode(part);
    } catch {
      const odd = part.find((byte) => byte >= 0x80) ?? 0;
      return `byte 0x${odd.toString(16)} in line ${line}`;
    }
    from = to;
  }
  return "the last character is truncated";
}
