/** The conditions of a table's CHECK constraints, from its CREATE TABLE statement. */
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import { type Token, upperCase } from "../../../../core/sql/sql-tokens.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { tableClauses } from "../../../../core/sql/outline-table.ts";

export interface CheckExpression {
  /** The text in the parentheses after CHECK, without comments. */
  readonly sql: string;
  /** Whether evaluating it may raise an error for some values, such as malformed JSON. */
  readonly mayFail: boolean;
}

/** The table's CHECK conditions, in declared order. */
export function checkExpressions(statement: string): CheckExpression[] {
  return tableClauses(wordsOf(statement), "CHECK").map(({ body }) => ({
    sql: withoutComments(statement, body),
    mayFail: mayFail(body),
  }));
}

/** Comments and white space become single spaces; string literals are unchanged. */
function withoutComments(statement: string, tokens: readonly Token[]): string {
  let text = "";
  let end = tokens[0]?.at ?? 0;
  for (const token of tokens) {
    if (token.at > end) text += " ";
    text += statement.slice(token.at, token.end);
    end = token.end;
  }
  return text;
}

/** Functions, and keywords that may precede a parenthesis, that never fail whatever their input. */
const harmless = new Set(
  (
    "AND OR NOT IN BETWEEN IS LIKE GLOB ESCAPE CASE WHEN THEN ELSE CAST COLLATE ISNULL NOTNULL " +
    "COALESCE HEX IFNULL IIF INSTR JSON_VALID LENGTH LOWER LTRIM MAX MIN NULLIF OCTET_LENGTH QUOTE ROUND RTRIM " +
    "SIGN SUBSTR SUBSTRING TRIM TYPEOF UNICODE UPPER"
  ).split(" "),
);

export function mayFail(tokens: readonly Token[]): boolean {
  return tokens.some((token, i) => {
    const next = tokens[i + 1];
    // Both `->` and `->>` read JSON.
    if (isPunctuation(token, "-") && isPunctuation(next, ">")) return true;
    // A pattern read from a column may be too long, and ESCAPE needs a single character.
    if (isWord(token, "LIKE") || isWord(token, "GLOB")) return next?.kind !== "string";
    if (isWord(token, "ESCAPE")) return next?.kind !== "string";
    if (token.kind !== "name" || !isPunctuation(next, "(")) return false;
    return token.quote !== "" || !harmless.has(upperCase(token.name));
  });
}
