/** Translates calls of PostgreSQL's scalar functions. SQLite's function of the same name is used only where both behave alike. */
import type { FuncCall, SQLValueFunction } from "libpg-query";
import type { Value } from "../../../../core/crdt/value.ts";
import { PgError } from "../errors.ts";
import { metered, types } from "../types/types.ts";
import {
  applyBest,
  areCitext,
  convert,
  isImplicit,
  limited,
  type Overload,
  overload,
} from "./casts.ts";
import { arrayFunction, flat } from "./arrays.ts";
import type { Context } from "./context.ts";
import { buildArray, buildObject, jsonResult, toJson } from "./json.ts";
import { advisoryCall, advisoryFunctions } from "./locking.ts";
import { binary } from "./operators.ts";
import { changesSession, inTurn } from "./select-list/session-calls.ts";
import { arrayOf } from "./sets.ts";
import type { SessionFacts } from "./statement.ts";
import { unsupported } from "./tree.ts";
import { type Expr, elementOf, list, numbers, shown, times, type Type } from "./typed.ts";
import { resetFunction, misplacedReset } from "../../../base/sqlite/text/counter-reset.ts";

const math = (name: string): Overload[] =>
  ["float8", "numeric"].map((type) => overload(`${type}: ${type}`, ["pg_math", name, type]));
const rounding = (name: string): Overload[] => [
  ...math(name),
  {
    args: ["numeric", "int4"],
    make: (context, value, places) => {
      const rounded = context.call("pg_math", "numeric", name, "numeric", value, places);
      const [, scale] = /^\((\d+)\)$/.exec(places.sql) ?? [];
      return scale === undefined ? rounded : { ...rounded, scale: Number(scale) };
    },
  },
];
const operator = (name: string, types: readonly Type[]): Overload[] =>
  types.map((type) => overload(`${type} ${type}: ${type}`, ["pg_arith", name, type]));
/** SQLite calls the C library as PostgreSQL does, but gives NULL outside the domain. */
const trigonometry = ["sin", "cos", "tan", "asin", "acos", "atan"].map((name) => {
  const failure = "iif($1 IS NULL, NULL, pg_fail('22003', 'input is out of range'))";
  return [name, [overload("float8: float8", `coalesce(${name}($1), ${failure})`)]] as const;
});
const trim = (name: string): Overload[] => [
  overload("text: text", `${name}($1)`),
  overload("text text: text", `${name}($1, $2)`),
];
const pad = (name: string): Overload[] => [
  overload("text int4: text", `${name}($1, $2, ' ')`),
  overload("text int4 text: text", [name]),
];
const characters = [overload("text: int4", "length($1)")];
const position = [overload("text text: int4", "instr($1, $2)")];
const substring = [
  overload("text int4: text", ["pg_substr"]),
  overload("text int4 int4: text", ["pg_substr"]),
];
const extract = (result: Type): Overload[] =>
  ["timestamptz", "timestamp", "date", "interval", "time"].map((type) => ({
    args: ["text", type],
    make: (context, field, value) =>
      context.call("pg_extract", result, field, type, value, result, ...context.zoneFor(type)),
  }));
const jsonType = `CASE json_type($1) WHEN 'text' THEN 'string' WHEN 'integer' THEN 'number' WHEN 'real' THEN 'number' WHEN 'true' THEN 'boolean' WHEN 'false' THEN 'boolean' ELSE json_type($1) END`;
const arrayLength = `iif(json_type($1) <> 'array', pg_fail('22023', 'cannot get array length of a non-array'), json_array_length($1))`;
const timestamps = ["timestamptz", "timestamp"];
const zoneOf = (context: Context, given: Expr): Expr =>
  context.call("pg_zone", "text", given, given.type);
const atZone = (from: Type, to: Type): Overload[] =>
  ["text", "interval"].map((zoneType) => ({
    args: [zoneType, from],
    make: (context, zone, time) =>
      context.call("pg_at_zone", to, time, from, zoneOf(context, zone)),
  }));
/** Also passes the session's zone, if a time of this type has one. */
const inZone = (type: Type, { args, make }: Overload): Overload => ({
  args,
  make: (context, ...given) => make(context, ...given, ...context.zoneFor(type)),
});

/** A function that the session evaluates, such as now(). Its arguments must be known before the statement runs. */
function ofSession(
  signature: string,
  get: (session: SessionFacts, ...args: Value[]) => Value,
): Overload {
  const [args = "", type = ""] = signature.split(": ");
  const make = (context: Context, ...given: Expr[]): Expr => {
    const getters = given.map(({ known }) => known);
    if (!getters.every((getter) => getter !== undefined)) {
      throw unsupported("a column or subquery as an argument of this function");
    }
    return context.bound(type, (execution) => {
      const values = getters.map((getter) => getter(execution));
      return metered(execution.allowance, type, values, () => get(execution.session, ...values));
    });
  };
  return { args: args.split(" ").filter(Boolean), make };
}

function setting(session: SessionFacts, name: Value, missingOk: Value = 0): Value {
  if (name === null) return null;
  const value = session.setting((name as string).toLowerCase());
  if (value !== null || missingOk !== 0) return value;
  throw new PgError("42704", `unrecognized configuration parameter "${name as string}"`);
}

export const timeAt = (ms: number): Value => types.timestamptz.fromText(new Date(ms).toISOString());
const now = ofSession(": timestamptz", ({ transactionMs }) => timeAt(transactionMs));
const user = ofSession(": name", (session) => session.user);
const database = ofSession(": name", (session) => session.database);
const schema = overload(": name", "'public'");

/** The extension `citext` has its own forms of these, which apply unless an argument is `text`. */
const ofCitext: Readonly<Record<string, readonly Overload[]>> = {
  strpos: [overload("text text: int4", "instr(pg_lower($1), pg_lower($2))")],
  replace: [overload("text text text: text", ["pg_citext_replace"])],
  split_part: [overload("text text int4: text", ["pg_citext_part"])],
};

const table: Readonly<Record<string, readonly Overload[]>> = {
  abs: [
    ...["float8", "float4", "int8"].map((type) => overload(`${type}: ${type}`, "abs($1)")),
    overload("numeric: numeric", ["pg_math", "abs", "numeric"]),
    ...["int4", "int2"].map((type) =>
      overload(`${type}: ${type}`, `pg_cast(abs($1), 'int8', '${type}')`),
    ),
  ],
  sign: [
    overload("float8: float8", "CAST(sign($1) AS REAL)"),
    overload("numeric: numeric", "sign($1)"),
  ],
  round: rounding("round"),
  trunc: rounding("trunc"),
  floor: math("floor"),
  ceil: math("ceil"),
  ceiling: math("ceil"),
  sqrt: math("sqrt"),
  exp: math("exp"),
  ln: math("ln"),
  log: math("log10"),
  log10: math("log10"),
  mod: operator("%", numbers.slice(0, 4)),
  power: operator("^", ["float8", "numeric"]),
  pow: operator("^", ["float8", "numeric"]),
  ...Object.fromEntries(trigonometry),
  atan2: [overload("float8 float8: float8", "atan2($1, $2)")],
  radians: [overload("float8: float8", "pg_arith('*', 'float8', $1, pi() / 180)")],
  degrees: [overload("float8: float8", "pg_arith('/', 'float8', $1, pi() / 180)")],
  pi: [overload(": float8", "pi()")],
  random: [overload(": float8", "((random() & 9007199254740991) / 9007199254740992.0)")],
  gen_random_uuid: [overload(": uuid", "pg_uuid(randomblob(16))")],

  length: [...characters, overload("bytea: int4", "length($1)")],
  char_length: characters,
  character_length: characters,
  octet_length: ["text", "bpchar", "bytea"].map((type) =>
    overload(`${type}: int4`, "octet_length($1)"),
  ),
  lower: [overload("text: text", ["pg_lower"])],
  upper: [overload("text: text", ["pg_upper"])],
  btrim: trim("trim"),
  ltrim: trim("ltrim"),
  rtrim: trim("rtrim"),
  lpad: pad("pg_lpad"),
  rpad: pad("pg_rpad"),
  substr: substring,
  substring,
  left: [overload("text int4: text", ["pg_left"])],
  right: [overload("text int4: text", ["pg_right"])],
  position,
  strpos: position,
  starts_with: [overload("text text: bool", "(instr($1, $2) = 1)")],
  // SQLite returns the text if the pattern is empty, even when the replacement is NULL.
  replace: [overload("text text text: text", "iif($3 IS NULL, NULL, replace($1, $2, $3))")],
  split_part: [overload("text text int4: text", ["pg_split_part"])],
  reverse: [overload("text: text", ["pg_reverse"])],
  repeat: [overload("text int4: text", "pg_repeat($1, $2)")],
  quote_ident: [overload("text: text", ["pg_quote_ident"])],
  quote_literal: [overload("text: text", ["pg_quote_literal"])],
  host: [overload("inet: text", ["pg_host"])],
  hashtext: [overload("text: int4", ["pg_hashtext"])],
  md5: ["text", "bytea"].map((type) => overload(`${type}: text`, ["pg_md5"])),

  now: [now],
  transaction_timestamp: [now],
  statement_timestamp: [
    ofSession(": timestamptz", (session) => timeAt(session.statementMs ?? session.transactionMs)),
  ],
  date_trunc: [
    ...timestamps.map((type) => inZone(type, overload(`text ${type}: ${type}`, ["pg_date_trunc"]))),
    {
      args: ["text", "timestamptz", "text"],
      make: (context, field, time, zone) =>
        context.call("pg_date_trunc", "timestamptz", field, time, zoneOf(context, zone)),
    },
  ],
  extract: extract("numeric"),
  date_part: extract("float8"),
  date: timestamps.map((type) => ({
    args: [type],
    make: (context, time) => convert(context, time, "date"),
  })),
  to_char: timestamps.map((type) => inZone(type, overload(`${type} text: text`, ["pg_to_char"]))),
  to_timestamp: [overload("float8: timestamptz", ["pg_to_timestamp"])],
  timezone: [...atZone("timestamptz", "timestamp"), ...atZone("timestamp", "timestamptz")],

  json_typeof: [overload("json: text", jsonType)],
  jsonb_typeof: [overload("jsonb: text", jsonType)],
  json_array_length: [overload("json: int4", arrayLength)],
  jsonb_array_length: [overload("jsonb: int4", arrayLength)],
  jsonb_path_query_first: [overload("jsonb text: jsonb", "pg_jsonb_path($1, $2)")],
  jsonb_set: ["", " bool"].map((create) =>
    overload(`jsonb text[] jsonb${create}: jsonb`, ["pg_jsonb_set"]),
  ),

  version: [
    ofSession(": text", (session) => {
      const [version] = (session.setting("server_version") ?? "").split(" ");
      return `PostgreSQL ${version} (Patina)`;
    }),
  ],
  current_schema: [schema],
  current_database: [database],
  pg_backend_pid: [ofSession(": int4", (session) => session.processId)],
  pg_is_in_recovery: [overload(": bool", "(0)")],
  current_setting: [ofSession("text: text", setting), ofSession("text bool: text", setting)],
  set_config: [
    ofSession("text text bool: text", (session, name, value, local) =>
      session.set(((name ?? "") as string).toLowerCase(), value as string | null, local === 1),
    ),
  ],
  pg_notify: [
    ofSession("text text: void", (session, channel, payload) => {
      if (!channel) throw new PgError("22023", "channel name cannot be empty");
      session.notify(channel as string, (payload ?? "") as string);
      return "";
    }),
  ],
};

export function noFunction(name: string, args: readonly Expr[]): PgError {
  const types = args.map(({ type }) => shown(type)).join(", ");
  return new PgError("42883", `function ${name}(${types}) does not exist`, {
    hint: "You might need to add explicit type casts. docs/reference/postgres-sql.md lists the functions.",
  });
}

/** The value as its type's output function writes it, which differs from a cast for three types. */
function output(context: Context, value: Expr): Expr {
  if (value.type === "bpchar" || value.type === "inet") return value;
  const text = convert(context, value, "text");
  return value.type === "bool" ? { sql: `substr(${text.sql}, 1, 1)`, type: "text" } : text;
}

/** Functions that take any type, or any number of arguments. */
function polymorphic(context: Context, name: string, args: readonly Expr[]): Expr | null {
  const [first, second] = args;
  if (/^jsonb?_build_array$/.test(name))
    return jsonResult(context, name, buildArray(context, args));
  if (/^jsonb?_build_object$/.test(name)) {
    return jsonResult(context, name, buildObject(context, args));
  }
  if (first === undefined) return null;
  if (args.length === 1 && (/^to_jsonb?$/.test(name) || (name === "row_to_json" && first.fields))) {
    return jsonResult(context, name, toJson(context, first));
  }
  if (name === "concat") {
    return { sql: `concat(${list(args.map((arg) => output(context, arg)))})`, type: "text" };
  }
  if (name === "concat_ws" && second !== undefined) {
    // Some versions of SQLite's concat_ws() skip empty strings.
    const { sql } = convert(context, first, "text");
    const parts = args.slice(1).map((arg) => `${sql} || ${output(context, arg).sql}`);
    return { sql: `substr(concat(${parts.join(", ")}), length(${sql}) + 1)`, type: "text" };
  }
  const [, document, asText] = /^(jsonb?)_extract_path(_text)?$/.exec(name) ?? [];
  if (document && second !== undefined) {
    if (!args.every(({ type }, i) => isImplicit(type, i === 0 ? document : "text"))) return null;
    const path = arrayOf(
      args.slice(1).map((arg) => convert(context, arg, "text")),
      "text",
    );
    return binary(context, asText ? "#>>" : "#>", convert(context, first, document), path);
  }
  if (elementOf(first.type) === null) return null;
  const length = `json_array_length(${flat(first)})`;
  if (name === "cardinality" && args.length === 1) return { sql: length, type: "int4" };
  if (second === undefined || args.length > 2) return null;
  if (name !== "array_length") return arrayFunction(context, name, first, second);
  const make = (_: Context, dimension?: Expr): Expr => ({
    sql: `iif(${dimension?.sql} = 1, nullif(${length}, 0), NULL)`,
    type: "int4",
  });
  return applyBest(context, [{ args: ["int4"], make }], args.slice(1));
}

export function scalarFunction(
  context: Context,
  name: string,
  args: readonly Expr[],
  call: FuncCall,
): Expr {
  if (advisoryFunctions.test(name)) {
    const result = advisoryCall(context, name, args, call);
    if (result === null) throw noFunction(name, args);
    return result;
  }
  if (name === resetFunction) throw new PgError("0A000", misplacedReset);
  if (!Object.hasOwn(table, name)) {
    const result = polymorphic(context, name, args);
    if (result !== null) return result;
    throw unsupported(`function ${name}(${args.map(({ type }) => shown(type)).join(", ")})`);
  }
  if (changesSession(name) && !context.evaluatedOnce.has(call)) {
    throw unsupported(`${name}() in this place`, `Send SELECT ${name}(...) by itself.`);
  }
  if (name === "set_config")
    context.setsStyle ||= /^(timezone|intervalstyle|bytea_output)?$/i.test(args[0]?.literal ?? "");
  // With a string as its second argument, it takes a regular expression.
  if (name === "substring" && args.slice(1).every(({ type }) => /^(unknown|text)$/.test(type))) {
    throw unsupported("substring() with a pattern", "Cast positions to integer.");
  }
  if (name === "to_char" && !times.includes(args[0]?.type ?? "")) {
    throw unsupported("to_char() of anything but a date or timestamp", "Format it in the client.");
  }
  const ignoresCase = areCitext(args.filter(({ type }) => !numbers.includes(type)));
  const result = applyBest(
    context,
    (ignoresCase ? ofCitext[name] : null) ?? table[name] ?? [],
    args,
  );
  const takesTurn =
    changesSession(name) || (name === "current_setting" && context.evaluatedOnce.size > 0);
  if (result !== null) return takesTurn ? inTurn(context, result) : result;
  if (table[name]?.some((one) => one.args.length === args.length)) throw noFunction(name, args);
  throw unsupported(`function ${name}() with ${args.length} arguments`);
}

const keywords: Readonly<Record<string, readonly [Overload, Type]>> = {
  current_timestamp: [now, "timestamptz"],
  localtimestamp: [now, "timestamp"],
  current_date: [now, "date"],
  current_time: [now, "timetz"],
  localtime: [now, "time"],
  current_user: [user, "name"],
  current_role: [user, "name"],
  session_user: [user, "name"],
  user: [user, "name"],
  current_catalog: [database, "name"],
  current_schema: [schema, "name"],
};

export const keywordOf = ({ op = "SVFOP_USER" }: SQLValueFunction): string =>
  op.slice("SVFOP_".length).toLowerCase().replace(/_n$/, "");

/** CURRENT_DATE and the like. The transaction's time has whole milliseconds. */
export function keywordFunction(context: Context, call: SQLValueFunction): Expr {
  const found = keywords[keywordOf(call)];
  const { typmod = 0 } = call;
  if (found === undefined) throw unsupported(keywordOf(call).toUpperCase());
  const value = convert(context, found[0].make(context), found[1]);
  return typmod >= 0 && typmod < 3 ? limited(context, value, { size: typmod, scale: null }) : value;
}
