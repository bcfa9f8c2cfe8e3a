/**
 * `SET n = counter_reset(100)` resets a counter (CR30). The function only returns its argument: the store finds the
 * call in the statement. So it must be the whole value of an assignment, and is refused where it would mean nothing.
 */
import { type Assignment, assignmentsIn } from "./upsert-text.ts";
import { writtenBy } from "./trigger-text.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { keywordAt, type Tokens } from "../../../../core/sql/token-lists.ts";
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import type { WriteOutline } from "../../../../core/sql/outline-write.ts";
import { callAt, outlineExpression } from "../../../../core/sql/outline-expression.ts";

export const resetFunction = "counter_reset";
const called = resetFunction.toUpperCase();

export const misplacedReset = `${resetFunction}() must be the whole value that SET gives a counter, as in SET n = ${resetFunction}(0); put any condition in WHERE`;

/** A quick test, so that statements which do not mention the function need not be parsed. */
const mentioned = new RegExp(resetFunction, "i");
export const mayCallReset = (sql: string): boolean => mentioned.test(sql);

export function isExplicitReset({ value }: Assignment): boolean {
  return (
    value.some((_, at) => callAt(value, at) === called) &&
    outlineExpression(value).operator === `${called}()`
  );
}

/**
 * Whether every call of `counter_reset` is the whole value that an assignment gives a counter.
 * @param tokens a statement, or a CREATE
 * @param writes the statements in it
 */
export function areResetsInPlace(
  tokens: Tokens,
  writes: readonly (WriteOutline | null)[],
  tables: readonly TableSchema[],
): boolean {
  const isCounter = (table: string | null, column: string): boolean =>
    tables
      .flatMap(({ name, columns }) => (foldCase(name) === table ? columns : []))
      .some(({ name, policy }) => policy === "counter" && foldCase(name) === column);
  const placed = writes.flatMap((write) =>
    [...Map.groupBy(assignmentsIn(write), ({ column }) => column)].flatMap(([column, all]) =>
      // All assignments to the column must be resets, because the store is not told which DO UPDATE has changed a row.
      all.every(isExplicitReset) && isCounter(writtenBy(write), column) ? all : [],
    ),
  );
  const calls = tokens.filter(
    (_, at) => callAt(tokens, at) === called && !namesRelation(tokens, at),
  );
  return calls.length === placed.length;
}

/** A table may have the function's name, and be followed by a list of columns. */
function namesRelation(tokens: Tokens, at: number): boolean {
  return (
    isPunctuation(tokens[at - 1], ".") ||
    ["INTO", "TABLE", "REFERENCES", "VIEW", "EXISTS", "WITH"].includes(keywordAt(tokens, at - 1))
  );
}
