/** Splits lines of input into SQL statements and dot commands, in one pass. A statement ends as in `sqlite3_complete`. */
import { CliError, exitCodes } from "../exit-codes.ts";

export interface Statement {
  /** Without the final semicolon. */
  readonly text: string;
  /** The file that it comes from; null if it was typed at the prompt. */
  readonly source: string | null;
  /** The line on which `text` begins. */
  readonly line: number;
  /** The offset of the first token, after any comments. */
  readonly at: number;
}

/** A node refuses larger requests by default. */
export const maxRequestChars = 64 * 1024 * 1024;

const token = /--|\/\*|[\w$\u0080-\uffff]+|\S/g;
const closing: Readonly<Record<string, string>> = { "'": "'", '"': '"', "`": "`", "[": "]" };
const triggerStart = /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP |TEMPORARY )?TRIGGER\b/i;

export class StatementReader {
  readonly #source: string | null;
  #line = 0;
  #text = "";
  #firstLine = 0;
  #at = 0;
  /** The first six tokens of the statement, and the last two. */
  #first: string[] = [];
  #last = ["", ""];
  /** What ends the open quote or comment. */
  #closer: string | null = null;

  constructor(source: string | null) {
    this.#source = source;
  }

  /** Whether a statement or a comment is unfinished. */
  get isOpen(): boolean {
    return this.#first.length > 0 || this.#closer !== null;
  }

  /** Takes a line without its line feed. @returns the statements that it completes @throws CliError */
  take(line: string): Statement[] {
    this.#line++;
    if (!this.isOpen && /^\s*\.[a-z]/i.test(line))
      return [{ text: line.trim(), source: this.#source, line: this.#line, at: 0 }];
    if (this.#text === "") this.#firstLine = this.#line;
    const found: Statement[] = [];
    let from = 0;
    for (let at = 0; ; ) {
      if (this.#closer !== null) {
        const end = line.indexOf(this.#closer, at);
        if (end < 0) break;
        at = end + this.#closer.length;
        this.#closer = null;
      }
      token.lastIndex = at;
      const text = token.exec(line)?.[0];
      if (text === undefined || text === "--") break;
      at = token.lastIndex;
      if (text === "/*") this.#closer = "*/";
      else if (text === ";" && !this.#isInTrigger()) {
        this.#text += line.slice(from, at - 1);
        found.push(...this.end());
        from = at;
      } else this.#note(text, this.#text.length + at - text.length - from);
    }
    this.#text += `${line.slice(from)}\n`;
    // Of the comments before a statement, only those like `patina: local` have a meaning.
    if (!this.isOpen && !this.#text.includes("patina:")) this.#text = "";
    if (this.#text.length > maxRequestChars) {
      const place = `${this.#source ?? "input"}:${this.#firstLine}`;
      this.end();
      const why = "the statement is longer than 64 MiB; is a quote or a semicolon missing?";
      throw new CliError(exitCodes.failure, `${place}: ${why}`);
    }
    return found;
  }

  /** Ends the current statement. @returns it, unless it is empty */
  end(): Statement[] {
    const statement = {
      text: this.#text,
      source: this.#source,
      line: this.#firstLine,
      at: this.#at,
    };
    const isEmpty = this.#first.length === 0;
    this.#text = "";
    this.#firstLine = this.#line;
    this.#first = [];
    this.#closer = null;
    return isEmpty ? [] : [statement];
  }

  #note(text: string, at: number): void {
    if (this.#first.length === 0) this.#at = at;
    if (this.#first.length < 6) this.#first.push(text);
    this.#last = [this.#last[1] ?? "", text];
    if (text.length === 1) this.#closer = closing[text] ?? null;
  }

  #isInTrigger(): boolean {
    return triggerStart.test(this.#first.join(" ")) && !/^; END$/i.test(this.#last.join(" "));
  }
}
