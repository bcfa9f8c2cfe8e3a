/** Translates a PostgreSQL expression to SQLite's SQL, and infers its type. Every operation is printed in parentheses. */
import type { A_Const, A_Expr, Node } from "libpg-query";
import { integerValue } from "../../../../core/crdt/value.ts";
import { advisoryFunctions, advisoryKey } from "./locking.ts";
import { flat } from "./arrays.ts";
import { PgError } from "../errors.ts";
import { aggregate, isAggregate } from "./aggregates.ts";
import {
  argumentOf,
  cast,
  commonType,
  convert,
  numericLiteral,
  settled,
  typeNamed,
  unified,
} from "./casts.ts";
import type { Context } from "./context.ts";
import { keywordFunction, scalarFunction } from "./functions.ts";
import { buildArray, buildObject, constructed, jsonArgument } from "./json.ts";
import { binary, comparable, compare, comparisons, keyOf, like, prefix } from "./operators.ts";
import type { Scope } from "./scope.ts";
import {
  among,
  arrayOf,
  compareRows,
  elementValue,
  overArray,
  refuseRepeating,
  subquery,
} from "./sets.ts";
import {
  as,
  builtInName,
  type Fields,
  type Kind,
  kindOf,
  only,
  open,
  strings,
  unsupported,
  unsupportedSyntax,
} from "./tree.ts";
import { bool, type Expr, elementOf, joined, list, texts, type Type } from "./typed.ts";
import { sequenceCall, sequenceFunctions } from "./sequences.ts";

export function condition(scope: Scope, place: string, node: Node | undefined): string {
  return argumentOf(scope.context, place, scope.expr(node), "bool").sql;
}

function unifiedExpressions(scope: Scope, place: string, nodes: readonly Node[]): Expr[] {
  const values = nodes.map((node) => scope.expr(node));
  return unified(scope.context, place, values);
}

function conditionally<T>(context: Context, translate: () => T): T {
  context.conditional++;
  const result = translate();
  context.conditional--;
  return result;
}

/** Each kind of node with the fields that are understood. */
const kinds: { readonly [K in Kind]?: readonly [string, (node: Fields<K>, scope: Scope) => Expr] } =
  {
    A_Const: ["ival fval boolval sval isnull", (node, { context }) => constant(context, node)],
    ParamRef: ["number", ({ number = 0 }, { context }) => context.parameter(number)],
    ColumnRef: [
      "fields",
      ({ fields = [] }, scope) => {
        const qualifier = qualifierOf(fields);
        const name = as(fields.at(-1), "String")?.sval;
        return name === undefined ? scope.row(qualifier ?? "") : scope.column(qualifier, name);
      },
    ],
    TypeCast: [
      "arg typeName",
      ({ arg, typeName = {} }, scope) => {
        const type = typeNamed(scope.context, typeName);
        const element = elementOf(type);
        const elements = element === null ? undefined : as(arg, "A_ArrayExpr");
        if (elements === undefined) return cast(scope.context, scope.expr(arg), typeName);
        const { arrayBounds: _, ...elementName } = typeName;
        const values = (elements.elements ?? []).map((node) => {
          const value = scope.expr(node);
          if (elementOf(value.type) !== null) throw unsupported("an array of several dimensions");
          return cast(scope.context, value, elementName);
        });
        const ignoresCase = builtInName(typeName.names) === "citext";
        return { ...arrayOf(values, element as Type), ignoresCase };
      },
    ],
    JsonObjectConstructor: [
      "exprs output",
      ({ exprs = [], output }, scope) => {
        const args = exprs
          .map((node) => open(node, "JsonKeyValue", "key value"))
          .flatMap(({ key, value }) => [scope.expr(key), jsonArgument(scope, value)]);
        return constructed(scope.context, buildObject, args, output);
      },
    ],
    JsonArrayConstructor: [
      "exprs output absent_on_null",
      ({ exprs = [], output, absent_on_null: skipsNull }, scope) => {
        if (skipsNull && exprs.length > 0) throw unsupported("JSON_ARRAY without NULL ON NULL");
        const args = exprs.map((node) => jsonArgument(scope, as(node, "JsonValueExpr")));
        return constructed(scope.context, buildArray, args, output);
      },
    ],
    A_Expr: ["kind name lexpr rexpr", operation],
    BoolExpr: [
      "boolop args",
      ({ boolop = "AND_EXPR", args = [] }, scope) => {
        const name = boolop.replace("_EXPR", "");
        const operands = (): string[] => args.map((arg) => condition(scope, name, arg));
        if (name === "NOT") return bool(`(NOT ${operands().join()})`);
        return bool(
          joined(name === "OR" ? conditionally(scope.context, operands) : operands(), name),
        );
      },
    ],
    NullTest: [
      "arg nulltesttype",
      ({ arg, nulltesttype }, scope) => {
        const { sql, stored = sql, type } = scope.expr(arg);
        if (type === "record")
          throw unsupported("IS NULL on a whole row", "Test one of its columns.");
        return {
          ...bool(`(${stored} IS ${nulltesttype === "IS_NULL" ? "" : "NOT "}NULL)`),
          notNull: true,
        };
      },
    ],
    BooleanTest: [
      "arg booltesttype",
      ({ arg, booltesttype = "IS_TRUE" }, scope) => {
        const test = booltesttype.replaceAll("_", " ");
        const sql = test.replace("UNKNOWN", "NULL").replace("TRUE", "1").replace("FALSE", "0");
        return { ...bool(`(${condition(scope, test, arg)} ${sql})`), notNull: true };
      },
    ],
    CaseExpr: [
      "arg args defresult",
      (node, scope) => conditionally(scope.context, () => caseOf(node, scope)),
    ],
    CoalesceExpr: [
      "args",
      ({ args = [] }, scope) =>
        conditionally(scope.context, () => {
          const values = unifiedExpressions(scope, "COALESCE", args);
          const notNull = values.some((value) => value.notNull);
          return {
            ...scope.context.choice(values, (all) => `coalesce(${list(all)}, NULL)`),
            notNull,
          };
        }),
    ],
    MinMaxExpr: [
      "op args",
      ({ op, args = [] }, scope) => {
        const name = op === "IS_GREATEST" ? "GREATEST" : "LEAST";
        const values = unifiedExpressions(scope, name, args);
        const first = values[0] as Expr;
        if (first.type === "numeric") {
          const pick = (all: readonly Expr[]): string =>
            `pg_numeric_extreme('${name}', ${all.map(({ sql }) => `coalesce(${sql}, '')`).join(", ")})`;
          return scope.context.choice(values, pick);
        }
        const { ignoresCase } = first;
        if (keyOf({ ...first, ignoresCase: false }, "order") !== first.sql || values.length > 20)
          throw unsupported(`this form of ${name}`);
        // SQLite's min() and max() give NULL if any argument is NULL.
        const filled = values.map(({ sql, notNull }) =>
          notNull ? sql : `coalesce(${sql}, ${list(values)})`,
        );
        const sql = `${name === "LEAST" ? "min" : "max"}(${filled.join(ignoresCase ? " COLLATE NOCASE, " : ", ")})`;
        return values.length === 1 ? first : { sql, type: first.type, ignoresCase };
      },
    ],
    A_ArrayExpr: [
      "elements",
      ({ elements = [] }, scope) => {
        if (elements.length === 0)
          throw new PgError("42P18", "cannot determine type of empty array");
        const values = unifiedExpressions(scope, "ARRAY", elements);
        return arrayOf(values, (values[0] as Expr).type);
      },
    ],
    A_Indirection: [
      "arg indirection",
      ({ arg, indirection = [] }, scope) => {
        const array = scope.expr(arg);
        if (elementOf(array.type) === null || indirection.length !== 1)
          throw unsupported("this subscript or field selection");
        const { uidx } = open(indirection[0], "A_Indices", "uidx");
        const index = argumentOf(scope.context, "a subscript", scope.expr(uidx), "int4").sql;
        return elementValue(`iif(${index} > 0, ${flat(array)} ->> (${index} - 1), NULL)`, array);
      },
    ],
    CollateClause: [
      "arg collname",
      ({ arg, collname }, scope) => {
        const [name, value] = [builtInName(collname), settled(scope.context, scope.expr(arg))];
        if (!/^(C|POSIX|default)$/.test(name) || !texts.includes(value.type))
          throw unsupported(`collation "${name}" here`);
        return { sql: `(${value.sql} COLLATE BINARY)`, type: value.type };
      },
    ],
    SQLValueFunction: ["op typmod", (node, { context }) => keywordFunction(context, node)],
    FuncCall: [
      "funcname args agg_order agg_filter over agg_star agg_distinct funcformat",
      (call, scope) => {
        const name = builtInName(call.funcname);
        if (isAggregate(name)) return aggregate(scope, name, call);
        if (sequenceFunctions.test(name))
          return sequenceCall(scope, name, only(call, "funcname args funcformat"));
        const args = (call.args ?? []).map((arg) =>
          advisoryFunctions.test(name) ? advisoryKey(scope, arg) : scope.expr(arg),
        );
        const result = scalarFunction(scope.context, name, args, call);
        only(call, "funcname args funcformat");
        return result;
      },
    ],
    SubLink: ["subLinkType testexpr operName subselect", subquery],
    SetToDefault: [
      "",
      () => {
        throw new PgError("42601", "DEFAULT is not allowed in this context");
      },
    ],
  };

export function expression(node: Node | undefined, scope: Scope): Expr {
  const kind = kindOf(node as Node);
  const rule = kinds[kind];
  if (rule === undefined) throw unsupportedSyntax(kind);
  const { context, grouping } = scope;
  const from = grouping.uses.length;
  try {
    const result = rule[1](open(node, kind, rule[0]) as never, scope);
    context.count(result.sql.length);
    grouping.enclose(from, node as Node, result);
    return result;
  } catch (error) {
    context.failedAt ??= (Object.values(node as Node)[0] as { location?: number }).location;
    throw error;
  }
}

/** The table in `t.c`, `t.*` or `public.t.c`. */
export function qualifierOf(fields: readonly Node[]): string | undefined {
  const names = strings(fields.slice(0, -1));
  if (names.length < 2 || (names.length === 2 && names[0] === "public")) return names.at(-1);
  throw new PgError("42P01", `missing FROM-clause entry for table "${names.join(".")}"`);
}

function constant(context: Context, { ival, fval, boolval, sval }: A_Const): Expr {
  if (ival !== undefined) return context.constant("int4", ival.ival ?? 0);
  if (boolval !== undefined) return context.constant("bool", boolval.boolval ? 1 : 0);
  if (fval === undefined) {
    const literal = sval === undefined ? null : (sval.sval ?? "");
    return { ...context.constant("unknown", literal), literal };
  }
  const literal = (fval.fval ?? "").replaceAll("_", "");
  const [, sign, digits] = /^(-?)(\d{1,19}|0[box][\da-f]{1,64})$/i.exec(literal) ?? [];
  const integer = digits === undefined ? null : BigInt(digits) * (sign ? -1n : 1n);
  if (integer !== null && BigInt.asIntN(64, integer) === integer) {
    const type = BigInt.asIntN(32, integer) === integer ? "int4" : "int8";
    return context.constant(type, integerValue(integer));
  }
  return numericLiteral(context, literal);
}

function caseOf({ arg, args = [], defresult }: Fields<"CaseExpr">, scope: Scope): Expr {
  const { context } = scope;
  const subject = arg && settled(context, scope.expr(arg));
  const branches = args.map((node) => {
    const { expr, result } = open(node, "CaseWhen", "expr result");
    const test = subject
      ? compare(context, "=", subject, scope.expr(expr)).sql
      : condition(scope, "CASE/WHEN", expr);
    return { test, value: scope.expr(result) };
  });
  if (subject !== undefined && args.length > 1) refuseRepeating(subject);
  const last = scope.expr(defresult ?? { A_Const: { isnull: true } });
  const results = unified(context, "CASE", [last, ...branches.map(({ value }) => value)]);
  return context.choice(results, ([otherwise, ...values]) => {
    const whens = branches.map(({ test }, i) => `WHEN ${test} THEN ${values[i]?.sql}`);
    return `CASE ${whens.join(" ")} ELSE ${otherwise?.sql} END`;
  });
}

function operation({ kind, name: names, lexpr, rexpr }: A_Expr, scope: Scope): Expr {
  const { context } = scope;
  const name = builtInName(names);
  const items = as(rexpr, "List")?.items ?? [];
  if (lexpr === undefined) return prefix(context, name, scope.expr(rexpr));
  if (kind === "AEXPR_IN") return among(scope, name, lexpr, items);
  if (kind === "AEXPR_OP" && "RowExpr" in lexpr && comparisons.has(name) && as(rexpr, "RowExpr")) {
    return compareRows(scope, name, [lexpr, rexpr as Node]);
  }
  const left = scope.expr(lexpr);
  switch (kind) {
    case "AEXPR_OP":
      return binary(context, name, left, scope.expr(rexpr));
    case "AEXPR_DISTINCT":
      return compare(context, "IS NOT", left, scope.expr(rexpr));
    case "AEXPR_NOT_DISTINCT":
      return compare(context, "IS", left, scope.expr(rexpr));
    case "AEXPR_NULLIF": {
      const [a, b] = comparable(context, "=", [left, scope.expr(rexpr)]) as [Expr, Expr];
      // There are no operators between integers and numeric or float, so the result has the converted type.
      const type =
        b.type === "numeric"
          ? commonType([a, b])
          : b.type.startsWith("float") && a.type !== "float4"
            ? "float8"
            : null;
      const keepsType = /^(date|timestamp|float4$)/.test(left.type);
      const value = keepsType ? left : convert(context, a, type ?? a.type);
      if (!keepsType && value.type !== "numeric" && keyOf(a, "equality") === a.sql)
        return { sql: `nullif(${value.sql}, ${b.sql})`, type: value.type };
      const isEqual = compare(context, "=", a, b).sql;
      return context.choice([value], (one) => `iif(${isEqual}, NULL, ${list(one)})`);
    }
    case "AEXPR_LIKE":
    case "AEXPR_ILIKE": {
      const call = as(rexpr, "FuncCall");
      const escaped = call !== undefined && builtInName(call.funcname) === "like_escape";
      const [pattern, escape] = (escaped ? (call.args ?? []) : [rexpr]).map((node) =>
        scope.expr(node),
      );
      return like(context, name, left, pattern as Expr, escape);
    }
    case "AEXPR_BETWEEN":
    case "AEXPR_NOT_BETWEEN": {
      const low = compare(context, ">=", left, scope.expr(items[0]));
      const again = left.parameter === undefined ? left : context.parameter(left.parameter);
      const both = `(${low.sql} AND ${compare(context, "<=", again, scope.expr(items[1])).sql})`;
      return bool(kind === "AEXPR_BETWEEN" ? both : `(NOT ${both})`);
    }
    case "AEXPR_OP_ANY":
    case "AEXPR_OP_ALL":
      return overArray(scope, name, kind === "AEXPR_OP_ALL", left, rexpr);
    default:
      throw unsupported(kind === "AEXPR_SIMILAR" ? "SIMILAR TO" : "BETWEEN SYMMETRIC");
  }
}
