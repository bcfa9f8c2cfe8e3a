/**
 * Defaults that are expressions. SQLite evaluates one for each row inserted without the column, and the result
 * replicates like any other value. Some rows never got a value for the column, such as rows older than it. So that all
 * nodes agree, these show the expression's result if it is constant, as for `json_array()`, and otherwise NULL.
 */
import { isPunctuation, isWord, quoteText } from "../../../../core/sql/quoting.ts";
import Database from "better-sqlite3";
import { normalise } from "../../../../core/crdt/affinity.ts";
import { whyNoDefault, withDefault } from "../../../../core/schema/parse-schema.ts";
import type { ColumnSchema, TableSchema } from "../../../../core/crdt/schema.ts";
import { type Token, tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";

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

/** The table with each constant default expression replaced by its value. */
export function withConstants(table: TableSchema): TableSchema {
  if (table.columns.every((column) => column.defaultExpression === undefined)) return table;
  const columns = table.columns.map((column) => {
    const value =
      column.defaultExpression === undefined ? undefined : constantOf(column.defaultExpression);
    return value === undefined || whyNot(table, column, value) !== null
      ? column
      : withDefault(column, value);
  });
  return { ...table, columns };
}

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
  const tokens = tokenize(definition).filter(({ kind }) => kind !== "directive");
  let depth = 0;
  for (let at = 1; at < tokens.length; at++) {
    if (isPunctuation(tokens[at], "(")) depth++;
    if (isPunctuation(tokens[at], ")")) depth--;
    // The DEFAULT in ON DELETE SET DEFAULT is not a default clause.
    if (depth > 0 || !isWord(tokens[at], "DEFAULT") || isWord(tokens[at - 1], "SET")) continue;
    const last = tokens[endOfDefault(tokens, at + 1)];
    if (last === undefined) return null;
    const [{ at: from }, first] = [tokens[at] as Token, tokens[at + 1] as Token];
    // Outside parentheses, SQLite reads a name as a string.
    const isText = first.kind === "name" && (first.quote !== "" || !isValueWord.test(first.name));
    const expression = isText ? quoteText(first.name) : definition.slice(first.at, last.end);
    return { from, to: last.end, expression };
  }
  return null;
}

/** Whether rows stored before the column was added read as NULL. Only a constant default gives them another value. */
export function givesNull(definition: string): boolean {
  const clause = defaultClause(definition);
  return clause === null || (constantOf(clause.expression) ?? null) === null;
}

/** Index of the default's last token: a value, possibly signed, or a closing parenthesis. */
function endOfDefault(tokens: readonly Token[], from: number): number {
  let at = from;
  if (isPunctuation(tokens[at], "-") || isPunctuation(tokens[at], "+")) at++;
  if (!isPunctuation(tokens[at], "(")) return at;
  for (let depth = 0; at < tokens.length; at++) {
    if (isPunctuation(tokens[at], "(")) depth++;
    if (isPunctuation(tokens[at], ")") && --depth === 0) break;
  }
  return at;
}
