/** Translates PostgreSQL's aggregate functions, window functions and ORDER BY to SQLite's SQL. */
import type { FuncCall, Node, WindowDef } from "libpg-query";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { enumOf, isEnum } from "../../../base/sqlite/pg-values/enums.ts";
import { PgError } from "../errors.ts";
import { argumentOf, convert, isImplicit, settled, unified } from "./casts.ts";
import type { Context } from "./context.ts";
import { noFunction } from "./functions.ts";
import { jsonResult, member, objectKey } from "./json.ts";
import { distinctKey, hasSpellings } from "./spellings/duplicates.ts";
import { keyOf } from "./operators.ts";
import type { Scope } from "./scope.ts";
import { builtInName, constantText, only, open, unsupported } from "./tree.ts";
import {
  type Expr,
  elementOf,
  isInteger,
  isVolatile,
  list,
  numbers,
  scaleOf,
  storedColumn,
  texts,
  times,
} from "./typed.ts";

export interface SortKey {
  readonly sql: string;
  readonly direction: string;
  readonly value?: Expr;
}

const sortKey = (value: Expr): string =>
  value.exact ? `pg_numeric_key(${value.exact.sql})` : (value.sorted ?? keyOf(value, "order"));

function keyUsing(operator: string, value: Expr): string {
  if (operator === "<" || operator === ">") return sortKey(value);
  if (/^~[<>]~$/.test(operator) && texts.includes(value.type))
    return `${sortKey(value)} COLLATE BINARY`;
  throw new PgError("42809", `operator ${operator} is not a valid ordering operator`, {
    hint: "Use < or >, or for text ~<~ or ~>~.",
  });
}

/** @param resolve finds the expression that an item of ORDER BY means */
export function sortKeys(
  items: readonly Node[] | undefined,
  resolve: (node: Node) => Expr,
): SortKey[] {
  return (items ?? []).flatMap((item) => {
    const sort = open(item, "SortBy", "node sortby_dir sortby_nulls useOp");
    const value = resolve(sort.node as Node);
    const operator = sort.useOp
      ? builtInName(sort.useOp)
      : sort.sortby_dir === "SORTBY_DESC"
        ? ">"
        : "<";
    const sql = keyUsing(operator, value);
    if (value.known !== undefined) return [];
    const descending = operator.includes(">");
    const nullsFirst =
      sort.sortby_nulls === "SORTBY_NULLS_DEFAULT"
        ? descending
        : sort.sortby_nulls === "SORTBY_NULLS_FIRST";
    // An order of NULLs that is not SQLite's own can keep it from using an index.
    const nulls = value.notNull ? "" : ` NULLS ${nullsFirst ? "FIRST" : "LAST"}`;
    return [{ sql, value, direction: `${descending ? " DESC" : ""}${nulls}` }];
  });
}

export function orderBy(keys: readonly SortKey[]): string {
  if (keys.length === 0) return "";
  return ` ORDER BY ${keys.map(({ sql, direction }) => sql + direction).join(", ")}`;
}

/** Prints a call of SQLite's aggregate with the DISTINCT, ORDER BY, FILTER and OVER of the original. */
type Apply = (name: string, args: string) => string;
type Aggregate = (context: Context, apply: Apply, name: string, ...args: Expr[]) => Expr | null;

/** Sums or averages floats, and raises an error where SQLite would silently give infinity for an overflow, or NULL for NaN. */
function ofFloats(apply: Apply, name: string, { sql, type }: Expr): Expr {
  const [result, largest] = [apply(name, sql), apply("max", `abs(${sql})`)];
  const overflow = "pg_fail('22003', 'value out of range: overflow')";
  const infinite = `coalesce(${result}, pg_fail('0A000', 'NaN is not supported'))`;
  const checked = `CASE WHEN abs(${result}) < 9e999 THEN ${result} WHEN ${largest} < 9e999 THEN ${overflow} WHEN ${largest} THEN ${infinite} END`;
  if (type === "float8" || name === "avg") return { sql: checked, type: "float8" };
  // PostgreSQL rounds at each step, so its sum depends on the order of the rows.
  return { sql: `pg_cast(${checked}, 'float8', 'float4')`, type };
}

const sumOrAverage: Aggregate = (context, apply, name, value) => {
  const { type } = value;
  if (type === "interval") return { sql: apply(`pg_interval_${name}`, value.sql), type };
  if (!numbers.includes(type)) return null;
  if (type.startsWith("float")) return ofFloats(apply, name, value);
  const { sql } = context.exact(value);
  // SQLite's own sum is faster, and fails beyond 64 bits.
  const sum =
    isInteger(type) && (name === "sum" || type !== "int8")
      ? { sql: apply("sum", sql), type: type === "int8" ? "numeric" : "int8" }
      : context.numeric({ sql: apply("pg_sum", sql), type: "numeric" }, value.rounded);
  if (name === "sum") return { ...sum, scale: scaleOf(value) };
  const rows = { sql: apply("count", (value.exact ?? value).sql), type: "int8" };
  return context.call("pg_arith", "numeric", "/", "numeric", sum, rows);
};

const spreads = ["stddev", "stddev_pop", "stddev_samp", "variance", "var_pop", "var_samp"];

const spread: Aggregate = (context, apply, name, value) => {
  if (!numbers.includes(value.type)) return null;
  if (isVolatile(value.sql))
    throw unsupported(`${name}() of a random value`, "Compute it in a subquery.");
  const { sql } = context.exact(value);
  if (value.type.startsWith("float")) {
    const rows = `${apply("count", sql)} - ${name.endsWith("_pop") ? 0 : 1}`;
    const variance = `(${apply("pg_squared_deviations", sql)} / (${rows}))`;
    return { sql: name.startsWith("var") ? variance : `sqrt${variance}`, type: "float8" };
  }
  const sums = [
    apply("count", sql),
    apply("pg_sum", sql),
    apply("pg_sum", `pg_arith('*', 'numeric', ${sql}, ${sql})`),
  ];
  return context.numeric(
    { sql: `pg_spread('${name}', ${sums.join(", ")})`, type: "numeric" },
    true,
  );
};

const extreme: Aggregate = (_, apply, name, value) => {
  const { sql, type, ignoresCase } = value;
  if (type === "bpchar") return { sql: apply(name, distinctKey(value)), type };
  if (isEnum(type)) {
    const labels = quoteText(JSON.stringify(enumOf(type).labels));
    return { sql: `(${labels} ->> ${apply(name, keyOf(value, "order"))})`, type };
  }
  if (
    /^(inet|timetz|interval)$/.test(type) ||
    elementOf(type) !== null ||
    (ignoresCase && keyOf(value, "order") !== sql)
  ) {
    const key = keyOf(value, "order");
    const bytes = type === "interval" ? `pg_numeric_key(${key})` : key;
    const pair = apply(name, `hex(${bytes}) || ' ' || ${sql}`);
    return { sql: `substr(ltrim(${pair}, '0123456789ABCDEF'), 2)`, type, ignoresCase };
  }
  if (type === "bytea") throw unsupported(`${name}() of this type`);
  if (![...numbers, ...times, ...texts, "time"].includes(type)) return null;
  return {
    sql: apply(name, sql),
    type: texts.includes(type) ? "text" : type,
    scale: scaleOf(value),
    ignoresCase,
  };
};

const logical: Aggregate = (_, apply, name, value) =>
  value.type === "bool"
    ? { sql: apply(name === "bool_or" ? "max" : "min", value.sql), type: "bool" }
    : null;

const jsonArray: Aggregate = (context, apply, name, value) => {
  const { type } = value;
  const separator = type === "record" || elementOf(type) !== null ? "', \n '" : "', '";
  const members = apply("group_concat", `${member(context, value)}, ${separator}`);
  return jsonResult(context, name, `('[' || ${members} || ']')`);
};

const jsonObject: Aggregate = (context, apply, name, key, value) => {
  const pair = `${objectKey(context, key)} || ' : ' || ${member(context, value)}`;
  return jsonResult(context, name, `('{ ' || ${apply("group_concat", `${pair}, ', '`)} || ' }')`);
};

const arrayAggregate: Aggregate = (context, apply, _name, value) => {
  const { sql, type } = value;
  if (/^(record|bytea)$|\]$/.test(type))
    throw unsupported("array_agg() of this type", "Use json_agg().");
  const array = (element: string): string => `nullif(${apply("json_group_array", element)}, '[]')`;
  if (type === "numeric" && value.scale && !value.exact)
    return storedColumn(array(context.exact(value).sql), "numeric[]", false, false);
  const all = array(sql);
  const isRough = type === "jsonb" && all.startsWith("nullif(json_group_array(DISTINCT ");
  return {
    sql: isRough ? `pg_jsonb_distinct(${all})` : all,
    type: `${type}[]`,
    ignoresCase: value.ignoresCase,
  };
};

const stringAggregate: Aggregate = (context, apply, _name, ...given) => {
  if (given[0]?.type === "bytea") throw unsupported("string_agg() of bytea");
  if (!given.every(({ type }) => isImplicit(type, "text"))) return null;
  const args = given.map((arg) => convert(context, arg, "text"));
  const sql = apply("group_concat", list(args));
  if (!sql.startsWith("group_concat(DISTINCT ")) return { sql, type: "text" };
  // With DISTINCT, SQLite allows only its default separator.
  const [value, separator] = args as [Expr, Expr];
  const parts = `nullif(nullif(${apply("json_group_array", value.sql)}, '[]'), '[null]')`;
  return { sql: `pg_join(${parts}, coalesce(${separator.sql}, ''))`, type: "text" };
};

const count: Aggregate = (_, apply, _name, value?: Expr) => ({
  sql: apply("count", (value?.exact ?? value)?.sql ?? "*"),
  type: "int8",
  notNull: true,
});

/** The aggregates by name, each with the number of its arguments. */
const aggregates = new Map<string, readonly [number, Aggregate]>([
  ["count", [1, count]],
  ["sum", [1, sumOrAverage]],
  ["avg", [1, sumOrAverage]],
  ...spreads.map((name) => [name, [1, spread]] as const),
  ["min", [1, extreme]],
  ["max", [1, extreme]],
  ["bool_and", [1, logical]],
  ["bool_or", [1, logical]],
  ["every", [1, logical]],
  ["string_agg", [2, stringAggregate]],
  ["array_agg", [1, arrayAggregate]],
  ["json_agg", [1, jsonArray]],
  ["jsonb_agg", [1, jsonArray]],
  ["json_object_agg", [2, jsonObject]],
  ["jsonb_object_agg", [2, jsonObject]],
]);

const rankings = /^(row_number|rank|dense_rank|percent_rank|cume_dist|ntile)$/;
const neighbors = /^(lag|lead|first_value|last_value|nth_value)$/;

export function isAggregate(name: string): boolean {
  return aggregates.has(name) || rankings.test(name) || neighbors.test(name);
}

export function aggregate(scope: Scope, name: string, call: FuncCall): Expr {
  const { context, clause, references } = scope;
  const isWindow = call.over !== undefined;
  const allowed = isWindow ? /^(SELECT|ORDER BY)$/ : /^(SELECT|ORDER BY|HAVING|window)/;
  if (!allowed.test(clause)) {
    const kind = isWindow ? "window" : "aggregate";
    throw new PgError(
      isWindow ? "42P20" : "42803",
      `${kind} functions are not allowed in ${clause}`,
    );
  }
  return scope.within(isWindow ? "window functions" : "aggregate functions", () => {
    const before = { ...references };
    const args = (call.args ?? []).map((node) => {
      const value = scope.expr(node);
      return value.type === "record" || neighbors.test(name) ? value : settled(context, value);
    });
    const over = call.over === undefined ? "" : ` OVER (${windowOf(scope, call.over)})`;
    const column = /^(min|max)$/.test(name) && !isWindow && !call.agg_filter && args[0];
    scope.needs.push(column ? { column, latest: name === "max", count: "1" } : null);
    const found = aggregates.get(name);
    if (found === undefined) {
      if (!isWindow) throw new PgError("42809", `window function ${name} requires an OVER clause`);
      only(call, "funcname args over funcformat");
      return windowFunction(context, name, args, over);
    }
    if (args.length !== found[0] && !(name === "count" && call.agg_star))
      throw noFunction(name, args);
    const apply = applier(scope, name, call, args, over);
    if (!isWindow && references.own === before.own && references.outer > before.outer) {
      throw unsupported("an aggregate of only an outer query's columns");
    }
    scope.hasAggregate ||= !isWindow;
    const result = found[1](context, apply, name, ...args);
    if (result === null) throw noFunction(name, args);
    return result;
  });
}

function applier(scope: Scope, name: string, call: FuncCall, args: Expr[], over: string): Apply {
  const { context } = scope;
  let keys = sortKeys(call.agg_order, (node) => settled(context, scope.expr(node)));
  if (over !== "" && (call.agg_distinct || call.agg_order)) {
    throw unsupported("DISTINCT or ORDER BY in a window function's arguments");
  }
  if (over !== "" && spreads.includes(name) && args[0]?.type.startsWith("float"))
    throw unsupported(`${name}() of this type over a window`, "Cast it to numeric.");
  // SQLite loses separators when empty strings leave a moving frame.
  if (name === "string_agg" && over.includes("ROWS BETWEEN"))
    throw unsupported("string_agg() over a ROWS frame");
  if (call.agg_distinct) {
    const first = args[0] as Expr;
    const isCounted = name === "count" && hasSpellings(first);
    args[0] = {
      ...first,
      sql: isCounted ? keyOf(first, "equality") : distinctKey(first),
      exact: undefined,
    };
    if (
      name.includes("json") ||
      spreads.includes(name) ||
      (args[1] !== undefined && args[1].known === undefined)
    ) {
      throw unsupported(
        `this form of ${name}(DISTINCT)`,
        "Aggregate a subquery with SELECT DISTINCT.",
      );
    }
    if (keys.some((key) => sortKey(key.value as Expr) !== sortKey(first))) {
      throw new PgError(
        "42P10",
        "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list",
      );
    }
    // PostgreSQL finds the distinct values by sorting, and programs rely on that order.
    if (keys.length === 0 && name.endsWith("_agg")) {
      keys = [{ sql: keyOf(args[0] as Expr, "order"), direction: " NULLS LAST" }];
    }
  }
  const condition =
    call.agg_filter && argumentOf(context, "FILTER", scope.expr(call.agg_filter), "bool");
  const rest = `${orderBy(keys)})${condition ? ` FILTER (WHERE ${condition.sql})` : ""}${over}`;
  return (sqlName, sql) => `${sqlName}(${call.agg_distinct ? "DISTINCT " : ""}${sql}${rest}`;
}

function windowFunction(context: Context, name: string, args: readonly Expr[], over: string): Expr {
  const [first, offset, otherwise] = args;
  if (name === "ntile") {
    if (first?.type !== "int4" || args.length > 1 || !/^\([1-9]\d*\)$/.test(first.sql))
      throw unsupported("ntile() of anything but a positive constant");
    return { sql: `ntile(${first.sql})${over}`, type: "int4", notNull: true };
  }
  if (rankings.test(name)) {
    if (first !== undefined) throw noFunction(name, args);
    const type = /^(percent|cume)/.test(name) ? "float8" : "int8";
    return { sql: `${name}()${over}`, type, notNull: true };
  }
  const counts = name === "nth_value" ? [2] : name.endsWith("value") ? [1] : [1, 2, 3];
  if (first === undefined || !counts.includes(args.length)) throw noFunction(name, args);
  if (name === "nth_value" && offset?.sql === "(0)")
    throw new PgError("22016", "argument of nth_value must be greater than zero");
  if (offset !== undefined && !/^\(\d{1,9}\)$/.test(offset.sql)) {
    throw unsupported(`an offset of ${name}() that is not a constant of 0 or more`);
  }
  const [value, ...rest] = unified(context, name, otherwise ? [first, otherwise] : [first]) as [
    Expr,
  ];
  const all = [value, ...(offset === undefined ? [] : [offset]), ...rest];
  const { type, ignoresCase } = value;
  return { sql: `${name}(${list(all)})${over}`, type, scale: scaleOf(value), ignoresCase };
}

/** The bits of `frameOptions`, from PostgreSQL's parsenodes.h. */
const frame = { given: 0x1, rows: 0x4, groups: 0x8, exclusions: 0x38000 };
const starts = {
  32: "UNBOUNDED PRECEDING",
  512: "CURRENT ROW",
  2048: "$ PRECEDING",
  8192: "$ FOLLOWING",
};
const ends = {
  256: "UNBOUNDED FOLLOWING",
  1024: "CURRENT ROW",
  4096: "$ PRECEDING",
  16384: "$ FOLLOWING",
};

function windowOf(scope: Scope, over: WindowDef): string {
  const named = (name: string | undefined): WindowDef | undefined => {
    const found = name === undefined ? undefined : scope.windows.get(name);
    if (name === undefined || (found !== undefined && found.refname === undefined)) return found;
    if (found !== undefined) throw unsupported("a named window that refers to another");
    throw new PgError("42704", `window "${name}" does not exist`);
  };
  const window = named(over.name) ?? { ...named(over.refname), ...over };
  only(window, "name refname partitionClause orderClause frameOptions startOffset endOffset");
  const value = (node: Node): Expr => settled(scope.context, scope.expr(node));
  const partition = (window.partitionClause ?? []).map((node) => keyOf(value(node), "equality"));
  const order = orderBy(sortKeys(window.orderClause, value));
  const head = `${partition.length > 0 ? "PARTITION BY " : ""}${partition.join(", ")}${order}`;
  const { frameOptions: options = 0 } = window;
  if (!(options & frame.given)) return head;
  const edge = (edges: Record<number, string>, offset: Node | undefined): string => {
    const [, text = ""] = Object.entries(edges).find(([bit]) => options & Number(bit)) ?? [];
    const rows = constantText(offset) ?? "";
    const isPlain = offset === undefined || (options & frame.rows && /^\d{1,9}$/.test(rows));
    if (!isPlain || options & (frame.groups | frame.exclusions))
      throw unsupported("this window frame");
    return text.replace("$", rows);
  };
  const between = `${edge(starts, window.startOffset)} AND ${edge(ends, window.endOffset)}`;
  return `${head} ${options & frame.rows ? "ROWS" : "RANGE"} BETWEEN ${between}`;
}
