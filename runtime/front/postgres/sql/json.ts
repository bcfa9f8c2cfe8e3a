/**
 * Translates PostgreSQL's JSON constructors to string concatenation. SQLite's own JSON functions are not used, because they lose
 * track of what is JSON in subqueries, and have no booleans.
 */
import type { JsonOutput, JsonValueExpr } from "libpg-query";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { PgError } from "../errors.ts";
import { convert, settled, typeNamed } from "./casts.ts";
import type { Context } from "./context.ts";
import type { Scope } from "./scope.ts";
import { unsupported } from "./tree.ts";
import { type Expr, elementOf, isInteger, isJson, joined, texts } from "./typed.ts";

/** The value as JSON text; NULL if it is NULL. */
export function toJson(context: Context, given: Expr): string {
  if (given.fields !== undefined) {
    const parts = given.fields.flatMap(({ name, value }, i) => [
      quoteText(`${i === 0 ? "" : ","}${JSON.stringify(name)}:`),
      member(context, value),
    ]);
    const object = joined(["'{'", ...parts, "'}'"], "||");
    return given.notNull ? object : `iif(${given.sql} IS NULL, NULL, ${object})`;
  }
  const { sql, type } = context.exact(settled(context, given));
  if (isJson(type)) return sql;
  return context.call("pg_to_json", "json", { sql, type }, type, ...context.styleFor(type)).sql;
}

/** The value as JSON text, in which NULL is null. */
export function member(context: Context, value: Expr): string {
  if (isInteger(value.type) || texts.includes(value.type)) return `json_quote(${value.sql})`;
  return `coalesce(${toJson(context, value)}, 'null')`;
}

/** @param name of the function, which says whether the result is json or jsonb */
export function jsonResult(context: Context, name: string, sql: string): Expr {
  return convert(context, { sql, type: "json" }, name.includes("jsonb") ? "jsonb" : "json");
}

export function jsonArgument(scope: Scope, value: JsonValueExpr | undefined): Expr {
  if (value?.format?.format_type !== "JS_FORMAT_DEFAULT") throw unsupported("FORMAT JSON");
  return scope.expr(value.raw_expr);
}

/** JSON_OBJECT or JSON_ARRAY. Without RETURNING, the result is jsonb if an argument is. */
export function constructed(
  context: Context,
  build: typeof buildArray,
  args: readonly Expr[],
  output: JsonOutput | undefined,
): Expr {
  const implied = args.some(({ type }) => type === "jsonb") ? "jsonb" : "json";
  const type = output?.typeName ? typeNamed(context, output.typeName) : implied;
  if (!isJson(type)) throw unsupported("RETURNING a type other than json or jsonb");
  return jsonResult(context, type, build(context, args));
}

export function objectKey(context: Context, key: Expr): string {
  if (isJson(key.type) || key.type === "record" || elementOf(key.type) !== null) {
    throw new PgError("22023", "key value must be scalar, not array, composite, or json");
  }
  if (typeof key.literal === "string") return quoteText(JSON.stringify(key.literal));
  const text = key.type.startsWith("timestamp")
    ? `(${toJson(context, key)} ->> '$')`
    : convert(context, key, "text").sql;
  return `json_quote(coalesce(${text}, pg_fail('22004', 'null value not allowed for object key')))`;
}

export function buildArray(context: Context, args: readonly Expr[]): string {
  const parts = args.flatMap((arg) => ["', '", member(context, arg)]).slice(1);
  return joined(["'['", ...parts, "']'"], "||");
}

export function buildObject(context: Context, args: readonly Expr[]): string {
  if (args.length % 2 === 1) {
    throw new PgError("22023", "argument list must have even number of elements");
  }
  const parts = args.flatMap((arg, i) =>
    i % 2 === 0 ? ["', '", objectKey(context, arg)] : ["' : '", member(context, arg)],
  );
  return joined(["'{'", ...parts.slice(1), "'}'"], "||");
}
