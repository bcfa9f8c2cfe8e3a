/**
 * Checks assignments to counter columns. Each must either add to the counter or reset it (CR30). `SET n = 25` says neither: the
 * program may have read 20 and added 5, or may want 25 whatever the count was. Concurrent writes merge differently in the two
 * cases, so such an assignment is refused. See docs/internals/decisions/resets.md.
 */
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { columnAt, outlineExpression } from "../../../../core/sql/outline-expression.ts";
import type { WriteOutline } from "../../../../core/sql/outline-write.ts";
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { keywordAt, nameOf, type Tokens, unwrapped } from "../../../../core/sql/token-lists.ts";
import { isExplicitReset, resetFunction } from "./counter-reset.ts";
import { type Assignment, assignmentsIn } from "./upsert-text.ts";

export interface CounterRefusal {
  readonly why: string;
  readonly hint: string;
}

/** Null unless the statement gives a counter of its table a value that is neither an increment nor a reset. */
export function counterRefusal(
  write: WriteOutline | null,
  table: TableSchema,
): CounterRefusal | null {
  if (write === null) return null;
  for (const assignment of assignmentsIn(write)) {
    const column = table.columns.find(({ name }) => foldCase(name) === assignment.column);
    if (column?.policy !== "counter" || isExplicitReset(assignment)) continue;
    if (isIncrement(assignment, rowNameIn(write))) continue;
    const { name } = column;
    return {
      why: `column ${name} of ${table.name} is a counter, and can only be added to or reset`,
      hint: `write ${name} = ${name} + amount or ${name} = ${resetFunction}(value), or leave ${name} out of SET`,
    };
  }
  return null;
}

/** The name by which a statement's expressions refer to the row that it updates. */
export function rowNameIn({ tokens, table, target, hasAlias }: WriteOutline): string {
  return hasAlias ? (nameOf(tokens[tokens.indexOf(target.at(-1) as Token) + 2]) ?? "") : table;
}

/**
 * Whether the value is the column plus or minus any amount, in each branch if it has several.
 * @param row see `rowNameIn`
 */
export function isIncrement({ column, value }: Assignment, row: string): boolean {
  const adds = (part: Tokens = []): boolean => isIncrement({ column, value: part }, row);
  const isSum = (sign: string, left?: Tokens, right?: Tokens): boolean =>
    (sign === "+" && (adds(left) || adds(right))) || (sign === "-" && adds(left));
  if (value.length === 0) return false;
  const { operator, operands } = outlineExpression(value);
  const [first = [], second] = operands;
  switch (operator) {
    case "":
      return isColumn(first, column, row);
    case "+":
    case "-":
      return second === undefined
        ? operator === "+" && adds(first)
        : isSum(operator, first, second);
    // The form in which PostgreSQL's operators are translated: the sign, the type, and the two operands.
    case "PG_ARITH()":
      return isSum(nameOf(first[0]) ?? "", operands[2], operands[3]);
    case "CAST()":
    case "PG_CAST()":
      return adds(first);
    // A counter is never NULL, but Rails and others allow for that.
    case "COALESCE()":
    case "IFNULL()":
      return isColumn(unwrapped(first), column, row) || operands.every(adds);
    case "IIF()":
    case "IF()":
      return operands.every((part, i) => (i % 2 === 0 && i < operands.length - 1) || adds(part));
    case "CASE":
      return operands.every((part) => !isResult(value, part) || adds(part));
    default:
      return false;
  }
}

function isColumn(tokens: Tokens, column: string, row: string): boolean {
  const at = tokens.length - 1;
  if (foldCase(columnAt(tokens, at) ?? "") !== column) return false;
  if (at === 0) return true;
  const isQualified = tokens.every((token, i) => isPunctuation(token, ".") === (i % 2 === 1));
  return isQualified && foldCase(nameOf(tokens[at - 2]) ?? "") === foldCase(row);
}

/** Whether a part of a CASE is one of its results, rather than a condition. */
function isResult(expression: Tokens, part: Tokens): boolean {
  return ["THEN", "ELSE"].includes(keywordAt(expression, expression.indexOf(part[0] as Token) - 1));
}
