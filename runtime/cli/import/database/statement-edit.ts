/** A CREATE statement that an import is rewriting, with a note to the user for each change. */
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import { stepOver, wordsOf } from "../../../../core/sql/token-lists.ts";

export class StatementEdit {
  readonly name: string;
  readonly notes: string[] = [];
  sql = "";
  /** The tokens of `sql`, without directives (`patina:` comments). Renewed by each change. */
  tokens: readonly Token[] = [];

  constructor(name: string, sql: string) {
    this.name = name;
    this.#set(sql);
  }

  #set(sql: string): void {
    this.tokens = wordsOf(sql);
    // A comment at the end would swallow the semicolon.
    this.sql = sql.slice(0, this.tokens.at(-1)?.end);
  }

  note(text: string): void {
    const line = `${this.name}: ${text}`;
    if (!this.notes.includes(line)) this.notes.push(line);
  }

  /** Whether these keywords or punctuation marks begin at token `at`. */
  has(at: number, ...words: string[]): boolean {
    return words.every((word, i) => {
      return isWord(this.tokens[at + i], word) || isPunctuation(this.tokens[at + i], word);
    });
  }

  /** The index of the first such words from token `from` on; -1 if there are none. */
  find(from: number, ...words: string[]): number {
    return this.tokens.findIndex((_, at) => at >= from && this.has(at, ...words));
  }

  nameAt(at: number): string {
    const token = this.tokens[at];
    return token?.kind === "name" || token?.kind === "string" ? token.name : "";
  }

  /** The index after the parentheses that open at token `at`; `at` if none do. */
  afterParentheses(at: number): number {
    return this.has(at, "(") ? stepOver(this.tokens, at) : at;
  }

  /** Replaces the tokens from `from` up to `to`. With `from` equal to `to`, it inserts after the token before. */
  replace(from: number, to: number, text = ""): void {
    const before = this.tokens[from - 1]?.end ?? 0;
    // Comments before the tokens stay, and with them the line break that ends one.
    const start = from === to ? before : (this.tokens[from] as Token).at;
    const gap = this.sql.slice(before, start);
    const kept = gap.trim() === "" ? (text === "" ? "" : gap) : gap;
    const end = from === to ? before : (this.tokens[to - 1] as Token).end;
    const rest = this.sql.slice(end);
    const space = /^[\w"'`[]/.test(rest) ? " " : "";
    this.#set(this.sql.slice(0, before) + kept + text + space + rest);
  }

  /** Like `replace` without text, for a constraint: its name goes too, and the comma before a table constraint. */
  removeConstraint(from: number, to: number): void {
    let start = this.has(from - 2, "CONSTRAINT") ? from - 2 : from;
    // Table constraints need no comma between them, so the next one may rely on this comma.
    if (this.has(start - 1, ",") && (this.has(to, ",") || this.has(to, ")"))) start--;
    this.replace(start, to);
  }

  /** Calls `change` for each token, last first, so that its edits leave the indexes before it valid. */
  backwards(change: (at: number) => void): void {
    for (let at = this.tokens.length - 1; at >= 0; at--) change(at);
  }
}
