/**
 * A JSON parser that keeps what JavaScript numbers lose: 9223372036854775807 stays exact, and 1.0 stays distinct from
 * 1. Every byte is checked against the grammar of RFC 8259. It is a pull parser, so a body becomes statements in one
 * pass.
 */
import { integerValue, isInt64, realValue, type Value } from "../../../core/crdt/value.ts";

/** The text is not valid JSON. */
export class JsonSyntaxError extends Error {
  override name = "JsonSyntaxError";
}

/** The text may be JSON, but not of the shape that was expected here. */
export class JsonShapeError extends Error {
  override name = "JsonShapeError";
}

/** Deeper nesting is refused, as in other JSON parsers. */
const maxDepth = 128;

/** The maximum length of a 64-bit integer as text. */
const longestInt64 = 20;

const numberForm = /-?(?:0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?/y;

export class JsonText {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** The next character that is not whitespace; "" at the end. */
  peek(): string {
    for (; this.#at < this.#text.length; this.#at++) {
      const next = this.#text[this.#at] as string;
      if (next !== " " && next !== "\n" && next !== "\t" && next !== "\r") return next;
    }
    return "";
  }

  /** Consumes `mark` if it comes next. */
  takes(mark: string): boolean {
    if (this.peek() !== mark) return false;
    this.#at++;
    return true;
  }

  expect(mark: string): void {
    if (!this.takes(mark)) throw this.#unexpected(`"${mark}"`);
  }

  /** Throws unless only whitespace remains. */
  end(): void {
    if (this.peek() !== "") throw this.#unexpected("the end of the input");
  }

  /** Call after an item of a list or object: true if another follows, false if `close` was consumed. */
  more(close: "]" | "}"): boolean {
    if (this.takes(",")) return true;
    if (this.takes(close)) return false;
    throw this.#unexpected(`"," or "${close}"`);
  }

  /** Reads a list, or with `{` an object. `item` reads one of its items or members. */
  items<T>(open: "[" | "{", item: () => T): T[] {
    const close = open === "[" ? "]" : "}";
    const all: T[] = [];
    this.expect(open);
    if (this.takes(close)) return all;
    do all.push(item());
    while (this.more(close));
    return all;
  }

  /** Reads an object. `value` reads the value of the member with this name. */
  object(value: (name: string) => unknown): object {
    const members = this.items("{", () => {
      const name = this.string();
      this.expect(":");
      return [name, value(name)] as const;
    });
    return Object.fromEntries(members);
  }

  string(): string {
    this.expect('"');
    const from = this.#at;
    const to = endOfString(this.#text, from);
    if (to < 0) throw new JsonSyntaxError(`unterminated string (position ${from - 1})`);
    this.#at = to + 1;
    const raw = this.#text.slice(from, to);
    // oxlint-disable-next-line no-control-regex -- these are what JSON forbids in a string
    if (!/[\\\u0000-\u001f]/.test(raw)) return raw;
    return this.#unescaped(from - 1, to + 1);
  }

  #unescaped(from: number, to: number): string {
    let text: string;
    try {
      text = JSON.parse(this.#text.slice(from, to)) as string;
    } catch {
      throw new JsonSyntaxError(
        `a string contains an invalid escape or a control character (position ${from})`,
      );
    }
    if (!text.isWellFormed()) {
      throw new JsonSyntaxError(`a string contains an unpaired surrogate (position ${from})`);
    }
    return text;
  }

  number(): Value {
    this.peek();
    numberForm.lastIndex = this.#at;
    const match = numberForm.exec(this.#text);
    if (match === null) throw this.#unexpected("a value");
    const [text, fraction, exponent] = match;
    this.#at += text.length;
    if (fraction !== undefined || exponent !== undefined) return realValue(Number(text));
    const number = Number(text);
    // This check is exact: an integer that was rounded is never within the safe range.
    if (Number.isSafeInteger(number)) return number + 0;
    if (text.length > longestInt64) return realValue(number);
    const long = BigInt(text);
    return isInt64(long) ? integerValue(long) : realValue(number);
  }

  /** Consumes `word` (true, false or null) if it comes next. */
  takesWord(word: string): boolean {
    this.peek();
    if (!this.#text.startsWith(word, this.#at)) return false;
    this.#at += word.length;
    return true;
  }

  /** Skips any value and returns its source text. */
  skip(): string {
    this.peek();
    const from = this.#at;
    const open: ("]" | "}")[] = [];
    do {
      if (this.#begin(open)) continue;
      // A value has ended, so the lists and objects around it may end too.
      while (open.length > 0) {
        const close = open[open.length - 1] as "]" | "}";
        if (this.more(close)) {
          if (close === "}") this.#name();
          break;
        }
        open.pop();
      }
    } while (open.length > 0);
    return this.#text.slice(from, this.#at);
  }

  /** @returns true if it opened a non-empty list or object. */
  #begin(open: ("]" | "}")[]): boolean {
    switch (this.peek()) {
      case "[":
      case "{": {
        const close = this.#text[this.#at++] === "[" ? "]" : "}";
        if (open.length >= maxDepth) {
          throw new JsonSyntaxError(`JSON is nested more than ${maxDepth} levels deep`);
        }
        if (this.takes(close)) return false;
        open.push(close);
        if (close === "}") this.#name();
        return true;
      }
      case '"':
        this.string();
        return false;
      default:
        if (!this.takesWord("true") && !this.takesWord("false") && !this.takesWord("null")) {
          this.#skipNumber();
        }
        return false;
    }
  }

  #skipNumber(): void {
    numberForm.lastIndex = this.#at;
    if (!numberForm.test(this.#text)) throw this.#unexpected("a value");
    this.#at = numberForm.lastIndex;
  }

  #name(): void {
    this.string();
    this.expect(":");
  }

  /** Reads a list of integers from 0 to 255 as bytes. For any other list, returns null and consumes nothing. */
  bytes(): Uint8Array | null {
    this.peek();
    const from = this.#at;
    this.#at++;
    if (this.takes("]")) return new Uint8Array(0);
    let bytes = new Uint8Array(64);
    for (let length = 0; ; ) {
      const byte = this.#byte();
      if (byte < 0) break;
      if (length === bytes.length) {
        const longer = new Uint8Array(length * 2);
        longer.set(bytes);
        bytes = longer;
      }
      bytes[length++] = byte;
      const after = this.peek();
      this.#at++;
      if (after === "]") return bytes.slice(0, length);
      if (after !== ",") break;
    }
    this.#at = from;
    return null;
  }

  /** Reads an integer from 0 to 255 without building a string; -1 if something else comes next. */
  #byte(): number {
    this.peek();
    const text = this.#text;
    let byte = text.charCodeAt(this.#at) - 48;
    if (!(byte >= 0 && byte <= 9)) return -1;
    const digits = byte === 0 ? 1 : 3;
    for (let i = 1; i <= digits; i++) {
      const digit = text.charCodeAt(++this.#at) - 48;
      if (!(digit >= 0 && digit <= 9)) return byte <= 255 ? byte : -1;
      byte = byte * 10 + digit;
    }
    return -1;
  }

  #unexpected(wanted: string): JsonSyntaxError {
    const found = this.peek();
    const at = found === "" ? "the end of the input" : JSON.stringify(found);
    return new JsonSyntaxError(`expected ${wanted} but found ${at} (position ${this.#at})`);
  }
}

/** The index of the closing quote of the string whose content starts at `from`; -1 if there is none. */
function endOfString(text: string, from: number): number {
  let to = text.indexOf('"', from);
  while (to > 0 && isEscaped(text, from, to)) to = text.indexOf('"', to + 1);
  return to;
}

/** A quote after an odd number of backslashes belongs to the string. */
function isEscaped(text: string, from: number, at: number): boolean {
  let before = at;
  while (before > from && text.charCodeAt(before - 1) === 92) before--;
  return (at - before) % 2 === 1;
}

/**
 * Removes whitespace and needless escapes, so that JSON that clients formatted differently compares equal. Numbers keep
 * their digits.
 * @param json must already be validated.
 */
export function compactJson(json: string): string {
  const pieces: string[] = [];
  const mark = /["\s]/g;
  let from = 0;
  for (let match = mark.exec(json); match !== null; match = mark.exec(json)) {
    const { index } = match;
    if (match[0] === '"') {
      const end = endOfString(json, index + 1) + 1;
      mark.lastIndex = end;
      const string = json.slice(index, end);
      if (!string.includes("\\")) continue;
      pieces.push(json.slice(from, index), JSON.stringify(JSON.parse(string)));
      from = end;
    } else {
      pieces.push(json.slice(from, index));
      from = index + 1;
    }
  }
  return from === 0 ? json : pieces.join("") + json.slice(from);
}
