/** Converts SQL statements and rows between a module's forms and those of stores and traces. */
import { nearest } from "../../core/base/nearest.ts";
import { eachPart } from "../../core/sql/sql-text.ts";
import { isReal, type Value } from "../../core/crdt/value.ts";
import { tagValue, type TaggedValue } from "../../core/trace/tagged-value.ts";
import { readArray, ScenarioError, show } from "../scenario/json-reader.ts";
import type { SqlRows } from "../store/store-factory.ts";
import type { Call, SqlParams, SqlRow, SqlValue } from "./api.ts";

export type CheckedStatement = Call["statements"][number];

/** @throws ScenarioError */
export function readStatements(given: unknown, path: string): CheckedStatement[] {
  const list = readArray(given, path);
  if (list.length === 0) throw new ScenarioError(path, "must not be empty");
  return list.map((one, i) => {
    const [sql, params, ...more] = (Array.isArray(one) ? one : [one]) as unknown[];
    if (more.length > 0) {
      throw new ScenarioError(
        `${path}[${i}]`,
        'a statement must be "SQL" or ["SQL", params]; options apply to the entire transaction',
      );
    }
    return readStatement(sql, params, `${path}[${i}]`);
  });
}

/** The parameters are copied, because the history keeps them. @throws ScenarioError */
export function readStatement(sql: unknown, params: unknown, path: string): CheckedStatement {
  if (typeof sql !== "string")
    throw new ScenarioError(path, `SQL must be a string, not ${show(sql)}`);
  if (params === undefined) return { sql };
  if (typeof params !== "object" || params === null) {
    throw new ScenarioError(path, `parameters must be a list or an object, not ${show(params)}`);
  }
  if (!Array.isArray(params)) checkNames(sql, Object.keys(params), path);
  const checked = (value: unknown, name: string): SqlValue => {
    if (typeof value === "boolean") return Number(value);
    if (isValue(value)) return value;
    const what = typeof value === "object" ? show(value) : String(value as number);
    throw new ScenarioError(path, `parameter ${name} is ${what}, which SQLite cannot store`);
  };
  return { sql, params: mapParams(params as SqlParams, checked) };
}

const optionPattern = /^(mustChange|wait|waitTimeoutMs|timeoutMs|minVersion|tag)$/;

/**
 * Refuses unknown parameter names. The store ignores a name that the statement lacks, and so would ignore options
 * passed as parameters by mistake.
 */
function checkNames(sql: string, given: readonly string[], path: string): void {
  const bare = (name: string): string => name.replace(/^[:@$?]/, "");
  const known: string[] = [];
  eachPart(sql, (part) => /^[:@$?]./.test(part) && known.push(part));
  const extra = given.find((name) => !known.some((one) => bare(one) === bare(name)));
  if (extra === undefined) return;
  const near = nearest(extra, known);
  let hint = known.length === 0 ? "it has no named parameters" : `it has ${known.join(", ")}`;
  if (optionPattern.test(extra)) {
    hint = `options come after the parameters, as in (node, sql, [], { ${extra}: … }), or in a test's { sql, params, ${extra}: … }`;
  } else if (near !== null) hint = `did you mean "${near}"?`;
  throw new ScenarioError(path, `the statement has no parameter "${extra}"; ${hint}`);
}

function isValue(value: unknown): value is SqlValue {
  if (typeof value === "number") return !Number.isNaN(value);
  const isBytes = value instanceof Uint8Array;
  return isBytes || value === null || typeof value === "string" || typeof value === "bigint";
}

function mapParams<T>(
  params: SqlParams,
  map: (value: unknown, name: string) => T,
): T[] | Record<string, T> {
  if (Array.isArray(params)) return Array.from(params, (value, i) => map(value, String(i + 1)));
  return Object.fromEntries(Object.entries(params).map(([name, v]) => [name, map(v, name)]));
}

/** Converts a statement to the form of the HTTP API. */
export function storeForm({ sql, params = [] }: CheckedStatement): unknown {
  return [sql, params];
}

export function objectsOf({ columns, rows }: SqlRows): SqlRow[] {
  const plain = (value: Value): SqlValue => (isReal(value) ? value.real : value);
  return rows.map((row) =>
    Object.fromEntries(columns.map((name, i) => [name, plain(row[i] as Value)])),
  );
}

/** Parameters or a row, as traces write them. */
export function tagged(values: SqlParams): TaggedValue[] | Record<string, TaggedValue> {
  return mapParams(values, (value) =>
    tagValue(value === Infinity || value === -Infinity ? { real: value } : (value as Value)),
  );
}
