/**
 * The operations of local transactions (`Op`), resolved against a table: names checked, values normalised. Both stores
 * resolve them here, so that they refuse the same operations with the same messages.
 */
import { ownValue } from "../base/own-value.ts";
import { assert } from "../base/assert.ts";
import { filledArray } from "../base/arrays.ts";
import { normalise } from "./affinity.ts";
import { encodeKeyText, normaliseKey } from "./key.ts";
import type { ColumnSchema } from "./schema.ts";
import { isCount } from "./policies.ts";
import { whyNotStored } from "./store-class.ts";
import type { TableRules } from "./table-rules.ts";
import { isInt64, type Value } from "./value.ts";

/** A local operation that cannot be carried out: the transaction fails and changes nothing. */
export class OpError extends Error {
  override name = "OpError";
  /** SQLite's result code (sqlite.org/rescode.html). */
  readonly code: string;
  /** What to write instead. */
  readonly hint: string | null;

  constructor(code: string, message: string, hint: string | null = null) {
    super(message);
    this.code = code;
    this.hint = hint;
  }
}

type Columns = Readonly<Record<string, Value>>;

export interface OpKey {
  readonly key: readonly Value[];
  readonly keyText: string;
}

/** The key of an inserted row, which must include every key column. @throws OpError */
export function keyInRow(rules: TableRules, row: Columns): OpKey {
  const { keyColumns } = rules;
  const key = filledArray<Value>(keyColumns.length, null);
  for (let i = 0; i < keyColumns.length; i++) {
    const column = keyColumns[i] as ColumnSchema;
    const value = ownValue(row, column.name);
    if (value === undefined) throw notNull(rules, column);
    key[i] = keyValue(rules, column, value);
  }
  return { key, keyText: encodeKeyText(key) };
}

/**
 * The key object of an update or delete: exactly the key columns.
 * @returns null for a key that no row can have (NULL, or of a class that the column never holds).
 * @throws OpError
 */
export function keyForLookup(rules: TableRules, columns: Columns): OpKey | null {
  for (const name of Object.keys(columns)) {
    if (rules.keyColumns.some((column) => column.name === name)) continue;
    const why = `column ${name} is not part of the primary key of ${rules.name}`;
    throw new OpError("SQLITE_ERROR", why);
  }
  for (const { name } of rules.keyColumns) {
    if (columns[name] !== undefined) continue;
    throw new OpError("SQLITE_ERROR", `key column ${name} of ${rules.name} is missing`);
  }
  for (let i = 0; i < rules.keyColumns.length; i++) {
    const column = rules.keyColumns[i] as ColumnSchema;
    if (!canHold(rules, column, columns[column.name] as Value)) return null;
  }
  return keyInRow(rules, columns);
}

function canHold(rules: TableRules, column: ColumnSchema, given: Value): boolean {
  if (typeof given === "bigint" && !isInt64(given)) return true;
  const value = normaliseKey(given, column.affinity);
  return value !== null && whyNotStored(rules.schema, column, value) === null;
}

function keyValue(rules: TableRules, column: ColumnSchema, given: Value): Value {
  const value = normalised(rules, column, given, normaliseKey);
  if (value === null) throw notNull(rules, column);
  return value;
}

/** Checks that each name is a column of the table. @throws OpError */
export function checkNames(rules: TableRules, columns: Columns): void {
  for (const name of Object.keys(columns)) {
    if (rules.schema.columns.some((column) => column.name === name)) continue;
    throw new OpError("SQLITE_ERROR", `table ${rules.name} has no column named ${name}`);
  }
}

/** Data column `i` as a local write stores it. @throws OpError */
export function dataValue(rules: TableRules, i: number, given: Value): Value {
  const column = rules.dataColumns[i] as ColumnSchema;
  const value = normalised(rules, column, given, normalise);
  if (value === null && column.notNull) throw notNull(rules, column);
  return value;
}

/** Rejects a non-integer value for a counter column. @throws OpError */
export function checkCount(rules: TableRules, column: ColumnSchema, value: Value): void {
  if (column.policy !== "counter" || isCount(value)) return;
  throw new OpError(
    "SQLITE_MISMATCH",
    `column ${column.name} of ${rules.name} is a counter and requires an integer, not ${described(value)}`,
    "write an integer, such as CAST(round(…) AS INTEGER)",
  );
}

function described(value: Value): string {
  if (value === null) return "NULL";
  if (value instanceof Uint8Array) return "a blob";
  if (typeof value === "string") return value === "" ? "an empty string" : "a string";
  return `the number ${typeof value === "object" ? value.real : value}`;
}

/**
 * The data columns of an inserted row: the given value, else the default. Default expressions are not evaluated here.
 * @throws OpError
 */
export function insertedValues(rules: TableRules, row: Columns): Value[] {
  const values = rules.defaults.slice();
  for (let i = 0; i < values.length; i++) {
    const column = rules.dataColumns[i] as ColumnSchema;
    const given = ownValue(row, column.name);
    if (given !== undefined) values[i] = dataValue(rules, i, given);
    else if (column.defaultExpression !== undefined) continue;
    else if (column.notNull && !column.hasDefault) throw notNull(rules, column);
  }
  return values;
}

function normalised(
  rules: TableRules,
  column: ColumnSchema,
  given: Value,
  by: typeof normalise,
): Value {
  let value: Value;
  try {
    value = by(given, column.affinity);
  } catch (error) {
    assert(error instanceof RangeError, "only an integer outside 64 bits is refused");
    throw mismatch(`column ${column.name} of ${rules.name}: ${error.message}`);
  }
  if (value !== null) checkCount(rules, column, value);
  const why = value === null ? null : whyNotStored(rules.schema, column, value);
  if (why !== null) throw mismatch(why);
  return value;
}

function notNull(rules: TableRules, column: ColumnSchema): OpError {
  const what = `NOT NULL constraint failed: ${rules.name}.${column.name}`;
  return new OpError("SQLITE_CONSTRAINT_NOTNULL", what);
}

function mismatch(why: string): OpError {
  return new OpError("SQLITE_MISMATCH", why);
}
