/**
 * The parts of a table's definition that can change in place, because they do not affect how rows are stored: CHECK
 * constraints, NOT NULL, the default, foreign keys, and a type with the same affinity.
 */
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import { isGenerated, spellingOf } from "../../../../core/schema/schema-text.ts";
import { type Token, tokenize } from "../../../../core/sql/sql-tokens.ts";
import { defaultClause } from "./expression-defaults.ts";

/** Which parts of a column's definition must not change. */
export interface Kept {
  readonly type: boolean;
  readonly notNull: boolean;
  readonly references: boolean;
}

/**
 * The part of a column's definition that must not change, in a normalised form. The name and the merge policy are
 * compared elsewhere.
 */
export function essenceOf(sql: string, keeps: Kept): string {
  const { text, tokens } = withoutDefault(sql);
  if (isGenerated(text)) return spellingOf(text, tokens.slice(1));
  let at = 1;
  while (at < tokens.length && !constraintWords.some((word) => isWord(tokens[at], word))) at++;
  const kept = tokens.slice(1, keeps.type ? at : 1);
  while (at < tokens.length) {
    const end = checkAt(tokens, at) ?? (keeps.references ? null : referenceAt(tokens, at));
    if (end !== null) at = end;
    else if (!keeps.notNull && isWord(tokens[at], "NOT") && isWord(tokens[at + 1], "NULL")) at += 2;
    else kept.push(tokens[at++] as Token);
  }
  return spellingOf(text, kept);
}

/** A string that is equal for table constraints that are spelled differently but mean the same. */
export function essenceOfConstraint(sql: string): string {
  return spellingOf(sql, wordsOf(sql));
}

/** Whether a table constraint is a CHECK. */
export function isCheck(sql: string): boolean {
  return checkAt(wordsOf(sql), 0) !== null;
}

/** Whether a table constraint is a foreign key, and nothing else. */
export function isForeignKey(sql: string): boolean {
  const tokens = wordsOf(sql);
  if (!isWord(tokens[isWord(tokens[0], "CONSTRAINT") ? 2 : 0], "FOREIGN")) return false;
  const at = tokens.findIndex((token) => isWord(token, "REFERENCES"));
  return referenceAt(tokens, at) === tokens.length;
}

const constraintWords =
  "CONSTRAINT PRIMARY NOT NULL UNIQUE CHECK COLLATE REFERENCES GENERATED AS".split(" ");

/** The index just past the CHECK, named or not, that starts at `from`; null if none starts there. */
function checkAt(tokens: readonly Token[], from: number): number | null {
  let at = isWord(tokens[from], "CONSTRAINT") ? from + 2 : from;
  if (!isWord(tokens[at], "CHECK")) return null;
  let depth = 0;
  for (at++; at < tokens.length; at++) {
    if (isPunctuation(tokens[at], "(")) depth++;
    if (isPunctuation(tokens[at], ")") && --depth === 0) break;
  }
  return at + 1;
}

/** Like `checkAt`, for a REFERENCES clause. */
function referenceAt(tokens: readonly Token[], from: number): number | null {
  let at = isWord(tokens[from], "CONSTRAINT") ? from + 2 : from;
  if (!isWord(tokens[at], "REFERENCES")) return null;
  for (at++; at < tokens.length; at++) {
    const belongs =
      isWord(tokens[at - 1], "SET") ||
      (isWord(tokens[at], "NOT") && isWord(tokens[at + 1], "DEFERRABLE"));
    if (!belongs && constraintWords.some((word) => isWord(tokens[at], word))) break;
  }
  return at;
}

function withoutDefault(sql: string): { readonly text: string; readonly tokens: Token[] } {
  const clause = defaultClause(sql);
  const text = clause === null ? sql : sql.slice(0, clause.from) + sql.slice(clause.to);
  return { text, tokens: wordsOf(text) };
}

function wordsOf(sql: string): Token[] {
  return tokenize(sql).filter(({ kind }) => kind !== "directive");
}
