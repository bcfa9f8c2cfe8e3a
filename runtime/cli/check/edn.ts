/**
 * Reads EDN (github.com/edn-format/edn), and what Clojure prints beyond it, into JSON's values. Keywords and symbols
 * become strings, lists and sets arrays, and tags are dropped.
 */
import { brief, textOf } from "../../../sim/history/operation.ts";

export class LineError extends Error {
  readonly line: number;

  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

const closers: Readonly<Record<string, string>> = { "[": "]", "(": ")", "{": "}" };
const constants = new Map<string, unknown>([
  ["nil", null],
  ["true", true],
  ["false", false],
]);
const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", b: "\b", f: "\f" };
const tokenPattern = /(?:\\\S)?[^\s,;"()[\]{}]*/y;
const maxDepth = 200;
const tooDeep = `values are nested more than ${maxDepth} deep`;

export class EdnReader {
  line: number;
  at = 0;
  readonly #text: string;
  #depth = 0;

  constructor(text: string, line = 1) {
    this.#text = text;
    this.line = line;
  }

  /** Skips to the next value or closing bracket. @returns its first character; "" at the end */
  peek(): string {
    const text = this.#text;
    for (;;) {
      const [char, second] = [text.charAt(this.at), text.charAt(this.at + 1)];
      if (char === "\n") this.line++;
      if (char === "," || (char !== "" && char.trim() === "")) this.at++;
      else if (char === ";") while (this.at < text.length && text[this.at] !== "\n") this.at++;
      else if (char !== "#") return char;
      else if (/[a-z:]/i.test(second)) this.#token();
      else if (second !== "_") return char;
      else {
        this.at += 2;
        this.read();
      }
    }
  }

  /** @throws LineError */
  read(): unknown {
    if (++this.#depth > maxDepth) throw new LineError(this.line, tooDeep);
    const value = this.#value();
    this.#depth--;
    return value;
  }

  /** Passes over a value, and checks only that its brackets and quotes are closed. */
  skip(depth = 0): void {
    const char = this.peek();
    if (depth > maxDepth) throw new LineError(this.line, tooDeep);
    if (char === '"') this.#string();
    else if (char in closers) for (const _ of this.elements()) this.skip(depth + 1);
    else if (this.#token() === "") throw new LineError(this.line, `unexpected ${char}`);
  }

  /** Steps into a collection, and yields before each element, which the caller must read. */
  *elements(): Generator<number> {
    const { line } = this;
    const opener = this.#text.charAt(this.at++);
    for (let char = this.peek(); char !== closers[opener]; char = this.peek()) {
      if (char === "") throw new LineError(line, `${opener} is never closed`);
      if (")]}".includes(char)) throw new LineError(line, `${opener} is closed by ${char}`);
      yield this.line;
    }
    this.at++;
  }

  #value(): unknown {
    const char = this.peek();
    const { line } = this;
    const items = (): unknown[] => Array.from(this.elements(), () => this.read());
    if (char === '"') return this.#string();
    if (char === "[" || char === "(") return items();
    if (char === "{") return mapOf(items(), line);
    const token = this.#token();
    if (token === "#" && this.#text[this.at] === '"') return this.#string();
    if (token === "#" && this.#text[this.at] === "{") return sortedSet(items());
    if (token === "") throw new LineError(line, `unexpected ${char || "end of the text"}`);
    if (char === ":" || char === "\\") return token.slice(1);
    if (/^[+-]?\d+N?$/.test(token)) return integerOf(token.replace("N", ""));
    if (/^[+-]?\d+(\.\d*)?([eE][+-]?\d+)?M?$/.test(token)) return Number.parseFloat(token);
    if (/^[+-]?\d/.test(token) && !/^-?(\d+\/\d+|0x[\da-f]+)$/.test(token))
      throw new LineError(line, `invalid number: ${brief(token)}`);
    return constants.has(token) ? constants.get(token) : token;
  }

  #token(): string {
    tokenPattern.lastIndex = this.at;
    const token = tokenPattern.exec(this.#text)?.[0] ?? "";
    this.at += token.length;
    return token;
  }

  #string(): string {
    const [text, from, line] = [this.#text, ++this.at, this.line];
    for (; text[this.at] !== '"'; this.at += text[this.at] === "\\" ? 2 : 1) {
      if (this.at >= text.length) throw new LineError(line, "a string is never closed");
      if (text[this.at] === "\n") this.line++;
    }
    return text
      .slice(from, this.at++)
      .replace(/\\(u[\da-fA-F]{4}|.)/g, (_, code: string) =>
        code.length > 1
          ? String.fromCharCode(Number.parseInt(code.slice(1), 16))
          : (escapes[code] ?? code),
      );
  }
}

export function integerOf(digits: string): number | bigint {
  return Number.isSafeInteger(Number(digits)) ? Number(digits) : BigInt(digits);
}

/** Sorted, so that equal sets are equal arrays. */
function sortedSet(items: unknown[]): unknown[] {
  if (items.every((item) => typeof item === "number")) return items.sort((a, b) => a - b);
  return items.sort((a, b) => (textOf(a) < textOf(b) ? -1 : 1));
}

function mapOf(items: readonly unknown[], line: number): object {
  if (items.length % 2 === 1) throw new LineError(line, "a map has a key without a value");
  const entries = new Map<string, unknown>();
  for (let i = 0; i < items.length; i += 2) {
    const key = items[i];
    const name = typeof key === "string" ? key : textOf(key);
    if (entries.has(name)) throw new LineError(line, `a map has the key ${brief(key)} twice`);
    entries.set(name, items[i + 1]);
  }
  return Object.fromEntries(entries);
}
