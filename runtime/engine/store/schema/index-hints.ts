/** Error messages with advice, for expressions in indexes, CHECKs and generated columns that SQLite cannot use there. */
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { listAt, unwrapped } from "../../../../core/sql/token-lists.ts";
import { tableClauses } from "../../../../core/sql/outline-table.ts";
import { callAt } from "../../../../core/sql/outline-expression.ts";

const hints: readonly (readonly [RegExp, string])[] = [
  [
    /^non-deterministic /,
    "an index can only use deterministic expressions; move this one to the query",
  ],
  [
    /^subqueries prohibited /,
    "an index can only use the columns of its own row; store the value in a column of the table and index that column",
  ],
];

/** @param message SQLite's error for an index. */
export function withHint(message: string): string {
  const hint = hints.find(([pattern]) => pattern.test(message));
  return hint === undefined ? message : `${message}: ${hint[1]}`;
}

const timeFunctions = "DATE TIME DATETIME JULIANDAY UNIXEPOCH STRFTIME TIMEDIFF".split(" ");
const timeWords = ["now", "localtime", "utc"];
/** As the first argument, these words mean "now". After a time value, they only set its precision. */
const fractionWords = ["subsec", "subsecond"];

/**
 * The error for an index, CHECK or generated column that reads the current time; null if none does. SQLite would accept
 * it and then reject every row.
 * @param tokens the tokens of CREATE INDEX or CREATE TABLE.
 */
export function asksForTime(kind: "index" | "table", tokens: readonly Token[]): string | null {
  if (kind === "index") {
    const name = timeAsked(tokens);
    return name === null ? null : withHint(`non-deterministic use of ${name}() in an index`);
  }
  for (const clause of tableClauses(tokens, "CHECK", "AS")) {
    const name = timeAsked(clause.body);
    if (name === null) continue;
    return clause.kind === "CHECK"
      ? `non-deterministic use of ${name}() in a CHECK constraint: compare with the current time in a BEFORE INSERT trigger instead`
      : `non-deterministic use of ${name}() in a generated column: use the current time in the query instead`;
  }
  return null;
}

/** The lower-case name of the first function that reads the current time; null if none does. */
function timeAsked(tokens: readonly Token[]): string | null {
  for (let at = 0; at < tokens.length; at++) {
    const name = callAt(tokens, at);
    if (!timeFunctions.includes(name)) continue;
    const inside = listAt(tokens, at + 1)
      .slice(name === "STRFTIME" ? 1 : 0)
      .flatMap(unwrapped);
    const asks = inside.some((token) => isText(token, timeWords));
    if (asks || inside.length === 0 || isText(inside[0], fractionWords)) return name.toLowerCase();
  }
  return null;
}

function isText(token: Token | undefined, words: readonly string[]): boolean {
  return token?.kind === "string" && words.includes(token.name.toLowerCase());
}
