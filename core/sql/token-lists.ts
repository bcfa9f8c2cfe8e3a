/**
 * Helpers with which the SQL parsers navigate a list of tokens. This is the one place that pairs parentheses, and that tells a
 * keyword from a name or a variable which is spelled like one. Nothing here fails: SQLite reports what is malformed.
 */
import { isPunctuation } from "./quoting.ts";
import { eachToken, type Token, tokenize, upperCase } from "./sql-tokens.ts";

/** A part of a statement. Each token has its position in the text. */
export type Tokens = readonly Token[];

/** The tokens that SQLite sees: all but the `patina:` comments. @throws SchemaError */
export function wordsOf(sql: string): Token[] {
  return tokenize(sql).filter(({ kind }) => kind !== "directive");
}

/** Like `wordsOf`, but all parentheses are empty. So the values of a large statement take no memory. @throws SchemaError */
export function outerWordsOf(sql: string): Token[] {
  const tokens: Token[] = [];
  let depth = 0;
  eachToken(sql, (token) => {
    if (isPunctuation(token, ")")) depth--;
    if (depth === 0 && token.kind !== "directive") tokens.push(token);
    if (isPunctuation(token, "(")) depth++;
  });
  return tokens;
}

/** The text from the first token to the last. @param base the position at which `sql` begins */
export function textOf(sql: string, tokens: Tokens, base = 0): string {
  const first = tokens[0];
  return first === undefined ? "" : sql.slice(first.at - base, (tokens.at(-1) as Token).end - base);
}

/** The name that a token spells, without its quotes. SQLite accepts a string where it expects a name. */
export function nameOf(token: Token | undefined): string | null {
  return token?.kind === "name" || token?.kind === "string" ? token.name : null;
}

/** The word at `at` in capitals; "" if it cannot be a keyword, as in `"begin"`, `NEW.begin` and `:begin`. */
export function keywordAt(tokens: Tokens, at: number): string {
  const token = tokens[at];
  if (token?.kind !== "name" || token.quote !== "") return "";
  const before = tokens[at - 1];
  if (before?.kind === "punctuation" && ".:@$#".includes(before.text)) return "";
  return upperCase(token.name);
}

/** The index of the parenthesis that closes the one at `open`; the length of the list if none does. */
export function closingOf(tokens: Tokens, open: number): number {
  let depth = 0;
  for (let at = open; at < tokens.length; at++) {
    const token = tokens[at] as Token;
    if (token.kind !== "punctuation") continue;
    if (token.text === "(") depth++;
    else if (token.text === ")" && --depth === 0) return at;
  }
  return tokens.length;
}

export interface Parentheses {
  readonly open: number;
  /** The length of the list if they never close. */
  readonly close: number;
}

/** For each token, the innermost parentheses around it. Takes one pass, however deep they nest. */
export function enclosingParentheses(tokens: Tokens): (Parentheses | undefined)[] {
  const pairs: { open: number; close: number }[] = [];
  return tokens.map((token, at) => {
    const closed = isPunctuation(token, ")") ? pairs.pop() : undefined;
    if (closed !== undefined) closed.close = at;
    const around = pairs.at(-1);
    if (isPunctuation(token, "(")) pairs.push({ open: at, close: tokens.length });
    return around;
  });
}

/** The index after the token at `at`, or after the parentheses that it opens. */
export function stepOver(tokens: Tokens, at: number): number {
  return (isPunctuation(tokens[at], "(") ? closingOf(tokens, at) : at) + 1;
}

/** What is between the parentheses that open at `open`; empty if none do. */
export function insideOf(tokens: Tokens, open: number): Tokens {
  return isPunctuation(tokens[open], "(") ? tokens.slice(open + 1, closingOf(tokens, open)) : [];
}

/** The first index outside parentheses that passes the test; the length of the list if none does. */
export function findOuter(tokens: Tokens, from: number, test: (at: number) => boolean): number {
  for (let at = from; at < tokens.length; at = stepOver(tokens, at)) if (test(at)) return at;
  return tokens.length;
}

/** Like `findOuter`, for a reserved word that begins a clause. The FROM of IS DISTINCT FROM begins none. */
export function findClause(tokens: Tokens, from: number, ...words: string[]): number {
  return findOuter(
    tokens,
    from,
    (at) => words.includes(keywordAt(tokens, at)) && keywordAt(tokens, at - 1) !== "DISTINCT",
  );
}

/** Splits at a sign or keyword outside parentheses. Empty items are left out. */
export function splitAt(tokens: Tokens, separator: "," | ";" | "AND"): Tokens[] {
  const separates = (at: number): boolean =>
    separator === "AND"
      ? keywordAt(tokens, at) === separator
      : isPunctuation(tokens[at], separator);
  const items: Tokens[] = [];
  for (let from = 0; from < tokens.length; ) {
    const to = findOuter(tokens, from, separates);
    if (to > from) items.push(tokens.slice(from, to));
    from = to + 1;
  }
  return items;
}

/** The items of the list whose parenthesis is at `open`. */
export function listAt(tokens: Tokens, open: number): Tokens[] {
  return splitAt(insideOf(tokens, open), ",");
}

/** Strips any parentheses that enclose all of the tokens. */
export function unwrapped(tokens: Tokens): Tokens {
  let inner = tokens;
  while (isPunctuation(inner[0], "(") && closingOf(inner, 0) === inner.length - 1)
    inner = inner.slice(1, -1);
  return inner;
}

export function isQuery(tokens: Tokens): boolean {
  return ["SELECT", "VALUES", "WITH"].includes(keywordAt(tokens, 0));
}
