/** Parses a trigger from the schema files: when it fires, for which rows, and what each statement writes. */
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { type SchemaObject } from "../../../../core/schema/schema-source.ts";

export interface TriggerStatement {
  /** The statement's text, without the semicolon. */
  readonly sql: string;
  /** The table that the statement writes to, case-folded; null if it writes none. */
  readonly writes: string | null;
}

export interface TriggerText {
  /** The trigger's table, case-folded. */
  readonly table: string;
  readonly onInsert: boolean;
  readonly onDelete: boolean;
  /** Whether it is an INSTEAD OF trigger on a view. */
  readonly insteadOf: boolean;
  /** The condition after WHEN. */
  readonly when: string | null;
  /** The text after the trigger's name, up to and including BEGIN. */
  readonly head: string;
  readonly statements: readonly TriggerStatement[];
}

/** Parses a trigger. Null if it is malformed, in which case SQLite rejects it too. */
export function readTrigger({ sql, tokens, name }: SchemaObject): TriggerText | null {
  const base = (tokens[0] as Token).at;
  const textOf = (from: number, to: number): string => {
    const [first, last] = [tokens[from], tokens[to - 1]];
    return first === undefined || last === undefined || to <= from
      ? ""
      : sql.slice(first.at - base, last.end - base);
  };
  const named = tokens.findIndex((token) => nameOf(token) === name);
  const on = tokens.findIndex((token, i) => i > named && isWord(token, "ON"));
  const begin = tokens.findIndex((token, i) => i > on && isWord(token, "BEGIN"));
  if (named < 0 || on < 0 || begin < 0) return null;
  const words = tokens.slice(named + 1, on);
  const table = nameOf(tokens[on + (isPunctuation(tokens[on + 2], ".") ? 3 : 1)]);
  const when = tokens.findIndex((token, i) => i > on && i < begin && isWord(token, "WHEN"));
  const statements: TriggerStatement[] = [];
  for (let from = begin + 1; from < tokens.length - 1; ) {
    let to = from;
    while (to < tokens.length && !isPunctuation(tokens[to], ";")) to++;
    if (to > from)
      statements.push({ sql: textOf(from, to), writes: writtenBy(tokens.slice(from, to)) });
    from = to + 1;
  }
  return {
    table: foldCase(table ?? ""),
    onInsert: words.some((token) => isWord(token, "INSERT")),
    onDelete: words.some((token) => isWord(token, "DELETE")),
    insteadOf: words.some((token) => isWord(token, "INSTEAD")),
    when: when < 0 ? null : textOf(when + 1, begin),
    head: textOf(named + 1, begin + 1),
    statements,
  };
}

/** INSERT [OR …] INTO table, REPLACE INTO table, UPDATE [OR …] table, DELETE FROM table. */
export function writtenBy(words: readonly Token[]): string | null {
  const verb = ["INSERT", "REPLACE", "UPDATE", "DELETE"].find((word) => isWord(words[0], word));
  if (verb === undefined) return null;
  const before = verb === "DELETE" ? "FROM" : "INTO";
  const at =
    verb === "UPDATE"
      ? isWord(words[1], "OR")
        ? 3
        : 1
      : words.findIndex((token) => isWord(token, before)) + 1;
  const name = nameOf(words[isPunctuation(words[at + 1], ".") ? at + 2 : at]);
  return name === undefined ? null : foldCase(name);
}

/** The folded name of the table that a statement inserts into or updates; null if it does neither. */
export function changedBy(words: readonly Token[]): string | null {
  return isWord(words[0], "DELETE") ? null : writtenBy(words);
}

function nameOf(token: Token | undefined): string | undefined {
  return token?.kind === "name" || token?.kind === "string" ? token.name : undefined;
}
