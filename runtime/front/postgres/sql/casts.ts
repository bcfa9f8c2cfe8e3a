/** Translates implicit and explicit casts by PostgreSQL's rules. Most call `pg_` functions, as SQLite's own CAST never fails. */
import type { TypeName } from "libpg-query";
import { isEnum } from "../../../base/sqlite/pg-values/enums.ts";
import {
  fitArguments,
  type Modifier,
  modifierOf,
  typmodOf,
} from "../../../base/sqlite/pg-values/modifiers.ts";
import type { PgFunctionName } from "../../../base/sqlite/pg-values/functions.ts";
import { PgError } from "../errors.ts";
import { specialTime } from "../types/special-times.ts";
import { metered, styled, typeNamed as knownType, types as knownTypes } from "../types/types.ts";
import type { Context } from "./context.ts";
import type { RelationColumn } from "./relations.ts";
import { builtInName, constantText, only, unsupported } from "./tree.ts";
import {
  type Expr,
  elementOf,
  isInteger,
  isJson,
  numbers,
  pgType,
  scaleOf,
  shown,
  texts,
  times,
  type Type,
  withoutPadding,
} from "./typed.ts";

const [implicit, assignment, explicit, never] = [0, 1, 2, 3];

function familyOf(type: Type): readonly Type[] {
  return [numbers, times, texts].find((family) => family.includes(type)) ?? [type];
}

/** The least explicit context in which PostgreSQL allows this cast. Each level also allows the casts of the lower levels. */
function levelOf(from: Type, to: Type): number {
  if (from === to || from === "unknown") return implicit;
  const [fromElement, toElement] = [elementOf(from), elementOf(to)];
  if (fromElement !== null && toElement !== null) return levelOf(fromElement, toElement);
  const family = familyOf(from);
  if (family.includes(to)) {
    return family === texts || family.indexOf(from) < family.indexOf(to) ? implicit : assignment;
  }
  if (/^(time\w+ time|time(stamptz)? timetz)$/.test(`${from} ${to}`)) return assignment;
  if (texts.includes(to) || (isJson(from) && isJson(to))) return assignment;
  if (family === texts || /^(int4 bool|bool int4)$/.test(`${from} ${to}`)) return explicit;
  return from === "jsonb" && (to === "bool" || numbers.includes(to)) ? explicit : never;
}

export const isImplicit = (from: Type, to: Type): boolean => levelOf(from, to) === implicit;

/** Whether both types store the value alike. */
function isSameValue(from: Type, to: Type): boolean {
  const [fromElement, toElement] = [elementOf(from), elementOf(to)];
  if (fromElement !== null && toElement !== null) return isSameValue(fromElement, toElement);
  if (!isImplicit(from, to)) return from === "timestamptz" && to === "timestamp";
  return from === to || (from !== "date" && from !== "bpchar" && !to.startsWith("float"));
}

/** Converts without asking whether that is allowed. A parameter of unknown type or a quoted literal takes the type. */
export function convert(context: Context, value: Expr, type: Type): Expr {
  const { literal, parameter } = value;
  if (value.type === type) return value;
  if (value.type === "record") throw unsupported("a whole row in this place", "Use to_json().");
  if (value.type === "unknown" && parameter !== undefined) {
    const earlier = context.parameters[parameter - 1];
    if (earlier !== "unknown" && earlier !== type) {
      throw new PgError("42P08", `inconsistent types deduced for parameter $${parameter}`);
    }
    context.parameters[parameter - 1] = type;
    return context.parameter(parameter);
  }
  // Old schemas and queries write ('now'::text)::timestamp.
  const special =
    value.known && specialTime(type, /^'(.*)'$/s.exec(value.sql)?.[1] ?? literal ?? "");
  if (special) {
    const { style } = context;
    const form = styled(pgType(type), style);
    return context.bound(type, ({ session }) =>
      form.fromText(special(session.transactionMs, style.zone)),
    );
  }
  if (literal !== undefined && (value.type === "unknown" || type.startsWith("float"))) {
    if (literal === null) return context.constant(type, null);
    if (type === "numeric") return numericLiteral(context, literal);
    const { zone, literalZone = zone } = context.style;
    const read = () =>
      styled(pgType(type), { ...context.style, zone: literalZone }).fromText(literal);
    return context.constant(type, metered(context.allowance, type, literal, read));
  }
  const scale = scaleOf(value);
  const style = context.styleFor(value.type, type);
  if (style.length === 0 && isSameValue(value.type, type))
    return { ...value, type, scale, typmod: -1 };
  if (value.type === "bpchar" && texts.includes(type)) return { sql: withoutPadding(value), type };
  if (type === "numeric" && texts.includes(value.type))
    return context.numeric(context.call("pg_numeric_text", type, value, 0));
  if (isEnum(value.type) && texts.includes(type)) return { ...value, type };
  if (isEnum(elementOf(type) ?? type)) {
    const text = convert(context, value, isEnum(type) ? "text" : "text[]");
    return context.call("pg_enum", type, text, type);
  }
  if (type === "float8" && numbers.includes(value.type) && !value.known && !value.exact) {
    return { sql: `CAST(${value.sql} AS REAL)`, type };
  }
  return context.call("pg_cast", type, value, value.type, type, ...style);
}

export function numericLiteral(context: Context, literal: string): Expr {
  const { numeric } = knownTypes;
  const text = metered(context.allowance, "numeric", literal, () => numeric.toText(literal));
  // Any 15 digits fit one of SQLite's numbers.
  const value =
    text.length > 15
      ? context.numeric(context.constant("numeric", text))
      : context.constant("numeric", numeric.fromText(text));
  return { ...value, literal: text };
}

/** Gives the type text to an expression whose type is still unknown, as PostgreSQL does. */
export function settled(context: Context, value: Expr): Expr {
  const isOpen = value.type === "unknown" || value.type === "record";
  if (!isOpen) return value;
  const { parameter } = value;
  const now = parameter === undefined ? value : context.parameter(parameter);
  return now.type === "unknown" || now.type === "record" ? convert(context, now, "text") : now;
}

/** Converts a clause's argument to the type that the clause requires. @param place the clause, such as WHERE or LIMIT */
export function argumentOf(context: Context, place: string, value: Expr, type: Type): Expr {
  if (levelOf(value.type, type) <= assignment) return convert(context, value, type);
  const types = `must be type ${shown(type)}, not type ${shown(value.type)}`;
  throw new PgError("42804", `argument of ${place} ${types}`);
}

function fitted(context: Context, value: Expr, modifier: Modifier): Expr {
  return {
    ...context.call("pg_fit", value.type, value, value.type, ...fitArguments(modifier)),
    scale: modifier.scale ?? undefined,
  };
}

/** A `numeric` product with at most 12 digits before the point may be rounded to SQLite's 15 digits when it is stored. */
const productDigits = 12;

export function assigned(
  context: Context,
  value: Expr,
  { name, type, modifier }: RelationColumn,
): Expr {
  if (levelOf(value.type, type) <= assignment) {
    const isCopy = type === "bpchar" && value.type === type && value.bare !== undefined;
    const converted = isCopy ? { sql: value.bare, type } : convert(context, value, type);
    if (modifier !== null) return fitted(context, converted, modifier);
    return converted.multiplied && !converted.rounded
      ? context.call("pg_number", type, converted, productDigits)
      : converted;
  }
  const types = `is of type ${shown(type)} but expression is of type ${shown(value.type)}`;
  throw new PgError("42804", `column "${name}" ${types}`, {
    hint: "You will need to rewrite or cast the expression.",
  });
}

/** The type that all can be converted to implicitly; null if there is none. */
export function commonType(values: readonly Expr[]): Type | null {
  let common = "unknown";
  for (const { type } of values) {
    if (type === "unknown" || (common !== "unknown" && isImplicit(type, common))) continue;
    if (!isImplicit(common, type)) return null;
    common = type;
  }
  return common === "unknown" ? "text" : common;
}

/** Converts the branches of CASE, UNION and the like to one type. */
export function unified(context: Context, place: string, values: readonly Expr[]): Expr[] {
  const type = commonType(values);
  if (type === "record") throw unsupported(`a whole row in ${place}`, "Use to_json().");
  if (type !== null) {
    const converted = values.map((value) => convert(context, value, type));
    return areCitext(values)
      ? converted.map((value) => ({ ...value, ignoresCase: true }))
      : converted.map(caseSensitive);
  }
  const types = [...new Set(values.map((value) => value.type))].filter((t) => t !== "unknown");
  const code = types.every(isJson) ? "42846" : "42804";
  throw new PgError(code, `${place} types ${types.map(shown).join(" and ")} cannot be matched`);
}

export function typeNamed(context: Context, name: TypeName): Type {
  const { names, arrayBounds = [] } = only(name, "names typmods typemod arrayBounds");
  const [given, suffix] = [builtInName(names), "[]".repeat(arrayBounds.length)];
  const type = (given === "citext" ? "text" : given) + suffix;
  if (!/^(void|oid|char|enum_|(bytea|bpchar)\[)/.test(type) && knownType(type)) return type;
  const own = context.rules.enums.find(({ sqlName }) => sqlName === given.replace(/^public\./, ""));
  if (own !== undefined && arrayBounds.length < 2) return own.name + suffix;
  throw unsupported(`type ${type}`);
}

/** Whether the common type of the values is `citext`, or an array of it. That of `citext` and `text` is `text`. */
export const areCitext = (values: readonly Expr[]): boolean =>
  values.some(({ ignoresCase }) => ignoresCase) &&
  values.every(({ type, ignoresCase }) => ignoresCase === true || type === "unknown");

/** A `citext` as `text`; any other value as it is. */
export const caseSensitive = (value: Expr): Expr =>
  value.ignoresCase ? { sql: `(${value.sql} COLLATE BINARY)`, type: value.type } : value;

export function cast(context: Context, value: Expr, name: TypeName): Expr {
  const type = typeNamed(context, name);
  if (builtInName(name.names) === "citext")
    return { sql: convert(context, value, type).sql, type, ignoresCase: true };
  if (levelOf(value.type, type) === never) {
    const pair = [value.type, type];
    if (
      pair.includes("time") ||
      (pair.includes("bytea") && pair.some((one) => isInteger(one) || one === "uuid"))
    ) {
      throw unsupported(`casting ${shown(value.type)} to ${shown(type)}`);
    }
    throw new PgError("42846", `cannot cast type ${shown(value.type)} to ${shown(type)}`);
  }
  const [size, scale = 0] = (name.typmods ?? []).map((node) => Number(constantText(node)));
  const plain = caseSensitive(value);
  const converted = convert(context, plain, type);
  if (size === undefined) return { ...converted, typmod: -1 };
  // An interval's first modifier is the mask of its fields, and its second the precision.
  if (type === "interval" && size === 0x7fff)
    return fitted(context, converted, { size: Math.min(scale, 6), scale: null });
  const modifier = modifierOf(type, size, scale);
  if (modifier === null) throw unsupported(`this modifier of type ${shown(type)}`, "Leave it out.");
  return { ...limited(context, converted, modifier), typmod: typmodOf(type, modifier) };
}

export function limited(context: Context, converted: Expr, modifier: Modifier): Expr {
  const [{ type }, { size }] = [converted, modifier];
  if (type.startsWith("time") && size === 6) return converted;
  // A cast cuts text that an assignment would refuse.
  if (type === "varchar") return context.call("pg_left", type, converted, size);
  if (type === "bpchar") return { sql: `pg_rpad(${converted.sql}, ${size}, ' ')`, type };
  const value = fitted(context, converted, modifier);
  return elementOf(type) === null ? value : context.call("pg_cast", type, value, type, type);
}

/** One form of a function or operator. */
export interface Overload {
  readonly args: readonly Type[];
  readonly make: (context: Context, ...args: Expr[]) => Expr;
}

/** Applies the overload with the most exact matches, or the first of those. @returns null if none fits */
export function applyBest(
  context: Context,
  overloads: readonly Overload[],
  args: readonly Expr[],
): Expr | null {
  const exact = (one: Overload): number => args.filter((a, i) => a.type === one.args[i]).length;
  const [best] = overloads
    .filter((one) => one.args.length === args.length)
    .filter((one) => args.every(({ type }, i) => isImplicit(type, one.args[i] as Type)))
    .sort((a, b) => exact(b) - exact(a));
  if (best === undefined) return null;
  return best.make(context, ...args.map((arg, i) => convert(context, arg, best.args[i] as Type)));
}

/**
 * @param signature the types of the arguments, a colon, and the type of the result
 * @param body SQL with $1, $2 for the arguments; or a pg_ function and the constants before its arguments
 */
export function overload(signature: string, body: string | readonly string[]): Overload {
  const [args = "", type = ""] = signature.split(": ");
  const make = (context: Context, ...values: Expr[]): Expr => {
    if (typeof body !== "string") {
      return context.call(body[0] as PgFunctionName, type, ...body.slice(1), ...values);
    }
    return { sql: body.replace(/\$(\d)/g, (_, n) => (values[Number(n) - 1] as Expr).sql), type };
  };
  return { args: args.split(" ").filter(Boolean), make };
}
