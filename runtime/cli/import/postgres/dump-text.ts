/** Splits the output of pg_dump into statements and rows of COPY, as psql does. It holds one of them at a time. */
import { hasSqlDetails, type Node, parseSync } from "libpg-query";
import { type Input, wrongAt } from "../input.ts";

export interface Piece {
  /** `data`: COPY or INSERT. `row`: a line of the last COPY. */
  readonly kind: "definition" | "data" | "row";
  readonly text: string;
  readonly line: number;
}

/** Twice the longest row of CSV, since bytes are written in hexadecimal. */
const maxLength = 96 * 2 ** 20;
const tooLong = "a row or statement is longer than 96 MiB";
/** A longer INSERT of many rows is parsed in parts: a tree takes far more memory than its text. */
const insertLength = 64 * 1024;

/** @throws CliError if the dump is cut short */
export async function eachPiece(input: Input, visit: (piece: Piece) => void): Promise<void> {
  const splitter = new DumpSplitter(input.name, visit);
  let rest = "";
  for await (const text of input.text()) {
    const lines = text.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() as string;
    for (const line of lines) splitter.push(line);
    if (rest.length > maxLength) throw splitter.wrong(tooLong);
  }
  if (rest !== "") splitter.push(rest);
  splitter.end();
}

/** The parser must have been loaded. @throws CliError */
export function treeOf(input: Input, { text, line }: Piece): Node | undefined {
  try {
    return parseSync(text).stmts?.[0]?.stmt;
  } catch (error) {
    if (!hasSqlDetails(error)) throw error;
    throw wrongAt(input.name, line, error.message.slice(0, 200));
  }
}

const signs = /--|\/\*|[;()"']|(?<![\w$])(?:[Ee]'|\$(?:[A-Za-z_]\w*)?\$|BEGIN ATOMIC\b)/g;

class DumpSplitter {
  readonly #name: string;
  readonly #visit: (piece: Piece) => void;
  #line = 0;
  /** Decided by the first line, since a string in an INSERT may hold a carriage return of its own. */
  #isCrLf: boolean | undefined;
  #awaitsFooter = false;
  #isInCopy = false;
  #text = "";
  #firstLine = 0;
  /** The first line of an INSERT that has a line for each row. */
  #insert: string | null = null;
  /** What opened the current string, name or comment. */
  #quote: string | null = null;
  #depth = 0;
  /** In a function's BEGIN ATOMIC, where only `END;` on a line of its own ends the statement. */
  #isInBody = false;

  constructor(name: string, visit: (piece: Piece) => void) {
    this.#name = name;
    this.#visit = visit;
  }

  wrong(what: string): Error {
    return wrongAt(this.#name, this.#line, what);
  }

  push(whole: string): void {
    this.#line++;
    this.#isCrLf ??= whole.endsWith("\r");
    const text = this.#isCrLf && whole.endsWith("\r") ? whole.slice(0, -1) : whole;
    if (text.includes("\0")) throw this.wrong("the line contains a NUL character");
    if (this.#isInCopy) {
      if (text === "\\.") this.#isInCopy = false;
      else this.#visit({ kind: "row", text, line: this.#line });
    } else if (this.#text !== "" || !/^\s*(?:--|\\|$)/.test(text)) this.#scan(text);
    else if (text === "-- PostgreSQL database dump") this.#awaitsFooter = true;
    else if (text === "-- PostgreSQL database dump complete") this.#awaitsFooter = false;
    else if (text === "-- PostgreSQL database cluster dump")
      throw this.wrong("this is the output of pg_dumpall; dump one database with pg_dump");
    else if (/^\s*\\(?!(?:(?:un)?restrict|connect|encoding) )/.test(text))
      throw this.wrong("commands of psql are not run; remove this line");
  }

  end(): void {
    if (this.#awaitsFooter || this.#isInCopy || this.#text !== "")
      throw this.wrong("the dump is cut short; run pg_dump again. Nothing was written");
  }

  #scan(text: string): void {
    if (this.#text === "") {
      this.#firstLine = this.#line;
      this.#insert = /^INSERT INTO .* VALUES$/.test(text) ? text : null;
    }
    if (text === "END;" && this.#quote === null) this.#isInBody = false;
    let [start, end] = [0, text.length];
    for (let at = 0; at < end; ) {
      if (this.#quote !== null) {
        at = this.#afterQuote(text, at, this.#quote);
        continue;
      }
      signs.lastIndex = at;
      const sign = signs.exec(text)?.[0];
      if (sign === undefined) break;
      at = signs.lastIndex;
      if (sign === "--") end = at - 2;
      else if (sign === "(" || sign === ")") this.#depth += sign === "(" ? 1 : -1;
      else if (sign === "BEGIN ATOMIC") this.#isInBody = true;
      else if (sign !== ";") this.#quote = sign;
      else if (this.#depth <= 0 && !this.#isInBody) {
        this.#emit(text.slice(start, at));
        start = at;
      }
    }
    const rest = text.slice(start, end);
    const endsRow = this.#quote === null && this.#depth === 0 && rest.endsWith("),");
    if (this.#insert !== null && endsRow && this.#text.length > insertLength) {
      this.#emit(rest.slice(0, -1));
      this.#text = `${this.#insert}\n`;
    } else if (this.#text !== "" || rest.trim() !== "") this.#text += `${rest}\n`;
    if (this.#text.length > maxLength) throw this.wrong(tooLong);
  }

  #afterQuote(text: string, from: number, quote: string): number {
    const hasEscapes = /^e'/i.test(quote);
    const close = hasEscapes ? "'" : quote === "/*" ? "*/" : quote;
    for (let at = from; at < text.length; at++) {
      if (hasEscapes && (text[at] === "\\" || text.startsWith("''", at))) at++;
      else if (text.startsWith(close, at)) {
        this.#quote = null;
        return at + close.length;
      }
    }
    return text.length;
  }

  #emit(last: string): void {
    const text = (this.#text + last).trimStart();
    this.#isInCopy = /^COPY\b.*\bFROM stdin\b/is.test(text);
    const kind = this.#isInCopy || /^INSERT\b/i.test(text) ? "data" : "definition";
    this.#visit({ kind, text, line: this.#firstLine });
    [this.#text, this.#firstLine] = ["", this.#line];
  }
}
