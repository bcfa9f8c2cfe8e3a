/** Parses an SQL expression (sqlite.org/lang_expr.html) just enough to find its outermost operator and the columns that it reads. */
import {
  findClause,
  insideOf,
  isQuery,
  keywordAt,
  splitAt,
  stepOver,
  type Tokens,
  unwrapped,
} from "./token-lists.ts";
import { isPunctuation, isWord } from "./quoting.ts";
import { upperCase } from "./sql-tokens.ts";

const beforeOperand = new Set(
  "AND OR NOT IS IN BETWEEN ESCAPE COLLATE FROM CASE WHEN THEN ELSE".split(" "),
);
/** These operators may also be names. */
const matchers = new Set(["LIKE", "GLOB", "REGEXP", "MATCH"]);

/** Whether an expression may end with the token at `at`. If not, the next word is a name, whatever it looks like. */
export function endsOperand(tokens: Tokens, at: number): boolean {
  const token = tokens[at];
  if (token === undefined) return false;
  if (token.kind === "punctuation") return token.text === ")" || token.text === "?";
  const word = keywordAt(tokens, at);
  if (!matchers.has(word)) return !beforeOperand.has(word);
  return !endsOperand(tokens, at - (isWord(tokens[at - 1], "NOT") ? 2 : 1));
}

/** The name at `at` if it may be a column: not that of a function, table, variable, type or collation. */
export function columnAt(tokens: Tokens, at: number): string | null {
  const token = tokens[at];
  if (token?.kind !== "name") return null;
  if (["(", "."].some((sign) => isPunctuation(tokens[at + 1], sign))) return null;
  if ([":", "@", "$"].some((sign) => isPunctuation(tokens[at - 1], sign))) return null;
  if (["AS", "COLLATE"].includes(keywordAt(tokens, at - 1))) return null;
  const word = keywordAt(tokens, at);
  if (matchers.has(word)) return endsOperand(tokens, at) ? token.name : null;
  const followsOperand = ["END", "ASC", "DESC"].includes(word) && endsOperand(tokens, at - 1);
  return followsOperand || reserved.has(word) ? null : token.name;
}

const reserved = new Set([...beforeOperand, "AS", "NULL", "DISTINCT", "SELECT", "WHERE"]);

export function columnsIn(tokens: Tokens): string[] {
  return tokens.flatMap((_, at) => columnAt(tokens, at) ?? []);
}

/** The name in capitals of the function that is called at `at`, in quotes or not; "" if none is. */
export function callAt(tokens: Tokens, at: number): string {
  const token = tokens[at];
  return token?.kind === "name" && isPunctuation(tokens[at + 1], "(") ? upperCase(token.name) : "";
}

export interface ExpressionOutline {
  /**
   * In one spelling, such as `<>`, `IS NOT` or `NOT BETWEEN`. A call is `NAME()`, a row `,` and a subquery `SELECT`.
   * It is "" for a column, a constant or a variable.
   */
  readonly operator: string;
  /** For CASE, all of its parts. For a subquery, and for "", the one operand is the expression without parentheses. */
  readonly operands: readonly Tokens[];
}

/** The operators between operands, those that bind least first. */
const levels = [
  ["OR"],
  ["AND"],
  [
    "=",
    "<>",
    "IS",
    "IS NOT",
    ...["IN", "BETWEEN", ...matchers].flatMap((one) => [one, `NOT ${one}`]),
  ],
  ["<", "<=", ">", ">="],
  ["&", "|", "<<", ">>"],
  ["+", "-"],
  ["*", "/", "%"],
  ["||", "->", "->>"],
  ["COLLATE"],
];
const levelOf = new Map(levels.flatMap((all, level) => all.map((one) => [one, level] as const)));
const synonyms = new Map([
  ["==", "="],
  ["!=", "<>"],
  ["IS DISTINCT FROM", "IS NOT"],
  ["IS NOT DISTINCT FROM", "IS"],
]);
/** The length in tokens of the longest operator, IS NOT DISTINCT FROM. */
const maxOperatorLength = 4;

interface Operator {
  readonly operator: string;
  readonly level: number;
  readonly from: number;
  readonly to: number;
}

export function outlineExpression(expression: Tokens): ExpressionOutline {
  const tokens = unwrapped(expression);
  if (isQuery(tokens)) return { operator: "SELECT", operands: [tokens] };
  const row = splitAt(tokens, ",");
  if (row.length > 1) return { operator: ",", operands: row };
  const first = tokens[0]?.kind === "punctuation" ? tokens[0].text : keywordAt(tokens, 0);
  const weakest = weakestOperator(tokens);
  if (weakest !== null && (first !== "NOT" || ["AND", "OR"].includes(weakest.operator))) {
    const { operator, from, to } = weakest;
    const right = tokens.slice(to);
    const others = operator.endsWith("BETWEEN") ? splitAt(right, "AND") : [right];
    return { operator, operands: [tokens.slice(0, from), ...others] };
  }
  if (["NOT", "-", "+", "~"].includes(first))
    return { operator: first, operands: [tokens.slice(1)] };
  if (first === "CASE") return { operator: first, operands: caseAt(tokens, 0).parts };
  const call = callAt(tokens, 0);
  if (call === "" || stepOver(tokens, 1) < tokens.length)
    return { operator: "", operands: [tokens] };
  const inside = insideOf(tokens, 1);
  if (isQuery(inside)) return { operator: `${call}()`, operands: [inside] };
  return {
    operator: `${call}()`,
    operands: splitAt(inside.slice(0, findClause(inside, 0, "AS")), ","),
  };
}

/** The operator that is applied last. */
function weakestOperator(tokens: Tokens): Operator | null {
  let weakest: Operator | null = null;
  let openRanges = 0;
  for (let at = 0; at < tokens.length; ) {
    const found = endsOperand(tokens, at - 1) ? operatorAt(tokens, at) : null;
    at = found?.to ?? stepOverCase(tokens, at);
    if (found === null) continue;
    if (found.operator.endsWith("BETWEEN")) openRanges++;
    if (found.operator === "AND" && openRanges > 0) openRanges--;
    else if (weakest === null || found.level <= weakest.level) weakest = found;
  }
  return weakest;
}

/** The longest operator that begins at `from`. Each character of `<=` is a token. */
function operatorAt(tokens: Tokens, from: number): Operator | null {
  let found: Operator | null = null;
  let text = "";
  for (const [i, token] of tokens.slice(from, from + maxOperatorLength).entries()) {
    text += token.kind === "punctuation" ? token.text : ` ${keywordAt(tokens, from + i) || "?"}`;
    const operator = synonyms.get(text.trimStart()) ?? text.trimStart();
    const level = levelOf.get(operator);
    if (level !== undefined) found = { operator, level, from, to: from + i + 1 };
  }
  return found;
}

function stepOverCase(tokens: Tokens, at: number): number {
  return keywordAt(tokens, at) === "CASE" ? caseAt(tokens, at).end : stepOver(tokens, at);
}

/** The expressions of the CASE at `start`, and the index after its END. */
function caseAt(tokens: Tokens, start: number): { parts: Tokens[]; end: number } {
  const parts: Tokens[] = [];
  let from = start + 1;
  for (let at = from; at < tokens.length; at = stepOverCase(tokens, at)) {
    const word = keywordAt(tokens, at);
    const ends = word === "END" && endsOperand(tokens, at - 1);
    if (!ends && !["WHEN", "THEN", "ELSE"].includes(word)) continue;
    if (at > from) parts.push(tokens.slice(from, at));
    from = at + 1;
    if (ends) break;
  }
  return { parts, end: from };
}
