/**
 * Translates a fixed set of PostgreSQL expressions in defaults, checks, indexes and views. The query translator cannot be used:
 * its SQL calls `pg_` functions, and a schema must work in any SQLite. A quoted constant takes the other operand's type.
 */
import type * as Pg from "libpg-query";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { decimalOf } from "../../../base/sqlite/pg-values/numbers.ts";
import { bufferOf } from "../../../base/sqlite/pg-values/text-forms.ts";
import { parseInstant, zonedText } from "../../../base/sqlite/pg-values/times.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { randomUuid, timeUuid } from "../sql/defaults.ts";
import {
  as,
  builtInName,
  constantText,
  kindOf,
  only,
  strings,
  unsupported,
  unsupportedSyntax,
} from "../sql/tree.ts";
import { type ColumnType, columnType, declaredType, readerOf } from "./column-types.ts";
import type { Definitions } from "./definitions.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { checkedLabel } from "../../../base/sqlite/pg-values/enums.ts";
import { PgError } from "../../../base/sqlite/pg-values/pg-error.ts";
import { unicodeCaseMark } from "../../../base/sqlite/text/case-folding.ts";
import { marked } from "../marked-expressions.ts";
import { globOfSign, hasCase, needsUnicode } from "./letter-case.ts";
import { withinBits, withinDigits } from "./overflow.ts";
import { refuse, type Term } from "./term.ts";
import { clockTerm, inUtc, isInstant, mixesZones, shifted, type TimeType } from "./times.ts";

export interface Scope {
  readonly dump: Definitions;
  readonly place: "default" | "index" | "row" | "view";
  /** The columns that the expression may use, by name; in a view also as `table.column`. */
  readonly columns: ReadonlyMap<string, Term>;
}

const bool = (sql: string): Term => ({ sql: `(${sql})`, family: "bool" });
const list = (terms: readonly Term[]): string => terms.map(({ sql }) => sql).join(", ");
const isNumber = ({ family }: Term): boolean => /^(?:int|numeric|float8)$/.test(family);
const isComparison = (operator: string): boolean => /^(?:[<>]=?|=|<>)$/.test(operator);
const scaleOf = ({ family, scale }: Term): number => (family === "int" ? 0 : (scale ?? Number.NaN));

/** @throws PgError that names what has no translation */
export function translate(scope: Scope, node: Pg.Node | undefined): Term {
  const of = (one: Pg.Node | undefined): Term => translate(scope, one);
  if (node === undefined || as(node, "A_Const")?.isnull) return { sql: "NULL", family: "null" };
  if ("A_Const" in node) return { ...constant(node), zone: scope.dump.zone };
  if ("ColumnRef" in node) {
    const name = strings(node.ColumnRef.fields).join(".");
    const column =
      scope.columns.get(name) ??
      scope.columns.entries().find(([key]) => foldCase(key) === foldCase(name))?.[1];
    if (column === undefined) throw new PgError("42703", `column "${name}" does not exist`);
    return column;
  }
  if ("TypeCast" in node) {
    const [term, type] = [
      of(node.TypeCast.arg),
      columnType(scope.dump, node.TypeCast.typeName ?? {}),
    ];
    const mayCut =
      term.literal === undefined && term.family !== "null" && type.declared.includes("CHAR(");
    return mayCut ? refuse(`casting to ${type.declared}`) : cast(term, type);
  }
  if ("A_Expr" in node) return operation(scope, node.A_Expr);
  if ("FuncCall" in node) return call(scope, node.FuncCall);
  if ("BoolExpr" in node) {
    const word = (node.BoolExpr.boolop ?? "").replace("_EXPR", "");
    const operands = (node.BoolExpr.args ?? []).map((one) => of(one).sql).join(` ${word} `);
    return bool(word === "NOT" ? `NOT ${operands}` : operands);
  }
  if ("NullTest" in node || "BooleanTest" in node) {
    const test: Pg.NullTest & Pg.BooleanTest =
      "NullTest" in node ? node.NullTest : node.BooleanTest;
    const words = (test.nulltesttype ?? test.booltesttype ?? "").replaceAll("_", " ");
    return bool(`${of(test.arg).sql} ${words.replace("UNKNOWN", "NULL")}`);
  }
  if ("CoalesceExpr" in node) {
    const terms = alike((node.CoalesceExpr.args ?? []).map(of));
    return oneOf(`coalesce(${list(terms)})`, terms);
  }
  if ("CaseExpr" in node) {
    const { arg, args = [], defresult } = node.CaseExpr;
    const branches = args.map((one) => as(one, "CaseWhen") ?? {});
    const results = alike([...branches.map(({ result }) => result), defresult].map(of));
    const text = branches.map(
      ({ expr }, i) =>
        `WHEN ${(arg ? compare(of(arg), "=", of(expr)) : of(expr)).sql} THEN ${results[i]?.sql}`,
    );
    return oneOf(`CASE ${text.join(" ")} ELSE ${results.at(-1)?.sql} END`, results);
  }
  if ("A_ArrayExpr" in node) {
    const texts = (node.A_ArrayExpr.elements ?? []).map(
      (one) => of(one).literal ?? refuse("ARRAY of other than constants"),
    );
    const literal = `{${texts.map((text) => `"${text.replace(/["\\]/g, "\\$&")}"`).join()}}`;
    return { sql: quoteText(literal), family: "unknown", literal };
  }
  if (!("SQLValueFunction" in node)) throw unsupportedSyntax(kindOf(node));
  const { op = "", typmod = -1 } = node.SQLValueFunction;
  const family = /TIMESTAMP|TIME|DATE/.exec(op)?.[0] ?? refuse(op.replace("SVFOP_", ""));
  const keyword = op.replace(/^SVFOP_|_N$/g, "");
  const [text, scale] = typmod < 0 ? [keyword, undefined] : [`${keyword}(${typmod})`, typmod];
  return now(scope, text, {
    family: family.toLowerCase(),
    scale,
    isLocal: keyword === "LOCALTIMESTAMP",
  });
}

function constant(node: { A_Const: Pg.A_Const }): Term {
  const { sval, boolval, bsval } = node.A_Const;
  if (bsval) refuse("a bit string");
  const literal = constantText(node) ?? "";
  if (sval) return { sql: quoteText(literal), family: "unknown", literal };
  const family = boolval ? "bool" : /^-?\d+$/.test(literal) ? "int" : "numeric";
  const bits = Math.abs(Number(literal)) < 2 ** 31 ? 32 : 64;
  return { sql: literal, family, literal, bits, scale: decimalOf(literal)?.scale };
}

function now({ place }: Scope, text: string, type: TimeType): Term {
  if (place !== "default" && place !== "view") refuse("a condition on the current time");
  return clockTerm(type, { text, shifts: [] });
}

/** Gives a quoted constant a type. */
function typed(term: Term, family = "text", isLocal = false): Term {
  if (term.family !== "unknown") return term;
  return /^(?:text|enum|array)$/.test(family)
    ? { ...term, family }
    : cast(term, declaredType(isLocal ? family : family.replace("timestamp", "$&tz")));
}

function alike<Terms extends Term[]>(terms: [...Terms]): Terms {
  const known = terms.find(({ family }) => family !== "unknown" && family !== "null");
  const all = terms.map((term) => typed(term, known?.family, known?.isLocal));
  const asInstant = (term: Term): Term =>
    term.isLocal ? cast(term, declaredType("timestamptz")) : term;
  return (mixesZones(all) ? all.map(asInstant) : all) as Terms;
}

/** An expression that has the value of one of `terms`. */
function oneOf(sql: string, terms: readonly Term[]): Term {
  const values = terms.filter(({ family }) => family !== "null");
  const families = [...new Set(values.map(({ family }) => family))];
  if (families.toSorted().join() === "int,numeric") families.splice(0, 2, "numeric");
  if (families.length > 1) refuse(`mixing ${families.join(" and ")}`);
  return {
    sql,
    family: families[0] ?? "null",
    scale: Math.max(0, ...values.map(scaleOf)),
    bits: Math.max(16, ...values.map(({ bits = 64 }) => bits)),
    isLocal: values[0]?.isLocal,
  };
}

/** The value as a column of this type stores it. @throws PgError */
export function cast(term: Term, type: ColumnType): Term {
  const { sql, family: from, zone, clock } = term;
  const { family, scale, isLocal, bits } = type;
  if (from === "null") return term;
  const isTime = /^(?:date|timestamp)$/.test(from);
  if (
    clock !== undefined &&
    (isTime || from === family) &&
    /^(?:date|time|timestamp)$/.test(family)
  ) {
    const text = `${clock.text}::${type.declared}`;
    if (from === "date" && family === "timestamp")
      return clockTerm({ ...type, scale: 0 }, { text, shifts: [...clock.shifts, "start of day"] });
    return clockTerm({ ...type, scale: Math.min(scale ?? 3, term.scale ?? 3) }, { ...clock, text });
  }
  if (isTime && isInstant(term) && /^(?:date|timestamp)$/.test(family) && !isInstant(type)) {
    const local = marked({ kind: "to local time" }, sql);
    return cast({ sql: local, family: from, scale: term.scale, isLocal: true }, type);
  }
  if (isTime && !isInstant(term) && isInstant(type)) {
    const local = cast(term, { ...type, name: "timestamp", isLocal: true });
    return { sql: marked({ kind: "from local time" }, local.sql), family, scale: local.scale };
  }
  if (term.literal !== undefined) {
    const literal =
      zone && type.name === "timestamptz"
        ? zonedText(parseInstant(term.literal, "timestamp with time zone", zone), zone)
        : term.literal;
    const reader = readerOf(type.declared);
    if (type.labels) checkedLabel({ name: type.name, labels: type.labels }, literal);
    const value = reader.fromText(family === "int" ? integerText(literal, from) : literal) ?? "";
    const stored = family === "bool" ? String(Number(value) === 1) : sqlOf(toSqlExact(value));
    // A further cast starts from the value as this type has rounded it.
    const mayDiffer = scale !== undefined || family === "int" || family === "date";
    const text = family === "bool" ? stored : mayDiffer ? reader.toText(value) : literal;
    return {
      sql: stored,
      family,
      isLocal,
      bits,
      zone,
      literal: text,
      scale: scale ?? decimalOf(text)?.scale,
    };
  }
  if (family === "numeric" && (from === "int" || from === "numeric")) {
    const number = rounded(term, scale ?? (type.precision === undefined ? undefined : 0));
    if (type.precision === undefined) return number;
    return { ...number, sql: withinDigits(number.sql, type.precision - (scale ?? 0)) };
  }
  if (family === "int" && from === "numeric")
    return integer(`CAST(round(${sql}) AS INTEGER)`, bits);
  if (family === "int" && from === "int")
    return (term.bits ?? 64) > (bits ?? 64) ? integer(sql, bits) : { sql, family, bits };
  if (from === "text" && type.ignoresCase && !term.ignoresCase)
    return { sql: `(${sql} COLLATE NOCASE)`, family, ignoresCase: true };
  if (family === "text" && term.ignoresCase && !type.ignoresCase)
    return { sql: `(${sql} COLLATE BINARY)`, family };
  if (from === family && ((scale ?? 6) >= 6 || (scale ?? 6) >= (term.scale ?? 6))) return term;
  // SQLite needs no cast, but a view's column takes its type from this text.
  if (from === "bool" && family === "int") return { sql: `CAST(${sql} AS INTEGER)`, family, bits };
  if (/^(?:uuid|enum|bpchar)$/.test(from) && family === "text") return { sql, family, bits };
  if (family === "float8" && isNumber(term)) return { sql: `CAST(${sql} AS FLOAT)`, family };
  if (family === "text" && from === "int") return { sql: `CAST(${sql} AS TEXT)`, family };
  if (family === "date" && from === "timestamp")
    return { sql: `date(substr(${sql}, 1, 10))`, family };
  return refuse(`casting ${from} to ${family}`);
}

/** Rounds a constant of the type family `from` to an integer. Ties go to even for a float, and away from zero for a numeric. */
function integerText(literal: string, from: string): string {
  if (from === "bool") return literal === "true" ? "1" : "0";
  if (!/^(?:numeric|float\d)$/.test(from)) return literal;
  const number = Number(literal);
  const isTie = from !== "numeric" && Math.abs(number % 1) === 0.5;
  return (isTie ? 2 * Math.round(number / 2) : number).toFixed(0);
}

/** An integer that fails if it does not fit. */
const integer = (sql: string, bits = 64): Term => ({
  sql: withinBits(sql, bits),
  family: "int",
  bits,
});

function sqlOf(value: unknown): string {
  if (value instanceof Uint8Array) return `x'${bufferOf(value).toString("hex")}'`;
  return typeof value === "string" ? quoteText(value) : String(value).replace("Infinity", "9e999");
}

/** Rounds in decimal: in binary, 1.005 is below the half. */
function rounded(term: Term, scale: number | undefined): Term {
  const has = scaleOf(term);
  if (scale === undefined || has <= scale) return { sql: term.sql, family: "numeric", scale: has };
  if (!(has <= 15 && scale >= 0)) refuse("rounding a numeric of unknown scale");
  const sql = `(round(round(${term.sql} * 1e${has}) / 1e${has - scale}) / 1e${scale})`;
  return { sql, family: "numeric", scale };
}

/** Refuses a term whose stored form would compare differently in SQLite than its value does in PostgreSQL. @returns its SQL */
export function comparable({ sql, family }: Term, isOrdered: boolean): string {
  const hasOrder = /^(?:null|bool|int|numeric|float\d|text|bytea|uuid|date|time|timestamp)$/.test(
    family,
  );
  const hasEquality = /^(?:enum|bpchar|jsonb|inet|array)$/.test(family);
  return hasOrder || (hasEquality && !isOrdered)
    ? sql
    : refuse(`comparing values of type ${family}`);
}

/** `x = lower(x)` or `upper`, which SQLite can test although it cannot change the case of every letter. */
function caseTest(scope: Scope, plain?: Pg.Node, folded?: Pg.Node): Term | null {
  const { funcname, args } = as(folded, "FuncCall") ?? {};
  const name = args?.length === 1 ? builtInName(funcname) : "";
  if (scope.place !== "row" || (name !== "lower" && name !== "upper")) return null;
  const { sql, family, ignoresCase } = translate(scope, plain);
  const isSame = family === "text" && sql === translate(scope, args?.[0]).sql;
  if (!isSame) return null;
  return { sql: hasCase(ignoresCase ? `(${sql} COLLATE BINARY)` : sql, name), family: "bool" };
}

function compare(first: Term, operator: string, second: Term): Term {
  const [left, right] = alike([first, second]);
  if (![left, right].every((one) => isNumber(one) || one.family === "float4"))
    oneOf("", [left, right]);
  const isOrdered = /^[<>]=?$/.test(operator);
  const [a, b] = [left, right].map((one) => comparable(one, isOrdered));
  const isSameText = isOrdered ? null : equalInAnyCase(left, right);
  if (isSameText === null) return bool(`${a} ${operator} ${b}`);
  if (!operator.startsWith("IS")) return bool(`${operator === "=" ? "" : "NOT "}${isSameText}`);
  return bool(`${isSameText} IS ${operator.includes("NOT") ? "" : "NOT "}TRUE`);
}

/** The test that a `citext` equals a constant. Null if SQLite's own comparison gives the same. */
function equalInAnyCase(left: Term, right: Term): string | null {
  if (!left.ignoresCase && !right.ignoresCase) return null;
  const [value, { literal, family }] = left.literal === undefined ? [left, right] : [right, left];
  if (family === "null") return null;
  if (literal === undefined)
    throw unsupported("comparing citext with other than a constant", "Cast both sides to text.");
  if (!needsUnicode(literal)) return null;
  const pattern = Array.from(literal, (sign) => globOfSign(sign, true)).join("");
  return `(${value.sql} GLOB ${quoteText(pattern)})`;
}

function operation(scope: Scope, { kind, name, lexpr, rexpr }: Pg.A_Expr): Term {
  const operator = builtInName(name);
  const isEquality = kind === "AEXPR_OP" && operator === "=";
  const ofCase = isEquality && (caseTest(scope, lexpr, rexpr) ?? caseTest(scope, rexpr, lexpr));
  if (ofCase) return ofCase;
  const first = translate(scope, lexpr ?? { A_Const: { ival: {} } });
  const nodes =
    as(rexpr, "List")?.items ?? as(as(rexpr, "TypeCast")?.arg ?? rexpr, "A_ArrayExpr")?.elements;
  const listed = (): Term[] =>
    (nodes ?? []).map((one) => typed(translate(scope, one), first.family, first.isLocal));
  if (kind === "AEXPR_OP_ANY" || kind === "AEXPR_OP_ALL" || kind === "AEXPR_IN") {
    const isAny = kind === "AEXPR_IN" ? operator === "=" : kind === "AEXPR_OP_ANY";
    if (nodes === undefined || operator !== (isAny ? "=" : "<>")) refuse("this ANY or ALL");
    const items = listed();
    const tests = items.map((item) => compare(first, operator, item).sql);
    if (mixesZones([first, ...items]) || items.some((item) => equalInAnyCase(first, item)))
      return bool(tests.join(isAny ? " OR " : " AND "));
    return bool(`${first.sql} ${isAny ? "" : "NOT "}IN (${list(items)})`);
  }
  if (kind === "AEXPR_BETWEEN" || kind === "AEXPR_NOT_BETWEEN") {
    const [operators, word] =
      kind === "AEXPR_BETWEEN" ? [[">=", "<="], " AND "] : [["<", ">"], " OR "];
    return bool(
      listed()
        .map((bound, i) => compare(first, operators[i] as string, bound).sql)
        .join(word),
    );
  }
  // The operands of other operators may differ in type, so a constant would be misread.
  if (
    kind === "AEXPR_OP" &&
    /^(?:json|date|time)/.test(first.family) &&
    !first.clock &&
    !isComparison(operator)
  )
    refuse(`operator ${operator} on ${first.family}`);
  const second = translate(scope, rexpr);
  const isMixed = operator === "||" || (first.clock && /^[-+]$/.test(operator));
  const [left, right] = isMixed
    ? [typed(first), typed(second, first.clock && "interval")]
    : alike([first, second]);
  if (kind === "AEXPR_NOT_DISTINCT") return compare(left, "IS NOT DISTINCT FROM", right);
  if (kind === "AEXPR_DISTINCT") return compare(left, "IS DISTINCT FROM", right);
  if (kind === "AEXPR_NULLIF") {
    const isEqual = compare(left, "=", right).sql;
    if (equalInAnyCase(left, right))
      return oneOf(`CASE WHEN ${isEqual} THEN NULL ELSE ${left.sql} END`, [left]);
    return oneOf(`nullif(${list([left, right])})`, [left]);
  }
  if (kind !== "AEXPR_OP" && kind !== "AEXPR_LIKE") throw unsupportedSyntax(kind ?? "");
  if (isComparison(operator)) return compare(left, operator, right);
  if (/^[-+*/%]$/.test(operator) && isNumber(left) && isNumber(right))
    return arithmetic(left, operator, right);
  if (operator === "||" && [left, right].every(({ family }) => /^(?:text|int|uuid)$/.test(family)))
    return { sql: `(${left.sql} || ${right.sql})`, family: "text" };
  if (/^!?~~$/.test(operator) && left.family === "text" && right.literal !== undefined) {
    const not = operator === "~~" ? "" : "NOT ";
    // SQLite's LIKE ignores the case of ASCII letters.
    if (left.ignoresCase && !needsUnicode(right.literal))
      return bool(`${left.sql} ${not}LIKE ${right.sql} ESCAPE '\\'`);
    const pattern = right.literal.replace(/\\?(.)/gsu, (all, sign: string) =>
      all === "%" ? "*" : all === "_" ? "?" : globOfSign(sign, left.ignoresCase),
    );
    return bool(`${left.sql} ${not}GLOB ${quoteText(pattern)}`);
  }
  if (
    /^[-+]$/.test(operator) &&
    left.clock &&
    right.literal &&
    /^int(?:erval)?$/.test(right.family)
  )
    return shifted(left, left.clock, operator, right);
  return refuse(`operator ${operator} on ${left.family}`);
}

function arithmetic(left: Term, operator: string, right: Term): Term {
  const sql = `(${left.sql} ${operator} ${right.sql})`;
  const divides = operator === "/" || operator === "%";
  // Dividing by zero gives NULL in SQLite, which passes a check.
  if (divides && !Number(right.literal)) refuse("dividing by other than a constant");
  if (left.family === "int" && right.family === "int") {
    const bits = Math.max(left.bits ?? 64, right.bits ?? 64);
    const fits = operator === "%" || (operator === "/" && right.literal !== "-1");
    return fits ? { sql, family: "int", bits } : integer(sql, bits);
  }
  if (left.family === "float8" || right.family === "float8")
    return { sql: `(1.0 * ${sql.slice(1)}`, family: "float8" };
  const [a, b] = [scaleOf(left), scaleOf(right)];
  const scale = operator === "*" ? a + b : Math.max(a, b);
  if (divides) refuse("dividing a numeric");
  if (!(scale <= 15)) refuse("arithmetic on a numeric of unknown scale");
  return exact(sql, scale);
}

/** Removes the error of binary fractions, so that 0.1 + 0.2 is 0.3. */
function exact(sql: string, scale: number): Term {
  return { sql: scale === 0 ? sql : `round(${sql}, ${scale})`, family: "numeric", scale };
}

/** Functions that SQLite has too: the signature, SQLite's name if it differs, and the result type if not the first argument's. */
const functions: readonly (readonly [call: RegExp, name?: string | null, family?: string])[] = [
  [/^(?:char_|character_)?length\((?:text|bpchar|bytea)\)/, "length", "int"],
  [/^octet_length\((?:text|bytea)\)/, null, "int"],
  [/^(?:strpos|position)\(text, text\)/, "instr", "int"],
  [/^jsonb?_array_length\(jsonb?\)/, "json_array_length", "int"],
  [/^btrim\(text/, "trim"],
  [/^(?:[lr]trim|replace)\(text/],
  [/^(?:abs|floor|ceil)\((?:int|numeric|float8)\)/],
  [/^jsonb?_build_object\(\)/, "json_object", "jsonb"],
  [/^jsonb?_build_array\(\)/, "json_array", "jsonb"],
  [/^sum\((?:int|float8)\)/],
];

/**
 * SQL that counts the elements of an array literal such as `{a,"b,c"}`. It rewrites the text as a JSON5 list, in which quoted
 * elements become comments that hide their commas. Each quoted element is then counted twice, so their number is subtracted.
 */
function cardinality(array: string): string {
  const replaced = (sql: string, [from = "", to = ""]: readonly string[]): string =>
    `replace(${sql}, ${quoteText(from)}, ${quoteText(to)})`;
  const plain = [["\\\\"], ['\\"'], ["'"], ["*"]].reduce(replaced, array);
  const json = [
    [",", "','"],
    ['"', "'/*/,'"],
  ].reduce(replaced, plain);
  const quotes = `length(${plain}) - length(${replaced(plain, ['"'])})`;
  return `((${array} <> '{}') * json_array_length(printf('[''%s'']', ${json})) - (${quotes}) / 2)`;
}

function call(scope: Scope, node: Pg.FuncCall): Term {
  const { funcname, args = [] } = only(node, "funcname args funcformat agg_star");
  const name = builtInName(funcname);
  const terms = args.map((one) => typed(translate(scope, one)));
  const [first = { sql: "*", family: "" } as Term, second] = terms;
  const signature = `${name}(${terms.map(({ family }) => family).join(", ")})`;
  // Extensions define these in any schema.
  if (/(?:^|\.)(?:gen_random_uuid|uuid_generate_v4|uuidv[47])\(\)$/.test(signature))
    return { sql: name.endsWith("7") ? timeUuid : randomUuid, family: "uuid" };
  if (/^(?:now|(?:transaction|statement|clock)_timestamp)$/.test(name))
    return now(scope, `${name.replace("clock", "statement")}()`, { family: "timestamp" });
  if (signature === "timezone(text, timestamp)" && /^utc$/i.test(first.literal ?? "") && second)
    return inUtc(second, first.sql, node.funcformat !== "COERCE_SQL_SYNTAX");
  if (signature === "random()")
    return { sql: "((random() & 9007199254740991) / 9007199254740992.0)", family: "float8" };
  if (name === "round" && first.family === "numeric")
    return rounded(first, second ? Number(second.literal) : 0);
  if (/^num_(?:non)?nulls$/.test(name)) {
    const tests = terms.map(({ sql }) => `(${sql} IS ${name === "num_nulls" ? "" : "NOT "}NULL)`);
    return { sql: `(${tests.join(" + ")})`, family: "int" };
  }
  // SQLite's `lower` and `upper` handle only ASCII. The mark makes the store compare the other letters in a unique index.
  if (/^(?:lower|upper)\(text\)/.test(signature) && scope.place === "index")
    return { sql: `${name}(${unicodeCaseMark} ${first.sql})`, family: "text" };
  if (/^(?:strpos|replace)$/.test(name) && terms.some(({ ignoresCase }) => ignoresCase))
    refuse(`${name}() of a citext`);
  if (signature === "abs(int)" && (first.bits ?? 64) < 64)
    return integer(`abs(${first.sql})`, first.bits);
  if (signature === "cardinality(array)") return { sql: cardinality(first.sql), family: "int" };
  if (name === "count") return { sql: `count(${first.sql})`, family: "int" };
  if (name === "min" || name === "max") return oneOf(`${name}(${comparable(first, true)})`, terms);
  if (signature === "sum(numeric)" && scaleOf(first) <= 15)
    return exact(`sum(${first.sql})`, scaleOf(first));
  const [, renamed, family = first.family] =
    functions.find(([known]) => known.test(signature)) ?? refuse(`function ${signature}`);
  return {
    sql: `${renamed ?? name}(${list(terms)})`,
    family,
    scale: family === "numeric" ? first.scale : undefined,
    bits: /length$|pos/.test(name) ? 32 : undefined,
  };
}
