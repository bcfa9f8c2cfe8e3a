/** The conditions of a table's CHECK constraints, from its CREATE TABLE statement. */
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import { type Token, tokenize, upperCase } from "../../../../core/sql/sql-tokens.ts";

export interface CheckExpression {
  /** The text in the parentheses after CHECK, without comments. */
  readonly sql: string;
  /** Whether evaluating it may raise an error for some values, such as malformed JSON. */
  readonly mayFail: boolean;
}

/** The table's CHECK conditions, in declared order. */
export function checkExpressions(statement: string): CheckExpression[] {
  const tokens = tokenize(statement);
  const checks: CheckExpression[] = [];
  let depth = 0;
  for (let at = 0; at < tokens.length; at++) {
    if (isPunctuation(tokens[at], ")")) depth--;
    if (!isPunctuation(tokens[at], "(")) continue;
    depth++;
    if (depth !== 2 || !isWord(tokens[at - 1], "CHECK")) continue;
    const from = at + 1;
    for (at = from; depth > 1; at++) {
      if (isPunctuation(tokens[at], "(")) depth++;
      if (isPunctuation(tokens[at], ")")) depth--;
    }
    at--;
    const inside = tokens.slice(from, at);
    checks.push({ sql: textOf(statement, inside), mayFail: mayFail(inside) });
  }
  return checks;
}

/** Comments and white space become single spaces; string literals are unchanged. */
function textOf(statement: string, tokens: readonly Token[]): string {
  let text = "";
  let end = tokens[0]?.at ?? 0;
  for (const token of tokens) {
    if (token.at > end || token.kind === "directive") text += " ";
    if (token.kind !== "directive") text += statement.slice(token.at, token.end);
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

/** Whether evaluating this expression may raise an error for some values. */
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
