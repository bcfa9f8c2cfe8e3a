/** Takes a column's definition in SQLite's SQL apart, so that one clause can change and the others keep their text. */
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { textOf, type Tokens, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineColumn, withoutName } from "../../../../core/sql/outline-table.ts";

interface Clause {
  /** The clause's first keyword, such as "DEFAULT" or "CHECK". NOT NULL has the kind "NULL", and GENERATED has "AS". */
  kind: string;
  /** What follows CONSTRAINT, as it is written; empty if it has no name. */
  name: string;
  sql: string;
}

export class Clauses {
  type: string;
  all: Clause[];
  /** The comment that declares a merge policy, if any. */
  readonly policy: string;

  /** @param sql what follows a column's name, or a table's constraint */
  constructor(sql: string) {
    const directive = tokenize(sql).find((token) => token.kind === "directive");
    this.policy = directive ? `/* patina: ${directive.text} */` : "";
    const text = directive ? sql.slice(0, directive.at) + sql.slice(directive.end) : sql;
    const { type, clauses } = outlineColumn(wordsOf(text));
    // Each piece keeps the comments that follow it.
    const upTo = (next: number, [first]: Tokens): string =>
      first === undefined ? "" : text.slice(first.at, clauses[next]?.tokens[0]?.at);
    this.type = upTo(0, type);
    this.all = clauses.map((clause, i) => ({
      kind: clause.kind === "NOT NULL" ? "NULL" : clause.kind,
      name: clause.name === undefined ? "" : textOf(text, [clause.name]),
      sql: upTo(i + 1, withoutName(clause)),
    }));
  }

  find(kind: string): Clause | undefined {
    return this.all.find((one) => one.kind === kind);
  }

  /** Replaces the clause of this kind. @param sql null removes it */
  set(kind: string, sql: string | null, name = ""): void {
    const at = this.all.findIndex((one) => one.kind === kind);
    this.all.splice(
      at < 0 ? this.all.length : at,
      1,
      ...(sql === null ? [] : [{ kind, name, sql }]),
    );
  }

  toString(): string {
    const clauses = this.all.map(({ name, sql }) => (name ? `CONSTRAINT ${name} ${sql}` : sql));
    // The cluster's schema keeps a comment only if a word follows it.
    if (clauses.length === 0 && this.type.includes("/*")) clauses.push("NULL");
    return [this.type, ...clauses, this.policy]
      .map((part) => part.replace(/ +$/, ""))
      .filter(Boolean)
      .join(" ");
  }
}
