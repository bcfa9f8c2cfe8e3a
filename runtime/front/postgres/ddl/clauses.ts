/** Takes a column's definition in SQLite's SQL apart, so that one clause can change and the others keep their text. */
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";

interface Clause {
  /** Its first word after the name. NOT NULL is NULL, and GENERATED is AS. */
  kind: string;
  /** What follows CONSTRAINT, as it is written; empty if it has no name. */
  name: string;
  sql: string;
}

const start =
  /^(?!(?:SET|DEFAULT|ALWAYS) (?:NULL|DEFAULT|AS) |NOT )\S* (?:NOT (?=NULL))?(CONSTRAINT|PRIMARY|NULL|UNIQUE|CHECK|DEFAULT|COLLATE|FOREIGN|REFERENCES|GENERATED|AS)\b/;

export class Clauses {
  type = "";
  all: Clause[] = [];
  /** The comment that declares a merge policy, if any. */
  readonly policy: string;

  /** @param sql what follows a column's name, or a table's constraint */
  constructor(sql: string) {
    const directive = tokenize(sql).find((token) => token.kind === "directive");
    this.policy = directive ? `/* patina: ${directive.text} */` : "";
    const text = directive ? sql.slice(0, directive.at) + sql.slice(directive.end) : sql;
    const tokens = tokenize(text);
    const words = tokens.map(({ kind, at, end }) =>
      kind === "name" ? text.slice(at, end).toUpperCase().replace(/\s/g, "_") : "?",
    );
    let depth = 0;
    tokens.forEach((token, i) => {
      const piece = text.slice(token.at, tokens[i + 1]?.at);
      const word =
        depth > 0
          ? undefined
          : start.exec(`${words[i - 1] ?? ""} ${words[i]} ${words[i + 1]}`)?.[1];
      const [kind, last] = [word === "GENERATED" ? "AS" : word, this.all.at(-1)];
      depth += Number(isPunctuation(token, "(")) - Number(isPunctuation(token, ")"));
      if (last?.kind === "CONSTRAINT")
        Object.assign(
          last,
          last.name === "" ? { name: text.slice(token.at, token.end) } : { kind, sql: piece },
        );
      else if (kind !== undefined && !(kind === "REFERENCES" && last?.kind === "FOREIGN"))
        this.all.push({ kind, name: "", sql: piece });
      else if (last === undefined) this.type += piece;
      else last.sql += piece;
    });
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
