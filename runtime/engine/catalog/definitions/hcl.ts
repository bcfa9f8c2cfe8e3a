/**
 * Reads HCL 1, the language of Consul's files, and with it JSON. It records the line of each key for error messages,
 * which the HCL packages for JavaScript do not.
 */
import { isUtf8 } from "node:buffer";
import { oddSignIn } from "../../../../core/base/confusables.ts";
import { DefinitionError, keyLines } from "./fields.ts";

const maxDepth = 32;
const space = /(?:\s|#[^\n]*|\/\/[^\n]*|\/\*[^]*?\*\/)/y;
const plainText = /[^"\\\n][^"\\\n]*?(?=["\\\n]|\$\{|$)/y;
/** HCL leaves this as it is, with its quotes and backslashes. */
const interpolation = /\$\{[^{}\n]*(?:\{[^{}\n]*\}[^{}\n]*){0,8}\}/y;
const byteEscapes = /(?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+/y;
const unicodeEscape = /\\u[\da-fA-F]{4}|\\U00(?:0[\da-fA-F]|10)[\da-fA-F]{4}/y;
const [escapeLetters, escapedCharacters] = ['abfnrtv"\\/', '\x07\b\f\n\r\t\v"\\/'];
const word = /[A-Za-z_][\w.-]*/y;
const number = /(?:0x[\da-f]+|-?\d+(?:\.\d+)?(?:e[+-]?\d+)?)(?![\w.])/iy;
const heredoc = /<<(-?)(\w+)\r?\n([^]*?)^[ \t]*\2[ \t]*$/my;

/** A block that is repeated becomes a list. @throws DefinitionError */
export function parseHcl(text: string): Record<string, unknown> {
  return new Parser(text).file();
}

class Parser {
  readonly #text: string;
  #at = 0;
  #line = 1;
  #isJson = false;

  constructor(text: string) {
    this.#text = text;
  }

  file(): Record<string, unknown> {
    this.#isJson = this.#sign("{");
    const object = this.#body(this.#isJson ? "}" : "", 0);
    if (!this.#sign("")) this.#fail("the end of the file");
    return object;
  }

  /** @param end "" for the end of the file */
  #body(end: string, depth: number): Record<string, unknown> {
    const lines = new Map([["", this.#line]]);
    const values = new Map<string, unknown[]>();
    while (!this.#sign(end)) {
      const line = this.#line;
      const key = this.#key() ?? this.#fail(end === "" ? "a key" : 'a key or "}"');
      const value =
        this.#sign("=") || this.#sign(":") ? this.#value(depth + 1) : this.#block(depth + 1);
      if (values.has(key) && typeof value !== "object")
        throw new DefinitionError(`${key} is given twice`, line);
      if (!values.has(key)) values.set(key, []);
      values.get(key)?.push(value);
      lines.set(key, lines.get(key) ?? line);
      this.#sign(",");
    }
    const object = Object.fromEntries(
      [...values].map(([key, all]) => [key, all.length === 1 ? all[0] : all.flat()]),
    );
    keyLines.set(object, lines);
    return object;
  }

  /** `a "b" { … }` is `a { b { … } }`. */
  #block(depth: number): Record<string, unknown> {
    this.#checkDepth(depth);
    if (this.#sign("{")) return this.#body("}", depth);
    const label = this.#key() ?? this.#fail('"=" or "{"');
    const lines = new Map([["", this.#line]]);
    const object = { [label]: this.#block(depth + 1) };
    keyLines.set(object, lines);
    return object;
  }

  #value(depth: number): unknown {
    this.#checkDepth(depth);
    if (this.#sign("{")) return this.#body("}", depth);
    if (this.#sign("[")) {
      const list: unknown[] = [];
      while (!this.#sign("]")) {
        list.push(this.#value(depth + 1));
        if (!this.#sign(",") && this.#text[this.#at] !== "]") this.#fail('"," or "]"');
      }
      return list;
    }
    const [, isIndented, , lines] = this.#match(heredoc) ?? [];
    if (lines !== undefined) {
      const indent = isIndented === "-" ? (/^[ \t]*/.exec(lines)?.[0] ?? "") : "";
      return lines.slice(indent.length).replaceAll(`\n${indent}`, "\n");
    }
    const [literal] = this.#match(number) ?? this.#match(/(?:true|false|null)\b/y) ?? [];
    if (literal === undefined)
      return this.#string() ?? this.#fail("a value; strings need double quotes");
    if (/^0[0-7]+$/.test(literal)) return Number.parseInt(literal, 8);
    return /\d/.test(literal) ? Number(literal) : JSON.parse(literal);
  }

  #key(): string | null {
    return this.#string() ?? this.#match(word)?.[0] ?? null;
  }

  #string(): string | null {
    if (this.#text[this.#at] !== '"') return null;
    let text = "";
    for (this.#at++; this.#text[this.#at] !== '"'; ) {
      const kept = (this.#isJson ? null : this.#match(interpolation)) ?? this.#match(plainText);
      text += kept?.[0] ?? this.#escape();
    }
    this.#at++;
    return text;
  }

  /** Reads one escape sequence of Go or of JSON. */
  #escape(): string {
    if (this.#text[this.#at] !== "\\") this.#fail("a closing quote");
    const character = escapedCharacters[escapeLetters.indexOf(this.#text[this.#at + 1] ?? "?")];
    if (character !== undefined) {
      this.#at += 2;
      return character;
    }
    const [point] = this.#match(unicodeEscape) ?? [];
    if (point !== undefined) return String.fromCodePoint(Number.parseInt(point.slice(2), 16));
    const codes = this.#match(byteEscapes)?.[0].split("\\").slice(1) ?? [];
    const bytes = Buffer.from(
      codes.map((code) => Number(code.startsWith("x") ? `0${code}` : `0o${code}`)),
    );
    if (bytes.length > 0 && isUtf8(bytes)) return bytes.toString();
    throw new DefinitionError("invalid escape in a string; write a backslash as \\\\", this.#line);
  }

  /** Skips spaces and comments, and the sign if it follows. @param sign "" for the end of the file */
  #sign(sign: string): boolean {
    while (this.#match(space) !== null);
    if ((this.#text[this.#at] ?? "") !== sign) return false;
    this.#at += sign.length;
    return true;
  }

  #match(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.#text);
    if (match === null) return null;
    this.#at = pattern.lastIndex;
    this.#line += match[0].split("\n").length - 1;
    return match;
  }

  #checkDepth(depth: number): void {
    if (depth > maxDepth)
      throw new DefinitionError(`nested more than ${maxDepth} levels deep`, this.#line);
  }

  #fail(expected: string): never {
    const [rest = ""] = this.#text.slice(this.#at, this.#at + 20).split(/\r?\n/);
    const odd = oddSignIn(rest);
    const found = this.#at >= this.#text.length ? "the end of the file" : JSON.stringify(rest);
    throw new DefinitionError(
      `syntax error at ${found}: expected ${expected}${odd === null ? "" : `; the line has ${odd}`}`,
      this.#line,
    );
  }
}
