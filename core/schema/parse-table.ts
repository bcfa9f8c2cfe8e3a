/**
 * Parses the grammar of CREATE TABLE (sqlite.org/lang_createtable.html). Whether a table can be replicated is checked
 * in `parse-schema.ts`.
 */
import { SchemaError, type Token, upperCase } from "../sql/sql-tokens.ts";
import { textToNumber } from "../sql/sqlite-number.ts";
import { stepOver } from "../sql/token-lists.ts";
import { beginsTableConstraint } from "../sql/outline-table.ts";
import { lexemes } from "../sql/sql-text.ts";
import { integerValue, realValue, type Value } from "../crdt/value.ts";

export interface ColumnSyntax {
  readonly name: string;
  /** The original name, from a `patina: was` comment after the current name; null if there is none. */
  readonly was: string | null;
  readonly at: number;
  /** The offset after the definition, without a comment at its end. */
  end: number;
  type: string;
  /** The text of a `patina:` comment. */
  directive: string | null;
  primaryKey: "ascending" | "descending" | null;
  autoincrement: boolean;
  notNull: boolean;
  collation: string | null;
  generated: string | null;
  /** The default value; undefined unless the default is a literal. */
  defaultValue: Value | undefined;
  /** The SQL after DEFAULT, if it is not a literal. */
  defaultExpression: string | undefined;
  readonly constraints: ConstraintSyntax[];
}

export interface ConstraintSyntax {
  readonly kind: "unique" | "check" | "foreignKey";
  readonly text: string;
}

export interface KeyPart {
  readonly name: string;
  readonly collation: string | null;
  readonly at: number;
}

export interface TableSyntax {
  readonly name: string;
  was: string | null;
  /** Whether a `patina: regional` comment follows the name. */
  regional: boolean;
  /** Likewise for `patina: whole rows`. */
  wholeRows: boolean;
  /** Likewise for `patina: skip unchanged`. */
  skipUnchanged: boolean;
  /** Likewise for `patina: no history`. */
  noHistory: boolean;
  readonly at: number;
  readonly columns: ColumnSyntax[];
  /** The columns of a PRIMARY KEY (…) table constraint; null if there is none. */
  key: KeyPart[] | null;
  readonly constraints: ConstraintSyntax[];
  strict: boolean;
  withoutRowid: boolean;
}

/** The word in a `patina:` comment that marks a regional table. */
export const regionalWord = "regional";
/** The words that mark a table, or a statement, whose updates write all columns. */
export const wholeRowsWords = "whole rows";
/** The words that mark a table, or a statement, whose updates write only the values that they change. */
export const skipUnchangedWords = "skip unchanged";
/** The words that mark a table whose values are left out of the history of writes. */
export const noHistoryWords = "no history";
/** For the statements of Patina's own writers, which must not replace a newer value with one that they only repeat. */
export const skipUnchangedComment = `/* patina: ${skipUnchangedWords} */`;

/** Words that end a column's type. */
const afterType = new Set(
  "CONSTRAINT PRIMARY NOT NULL UNIQUE CHECK DEFAULT COLLATE REFERENCES GENERATED AS DEFERRABLE".split(
    " ",
  ),
);

export class TableParser {
  readonly #sql: string;
  readonly #tokens: readonly Token[];
  #next = 0;

  constructor(sql: string, tokens: readonly Token[]) {
    this.#sql = sql;
    this.#tokens = tokens;
  }

  /** Skips semicolons between statements. True if nothing follows. */
  atEnd(): boolean {
    while (this.#takePunctuation(";"));
    return this.#next >= this.#tokens.length;
  }

  /**
   * Parses one CREATE TABLE statement.
   * @throws SchemaError
   */
  table(): TableSyntax {
    const at = this.#at();
    if (!this.#takeWord("CREATE")) throw this.#unexpected("CREATE TABLE");
    if (this.#isWord("TEMP") || this.#isWord("TEMPORARY")) {
      throw new SchemaError("a temporary table cannot be replicated: remove TEMP", at);
    }
    if (this.#isWord("VIRTUAL")) throw new SchemaError("a virtual table cannot be replicated", at);
    if (!this.#takeWord("TABLE")) throw this.#unexpected("CREATE TABLE");
    if (this.#takeWord("IF")) {
      this.#word("NOT");
      this.#word("EXISTS");
    }
    const name = this.#name("a table name");
    if (this.#takePunctuation(".")) {
      throw new SchemaError(`table ${name}: remove the schema name before the dot`, at);
    }
    if (this.#isWord("AS")) {
      throw new SchemaError(`table ${name}: list the columns instead of AS SELECT`, at);
    }
    const table: TableSyntax = {
      name,
      was: null,
      regional: false,
      wholeRows: false,
      skipUnchanged: false,
      noHistory: false,
      at,
      columns: [],
      key: null,
      constraints: [],
      strict: false,
      withoutRowid: false,
    };
    this.#directives(table);
    this.#punctuation("(");
    this.#definitions(table);
    this.#options(table);
    if (this.#next < this.#tokens.length && !this.#isPunctuation(";")) {
      throw this.#unexpected(`the end of table ${name}`);
    }
    return table;
  }

  /** Reads the `patina:` comments after the table's name. */
  #directives(table: TableSyntax): void {
    for (;;) {
      const token = this.#peek();
      if (token?.kind !== "directive") return;
      const was = formerName(token.text);
      if (was !== null) table.was = was;
      else if (token.text === regionalWord) table.regional = true;
      else if (token.text === wholeRowsWords) table.wholeRows = true;
      else if (token.text === skipUnchangedWords) table.skipUnchanged = true;
      else if (token.text === noHistoryWords) table.noHistory = true;
      else return;
      this.#next++;
    }
  }

  #definitions(table: TableSyntax): void {
    do {
      if (beginsTableConstraint(this.#tokens, this.#next)) break;
      table.columns.push(this.#column());
    } while (this.#takePunctuation(","));
    // SQLite allows the comma between table constraints to be omitted.
    while (!this.#takePunctuation(")")) {
      this.#tableConstraint(table);
      this.#takePunctuation(",");
    }
  }

  #options(table: TableSyntax): void {
    for (;;) {
      if (this.#takeWord("STRICT")) table.strict = true;
      else if (this.#takeWord("WITHOUT")) {
        this.#word("ROWID");
        table.withoutRowid = true;
      } else return;
      this.#takePunctuation(",");
    }
  }

  #column(): ColumnSyntax {
    const at = this.#at();
    const column: ColumnSyntax = {
      name: this.#name("a column name"),
      was: this.#was(),
      at,
      end: at,
      type: "",
      directive: null,
      primaryKey: null,
      autoincrement: false,
      notNull: false,
      collation: null,
      generated: null,
      defaultValue: undefined,
      defaultExpression: undefined,
      constraints: [],
    };
    this.#type(column);
    for (;;) {
      const [last, token] = [this.#tokens[this.#next - 1] as Token, this.#peek()];
      if (last.kind !== "directive") column.end = last.end;
      if (token?.kind === "directive") {
        column.directive = token.text;
        this.#next++;
      } else if (!this.#columnConstraint(column)) return column;
    }
  }

  #was(): string | null {
    const token = this.#peek();
    const was = token?.kind === "directive" ? formerName(token.text) : null;
    if (was !== null) this.#next++;
    return was;
  }

  #type(column: ColumnSyntax): void {
    const from = this.#at();
    const first = this.#peek();
    let to = from;
    for (;;) {
      const token = this.#peek();
      if (token === undefined) break;
      const isWord = token.kind === "name" || token.kind === "string";
      const plain = token.kind === "name" && token.quote === "" ? upperCase(token.name) : "";
      if (!isWord || afterType.has(plain)) break;
      to = token.end;
      this.#next++;
    }
    if (to > from && this.#isPunctuation("(")) to = this.#skipParentheses();
    // If a type begins with a quote, SQLite uses only the quoted part.
    const quoted = first?.kind === "string" || (first?.kind === "name" && first.quote !== "");
    column.type = to > from && quoted ? first.name : this.#sql.slice(from, to);
  }

  /** Parses one column constraint. Returns false if none follows. */
  #columnConstraint(column: ColumnSyntax): boolean {
    const from = this.#at();
    if (this.#takeWord("CONSTRAINT")) {
      this.#name("a constraint name");
      return true;
    }
    if (this.#takeWord("PRIMARY")) {
      this.#word("KEY");
      column.primaryKey = this.#takeWord("DESC") ? "descending" : "ascending";
      this.#takeWord("ASC");
      this.#conflictClause(column.name);
      column.autoincrement = this.#takeWord("AUTOINCREMENT");
    } else if (this.#takeWord("NOT")) {
      if (this.#takeWord("DEFERRABLE")) this.#deferrable();
      else {
        this.#word("NULL");
        column.notNull = true;
        this.#conflictClause(column.name);
      }
    } else if (this.#takeWord("NULL")) {
      this.#conflictClause(column.name);
    } else if (this.#takeWord("UNIQUE")) {
      this.#conflictClause(column.name);
      column.constraints.push({ kind: "unique", text: this.#textFrom(from) });
    } else if (this.#takeWord("CHECK")) {
      this.#skipParentheses();
      column.constraints.push({ kind: "check", text: this.#textFrom(from) });
    } else if (this.#takeWord("DEFAULT")) {
      this.#default(column);
    } else if (this.#takeWord("COLLATE")) {
      column.collation = this.#name("a collation");
    } else if (this.#takeWord("REFERENCES")) {
      this.#references();
      column.constraints.push({ kind: "foreignKey", text: this.#textFrom(from) });
    } else if (this.#takeWord("DEFERRABLE")) {
      this.#deferrable();
    } else if (this.#isWord("GENERATED") || this.#isWord("AS")) {
      if (this.#takeWord("GENERATED")) this.#word("ALWAYS");
      this.#word("AS");
      this.#skipParentheses();
      if (!this.#takeWord("STORED")) this.#takeWord("VIRTUAL");
      column.generated = this.#textFrom(from);
    } else return false;
    return true;
  }

  #tableConstraint(table: TableSyntax): void {
    const from = this.#at();
    if (this.#takeWord("CONSTRAINT")) {
      this.#name("a constraint name");
    } else if (this.#takeWord("PRIMARY")) {
      this.#word("KEY");
      if (table.key !== null)
        throw new SchemaError(`table ${table.name} has two primary keys`, from);
      table.key = this.#keyParts();
      this.#conflictClause(table.name);
    } else if (this.#takeWord("UNIQUE")) {
      this.#skipParentheses();
      this.#conflictClause(table.name);
      table.constraints.push({ kind: "unique", text: this.#textFrom(from) });
    } else if (this.#takeWord("CHECK")) {
      this.#skipParentheses();
      table.constraints.push({ kind: "check", text: this.#textFrom(from) });
    } else if (this.#takeWord("FOREIGN")) {
      this.#word("KEY");
      this.#skipParentheses();
      this.#word("REFERENCES");
      this.#references();
      table.constraints.push({ kind: "foreignKey", text: this.#textFrom(from) });
    } else throw this.#unexpected(`a column, a constraint or ")" in table ${table.name}`);
  }

  #keyParts(): KeyPart[] {
    const parts: KeyPart[] = [];
    this.#punctuation("(");
    do {
      const at = this.#at();
      const name = this.#name("a column of the primary key");
      const collation = this.#takeWord("COLLATE") ? this.#name("a collation") : null;
      if (!this.#takeWord("DESC")) this.#takeWord("ASC");
      parts.push({ name, collation, at });
    } while (this.#takePunctuation(","));
    this.#punctuation(")");
    return parts;
  }

  #conflictClause(where: string): void {
    const at = this.#at();
    if (!this.#takeWord("ON")) return;
    this.#word("CONFLICT");
    const action = this.#name("a conflict resolution");
    if (/^abort$/i.test(action)) return;
    throw new SchemaError(
      `${where}: ON CONFLICT ${action} is not supported in the schema; use OR ${action} in the INSERT or UPDATE instead`,
      at,
    );
  }

  #references(): void {
    this.#name("a table name");
    if (this.#isPunctuation("(")) this.#skipParentheses();
    for (;;) {
      if (this.#takeWord("ON")) {
        this.#next++;
        if (this.#takeWord("SET")) this.#next++;
        else if (this.#takeWord("NO")) this.#word("ACTION");
        else this.#next++;
      } else if (this.#takeWord("MATCH")) this.#name("a match type");
      else if (this.#isWord("NOT") && this.#isWord("DEFERRABLE", 1)) {
        this.#next += 2;
        this.#deferrable();
      } else if (this.#takeWord("DEFERRABLE")) this.#deferrable();
      else return;
    }
  }

  #deferrable(): void {
    if (!this.#takeWord("INITIALLY")) return;
    if (!this.#takeWord("DEFERRED")) this.#word("IMMEDIATE");
  }

  #default(column: ColumnSyntax): void {
    const start = this.#next;
    const from = this.#at();
    const isEnclosed = this.#isPunctuation("(");
    const end = stepOver(this.#tokens, start);
    while (this.#takePunctuation("("));
    column.defaultValue = this.#literal(!isEnclosed);
    column.defaultExpression = undefined;
    while (this.#next < end && this.#takePunctuation(")"));
    if (column.defaultValue !== undefined && this.#next >= end) return;
    this.#next = start;
    if (!this.#takePunctuation("-")) this.#takePunctuation("+");
    if (this.#isPunctuation("(")) this.#skipParentheses();
    else if (this.#peek() === undefined) throw this.#unexpected("a default value");
    else this.#next++;
    column.defaultValue = undefined;
    column.defaultExpression = this.#sql.slice(from, this.#tokens[this.#next - 1]?.end);
  }

  /**
   * Parses a literal; undefined if none follows.
   * @param isBare whether it is outside parentheses, where a bare word counts as a string
   */
  #literal(isBare: boolean): Value | undefined {
    let sign = "";
    while (this.#isPunctuation("-") || this.#isPunctuation("+")) {
      if (this.#isPunctuation("-")) sign = sign === "" ? "-" : "";
      this.#next++;
    }
    const signed = this.#tokens[this.#next - 1]?.kind === "punctuation" && sign !== "";
    const token = this.#peek();
    if (token === undefined) return undefined;
    if (token.kind === "number") {
      this.#next++;
      return numberLiteral(sign, token.text);
    }
    if (signed) return undefined;
    if (token.kind === "string" || token.kind === "blob") {
      this.#next++;
      return token.kind === "string" ? token.name.toWellFormed() : token.bytes;
    }
    if (token.kind !== "name") return undefined;
    const word = token.quote === "" ? upperCase(token.name) : "";
    const value = word === "NULL" ? null : word === "TRUE" ? 1 : word === "FALSE" ? 0 : undefined;
    if (value === undefined && (!isBare || /^CURRENT_(DATE|TIME|TIMESTAMP)$/.test(word))) {
      return undefined;
    }
    this.#next++;
    return value === undefined ? token.name.toWellFormed() : value;
  }

  #skipParentheses(): number {
    const open = this.#at();
    this.#punctuation("(");
    this.#next = stepOver(this.#tokens, this.#next - 1);
    if (this.#next > this.#tokens.length) throw new SchemaError('"(" is never closed', open);
    return (this.#tokens[this.#next - 1] as Token).end;
  }

  #peek(): Token | undefined {
    return this.#tokens[this.#next];
  }

  #at(): number {
    return this.#peek()?.at ?? this.#sql.length;
  }

  /** On one line, and so without line comments, which would hide the rest. Strings stay as they are. */
  #textFrom(from: number): string {
    const last = this.#tokens[this.#next - 1];
    let line = "";
    let end = 0;
    for (const one of lexemes(this.#sql.slice(from, last?.end ?? from), true)) {
      if (one.text.startsWith("--")) continue;
      if (one.from > end) line += " ";
      line += one.text.startsWith("/*") ? one.text.replace(/\s+/g, " ") : one.text;
      end = one.to;
    }
    return line;
  }

  #isWord(word: string, ahead = 0): boolean {
    const token = this.#tokens[this.#next + ahead];
    return token?.kind === "name" && token.quote === "" && upperCase(token.name) === word;
  }

  #takeWord(word: string): boolean {
    if (!this.#isWord(word)) return false;
    this.#next++;
    return true;
  }

  #word(word: string): void {
    if (!this.#takeWord(word)) throw this.#unexpected(word);
  }

  #isPunctuation(text: string): boolean {
    const token = this.#peek();
    return token?.kind === "punctuation" && token.text === text;
  }

  #takePunctuation(text: string): boolean {
    if (!this.#isPunctuation(text)) return false;
    this.#next++;
    return true;
  }

  #punctuation(text: string): void {
    if (!this.#takePunctuation(text)) throw this.#unexpected(`"${text}"`);
  }

  #name(what: string): string {
    const token = this.#peek();
    if (token?.kind !== "name" && token?.kind !== "string") throw this.#unexpected(what);
    this.#next++;
    return token.name;
  }

  #unexpected(expected: string): SchemaError {
    const token = this.#peek();
    const found = token === undefined ? "the end" : this.#sql.slice(token.at, token.end);
    return new SchemaError(`expected ${expected}, found ${found.replace(/\s+/g, " ")}`, this.#at());
  }
}

/** The NAME of a `patina: was NAME` comment; null for any other directive. */
export function formerName(directive: string): string | null {
  const [, quoted, plain] = /^was\s+(?:"((?:[^"]|"")+)"|(\S+))$/.exec(directive) ?? [];
  return quoted?.replaceAll('""', '"') ?? plain ?? null;
}

function numberLiteral(sign: string, text: string): Value {
  if (/^0x/i.test(text)) {
    const size = BigInt.asIntN(64, BigInt(text));
    return integerValue(sign === "-" ? -size : size);
  }
  const number = textToNumber(sign + text);
  return typeof number === "bigint" ? integerValue(number) : realValue(number ?? 0);
}
