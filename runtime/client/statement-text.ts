/** Encodes statements as JSON, from every form that the API accepts. Any other form is rejected before it is sent. */
import { variablesAsLists } from "../../core/sql/sql-text.ts";
import { statementForms } from "./wire/statement-forms.ts";
import { PatinaError } from "./connection.ts";
import { type Parameter, parameterText } from "./parameter-text.ts";

type List = readonly Parameter[];
type Named = Readonly<Record<string, Parameter>>;

/** Positional parameters, or named ones including their prefix: `{ ":name": value }`. */
export type Parameters = List | Named;

/** A SQL statement, alone or with its parameters. */
export type Sql =
  | string
  | readonly [sql: string, parameters: List | Named]
  | { readonly query: string; readonly params?: List | null }
  | { readonly query: string; readonly named_params?: Named | null };

/** Normalizes the two call forms, `(statement, options)` and `(sql, parameters, options)`. */
export function requestOf<Options extends object>(
  statement: Sql,
  second: Parameters | Options | null | undefined,
  third: Options | undefined,
): { readonly statement: Sql; readonly options: Options | Record<string, never> } {
  if (third === undefined && !isParameters(second) && !lacksPrefix(statement, second)) {
    return { statement, options: (second as Options | null | undefined) ?? {} };
  }
  if (second === undefined || second === null) return { statement, options: third ?? {} };
  return { statement: [statement as string, second as Parameters], options: third ?? {} };
}

/** Distinguishes parameters from options: no option name starts with `:`, `@`, `$` or `?`. */
function isParameters(given: object | null | undefined): given is Parameters {
  return Array.isArray(given) || Object.keys(given ?? {}).some((name) => /^[:@$?]/.test(name));
}

/**
 * Detects `{ name: … }` given for `:name`. Sent as parameters, it gets a clear error from the node; taken as options,
 * it would be ignored.
 */
function lacksPrefix(statement: Sql, given: object | null | undefined): boolean {
  if (typeof statement !== "string") return false;
  const names = Object.keys(given ?? {}).filter((name) => /^\w+$/.test(name));
  return names.some((name) => new RegExp(`(?:^|[^\\w'])[:@$]${name}\\b`).test(statement));
}

/** @throws PatinaError `bad_shape` */
export function statementsText(statements: readonly Sql[]): string {
  if (!Array.isArray(statements)) throw badShape("a transaction must be a list of statements");
  return `[${(statements as readonly Sql[]).map(statementText).join(",")}]`;
}

/** @throws PatinaError `bad_shape` */
export function statementText(statement: Sql): string {
  if (typeof statement === "string") return JSON.stringify(statement);
  const [sql, parameters] = partsOf(statement);
  if (typeof sql !== "string" || typeof parameters !== "object" || parameters === null) {
    throw badShape(statementForms);
  }
  // For a bulk insert, one call takes a fifth of the time of one for each value.
  if (Array.isArray(parameters) && arePlain(parameters)) return JSON.stringify([sql, parameters]);
  refuseArrayAsList(sql, parameters as List | Named);
  const [query, values] = [JSON.stringify(sql), parametersText(parameters as List | Named)];
  if (!Object.values(parameters).some(isBytes)) return `[${query},${values}]`;
  // Otherwise the node would take the bytes for a JSON array where it expects text.
  const name = Array.isArray(parameters) ? "params" : "named_params";
  return `{"query":${query},"${name}":${values},"lists":"blob"}`;
}

/** Whether `JSON.stringify` writes each value as `parameterText` does. Unlike `every`, the loop visits the holes of a list. */
function arePlain(list: readonly unknown[]): boolean {
  for (const value of list) {
    if (typeof value === "string" || value === null) continue;
    if (typeof value !== "number" || !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) return false;
  }
  return true;
}

function isBytes(value: unknown): boolean {
  return value instanceof ArrayBuffer || ArrayBuffer.isView(value);
}

/** An array is sent as one JSON text, so `IN (?)` would match none of its elements. @throws PatinaError `bad_parameter` */
function refuseArrayAsList(sql: string, parameters: List | Named): void {
  if (!Object.values(parameters).some(Array.isArray)) return;
  for (const { text, index } of variablesAsLists(sql)) {
    const value = Array.isArray(parameters)
      ? (parameters as List)[index]
      : (parameters as Named)[text];
    if (!Array.isArray(value)) continue;
    const message = `IN (${text}) would compare with the whole array, not with its elements`;
    const hint = `write IN (SELECT value FROM json_each(${text}))`;
    throw new PatinaError("bad_parameter", message, 0, { hint });
  }
}

/** Untyped callers may pass anything. */
function partsOf(statement: unknown): readonly unknown[] {
  if (Array.isArray(statement)) return statement.length === 2 ? statement : [];
  if (typeof statement !== "object" || statement === null) return [];
  const { query, params, named_params: named } = statement as Readonly<Record<string, unknown>>;
  return [query, params ?? named ?? []];
}

function parametersText(parameters: List | Named): string {
  if (Array.isArray(parameters)) {
    const list = parameters as List;
    return `[${list.map((value, i) => parameterText(value, `parameter ${i + 1}`)).join(",")}]`;
  }
  const entries = Object.entries(parameters as Named).map(
    ([name, value]) => `${JSON.stringify(name)}:${parameterText(value, `parameter ${name}`)}`,
  );
  return `{${entries.join(",")}}`;
}

function badShape(message: string): PatinaError {
  return new PatinaError("bad_shape", message, 0);
}
