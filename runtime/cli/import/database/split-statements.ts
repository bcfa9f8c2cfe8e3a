/** Splits SQL text into statements as it arrives. Only the statement that is being read is held in memory. */
import { tokenize } from "../../../../core/crdt/sql-tokens.ts";
import { isPunctuation, isWord } from "../../../sqlite/text/quoting.ts";
import { firstWord } from "../../../sqlite/text/sql-text.ts";
import { lineBreaks } from "../decoder.ts";

export interface SqlStatement {
  /** From its first token on. */
  readonly sql: string;
  readonly line: number;
}

const closers: Readonly<Record<string, string>> = { "[": "]", "--": "\n", "/*": "*/" };
const inStatement = /['"`[;]|--|\/\*/g;
const beforeStatement = /--|\/\*|[^\s;]/g;

export class StatementSplitter {
  /** What ends the current quote or comment. A doubled quote is read as two strings. */
  #closer: string | null = null;
  /** The statement so far; null between statements. */
  #sql: string | null = null;
  /** The line on which `#sql` begins, or on which the next piece does. */
  #line = 1;
  /** A last character that may be the first half of a comment's mark. */
  #held = "";

  /** @param piece null at the end of the text. */
  *split(piece: string | null): Generator<SqlStatement> {
    const text = this.#held + (piece ?? "");
    let [from, at] = [0, 0];
    const takeUpTo = (end: number): void => {
      if (this.#sql === null) this.#line += lineBreaks(text.slice(from, end));
      else this.#sql += text.slice(from, end);
      from = end;
    };
    for (;;) {
      if (this.#closer !== null) {
        const end = text.indexOf(this.#closer, at);
        if (end < 0) break;
        at = end + this.#closer.length;
        this.#closer = null;
      }
      const pattern = this.#sql === null ? beforeStatement : inStatement;
      pattern.lastIndex = at;
      const match = pattern.exec(text);
      if (match === null) break;
      const [mark] = match;
      if (this.#sql === null && mark.length === 1) {
        if (piece !== null && match.index === text.length - 1) break;
        at = match.index;
        takeUpTo(at);
        this.#sql = "";
        continue;
      }
      at = match.index + mark.length;
      if (mark !== ";") this.#closer = closers[mark] ?? mark;
      else {
        takeUpTo(at);
        if (!isInTrigger(this.#sql ?? "")) yield this.#finish();
      }
    }
    const holds = piece !== null && at < text.length;
    this.#held = holds ? text.slice(-1) : "";
    takeUpTo(text.length - this.#held.length);
    if (piece === null && this.#sql !== null) yield this.#finish();
  }

  #finish(): SqlStatement {
    const statement = { sql: this.#sql ?? "", line: this.#line };
    this.#line += lineBreaks(statement.sql);
    this.#sql = null;
    return statement;
  }
}

/** A trigger contains semicolons, and ends with `; END;`. */
function isInTrigger(sql: string): boolean {
  if (firstWord(sql) !== "CREATE") return false;
  try {
    const words = tokenize(sql).filter(({ kind }) => kind !== "directive");
    const isTemporary = isWord(words[1], "TEMP") || isWord(words[1], "TEMPORARY");
    if (!isWord(words[isTemporary ? 2 : 1], "TRIGGER")) return false;
    return !(isWord(words.at(-2), "END") && isPunctuation(words.at(-3), ";"));
  } catch {
    // SQLite reports what is malformed.
    return false;
  }
}
