/** Splits the input lines of `patina sql` into SQL statements and dot commands. */
import { StatementSplitter } from "../../../core/sql/sql-splitter.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";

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

export class StatementReader {
  readonly #source: string | null;
  readonly #splitter = new StatementSplitter();
  #line = 0;

  constructor(source: string | null) {
    this.#source = source;
  }

  get isOpen(): boolean {
    return this.#splitter.isOpen;
  }

  /** Takes a line without its line feed. @returns the statements that it completes @throws CliError */
  take(line: string): Statement[] {
    this.#line++;
    const isCommand = !this.isOpen && /^\s*\.[a-z]/i.test(line);
    const found = this.#split(isCommand ? "\n" : `${line}\n`);
    if (isCommand) return [{ text: line.trim(), source: this.#source, line: this.#line, at: 0 }];
    if (this.#splitter.heldLength <= maxRequestChars) return found;
    const place = `${this.#source ?? "input"}:${this.end()[0]?.line ?? this.#line}`;
    const why = "the statement is longer than 64 MiB; is a quote or a semicolon missing?";
    throw new CliError(exitCodes.failure, `${place}: ${why}`);
  }

  /** Ends the current statement. @returns it, unless it is empty */
  end(): Statement[] {
    return this.#split(null);
  }

  #split(piece: string | null): Statement[] {
    return Array.from(this.#splitter.split(piece), ({ lead, sql, line }) => ({
      text: lead + sql,
      source: this.#source,
      line: line + 1 - lead.split("\n").length,
      at: lead.length,
    }));
  }
}
