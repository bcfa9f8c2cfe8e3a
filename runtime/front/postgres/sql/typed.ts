/** Defines `Expr`: a PostgreSQL expression translated to SQLite's SQL, with what is known about its type and stored form. */
import type { Value } from "../../../../core/crdt/value.ts";
import type { Allowance } from "../../common/allowance.ts";
import { decimalOf } from "../../../base/sqlite/pg-values/numbers.ts";
import { numericWithScale, type PgType, typeNamed } from "../types/types.ts";
import type { SessionFacts } from "./statement.ts";

/** A name in pg_type, with [] after it for an array. `unknown`: a quoted literal, NULL or an untyped parameter. */
export type Type = string;

export interface Execution {
  readonly values: readonly Value[];
  readonly session: SessionFacts;
  readonly allowance: Allowance;
}

export type Getter = (execution: Execution) => Value;

export interface Expr {
  /** SQLite's text. It can be an operand without further parentheses. */
  readonly sql: string;
  readonly type: Type;
  readonly notNull?: boolean;
  /** The value is a `citext`, or an array of them. A column of these types has the collation NOCASE. */
  readonly ignoresCase?: boolean | undefined;
  /** Present if the value is known before SQLite runs the statement. */
  readonly known?: Getter;
  /** The text of a quoted or decimal literal, or null for NULL. */
  readonly literal?: string | null;
  /** The decimal places that a `numeric` is written with, if they are known. */
  readonly scale?: number | undefined;
  /** A `numeric` with all its digits, perhaps as text, which is then also `stored`. `sql` is SQLite's number for it. */
  readonly exact?: Expr | undefined;
  /** The value comes from a quotient or the like, which PostgreSQL rounds too. So `sql` rounds instead of failing. */
  readonly rounded?: boolean | undefined;
  /** The value comes from a product, whose fraction a column rounds if it must. */
  readonly multiplied?: boolean;
  /** PostgreSQL's type modifier, if the expression is a column or a cast. */
  readonly typmod?: number | undefined;
  /** SQL to sort by, so that an index can serve ORDER BY: the plain column, if its stored values sort in the right order. */
  readonly sorted?: string | undefined;
  /** The number of a parameter whose type was not known yet. */
  readonly parameter?: number;
  /** SQL for the value as it is stored, if `sql` normalizes it. Results and index searches use this form. */
  readonly stored?: string;
  /** A `character(n)` without its trailing spaces, where an index may have it. */
  readonly unpadded?: string;
  /** SQL for the plain column, if it is a `character(n)` that may be stored with padding, or a `numeric(p, s)` without an index. */
  readonly bare?: string;
  /** An indexed column in which each common spelling of a value (such as a UUID in upper case) is looked up. */
  readonly spelled?: { readonly sql: string; readonly size: number } | undefined;
  /** The quoted names of the table and column, if an index begins with the column. */
  readonly indexed?: { readonly table: string; readonly name: string } | undefined;
  /** The name of a scalar subquery's column. */
  readonly name?: string;
  /** A whole row, whose type is `record`. Its `sql` is NULL only if an outer join found no row. */
  readonly fields?: readonly Named[];
}

export interface Named {
  readonly name: string;
  readonly value: Expr;
}

/** Each is converted implicitly to those after it. */
export const numbers = ["int2", "int4", "int8", "numeric", "float4", "float8"];
export const times = ["date", "timestamp", "timestamptz"];
export const texts = ["name", "bpchar", "varchar", "text"];

export const isInteger = (type: Type): boolean => /^int\d$/.test(type);
export const isJson = (type: Type): boolean => type === "json" || type === "jsonb";
export const elementOf = (type: Type): Type | null =>
  type.endsWith("[]") ? type.slice(0, -2) : null;

export const pgType = (type: Type): PgType => typeNamed(type) as PgType;

/** The decimal places of an integer or `numeric`. Stored values have none, so only the statement can tell them. */
export function scaleOf({ type, scale, literal }: Expr): number | undefined {
  if (isInteger(type)) return 0;
  if (type !== "numeric") return undefined;
  const places = scale ?? decimalOf(literal ?? "")?.scale;
  return places !== undefined && places <= maxScale ? places : undefined;
}

/** PostgreSQL's limit for a column. */
const maxScale = 1000;

/** The type that encodes a result column for the client. For a `numeric`, it restores the trailing zeros. */
export function resultType(value: Expr): PgType {
  const scale = scaleOf(value);
  return scale && !value.exact ? numericWithScale(scale) : pgType(value.type);
}

export const parameterType = (type: Type): PgType =>
  type === "numeric" ? numericWithScale(0) : pgType(type);

/** The type's name in messages. */
export const shown = (type: Type): string => typeNamed(type)?.sqlName ?? type;

/**
 * A column as it is stored. Other clients may write a time or a document in any spelling, so it is normalized before
 * it is compared. Results need not be, since the codecs accept the same spellings.
 */
export function storedColumn(sql: string, type: Type, notNull: boolean, untyped: boolean): Expr {
  if (!untyped && !/^(date|time(stamp)?(tz)?|jsonb?|float4)$|\]$/.test(type))
    return { sql, type, notNull };
  return { sql: normalized(sql, type), type, notNull, stored: sql };
}

function normalized(sql: string, type: Type): string {
  if (type === "json" || texts.includes(type)) return `CAST(${sql} AS TEXT)`;
  // Numbers sort before text, and the words for false before "on". A function would send look-ups to a reader process.
  if (type === "bool")
    return `CASE WHEN ${sql} = 0 THEN 0 WHEN ${sql} < '' OR ${sql} >= 'on' OR ${sql} = 'ON' OR ${sql} BETWEEN 'On' AND 'Z' THEN 1 WHEN ${sql} IS NOT NULL THEN 0 END`;
  const cast = `pg_cast(${sql}, '${type}', '${type}')`;
  return type === "uuid"
    ? `iif(length(${sql}) = 36 AND ${sql} = lower(${sql}), ${sql}, ${cast})`
    : cast;
}

/** A `character(n)`. It is stored without trailing spaces, and computed with them. */
export function padded(sql: string, size: number): Expr {
  return { sql: `(${sql} || format('%*s', max(${size} - length(${sql}), 0), ''))`, type: "bpchar" };
}

export const withoutPadding = ({ sql, unpadded }: Expr): string => unpadded ?? `rtrim(${sql})`;

export const bool = (sql: string): Expr => ({ sql, type: "bool" });

/** `column IN (query)` for a `spelled` column, in a form that uses its index. */
export function amongSpellings({ spelled, type }: Expr, query: string, isNegated: boolean): Expr {
  const each = `json_each(coalesce(pg_spellings(c0, '${type}', ${spelled?.size}), '[null]'))`;
  const all = `WITH "#keys" (c0) AS (${query}) SELECT value FROM "#keys", ${each}`;
  return bool(`(${spelled?.sql} ${isNegated ? "NOT IN" : "IN"} (${all}))`);
}

/** Whether it may give another value each time it is evaluated. */
export const isVolatile = (sql: string): boolean =>
  /\((random(blob)?|(next|set|raise)val)\(/.test(sql);

export const list = (values: readonly Expr[]): string => values.map(({ sql }) => sql).join(", ");

/** Joins with an associative operator as a balanced tree, since SQLite limits the depth of expressions. */
export function joined(parts: readonly string[], operator: string): string {
  if (parts.length <= 8) return `(${parts.join(` ${operator} `)})`;
  const halves = [parts.slice(0, parts.length >> 1), parts.slice(parts.length >> 1)];
  return `(${halves.map((half) => joined(half, operator)).join(` ${operator} `)})`;
}
