/** Translates PostgreSQL's operators to SQLite's SQL, choosing each by the types of its operands. */
import { equalityKey, keepsSpelling } from "../../../base/sqlite/pg-values/equality.ts";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { enumOf, isEnum } from "../../../base/sqlite/pg-values/enums.ts";
import { spellingsOf } from "../../../base/sqlite/pg-values/spellings.ts";
import { PgError } from "../errors.ts";
import { arrayKey, arrayOperator } from "./arrays.ts";
import { applyBest, commonType, convert, type Overload, overload } from "./casts.ts";
import type { Context } from "./context.ts";
import { unsupported } from "./tree.ts";
import {
  bool,
  type Expr,
  elementOf,
  isInteger,
  isJson,
  list,
  numbers,
  scaleOf,
  shown,
  texts,
  times,
  type Type,
  withoutPadding,
  amongSpellings,
} from "./typed.ts";
import { implied, isRepeatable, within } from "./time-indexes.ts";
import { citextKey, citextLookup } from "./spellings/citext.ts";

export const comparisons = new Set(["=", "<>", "<", "<=", ">", ">="]);

function noOperator(name: string, left: Expr | null, right: Expr): PgError {
  const operation = `${left === null ? "" : `${shown(left.type)} `}${name} ${shown(right.type)}`;
  return new PgError("42883", `operator does not exist: ${operation}`, {
    hint: "You might need to add explicit type casts.",
  });
}

function notUnique(name: string): PgError {
  return new PgError("42725", `operator is not unique: ${name}`, {
    hint: "You might need to add explicit type casts.",
  });
}

/** SQL whose values are equal, or ordered, as PostgreSQL's are. */
export function keyOf(value: Expr, use: "equality" | "order"): string {
  const { sql, type } = value;
  if (type === "bpchar") return withoutPadding(value);
  if (value.ignoresCase) return citextKey(value, use);
  if (keepsSpelling(type)) return equalityKey(type, sql);
  if (use === "equality" && elementOf(type) !== null) return arrayKey(value);
  if (/^(?!enum|json\[|bpchar|timetz).*\]$/.test(type))
    return `pg_array_key(${value.stored ?? sql}, '${type}')`;
  if (use === "order" && type === "timetz") return `pg_timetz_key(${sql})`;
  if (use === "order" && type === "inet") return `pg_inet_key(${sql})`;
  if (use === "order" && isEnum(type)) {
    const ranks = enumOf(type).labels.map((label, i) => `WHEN ${quoteText(label)} THEN ${i}`);
    return `CASE ${sql} ${ranks.join(" ")} END`;
  }
  if (type === "json") {
    const what = use === "order" ? "ordering" : "equality";
    throw new PgError("42883", `could not identify an ${what} operator for type json`);
  }
  if (type === "record" || elementOf(type) !== null) {
    throw unsupported(
      `${use === "order" ? "ordering" : "comparing"} values of type ${shown(type)}`,
    );
  }
  return sql;
}

const isConstant = ({ known, parameter, literal }: Expr): boolean =>
  (known ?? parameter ?? literal) !== undefined;

/** Converts values so that they can be compared with each other. */
export function comparable(context: Context, name: string, values: readonly Expr[]): Expr[] {
  const common = commonType(values);
  const [first, last] = [values[0] as Expr, values.at(-1) as Expr];
  if (common === null || common === "json") throw noOperator(name, first, last);
  const has = (type: Type): boolean => values.some((value) => value.type === type);
  const ofText = has("bpchar") && !has("text") && !has("name") ? "bpchar" : "text";
  const type = texts.includes(common) ? ofText : common;
  // SQLite compares integers with reals by value, and a converted column could not use its index.
  const isReady = (value: Expr): boolean => isInteger(value.type) && numbers.includes(type);
  const typeOf = (value: Expr): Type =>
    type === "float4" && value.type === "numeric" ? "float8" : type;
  const converted = values.map((value) =>
    isReady(value) ? value : convert(context, value, typeOf(value)),
  );
  if (/^text(\[\])?$/.test(type) && values.some(({ ignoresCase }) => ignoresCase))
    return converted.map((value) => ({ ...value, ignoresCase: true }));
  const columns = converted.map((one) => one.bare ?? one.unpadded ?? one.stored ?? one.sql);
  const tables = new Set(columns.map((sql) => /^("[^"]+")\.(?!value$)/.exec(sql)?.[1]));
  const isJoin = name === "=" && tables.size > 1 && !tables.has(undefined);
  if (!isJoin) return converted.map(asShown);
  if (!/^(uuid|inet|bpchar)$/.test(type)) return converted;
  // SQLite can build an index for a join only on bare columns.
  const isPadded = type === "bpchar" && converted.some((one) => one.unpadded === undefined);
  return converted.map((one, i) => ({
    ...one,
    [type === "bpchar" ? "unpadded" : "sql"]: isPadded
      ? `(${columns[i]} COLLATE RTRIM)`
      : columns[i],
  }));
}

/** A `numeric(p, s)` that SQLite computed is compared as it is shown, without the error of binary arithmetic. */
function asShown(value: Expr): Expr {
  const { bare, scale } = value;
  if (bare === undefined || !scale) return value;
  const shownValue = `pg_number(pg_numeric_text(${bare}, ${scale}), 0)`;
  return { ...value, sql: `iif(${bare} = round(${bare}, ${scale}), ${bare}, ${shownValue})` };
}

export function compare(context: Context, name: string, left: Expr, right: Expr): Expr {
  const [a, b] = comparable(context, name, [left, right]) as [Expr, Expr];
  // A column and a constant are compared as SQLite's numbers, so that an index can be used.
  if ([a, b].some((one) => one.exact && (!isConstant(one) || [a, b].every(isConstant)))) {
    const [x, y] = [a, b].map((value) => context.call("pg_numeric_key", "text", value).sql);
    return bool(`(${x} ${name} ${y})`);
  }
  const use = /^(=|<>|IS)/.test(name) ? "equality" : "order";
  const [column, other, key] = left.spelled ? [left, right, b] : [right, left, a];
  if (column.spelled && /^(=|<>)$/.test(name) && isConstant(other))
    return lookUp(context, column, key, name === "<>");
  const tests = [`${keyOf(a, use)} ${name} ${keyOf(b, use)}`];
  const flipped = name.replace(/[<>]/, (sign) => (sign === "<" ? ">" : "<"));
  tests.push(...paddedRange(left, name, b), ...paddedRange(right, flipped, a));
  if (name === "=")
    tests.push(...citextLookup(left, `SELECT ${b.sql}`), ...citextLookup(right, `SELECT ${a.sql}`));
  if (times.includes(a.type) && /^(=|[<>]=?)$/.test(name)) {
    for (const [before, after] of [
      implied(context, left, a, name, b),
      implied(context, right, b, flipped, a),
    ]) {
      tests.unshift(...before);
      tests.push(...after);
    }
  }
  return bool(`(${tests.join(" AND ")})`);
}

/** Looks up each text form of a constant in an indexed column. SQL without function calls needs no reader process. */
function lookUp(context: Context, column: Expr, key: Expr, isNegated: boolean): Expr {
  const { known, type } = key;
  // A literal that fills the column has one spelling, and a partial index may name it.
  if (type === "bpchar" && /^'(\w+)'$/.exec(key.sql)?.[1]?.length === column.spelled?.size)
    return bool(`(${column.spelled?.sql} ${isNegated ? "<>" : "="} ${key.sql})`);
  if (known === undefined || !/^(uuid|bool)$/.test(type))
    return amongSpellings(column, `VALUES (${keyOf(key, "equality")})`, isNegated);
  const spellings = spellingsOf("0", type, 0).map((_, i) =>
    context.bound(type, (execution) => {
      const value = known(execution) as string | number | null;
      return value === null ? null : (spellingsOf(String(value), type, 0)[i] ?? null);
    }),
  );
  return bool(`(${column.spelled?.sql} ${isNegated ? "NOT IN" : "IN"} (${list(spellings)}))`);
}

/** What a comparison implies for an index of `character(n)`, in which a value may have spaces after it. */
function paddedRange({ spelled, type }: Expr, operator: string, { sql }: Expr): string[] {
  if (spelled === undefined || type !== "bpchar" || !isRepeatable(sql)) return [];
  const [low, high] = [`rtrim(${sql})`, `(rtrim(${sql}) || '!')`];
  if (operator === "=") return [within(spelled.sql, low, high, 0.0001)];
  if (/^>=?$/.test(operator)) return [`${spelled.sql} >= ${low}`];
  return /^<=?$/.test(operator) ? [`${spelled.sql} < ${high}`] : [];
}

const timeAdd = (args: string, type: Type, sign: number): Overload => ({
  args: args.split(" "),
  make: (context, a, b) => {
    const [time, interval] = args.startsWith(type) ? [a, b] : [b, a];
    return context.call("pg_time_add", type, time, interval, sign, ...context.zoneFor(type));
  },
});

const timeOperators: Readonly<Record<string, readonly Overload[]>> = {
  "+": [
    overload("date int4: date", ["pg_date_add"]),
    overload("int4 date: date", "pg_date_add($2, $1)"),
    overload("interval interval: interval", ["pg_interval", "+"]),
    ...["timestamp", "timestamptz"].flatMap((type) => [
      timeAdd(`${type} interval`, type, 1),
      timeAdd(`interval ${type}`, type, 1),
      timeAdd(`${type} time`, type, 1),
      timeAdd(`time ${type}`, type, 1),
    ]),
    overload("time interval: time", "pg_clock_add($1, $2, 1)"),
    overload("interval time: time", "pg_clock_add($2, $1, 1)"),
    overload("date time: timestamp", "pg_time_add($1, $2, 1)"),
    overload("time date: timestamp", "pg_time_add($2, $1, 1)"),
  ],
  "-": [
    overload("date date: int4", "((unixepoch($1) - unixepoch($2)) / 86400)"),
    overload("date int4: date", "pg_date_add($1, -$2)"),
    overload("interval interval: interval", ["pg_interval", "-"]),
    ...["timestamp", "timestamptz"].flatMap((type) => [
      overload(`${type} ${type}: interval`, ["pg_time_diff"]),
      timeAdd(`${type} interval`, type, -1),
      timeAdd(`${type} time`, type, -1),
    ]),
    overload("time interval: time", "pg_clock_add($1, $2, -1)"),
    overload("time time: interval", ["pg_interval", "-"]),
  ],
  "*": [
    overload("interval float8: interval", ["pg_interval", "*"]),
    overload("float8 interval: interval", "pg_interval('*', $2, $1)"),
  ],
  "/": [overload("interval float8: interval", ["pg_interval", "/"])],
};

function arithmetic(context: Context, name: string, left: Expr, right: Expr): Expr | null {
  const types = [left.type, right.type];
  const isOpen = types.includes("unknown");
  if (left.type === "unknown" && right.type === "unknown")
    throw notUnique(`unknown ${name} unknown`);
  let type = commonType([left, right]);
  if (type === null || !numbers.includes(type)) {
    if (isOpen && type === "date" && name === "+") throw notUnique("date + unknown");
    if (isOpen && (type === null || (type !== "interval" && !times.includes(type)))) return null;
    return applyBest(context, timeOperators[name] ?? [], [left, right]);
  }
  if (name === "%" && type.startsWith("float")) return null;
  if (type === "float4" && !isOpen && left.type !== right.type) type = "float8";
  if (name === "^" && type !== "numeric") type = "float8";
  const [a, b] = [convert(context, left, type), convert(context, right, type)];
  if (type !== "float4") {
    const result = context.call("pg_arith", type, name, type, a, b);
    const [x, y] = [scaleOf(left), scaleOf(right)];
    if (x === undefined || y === undefined || name === "/" || name === "^") return result;
    return { ...result, scale: name === "*" ? x + y : Math.max(x, y) };
  }
  return convert(context, context.call("pg_arith", "float8", name, "float8", a, b), type);
}

function concatenate(context: Context, left: Expr, right: Expr): Expr | null {
  const types = [left.type, right.type];
  const type = commonType([left, right]);
  if (type === "jsonb") {
    return applyBest(context, [overload("jsonb jsonb: jsonb", ["pg_jsonb_concat"])], [left, right]);
  }
  if (type === "bytea") {
    const [a, b] = [convert(context, left, type), convert(context, right, type)];
    return {
      sql: `unhex(iif(${a.sql} IS NULL OR ${b.sql} IS NULL, NULL, hex(${a.sql}) || hex(${b.sql})))`,
      type,
    };
  }
  if (!types.some((one) => one === "unknown" || texts.includes(one))) return null;
  const [a, b] = [convert(context, left, "text"), convert(context, right, "text")];
  return { sql: `(${a.sql} || ${b.sql})`, type: "text" };
}

/** LIKE becomes GLOB, which respects case and can use an index. */
export function like(
  context: Context,
  name: string,
  text: Expr,
  pattern: Expr,
  escape?: Expr,
): Expr {
  if (text.type === "bytea") throw unsupported("LIKE on bytea");
  // A pattern sees the padding of character(n).
  const subject = text.type === "bpchar" ? { sql: text.sql, type: "text" } : text;
  const operands = [subject, pattern, escape ?? context.constant("text", "\\")];
  if (commonType(operands) === null) throw noOperator(name, text, pattern);
  const [a, b, c] = operands.map((one) => convert(context, one, "text")) as [Expr, Expr, Expr];
  const folded = (one: Expr): Expr =>
    name.endsWith("*") || text.ignoresCase ? context.call("pg_lower", "text", one) : one;
  const glob = folded(context.call("pg_glob", "text", b, c));
  const not = name.startsWith("!") ? "NOT " : "";
  return bool(`(${folded(a).sql} ${not}GLOB ${glob.sql})`);
}

/** Translates `~` and its variants. A match can be slow, so it is left to SQLite. It sees the padding of a `char(n)`. */
function matching(context: Context, name: string, text: Expr, pattern: Expr): Expr | null {
  const sql = `(${name.startsWith("!") ? "NOT " : ""}pg_matches($1, $2, ${Number(name.endsWith("*") || text.ignoresCase === true)}))`;
  const subject = text.type === "bpchar" ? { sql: text.sql, type: "text" } : text;
  return applyBest(context, [overload("text text: bool", sql)], [subject, pattern]);
}

function jsonStep(context: Context, name: string, document: Expr, step: Expr): Expr | null {
  if (document.type === "unknown") throw notUnique(`unknown ${name} ${shown(step.type)}`);
  if (!isJson(document.type)) return null;
  const asText = name.endsWith(">>");
  const source = document.type === "json" ? document.sql : (document.stored ?? document.sql);
  const get = (path: string): string =>
    `pg_json_get(${source}, '${document.type}', ${Number(asText)}, ${path})`;
  const type = asText ? "text" : document.type;
  const form = (argument: Type, sql: (step: string) => string): Overload => ({
    args: [argument],
    make: (_, value) => ({ sql: sql(value.sql), type }),
  });
  const forms = name.startsWith("#")
    ? [form("text[]", (path) => get(`${path}, 1`))]
    : ["text", "int4"].map((key) =>
        form(key, (sql) => get(`nullif(json_array(${sql}), '[null]')`)),
      );
  return applyBest(context, forms, [step]);
}

const oneKey = "nullif(json_array($2), '[null]')";
const jsonbOperators: Readonly<Record<string, readonly Overload[]>> = {
  // Containment takes quadratic time, so it is never computed in advance.
  "@>": [overload("jsonb jsonb: bool", "pg_jsonb_contains($1, $2)")],
  "<@": [overload("jsonb jsonb: bool", "pg_jsonb_contains($2, $1)")],
  "?": [overload("jsonb text: bool", `pg_jsonb_has('any', $1, ${oneKey})`)],
  "?|": [overload("jsonb text[]: bool", ["pg_jsonb_has", "any"])],
  "?&": [overload("jsonb text[]: bool", ["pg_jsonb_has", "all"])],
  "-": [
    overload("jsonb text: jsonb", `pg_jsonb_delete($1, ${oneKey})`),
    overload("jsonb text[]: jsonb", ["pg_jsonb_delete"]),
    overload("jsonb int4: jsonb", ["pg_jsonb_delete"]),
  ],
};

function bitwise(context: Context, name: string, left: Expr, right: Expr): Expr | null {
  const type = commonType([left, right]);
  if (type === null || !isInteger(type)) return null;
  const [a, b] = [convert(context, left, type), convert(context, right, type)];
  if (name === "#") return context.call("pg_xor", type, a, b);
  return { sql: `(${a.sql} ${name} ${b.sql})`, type };
}

const shifts = (name: string): Overload[] =>
  ["int4", "int2", "int8"].map((type) =>
    overload(`${type} int4: ${type}`, ["pg_shift", name, type]),
  );
const subnet = (name: string): Overload => overload("inet inet: bool", ["pg_subnet", name]);
/** The operators of `text_pattern_ops` compare bytes, whatever the column's collation. */
const byBytes = (name: string): Overload[] => [
  overload("text text: bool", `($1 COLLATE BINARY ${name} $2)`),
  overload("bpchar bpchar: bool", `(rtrim($1) COLLATE BINARY ${name} rtrim($2))`),
];
const otherOperators = new Map<string, readonly Overload[]>([
  ...["<<", ">>"].map((name) => [name, [...shifts(name), subnet(name)]] as const),
  ...["<<=", ">>=", "&&"].map((name) => [name, [subnet(name)]] as const),
  ...["<", "<=", ">", ">="].map((name) => [`~${name}~`, byBytes(name)] as const),
  ["^@", [overload("text text: bool", "(instr($1, $2) = 1)")]],
]);

export function binary(context: Context, name: string, left: Expr, right: Expr): Expr {
  if (comparisons.has(name)) return compare(context, name, left, right);
  if (/^!?~~\*?$/.test(name)) return like(context, name, left, right);
  let result: Expr | null;
  const onJsonb = [left.type, right.type].includes("jsonb") ? jsonbOperators[name] : undefined;
  const hasArray = [left, right].some(({ type }) => elementOf(type) !== null);
  if (hasArray && /^(\|\||@>|<@|&&)$/.test(name))
    result = arrayOperator(context, name, left, right);
  else if (onJsonb !== undefined) result = applyBest(context, onJsonb, [left, right]);
  else if (/^[-+*/%^]$/.test(name) && left.type !== "jsonb") {
    result = arithmetic(context, name, left, right);
  } else if (name === "||") result = concatenate(context, left, right);
  else if (/^[-#]>>?$/.test(name)) result = jsonStep(context, name, left, right);
  else if (/^!?~\*?$/.test(name)) result = matching(context, name, left, right);
  else if (/^[&|#]$/.test(name)) result = bitwise(context, name, left, right);
  else if (otherOperators.has(name))
    result = applyBest(context, otherOperators.get(name) ?? [], [left, right]);
  else throw unsupported(`operator ${shown(left.type)} ${name} ${shown(right.type)}`);
  const partial = [left.type, right.type].find((type) => /^(time(tz)?|inet)$/.test(type));
  if (result === null && partial) throw unsupported(`${name} on type ${partial}`);
  if (result === null) throw noOperator(name, left, right);
  return result;
}

export function prefix(context: Context, name: string, operand: Expr): Expr {
  const { sql, type } = operand;
  if (name === "~" && isInteger(type)) return { sql: `(~${sql})`, type };
  if (name !== "-" && name !== "+") throw unsupported(`prefix operator ${name}`);
  if (operand.type === "unknown") throw notUnique(`${name} unknown`);
  const isInterval = operand.type === "interval" && name === "-";
  if (!numbers.includes(operand.type) && !isInterval) throw noOperator(name, null, operand);
  if (name === "+") return operand;
  const minusOne = convert(
    context,
    context.constant("int2", -1),
    isInterval ? "int2" : operand.type,
  );
  return { ...binary(context, "*", operand, minusOne), scale: scaleOf(operand) };
}
