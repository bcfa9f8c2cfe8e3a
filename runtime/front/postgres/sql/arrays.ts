/** Translates PostgreSQL's array operators and functions to SQLite's SQL. SQLite stores an array as JSON. */
import { keepsSpelling } from "../../../base/sqlite/pg-values/equality.ts";
import { areCitext, commonType, convert, isImplicit } from "./casts.ts";
import type { Context } from "./context.ts";
import { unsupported } from "./tree.ts";
import { bool, type Expr, elementOf, shown } from "./typed.ts";

/** SQL whose values are the same text if the arrays are equal. */
export function arrayKey({ sql, type, stored }: Expr): string {
  if (/^(json|bpchar)\[/.test(type)) throw unsupported(`comparing values of type ${shown(type)}`);
  // A fraction has several spellings in JSON.
  const isNormal = stored !== undefined || !/^(float|numeric)/.test(type);
  return isNormal ? sql : `pg_cast(${sql}, '${type}', '${type}')`;
}

/** The array for SQLite's JSON functions. It fails if the array has several dimensions. */
export const flat = ({ sql }: Expr): string => `pg_flat(${sql})`;

/** An array of this one element. */
function wrapped(context: Context, element: Expr, array: Expr): Expr {
  const isUntyped = element.type === "unknown";
  const { sql, type } = isUntyped ? convert(context, element, array.type.slice(0, -2)) : element;
  const { ignoresCase } = isUntyped ? array : element;
  return { sql: `json_array(${sql})`, type: `${type}[]`, ignoresCase };
}

function combined(context: Context, name: string, left: Expr, right: Expr): Expr | null {
  const type = commonType([left, right]);
  if (type === null) return null;
  const [a, b] = [convert(context, left, type), convert(context, right, type)];
  const ignoresCase = areCitext([left, right]);
  if (name === "||") {
    const sql = `coalesce(pg_arrays('||', ${a.sql}, ${b.sql}), ${a.sql}, ${b.sql})`;
    return { sql, type, ignoresCase };
  }
  const element = ignoresCase ? "citext" : keepsSpelling(type) ? elementOf(type) : "text";
  const sql = `pg_arrays('${name}', ${arrayKey(a)}, ${arrayKey(b)}, '${element}')`;
  if (name === "position") return { sql, type: "int4" };
  return name === "-" ? { sql, type, ignoresCase } : bool(sql);
}

/** One of `|| @> <@ &&`, with an array on at least one side. @returns null if the types do not fit */
export function arrayOperator(
  context: Context,
  name: string,
  left: Expr,
  right: Expr,
): Expr | null {
  const side = (one: Expr, other: Expr): Expr =>
    name === "||" && one.type !== "unknown" && elementOf(one.type) === null
      ? wrapped(context, one, other)
      : one;
  return combined(context, name, side(left, right), side(right, left));
}

/** A function whose first argument is an array. @returns null if there is none for these types */
export function arrayFunction(
  context: Context,
  name: string,
  array: Expr,
  other: Expr,
): Expr | null {
  if (name === "array_cat") return combined(context, "||", array, other);
  if (name === "array_position")
    return combined(context, "position", array, wrapped(context, other, array));
  // Other types are written differently from how an array holds them.
  const isPlain = /^(text|varchar|name|int\d|date)\[/.test(array.type);
  if (name === "array_to_string" && isPlain && isImplicit(other.type, "text"))
    return { sql: `pg_join(${array.sql}, ${convert(context, other, "text").sql})`, type: "text" };
  if (name !== "array_append" && name !== "array_remove") return null;
  const element = wrapped(context, other, array);
  return combined(context, name === "array_append" ? "||" : "-", array, element);
}
