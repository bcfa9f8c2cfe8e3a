/** Reads from an INSERT's tokens what it does with a row whose key or unique values are already taken. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";

/** What the OR clause says to do with a row that breaks a constraint. */
export type OnConflict = "abort" | "ignore" | "replace";

export interface InsertConflict {
  readonly or: OnConflict;
  /** Whether it has an ON CONFLICT … DO clause. */
  readonly upserts: boolean;
  /** Whether a row that breaks any constraint is skipped. */
  readonly ignores: boolean;
  /** The folded column names in ON CONFLICT (…) DO NOTHING; empty if there is no such clause. */
  readonly ignoresFor: readonly string[];
}

/** @param at index of the INSERT or REPLACE. */
export function insertConflict(tokens: readonly Token[], at: number): InsertConflict {
  const or = isWord(tokens[at], "REPLACE") ? "replace" : conflictAt(tokens, at + 1);
  const on = tokens.findIndex((token, i) => i > at && isUpsert(tokens, i, token));
  if (on < 0) return { or, upserts: false, ignores: or === "ignore", ignoresFor: [] };
  const target = isPunctuation(tokens[on + 2], "(") ? namesIn(tokens, on + 3) : [];
  const behind = target.length === 0 ? on + 2 : on + 3 + 2 * target.length;
  const doesNothing = isWord(tokens[behind], "DO") && isWord(tokens[behind + 1], "NOTHING");
  const ignores = doesNothing && target.length === 0;
  return { or, upserts: true, ignores, ignoresFor: doesNothing ? target : [] };
}

/** @param at index of the OR, if there is one. */
export function conflictAt(tokens: readonly Token[], at: number): OnConflict {
  if (!isWord(tokens[at], "OR")) return "abort";
  if (isWord(tokens[at + 1], "IGNORE")) return "ignore";
  return isWord(tokens[at + 1], "REPLACE") ? "replace" : "abort";
}

/** The comma-separated column names up to the closing parenthesis. */
function namesIn(tokens: readonly Token[], from: number): string[] {
  const names: string[] = [];
  for (let at = from; ; at += 2) {
    const token = tokens[at];
    if (token?.kind !== "name") return [];
    names.push(foldCase(token.name));
    if (!isPunctuation(tokens[at + 1], ",")) return names;
  }
}

/** Distinguishes ON CONFLICT from a join ON a column named `conflict`. */
function isUpsert(tokens: readonly Token[], i: number, token: Token): boolean {
  const next = tokens[i + 2];
  if (!isWord(token, "ON") || !isWord(tokens[i + 1], "CONFLICT")) return false;
  return isWord(next, "DO") || isPunctuation(next, "(");
}
