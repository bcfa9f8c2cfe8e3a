/** Quotes names and strings for SQL, and tests single tokens. */
import { type Token, upperCase } from "./sql-tokens.ts";

export function isWord(token: Token | undefined, word: string): boolean {
  return (
    token?.kind === "name" &&
    token.quote === "" &&
    token.name.length === word.length &&
    upperCase(token.name) === word
  );
}

export function isPunctuation(token: Token | undefined, text: string): boolean {
  return token?.kind === "punctuation" && token.text === text;
}

/** Quotes any name as an SQL identifier. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export function quoteText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}
