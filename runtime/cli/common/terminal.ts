/**
 * A command's output: data goes to standard output, messages to standard error. Colour and progress lines appear only
 * on a terminal, and never with NO_COLOR (no-color.org). Output may contain untrusted text, such as row values and node
 * names, so only our own control characters get through.
 */
import { writeSync } from "node:fs";
import { randomInt } from "node:crypto";
import { styleText } from "node:util";
import { escapeForTerminal } from "../../engine/observe/terminal-escape.ts";

export type Style = "bold" | "dim" | "red" | "green" | "yellow" | "cyan" | "magenta" | "blue";

/** Colours text if its stream supports colour. `Terminal.paint` is for standard output, and `paintTalk` for standard error. */
export type Paint = (style: Style, text: string) => string;

export interface Terminal {
  /** Prints a line of data, as readable text or JSON. */
  print(text: string): void;
  /** Prints a line byte for byte, for other programs. On a terminal it behaves like `print`. */
  printExact(text: string): void;
  /** Prints a message to standard error: progress, remarks, errors. Silenced by `quiet`. */
  talk(text: string): void;
  /** Prints an error message, even with `quiet`. */
  complain(text: string): void;
  /** Rewrites the progress line at the bottom. Does nothing unless standard error is a terminal. */
  progress(text: string): void;
  clearProgress(): void;
  /** Overwrites the lines from the previous call with these. Only for a terminal. */
  repaint(lines: readonly string[]): void;
  readonly paint: Paint;
  readonly paintTalk: Paint;
  /** Whether progress lines are shown. */
  readonly live: boolean;
  /** Columns of standard output; 80 when it is not a terminal. */
  readonly columns: number;
  /** The height of standard output in lines; null if it is not a terminal, or is a dumb one. */
  readonly rows: () => number | null;
}

/**
 * A placeholder for the escape character in text that we coloured ourselves. It is picked at random from 65,000
 * private-use code points, so that row data cannot forge it.
 */
const ownEscape = String.fromCodePoint(0xf0000 + randomInt(0xfffe));
const ownColour = new RegExp(`${ownEscape}(?=\\[[0-9;]*m)`, "u");

const painted: Paint = (style, text) => {
  const codes = styleText(style, "|", { validateStream: false }).replaceAll("\u001b", ownEscape);
  const [begin = "", end = ""] = codes.split("|");
  return begin + text + end;
};
const plain: Paint = (_style, text) => text;

function shown(text: string): string {
  return text.split(ownColour).map(escapeForTerminal).join("\u001b");
}

function paintFor(stream: NodeJS.WriteStream): Paint {
  const refused = process.env["NO_COLOR"] !== undefined && process.env["NO_COLOR"] !== "";
  return stream.isTTY && !refused && process.env["TERM"] !== "dumb" ? painted : plain;
}

/**
 * Writes all of `text` synchronously: a simulation keeps the event loop busy, so queued output would appear only at its
 * end. Retries on a full pipe. Exits on a closed pipe, as the reader (`| head`) expects.
 */
function writeAll(descriptor: number, text: string): void {
  const bytes = Buffer.from(text, "utf8");
  let offset = 0;
  while (offset < bytes.length) {
    try {
      offset += writeSync(descriptor, bytes, offset);
    } catch (error) {
      const code = (error as NodeJS.ErrnoException).code;
      if (code === "EPIPE") process.exit(0);
      if (code !== "EAGAIN") throw error;
      // Waits a moment without the event loop.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    }
  }
}

export function processTerminal(options: { readonly quiet: boolean }): Terminal {
  const live =
    process.stderr.isTTY &&
    !options.quiet &&
    (process.env["NO_COLOR"] ?? "") === "" &&
    process.env["TERM"] !== "dumb";
  let moving = false;
  let painted = 0;
  const clear = (): void => {
    if (moving) writeAll(2, "\r\u001b[K");
    moving = false;
  };
  return {
    print(text) {
      clear();
      writeAll(1, `${shown(text)}\n`);
    },
    printExact(text) {
      clear();
      writeAll(1, `${process.stdout.isTTY ? shown(text) : text}\n`);
    },
    talk(text) {
      if (options.quiet) return;
      clear();
      writeAll(2, `${shown(text)}\n`);
    },
    complain(text) {
      clear();
      writeAll(2, `${shown(text)}\n`);
    },
    progress(text) {
      if (!live) return;
      writeAll(
        2,
        `\r\u001b[K${escapeForTerminal(text).slice(0, (process.stderr.columns || 80) - 1)}`,
      );
      moving = true;
    },
    clearProgress: clear,
    repaint(lines) {
      clear();
      // Turn off line wrapping while drawing, in case of wide characters, and erase everything below.
      const up = painted === 0 ? "" : `\u001b[${painted}A`;
      const text = lines.map((line) => `${shown(line)}\u001b[K\n`).join("");
      writeAll(1, `\u001b[?7l${up}${text}\u001b[J\u001b[?7h`);
      painted = lines.length;
    },
    paint: paintFor(process.stdout),
    paintTalk: paintFor(process.stderr),
    live,
    columns: process.stdout.columns || 80,
    rows: () =>
      process.stdout.isTTY && process.env["TERM"] !== "dumb" ? process.stdout.rows || 24 : null,
  };
}
