/** Parses CREATE statements into outlines (shallow syntax trees). The functions take a statement's tokens, from `wordsOf`. */
import {
  findClause,
  findOuter,
  keywordAt,
  listAt,
  nameOf,
  splitAt,
  stepOver,
  type Tokens,
  unwrapped,
} from "./token-lists.ts";
import { isPunctuation, isWord } from "./quoting.ts";
import type { Token } from "./sql-tokens.ts";
import { endsOperand } from "./outline-expression.ts";

export interface CreateOutline {
  /** TABLE, INDEX, VIEW or TRIGGER, if the statement is valid. */
  readonly kind: string;
  /** TEMP, TEMPORARY, UNIQUE, VIRTUAL or "". */
  readonly modifier: string;
  /** The index of the object's name, or of its schema's. */
  readonly nameAt: number;
  readonly afterName: number;
}

export function outlineCreate(tokens: Tokens): CreateOutline {
  const second = keywordAt(tokens, 1);
  const modifier = ["TEMP", "TEMPORARY", "UNIQUE", "VIRTUAL"].includes(second) ? second : "";
  const kindAt = modifier === "" ? 1 : 2;
  const nameAt = kindAt + (keywordAt(tokens, kindAt + 1) === "IF" ? 4 : 1);
  return {
    kind: keywordAt(tokens, kindAt),
    modifier,
    nameAt,
    afterName: afterQualified(tokens, nameAt),
  };
}

/** The index after `name` or `schema.name`. */
export function afterQualified(tokens: Tokens, at: number): number {
  return at + (isPunctuation(tokens[at + 1], ".") ? 3 : 1);
}

/** An item of an index, a key, a conflict target or ORDER BY. */
export interface SortedTerm {
  /** Without ASC or DESC. */
  readonly value: Tokens;
  readonly isDescending: boolean;
  /** Null if it is more than a column and its collation. */
  readonly column: string | null;
}

export function sortedTerm(term: Tokens): SortedTerm {
  const last = term.length - 1;
  // A column may be named `desc`.
  const word = endsOperand(term, last - 1) ? keywordAt(term, last) : "";
  const value = word === "ASC" || word === "DESC" ? term.slice(0, last) : term;
  const collated = unwrapped(value);
  const bare = isWord(collated.at(-2), "COLLATE") ? unwrapped(collated.slice(0, -2)) : collated;
  return {
    value,
    isDescending: word === "DESC",
    column: bare.length === 1 ? nameOf(bare[0]) : null,
  };
}

export interface IndexOutline {
  readonly table: Token | undefined;
  readonly terms: readonly SortedTerm[];
  /** Empty unless the index is partial. */
  readonly where: Tokens;
}

export function outlineIndex(tokens: Tokens): IndexOutline {
  const on = outlineCreate(tokens).afterName;
  return {
    table: tokens[on + 1],
    terms: listAt(tokens, on + 2).map(sortedTerm),
    where: tokens.slice(stepOver(tokens, on + 2) + 1),
  };
}

export interface TriggerOutline {
  readonly timing: "BEFORE" | "AFTER" | "INSTEAD";
  /** INSERT, UPDATE or DELETE. */
  readonly event: string;
  /** The name of the table or view. */
  readonly table: string;
  /** The tokens of that name, with its schema if that is given. */
  readonly target: Tokens;
  /** All that follows the trigger's name, up to and including BEGIN. */
  readonly head: Tokens;
  /** The condition; empty if there is none. */
  readonly when: Tokens;
  /** Without their semicolons. Empty only if the trigger is malformed. */
  readonly statements: readonly Tokens[];
}

export function outlineTrigger(tokens: Tokens): TriggerOutline {
  const { afterName } = outlineCreate(tokens);
  const timing = keywordAt(tokens, afterName);
  const event = findClause(tokens, afterName, "INSERT", "UPDATE", "DELETE");
  const on = findClause(tokens, event, "ON");
  const afterTable = afterQualified(tokens, on + 1);
  const when = afterTable + (isWord(tokens[afterTable], "FOR") ? 3 : 0);
  const begin = findOuter(
    tokens,
    when,
    (at) => keywordAt(tokens, at) === "BEGIN" && (at === when || endsOperand(tokens, at - 1)),
  );
  return {
    timing: timing === "AFTER" || timing === "INSTEAD" ? timing : "BEFORE",
    event: keywordAt(tokens, event),
    table: nameOf(tokens[afterTable - 1]) ?? "",
    target: tokens.slice(on + 1, afterTable),
    head: tokens.slice(afterName, begin + 1),
    when: tokens.slice(when + 1, begin),
    statements: splitAt(tokens.slice(begin + 1, -1), ";"),
  };
}
