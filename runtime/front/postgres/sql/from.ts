/** Translates PostgreSQL's FROM clause to SQLite's SQL: tables, subqueries, functions and joins. */
import type { Alias, JoinExpr, Node, RangeFunction, RangeSubselect, RangeVar } from "libpg-query";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { typmodOf } from "../../../base/sqlite/pg-values/modifiers.ts";
import { refuseUtcClock, sourceOf } from "./session-time/fill-in.ts";
import { flat } from "./arrays.ts";
import { PgError } from "../errors.ts";
import { applyBest, commonType, convert, isImplicit, overload, settled, unified } from "./casts.ts";
import type { Context } from "./context.ts";
import { condition } from "./expressions.ts";
import { keywordOf, noFunction } from "./functions.ts";
import { compare } from "./operators.ts";
import type { Relation, RelationColumn, Right } from "./relations.ts";
import { isNamed, pick, type Range, type RangeColumn, type Rows, type Scope } from "./scope.ts";
import { elementValue } from "./sets.ts";
import {
  as,
  builtInName,
  constantText,
  kindOf,
  only,
  open,
  strings,
  unsupported,
  unsupportedSyntax,
} from "./tree.ts";
import {
  type Expr,
  elementOf,
  isInteger,
  isVolatile,
  joined,
  type Named,
  padded,
  storedColumn,
  times,
} from "./typed.ts";

interface Source {
  /** Null for a LATERAL subquery, which adds only columns. */
  readonly sql: string | null;
  readonly ranges: readonly Range[];
  readonly columns: readonly RangeColumn[];
  readonly isJoin?: boolean;
  /** A LATERAL subquery that may have no row. */
  readonly optional?: boolean;
}

const nothing: Source = { sql: null, ranges: [], columns: [] };
/** SQLite's limit. */
const maxTables = 64;

/** Adds the items' names to the scope. @returns the text after FROM; null if there is none */
export function fromClause(scope: Scope, items: readonly Node[] = []): string | null {
  const before = { ranges: scope.ranges, columns: scope.columns };
  let all = nothing;
  for (const item of items) {
    const next = source(scope, item, all);
    scope.context.count(100 * next.columns.length);
    if (next.optional) throw lateralRefusal();
    const parts = [all.sql, all.sql === null ? next.sql : nested(next)].filter(
      (sql) => sql !== null,
    );
    all = { ...beside(all, next), sql: parts.length === 0 ? null : parts.join(", ") };
  }
  Object.assign(scope, beside(before, all));
  return all.sql;
}

type Names = Pick<Source, "ranges" | "columns">;

function beside(left: Names, right: Names): Names {
  const twice = right.ranges.find(
    ({ name }) => name !== "" && left.ranges.some((one) => one.name === name),
  );
  if (twice !== undefined)
    throw new PgError("42712", `table name "${twice.name}" specified more than once`);
  const ranges = [...left.ranges, ...right.ranges];
  if (ranges.length > maxTables)
    throw new PgError("54000", `a join can have at most ${maxTables} tables`);
  return { ranges, columns: [...left.columns, ...right.columns] };
}

/** SQLite joins from left to right, and gives a comma the same precedence as JOIN. */
const nested = ({ sql, isJoin }: Source): string | null => (isJoin ? `(${sql})` : sql);

/** A scope for an item of FROM or a join condition. Of its own query, it sees only the given tables (`ranges`) and columns. */
function seeing(scope: Scope, { ranges, columns }: Names, clause: string): Scope {
  const inner = (scope.outer ?? scope).inner();
  return Object.assign(inner, { ranges, columns, clause, commonTables: scope.commonTables });
}

/** @param left what LATERAL can refer to */
function source(scope: Scope, node: Node, left: Names): Source {
  if ("RangeVar" in node) return table(scope, node.RangeVar);
  if ("JoinExpr" in node) return join(scope, node.JoinExpr, left);
  if ("RangeSubselect" in node) return subquery(scope, node.RangeSubselect, left);
  if (!("RangeFunction" in node)) throw unsupportedSyntax(kindOf(node));
  return tableFunction(seeing(scope, left, "functions in FROM"), node.RangeFunction);
}

export function renamed(
  columns: readonly RangeColumn[],
  names: readonly Node[] | undefined,
  table: string,
): RangeColumn[] {
  const given = strings(names);
  if (given.length > columns.length) {
    const counts = `${columns.length} columns available but ${given.length} columns specified`;
    throw new PgError("42P10", `table "${table}" has ${counts}`);
  }
  return columns.map((column, i) =>
    i < given.length ? { name: given[i] as string, value: column.value } : column,
  );
}

/** A source with one table. Its `witness` is an expression that is NULL only where an outer join found no row of the table. */
function single(
  sql: string | null,
  range: Omit<Range, "witness">,
  alias: Alias | undefined,
): Source {
  const name = alias?.aliasname ?? range.name;
  const columns = renamed(range.columns, alias?.colnames, name);
  const present = columns.find(({ value }) => value.notNull)?.value;
  const witness = present === undefined ? null : (present.stored ?? present.sql);
  return { sql, ranges: [{ ...range, name, columns, witness }], columns };
}

export function relationOf(context: Context, name: RangeVar, right: Right): Relation {
  const { schemaname = "public", relname = "" } = only(
    name,
    "schemaname relname inh relpersistence alias",
  );
  if (schemaname === "public") return context.rules.relation(relname, right);
  throw new PgError("42P01", `relation "${schemaname}.${relname}" does not exist`);
}

/** @param computed the SQL of the columns that are not read from the row itself */
export function columnsOf(
  relation: Relation,
  alias: string,
  computed?: ReadonlyMap<RelationColumn, string>,
): RangeColumn[] {
  return relation.columns.map((column) => {
    const { name, isIndexed } = column;
    const indexed =
      isIndexed && !computed?.has(column)
        ? { table: quoteName(relation.name), name: quoteName(name) }
        : undefined;
    const sql = computed?.get(column) ?? `${alias}.${quoteName(name)}`;
    // Sorting by the stored form is safe only if no value occurs in two spellings, which would not compare as equal.
    const sortsAsStored =
      column.type === "bool"
        ? column.comparedAsStored
        : column.type === "bpchar" &&
          relation.uniqueKeys.some((key) => key.every((one) => one === column));
    const typmod = typmodOf(column.type, column.modifier);
    const value = {
      ...valueOf(column, sql),
      indexed,
      typmod,
      ignoresCase: column.ignoresCase,
      sorted: sortsAsStored ? sql : undefined,
    };
    return { name, value, anyCase: true };
  });
}

function valueOf(column: RelationColumn, sql: string): Expr {
  const { type, notNull, modifier, comparedAsStored } = column;
  const scale = modifier?.scale ?? undefined;
  const spelled = comparedAsStored ? { sql, size: modifier?.size ?? 0 } : undefined;
  if (type === "inet" && spelled) return { sql, type, notNull, spelled };
  if (/^(uuid|bool)$/.test(type) && spelled && !column.isInPredicate)
    return { ...storedColumn(sql, type, notNull, type === "bool"), spelled };
  if (type === "bpchar" && modifier !== null)
    return {
      ...padded(sql, modifier.size),
      notNull,
      spelled,
      [comparedAsStored && !modifier.keepsPadding ? "unpadded" : "bare"]: sql,
    };
  if (type === "numeric" && column.computed) {
    // SQLite computes in binary, which gives 15 digits, and does not round to the scale.
    const decimal = `iif(typeof(${sql}) = 'real', pg_cast(${sql}, 'float8', 'numeric'), ${sql})`;
    const rounded = scale === undefined ? decimal : `pg_fit(${decimal}, 'numeric', 1000, ${scale})`;
    return { sql: rounded, type, notNull, scale };
  }
  if (type === "numeric")
    return { sql, type, notNull, scale, ...(!comparedAsStored && { bare: sql }) };
  const hasSpellings = column.untyped || (!comparedAsStored && /^(bool|uuid|inet)$/.test(type));
  return storedColumn(sql, type, notNull, hasSpellings);
}

function table(scope: Scope, name: RangeVar): Source {
  const { relname = "" } = name;
  const alias = scope.context.alias();
  scope.context.tables.set(alias, name.alias ? `${relname} ${name.alias.aliasname}` : relname);
  const common = name.schemaname === undefined ? scope.commonTable(relname) : undefined;
  if (common !== undefined) {
    return single(
      `${common.alias} AS ${alias}`,
      { name: relname, columns: common.columns(alias) },
      name.alias,
    );
  }
  const relation = relationOf(scope.context, name, "read");
  if (relation.reads !== null) refuseUtcClock(scope.context, relation);
  scope.context.reads.add(foldCase(relation.name));
  const range = {
    name: relname,
    columns: columnsOf(relation, alias),
    table: foldCase(relation.name),
    key: relation.columns.flatMap(({ isKey }, i) => (isKey ? [i] : [])),
  };
  return single(`${sourceOf(scope.context, relation)} AS ${alias}`, range, name.alias);
}

/** A query's text, and its columns as an outer query sees them under an alias. */
export function derived(
  context: Context,
  rows: Rows,
): { sql: string; columns: (alias: string) => Named[] } {
  const values = rows.columns.map(({ value }) => settled(context, value));
  const query = rows.print(values.map(({ sql, stored }) => stored ?? sql));
  return {
    // OFFSET keeps SQLite from copying the expressions into the outer query, once for each use.
    sql: context.mustKeepApart(query) ? `SELECT * FROM (${query}) LIMIT -1 OFFSET 0` : query,
    columns: (alias) =>
      values.map(
        ({ type, notNull = false, stored, scale, exact, rounded, typmod, ignoresCase }, i) => {
          const sql = `${alias}.c${i}`;
          const value = exact
            ? { ...context.numeric({ sql, type }, rounded), notNull, scale }
            : stored === undefined
              ? { sql, type, notNull, scale }
              : storedColumn(sql, type, notNull, true);
          return {
            name: (rows.columns[i] as Named).name,
            value: { ...value, typmod, ignoresCase },
          };
        },
      ),
  };
}

function lateralRefusal(): PgError {
  const hint = "Use an aggregate, or LEFT JOIN LATERAL (... LIMIT 1) ON true.";
  return unsupported("this form of LATERAL", hint);
}

function subquery(scope: Scope, node: RangeSubselect, left: Names): Source {
  const { context } = scope;
  const { lateral, subquery: query, alias: given } = only(node, "lateral subquery alias");
  const outer = seeing(scope, lateral ? left : nothing, "FROM");
  const rows = outer.select(as(query, "SelectStmt") ?? {});
  const [alias, { sql, columns }] = [context.alias(), derived(context, rows)];
  if (outer.references.own === 0)
    return single(
      `(${sql}) AS ${alias}`,
      { name: "", columns: columns(alias), subquery: rows },
      given,
    );

  // SQLite has no LATERAL. With at most one row, each column can be a scalar subquery instead.
  if (isVolatile(sql)) throw lateralRefusal();
  if (rows.size === undefined) {
    const limit = rows.limit?.known;
    if (limit === undefined) throw lateralRefusal();
    context.checks.push((execution) => {
      if (limit(execution) !== 1 && limit(execution) !== 0) throw lateralRefusal();
    });
  }
  const scalar = (what: string): string => `(SELECT ${what} FROM (${sql}) AS ${alias})`;
  const inlined = columns(alias).map(({ name, value }) => ({
    name,
    value: { sql: scalar(value.sql), type: value.type, scale: value.scale },
  }));
  const { ranges, ...rest } = single(null, { name: "", columns: inlined, inlined: true }, given);
  const optional = rows.size !== "one";
  return {
    ...rest,
    optional,
    ranges: ranges.map((one) => ({ ...one, nullable: optional, witness: scalar("1") })),
  };
}

/** The columns may be NULL on the outer side of a join. */
function nullable(side: Source): Source {
  if (side.ranges.some(({ inlined }) => inlined)) throw lateralRefusal();
  const loosened = (columns: readonly RangeColumn[]): RangeColumn[] =>
    columns.map((column) => ({ ...column, value: { ...column.value, notNull: false } }));
  const ranges = side.ranges.map((range) => ({
    ...range,
    nullable: true,
    columns: loosened(range.columns),
  }));
  return { ...side, ranges, columns: loosened(side.columns) };
}

function join(scope: Scope, node: JoinExpr, before: Names): Source {
  const { context } = scope;
  const {
    jointype = "JOIN_INNER",
    larg,
    rarg,
    quals,
    isNatural,
  } = only(node, "jointype larg rarg quals usingClause isNatural");
  const kind = jointype.slice("JOIN_".length);
  let left = source(scope, larg as Node, before);
  let right = source(scope, rarg as Node, beside(before, left));
  if (left.sql === null) throw lateralRefusal();
  if (right.sql === null) {
    const isAlways =
      quals === undefined ? !isNatural && !node.usingClause : constantText(quals) === "true";
    if (!isAlways || !(kind === "LEFT" || (kind === "INNER" && !right.optional)))
      throw lateralRefusal();
    return { ...left, ...beside(left, right) };
  }
  if (kind === "RIGHT" || kind === "FULL") left = nullable(left);
  if (kind === "LEFT" || kind === "FULL") right = nullable(right);
  const both = beside(left, right);
  if (quals === undefined) context.count(4 * left.columns.length * right.columns.length);
  const shared = isNatural
    ? left.columns
        .map(({ name }) => name)
        .filter((name) => right.columns.some((one) => isNamed(one, name)))
    : strings(node.usingClause);
  const tests =
    quals === undefined
      ? []
      : [condition(seeing(scope, both, "JOIN conditions"), "JOIN/ON", quals)];
  const used = new Set<RangeColumn>();
  const merged = shared.map((name) => {
    const [a, b] = [left, right].map(({ columns }) => {
      const column = pick(columns, name);
      if (column === undefined)
        throw new PgError(
          "42703",
          `column "${name}" specified in USING clause does not exist in both tables`,
        );
      if (used.has(column))
        throw new PgError("42701", `column name "${name}" appears more than once in USING clause`);
      used.add(column);
      return column;
    }) as [RangeColumn, RangeColumn];
    const [x, y] = unified(context, "JOIN/USING", [a.value, b.value]) as [Expr, Expr];
    tests.push(compare(context, "=", a.value, b.value).sql);
    const either = {
      sql: `coalesce(${x.sql}, ${y.sql})`,
      type: x.type,
      ignoresCase: x.ignoresCase,
    };
    return { ...a, value: kind === "FULL" ? either : kind === "RIGHT" ? y : x };
  });
  return {
    sql: `${left.sql} ${kind} JOIN ${nested(right)} ON ${tests.length === 0 ? "1" : joined(tests, "AND")}`,
    ranges: both.ranges,
    columns: [...merged, ...both.columns.filter((column) => !used.has(column))],
    isJoin: true,
  };
}

function tableFunction(scope: Scope, node: RangeFunction): Source {
  const { context } = scope;
  const {
    functions = [],
    ordinality,
    alias: given,
  } = only(node, "lateral ordinality functions alias");
  const item = as(functions[0], "List")?.items?.[0];
  const keyword = as(item, "SQLValueFunction");
  const call = keyword ? {} : open(item, "FuncCall", "funcname args funcformat");
  const name = keyword ? keywordOf(keyword) : builtInName(call.funcname);
  const args = (call.args ?? []).map((arg) => scope.expr(arg));
  const alias = context.alias();
  const elements = jsonElements(context, name, args);
  const isArray = name === "unnest" || elements !== null;
  if (!isArray && scope.references.own > 0)
    throw unsupported(`function ${name}() of another table's column in FROM`);
  const { sql, values } = isArray
    ? unnest(elements ? [elements] : args, alias)
    : name === "generate_series"
      ? series(context, args, alias)
      : oneRow(scope.expr(item), alias);
  const scalar = values.length === 1;
  const column = elements ? "value" : (scalar && given?.aliasname) || name;
  const columns = values.map((value) => ({ name: column, value }));
  const number = {
    name: "ordinality",
    value: { sql: `(${alias}.key + 1)`, type: "int8", notNull: true },
  };
  const range = {
    name,
    columns: ordinality ? [...columns, number] : columns,
    scalar: scalar && !ordinality,
  };
  return single(`${sql} AS ${alias}`, range, given);
}

interface Generated {
  readonly sql: string;
  readonly values: readonly Expr[];
}

/** Any function that does not return a set, such as `current_schema()`. */
function oneRow({ sql, type, scale }: Expr, alias: string): Generated {
  return {
    sql: `(SELECT 0 AS key, ${sql} AS value)`,
    values: [{ sql: `${alias}.value`, type, scale }],
  };
}

/** For `jsonb_array_elements()` and the like, the array of their rows. */
function jsonElements(context: Context, name: string, args: readonly Expr[]): Expr | null {
  const [, type, asText] = /^(jsonb?)_array_elements(_text)?$/.exec(name) ?? [];
  if (type === undefined) return null;
  const body = `pg_json_elements($1, '${type}', ${asText ? 1 : 0})`;
  const array = applyBest(context, [overload(`${type}: ${asText ? "text" : type}[]`, body)], args);
  if (array === null) throw noFunction(name, args);
  return array;
}

function unnest(arrays: readonly Expr[], alias: string): Generated {
  if (arrays.length === 0 || arrays.some(({ type }) => elementOf(type) === null)) {
    throw new PgError("42883", "unnest() takes arrays", {
      hint: "Add a cast, as in $1::bigint[].",
    });
  }
  if (arrays.length === 1) {
    return {
      sql: `json_each(${flat(arrays[0] as Expr)})`,
      values: [elementValue(`${alias}.value`, arrays[0] as Expr)],
    };
  }
  // Joining the arrays by position would take quadratic time.
  const each = arrays.map((one, i) => `SELECT key, ${i} AS n, value FROM json_each(${flat(one)})`);
  const picks = arrays.map((_, i) => `max(value) FILTER (WHERE n = ${i}) AS c${i}`);
  const isLateral = arrays.some(({ sql }) => sql.includes('"#'));
  if (isLateral) throw unsupported("unnest() of several arrays from other tables");
  return {
    sql: `(SELECT key, ${picks.join(", ")} FROM (${each.join(" UNION ALL ")}) GROUP BY key)`,
    values: arrays.map((array, i) => elementValue(`${alias}.c${i}`, array)),
  };
}

function series(context: Context, args: readonly Expr[], alias: string): Generated {
  const ends = commonType(args.slice(0, 2)) ?? "";
  const stepType = args[2]?.type;
  const isTime = (times.includes(ends) && stepType === "unknown") || stepType === "interval";
  const timeType = ends === "timestamp" ? ends : "timestamptz";
  const type = isTime ? timeType : (commonType(args) ?? "");
  const fits = isTime
    ? args.slice(0, 2).every((arg) => isImplicit(arg.type, type))
    : isInteger(type);
  if (!fits || args.length < 2 || args.length > 3)
    throw unsupported("generate_series() of anything but integers and timestamps");
  const [from, to, step = "1"] = args.map(
    (arg, i) => convert(context, arg, isTime && i === 2 ? "interval" : type).sql,
  );
  const size = isTime ? `pg_interval_us(${step})` : step;
  const zone = context
    .zoneFor(type)
    .map(({ sql }) => `, ${sql}`)
    .join("");
  const next = isTime ? `pg_time_add(value, ${step}, 1${zone})` : `value + ${step}`;
  const within = (value: string): string =>
    `CASE sign(${size}) WHEN 1 THEN ${value} <= ${to} WHEN -1 THEN ${value} >= ${to} WHEN 0 THEN pg_fail('22023', 'step size cannot equal zero') END`;
  const name = context.alias();
  const rest = `SELECT key + 1, ${next} FROM ${name} WHERE ${within(next)}`;
  return {
    sql: `(WITH RECURSIVE ${name} (key, value) AS (SELECT 0, ${from} WHERE ${within(from as string)} UNION ALL ${rest}) SELECT * FROM ${name})`,
    values: [{ sql: `${alias}.value`, type: type === "int2" ? "int4" : type, notNull: true }],
  };
}
