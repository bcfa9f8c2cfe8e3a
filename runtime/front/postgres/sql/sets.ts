/** Translates PostgreSQL's expressions over several values: row comparisons, IN, ANY, ALL, arrays and subqueries. */
import type { Node, SubLink } from "libpg-query";
import { flat } from "./arrays.ts";
import { PgError } from "../errors.ts";
import { commonType, convert, settled } from "./casts.ts";
import type { Context } from "./context.ts";
import { binary, comparable, compare, keyOf } from "./operators.ts";
import type { Rows, Scope } from "./scope.ts";
import { as, builtInName, only, unsupported, unsupportedSyntax } from "./tree.ts";
import {
  amongSpellings,
  bool,
  type Expr,
  elementOf,
  isVolatile,
  joined,
  list,
  type Named,
  shown,
  texts,
  type Type,
} from "./typed.ts";
import { amongTimes, isTimeColumn } from "./time-indexes.ts";
import { citextLookup } from "./spellings/citext.ts";

export function arrayOf(values: readonly Expr[], element: Type): Expr {
  if (element === "bytea" || elementOf(element) !== null)
    throw unsupported(`an array of ${shown(element)}`);
  return {
    sql: `json_array(${list(values)})`,
    type: `${element}[]`,
    ignoresCase: values[0]?.ignoresCase,
  };
}

/** An element that was read from an array's JSON, where a whole float looks like an integer. */
export function elementValue(sql: string, array: Expr): Expr {
  const [type, { ignoresCase }] = [elementOf(array.type) as Type, array];
  return { sql: type.startsWith("float") ? `CAST(${sql} AS REAL)` : sql, type, ignoresCase };
}

export function refuseRepeating({ sql }: Expr): void {
  if (isVolatile(sql))
    throw unsupported("random() or nextval() in this place", "Compute it in a subquery.");
}

/** The members of a row constructor, or the one value. */
function operands(scope: Scope, node: Node | undefined): Expr[] {
  const row = as(node, "RowExpr");
  return (row === undefined ? [node] : (only(row, "args row_format").args ?? [])).map((one) =>
    scope.expr(one),
  );
}

/** The SQL of rows whose members have been made comparable, column by column. */
function comparableRows(
  context: Context,
  name: string,
  rows: readonly (readonly Expr[])[],
): string[][] {
  const [first = []] = rows;
  if (first.length === 0 || rows.some((row) => row.length !== first.length)) {
    throw new PgError("42601", "unequal number of entries in row expressions");
  }
  const use = name === "=" || name === "<>" ? "equality" : "order";
  const columns = first.map((_, i) =>
    comparable(
      context,
      name,
      rows.map((row) => row[i] as Expr),
    ),
  );
  return rows.map((_, r) => columns.map((column) => keyOf(column[r] as Expr, use)));
}

const tuple = (members: readonly string[] = []): string => `(${members.join(", ")})`;

export function compareRows(scope: Scope, name: string, sides: readonly Node[]): Expr {
  const [a, b] = comparableRows(
    scope.context,
    name,
    sides.map((node) => operands(scope, node)),
  );
  return bool(`(${tuple(a)} ${name} ${tuple(b)})`);
}

/** An untyped item of IN takes its type from the left side and the other items without columns of this query. */
function typedList(
  context: Context,
  values: readonly Expr[],
  columns: ReadonlySet<Expr>,
): readonly Expr[] {
  // The left side may also be an item.
  const listed = values.filter((value, i) => i === 0 || !columns.has(value));
  const type = commonType(listed);
  if (
    type === null ||
    type === "json" ||
    values[0]?.type === "unknown" ||
    (listed.length < 3 && texts.includes(type))
  )
    return values;
  // PostgreSQL makes an array of two or more such items. So they are rounded to `real`, which a single one is not.
  const rounded = type === "float4" && listed.length > 2 ? listed.slice(1) : [];
  return values.map((value) =>
    value.type === "unknown" || rounded.includes(value) ? convert(context, value, type) : value,
  );
}

/** Whether an IN test can use a time column's index (`amongTimes`). `rows` has the left side first, and then the candidates. */
function isTimeLookup({ clause }: Scope, rows: readonly (readonly Expr[])[]): boolean {
  const [column, second] = rows[0] ?? [];
  if (column?.indexed === undefined || second !== undefined || !isTimeColumn(column)) return false;
  return /^(WHERE|JOIN)/.test(clause) && commonType(rows.flat()) === column.type;
}

/** Translates, and tells whether the result is the same for every row: it names no column of this or an outer query. */
function withConstancy<T>({ references }: Scope, translate: () => T): [T, isConstant: boolean] {
  const before = references.own + references.outer;
  return [translate(), references.own + references.outer === before];
}

/** An untyped member of a row takes its type from the left side alone. */
function typedLike(context: Context, left: Expr | undefined, value: Expr): Expr {
  if (value.type !== "unknown" || left === undefined || left.type === "unknown") return value;
  return comparable(context, "=", [left, value])[1] as Expr;
}

export function among(scope: Scope, name: string, left: Node, items: readonly Node[]): Expr {
  const tested = operands(scope, left);
  const columns = new Set<Expr>();
  const [listed, isConstant] = withConstancy(scope, () =>
    items.map((node) => {
      const [before, row] = [scope.references.own, operands(scope, node)];
      if (scope.references.own > before) columns.add(row[0] as Expr);
      return row;
    }),
  );
  const given = [tested, ...listed];
  const rows = given.every((row) => row.length === 1)
    ? typedList(scope.context, given.flat(), columns).map((value) => [value])
    : given.map((row) => row.map((value, i) => typedLike(scope.context, given[0]?.[i], value)));
  // Whether trailing spaces count is decided for each pair.
  if (
    columns.size > 0 &&
    rows.every(({ length }) => length === 1) &&
    rows.flat().some(({ type }) => type === "bpchar")
  ) {
    const [first, ...others] = rows.flat() as [Expr, ...Expr[]];
    if (others.length > 1) refuseRepeating(first);
    const again = () =>
      first.parameter === undefined ? first : scope.context.parameter(first.parameter);
    const tests = others.map((other) => compare(scope.context, name, again(), other).sql);
    return bool(joined(tests, name === "=" ? "OR" : "AND"));
  }
  const [subject = [], ...candidates] = comparableRows(scope.context, "=", rows);
  const values = `${subject.length > 1 ? "VALUES " : ""}${candidates.map(tuple).join(", ")}`;
  if (isConstant && tested.length === 1 && tested[0]?.spelled)
    return amongSpellings(tested[0], `VALUES ${values}`, name !== "=");
  if (name === "=" && isConstant && isTimeLookup(scope, rows))
    return bool(amongTimes(scope.context, tested[0] as Expr, `VALUES ${values}`));
  const lookups = tested.flatMap((column, i) =>
    isConstant && name === "=" && column.spelled && column.spelled.sql !== subject[i]
      ? ` AND ${amongSpellings(column, `VALUES (${candidates.map((row) => row[i]).join("), (")})`, false).sql}`
      : [],
  );
  if (isConstant && name === "=" && tested.length === 1)
    lookups.push(
      ...citextLookup(tested[0] as Expr, `VALUES ${values}`).map((sql) => ` AND ${sql}`),
    );
  return bool(
    `(${tuple(subject)} ${name === "=" ? "IN" : "NOT IN"} (${values})${lookups.join("")})`,
  );
}

export function overArray(
  scope: Scope,
  name: string,
  all: boolean,
  left: Expr,
  node: Node | undefined,
): Expr {
  const { context } = scope;
  const [right, isConstant] = withConstancy(scope, () => scope.expr(node));
  const element = /^(unknown|name|varchar)$/.test(left.type) ? "text" : left.type;
  if (/^(bytea|record)$|\]$/.test(element))
    throw unsupported(`ANY or ALL on type ${shown(element)}`);
  const array = right.type === "unknown" ? convert(context, right, `${element}[]`) : right;
  if (elementOf(array.type) === null)
    throw new PgError("42809", "op ANY/ALL (array) requires array on right side");
  const alias = context.alias();
  // A NULL array gives NULL, as an array of one NULL does.
  const from = `FROM json_each(coalesce(${flat(array)}, '[null]')) AS ${alias}`;
  return quantified(scope, name, all, [left], isConstant, {
    columns: [{ name: "", value: elementValue(`${alias}.value`, array) }],
    print: (values) => `SELECT ${values.join()} AS c0 ${from}`,
    simple: true,
  });
}

/** `left op ANY (rows)` or `left op ALL (rows)`. */
function quantified(
  scope: Scope,
  name: string,
  all: boolean,
  left: readonly Expr[],
  isConstant: boolean,
  rows: Rows,
): Expr {
  const { context } = scope;
  const right = rows.columns.map(({ value }) => settled(context, value));
  if (right.length !== left.length) {
    throw new PgError(
      "42601",
      `subquery has too ${right.length > left.length ? "many" : "few"} columns`,
    );
  }
  if (name === (all ? "<>" : "=")) {
    const isLookup = isConstant && left.length === 1 && left[0]?.spelled;
    // For "=", columns would be left as they are stored.
    const [a, b = []] = comparableRows(context, isLookup ? "<>" : name, [left, right]);
    if (isLookup) return amongSpellings(left[0] as Expr, rows.print(b), all);
    if (!all && isConstant && isTimeLookup(scope, [left, right]))
      return bool(amongTimes(context, left[0] as Expr, rows.print(b)));
    const query = rows.print(b);
    const lookups =
      !all && isConstant && left.length === 1 ? citextLookup(left[0] as Expr, query) : [];
    return bool(
      `(${[`${tuple(a)} ${all ? "NOT IN" : "IN"} (${query})`, ...lookups].join(" AND ")})`,
    );
  }
  if (left.length > 1) throw unsupported(`${name} ANY or ALL on rows`);
  refuseRepeating(left[0] as Expr);
  if (/\b(count|sum|avg|min|max)\(/.test(list(left))) {
    throw unsupported(`an aggregate before ${name} ANY or ALL`, "Compute it in a subquery.");
  }
  const [alias, { sql, type, ignoresCase }] = [context.alias(), right[0] as Expr];
  const test = binary(context, name, left[0] as Expr, { sql: `${alias}.c0`, type, ignoresCase });
  if (test.type !== "bool")
    throw new PgError("42809", "op ANY/ALL requires operator to yield boolean");
  // Three-valued logic: with NULL as 0.5, between false and true, ALL is the minimum and ANY is the maximum.
  const rank = `SELECT ${all ? "min" : "max"}(coalesce(${test.sql}, 0.5)) FROM (${rows.print([sql])}) AS ${alias}`;
  return bool(`nullif(coalesce((${rank}), ${Number(all)}), 0.5)`);
}

export function subquery(
  { subLinkType: kind, testexpr, operName, subselect }: SubLink,
  scope: Scope,
): Expr {
  const { context } = scope;
  const statement = as(subselect, "SelectStmt") ?? {};
  const [rows, isConstant] = withConstancy(scope, () => scope.select(statement));
  if (kind === "ANY_SUBLINK" || kind === "ALL_SUBLINK") {
    const name = operName === undefined ? "=" : builtInName(operName);
    return quantified(
      scope,
      name,
      kind === "ALL_SUBLINK",
      operands(scope, testexpr),
      isConstant,
      rows,
    );
  }
  const values = rows.columns.map(({ value }) => settled(context, value));
  const print = (all: readonly Expr[]): string => rows.print(all.map(({ sql }) => sql));
  if (kind === "EXISTS_SUBLINK") return { ...bool(`(EXISTS (${print(values)}))`), notNull: true };
  if (values.length !== 1) throw new PgError("42601", "subquery must return only one column");
  const { type } = values[0] as Expr;
  if (kind === "ARRAY_SUBLINK") {
    return {
      ...arrayOf(values, type),
      sql: `(SELECT json_group_array(c0) FROM (${print(values)}))`,
    };
  }
  if (kind !== "EXPR_SUBLINK") throw unsupportedSyntax(kind ?? "SubLink");
  const { name } = rows.columns[0] as Named;
  // SQLite would take the first of several rows.
  const error =
    "pg_fail('21000', 'more than one row returned by a subquery used as an expression')";
  const value = context.choice(values, (one) =>
    rows.size === undefined
      ? `(SELECT iif(count(*) > 1, ${error}, c0) FROM (${print(one)}))`
      : `(${print(one)})`,
  );
  return { ...value, name };
}
