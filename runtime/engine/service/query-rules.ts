/** Rules for every query, wherever it runs: which statements are allowed, and how values go in and out. */
import type { Value } from "../../../core/crdt/value.ts";
import type { Parameters, Statement } from "./node-service.ts";
import { checkRead } from "../store/local/local-statement.ts";
import { isWriteVerb } from "../../base/sqlite/text/refused-statements.ts";
import { firstWord } from "../../../core/sql/sql-text.ts";
import { type SqlValue, toSqlExact } from "../../base/sqlite/sql-value.ts";
import { withoutPrefixes } from "./result.ts";

export const notReadonly: Error & { readonly notReadonly?: true } = Object.assign(
  new Error("statement is not readonly"),
  { notReadonly: true as const },
);

/** @throws Error if the statement writes or accesses other files */
export function refuseWrites(sql: string): void {
  if (isWriteVerb(firstWord(sql))) throw notReadonly;
  checkRead(sql);
}

/** Whether the statement is an EXPLAIN, which executes nothing. */
export function isExplaining(sql: string): boolean {
  return firstWord(sql) === "EXPLAIN";
}

/** The approximate size of a value in transit, in bytes. */
export function sizeOf(value: Value): number {
  if (typeof value === "string") return value.length + 8;
  return value instanceof Uint8Array ? value.length + 8 : 8;
}

export function sizeOfRow(row: readonly Value[]): number {
  let bytes = 0;
  for (let i = 0; i < row.length; i++) bytes += sizeOf(row[i] as Value);
  return bytes;
}

/** The approximate size of a value as JSON, where a blob is a list of numbers. */
export function textSizeOf(value: Value): number {
  return sizeOf(value) * (value instanceof Uint8Array ? 4 : 1);
}

/** The approximate size of statements in transit, in bytes. */
export function sizeOfStatements(statements: readonly Statement[]): number {
  let bytes = 0;
  for (const { sql, parameters } of statements) {
    bytes += sql.length;
    const values = Array.isArray(parameters) ? parameters : Object.values(parameters);
    for (const value of values as Value[]) bytes += sizeOf(value);
  }
  return bytes;
}

/** Parameters as better-sqlite3 takes them. */
export function bound(parameters: Parameters): SqlValue[] | Record<string, SqlValue> {
  if (Array.isArray(parameters)) return (parameters as Value[]).map(toSqlExact);
  const named = Object.entries(withoutPrefixes(parameters)).map(
    ([name, value]) => [name, toSqlExact(value as Value)] as const,
  );
  return Object.fromEntries(named);
}
