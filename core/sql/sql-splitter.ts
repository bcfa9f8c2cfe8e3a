/**
 * Splits SQL text into statements as it arrives, where `sqlite3_complete` ends them. It reads the text once, and holds
 * only the current statement.
 */
import { closing, firstWord, lexemes } from "./sql-text.ts";

export interface SqlStatement {
  /** From its first token on, without the semicolon. */
  readonly sql: string;
  /** The comments before it, if one of them is like `patina: local`. */
  readonly lead: string;
  /** Where `sql` begins in the whole text. */
  readonly from: number;
  readonly line: number;
}

const inStatement = /['"`[;]|--|\/\*/g;
const beforeStatement = /--|\/\*|[^\s;]/g;
const triggerStart = /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP |TEMPORARY )?TRIGGER /i;

export function* splitStatements(text: string): Generator<SqlStatement, undefined> {
  const splitter = new StatementSplitter();
  yield* splitter.split(text);
  yield* splitter.split(null);
}

export class StatementSplitter {
  /** What ends the current quote or comment. A doubled quote is read as two strings. */
  #closer: string | null = null;
  /** The statement up to its last semicolon, which only a trigger has. Null between statements. */
  #sql: string | null = null;
  /** The text after `#sql`, or after the previous statement. */
  #rest = "";
  #lead = "";
  #from = 0;
  #line = 1;
  /** A last character that may be the first half of a comment's mark. */
  #held = "";

  /** Whether a statement or a comment is unfinished. */
  get isOpen(): boolean {
    return this.#sql !== null || this.#closer !== null;
  }

  get heldLength(): number {
    return (this.#sql ?? "").length + this.#rest.length;
  }

  /** @param piece null ends the text, and with it the current statement. */
  *split(piece: string | null): Generator<SqlStatement, undefined> {
    const text = this.#held + (piece ?? "");
    const safeLength = text.length - Number(piece !== null && /[-/*]/.test(text.slice(-1)));
    let [taken, at] = [0, 0];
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
      if (match === null || match.index >= safeLength) break;
      const { 0: mark, index } = match;
      at = index + mark.length;
      if (mark.length === 2) this.#closer = mark === "--" ? "\n" : "*/";
      else if (this.#sql !== null && mark !== ";") this.#closer = closing.get(mark) ?? null;
      else {
        const rest = this.#rest + text.slice(taken, index);
        this.#rest = "";
        taken = index;
        if (this.#sql === null) {
          this.#lead = rest.includes("patina:") ? rest.replace(/^[\s;]+/, "") : "";
          this.#advance(rest);
          this.#sql = "";
          at = index;
        } else if (this.#sql === "" ? beginsTrigger(rest) : !/^; END $/i.test(head(rest)))
          this.#sql += rest;
        else yield this.#finish(this.#sql + rest);
      }
    }
    const end = Math.max(at, safeLength);
    this.#rest += text.slice(taken, end);
    this.#held = text.slice(end);
    if (piece !== null) return;
    const rest = this.#rest;
    [this.#rest, this.#closer] = ["", null];
    if (this.#sql !== null) yield this.#finish(this.#sql + rest);
  }

  #finish(sql: string): SqlStatement {
    const statement = { sql, lead: this.#lead, from: this.#from, line: this.#line };
    this.#advance(sql);
    this.#sql = null;
    return statement;
  }

  #advance(text: string): void {
    this.#from += text.length;
    for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) this.#line++;
  }
}

function beginsTrigger(sql: string): boolean {
  return /^(CREATE|EXPLAIN)$/.test(firstWord(sql)) && triggerStart.test(head(sql));
}

/** The first six tokens, each followed by a space. */
function head(sql: string): string {
  return lexemes(sql)
    .take(6)
    .reduce((all, { text }) => `${all}${text} `, "");
}
