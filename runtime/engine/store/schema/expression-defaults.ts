/**
 * Handles column defaults that are expressions. SQLite evaluates one for each row inserted without the column, and the result
 * replicates like any other value. Some rows never got a value for the column, such as those from nodes that lacked it. So that all nodes
 * agree, these show the expression's result if it is constant, as for `json_array()`, and otherwise NULL.
 */
import { quoteText } from "../../../../core/sql/quoting.ts";
import Database from "better-sqlite3";
import { normalise } from "../../../../core/crdt/affinity.ts";
import { whyNoDefault, withDefault } from "../../../../core/schema/parse-schema.ts";
import type { ColumnSchema, TableSchema } from "../../../../core/crdt/schema.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { textOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineColumn, withoutName } from "../../../../core/sql/outline-table.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";

interface WorkedOut {
  readonly value: Value;
  readonly isConstant: boolean;
}

/** Cached results by expression, or SQLite's error. */
const known = new Map<string, WorkedOut | Error>();
const maxKnown = 1000;

function evaluate(expression: string): WorkedOut | Error {
  let worked = known.get(expression);
  if (worked !== undefined) return worked;
  const db: Db = new Database(":memory:");
  try {
    worked = {
      value: valueIn(db, `SELECT (${expression}\n)`),
      isConstant: isConstant(db, expression),
    };
  } catch (error) {
    worked = error as Error;
  } finally {
    db.close();
  }
  if (known.size >= maxKnown) known.clear();
  known.set(expression, worked);
  return worked;
}

function valueIn(db: Db, sql: string): Value {
  return fromSqlExact(db.prepare(sql).safeIntegers().pluck().get());
}

/** Relies on SQLite refusing non-deterministic expressions in a generated column. */
function isConstant(db: Db, expression: string): boolean {
  try {
    db.exec(`CREATE TABLE t (a, c AS (${expression}\n)); INSERT INTO t VALUES (1)`);
    valueIn(db, "SELECT c FROM t");
    return true;
  } catch {
    return false;
  }
}

/** The value of `expression` if it is the same for all rows; otherwise undefined. */
export function constantOf(expression: string): Value | undefined {
  const worked = evaluate(expression);
  return worked instanceof Error || !worked.isConstant ? undefined : worked.value;
}

/** Whether the column's default must be evaluated for each row, like CURRENT_TIMESTAMP. */
export function hasVaryingDefault({ defaultExpression }: ColumnSchema): boolean {
  return defaultExpression !== undefined && constantOf(defaultExpression) === undefined;
}

/** The table with each constant default expression replaced by its value. */
export const withConstants = memoizeWeakly((table: TableSchema): TableSchema => {
  if (table.columns.every((column) => column.defaultExpression === undefined)) return table;
  const columns = table.columns.map((column) => {
    const value =
      column.defaultExpression === undefined ? undefined : constantOf(column.defaultExpression);
    return value === undefined || whyNot(table, column, value) !== null
      ? column
      : withDefault(column, value);
  });
  return { ...table, columns };
});

/** Why this column's default would make every insert that omits it fail; null if it is fine. */
export function whyNoExpression(table: TableSchema, column: ColumnSchema): string | null {
  if (column.defaultExpression === undefined) return null;
  const worked = evaluate(column.defaultExpression);
  if (worked instanceof Error) {
    return `column ${column.name} of ${table.name}: ${worked.message}: correct its DEFAULT`;
  }
  return whyNot(table, column, worked.value);
}

function whyNot(table: TableSchema, column: ColumnSchema, value: Value): string | null {
  // In a NOT NULL column, NULL counts as no default.
  return value === null ? null : whyNoDefault(table, column, normalise(value, column.affinity));
}

const isValueWord = /^(NULL|TRUE|FALSE|CURRENT_(DATE|TIME|TIMESTAMP))$/i;

/** A DEFAULT in the definition of a column. */
export interface DefaultClause {
  readonly from: number;
  readonly to: number;
  readonly expression: string;
}

export function defaultClause(definition: string): DefaultClause | null {
  const clause = outlineColumn(wordsOf(definition)).clauses.find(({ kind }) => kind === "DEFAULT");
  const first = clause?.body[0];
  if (clause === undefined || first === undefined) return null;
  // Outside parentheses, SQLite reads a name as a string.
  const isText = first.kind === "name" && (first.quote !== "" || !isValueWord.test(first.name));
  return {
    from: (withoutName(clause)[0] as Token).at,
    to: (clause.body.at(-1) as Token).end,
    expression: isText ? quoteText(first.name) : textOf(definition, clause.body),
  };
}

/** Whether rows stored before the column was added read as NULL. Only a constant default gives them another value. */
export function givesNull(definition: string): boolean {
  const clause = defaultClause(definition);
  return clause === null || (constantOf(clause.expression) ?? null) === null;
}
