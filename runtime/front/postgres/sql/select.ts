/** Translates PostgreSQL's SELECT, VALUES, WITH and set operations (UNION, INTERSECT, EXCEPT) to SQLite's SQL. */
import type { CommonTableExpr, Node, SelectStmt, WithClause } from "libpg-query";
import { PgError } from "../errors.ts";
import { orderBy, sortKeys } from "./aggregates.ts";
import { argumentOf, settled, unified } from "./casts.ts";
import type { Context } from "./context.ts";
import { condition } from "./expressions.ts";
import { derived, fromClause, renamed } from "./from.ts";
import { LockingClauses } from "./locking.ts";
import { combined, distinctKey, regrouped, roughKey } from "./spellings/duplicates.ts";
import { keyOf } from "./operators.ts";
import { pick, type Rows, type Scope } from "./scope.ts";
import { withSetsInFrom } from "./select-list/set-functions.ts";
import { bareName, refuseMany, targetNamed, targetsOf } from "./targets.ts";
import { as, kindOf, only, open, shapeOf, unsupported, unsupportedSyntax, walk } from "./tree.ts";
import { type Expr, isVolatile, list, type Named, shown } from "./typed.ts";
import { type End, isRepeatable, isTimeColumn, nearEnds } from "./time-indexes.ts";

const selectList = (expressions: readonly string[]): string =>
  expressions.map((sql, i) => `${sql} AS c${i}`).join(", ") || "NULL";

/** In GROUP BY and ORDER BY, SQLite reads an integer as a column's number, even one that it folded from `'a' IS NULL`. */
const term = (sql: string): string => (sql.startsWith("(") ? `coalesce(${sql}, NULL)` : sql);

export function select(statement: SelectStmt, outer: Scope): Rows {
  const common = "op sortClause limitCount limitOffset limitOption withClause";
  refuseMany(statement.sortClause);
  refuseMany(statement.groupClause);
  const scope = outer.inner();
  const prefix = withClause(scope, statement.withClause);
  let rows: Rows;
  if (statement.op !== "SETOP_NONE") {
    rows = ordered(
      scope,
      statement,
      setOperation(scope, only(statement, `${common} all larg rarg`)),
    );
  } else if (statement.valuesLists !== undefined) {
    rows = ordered(scope, statement, values(scope, only(statement, `${common} valuesLists`)));
  } else {
    const clauses = "targetList fromClause whereClause groupClause havingClause windowClause";
    const moved = withSetsInFrom(
      only(statement, `${common} ${clauses} distinctClause lockingClause`),
    );
    rows = plain(scope, moved);
    if (moved !== statement && (scope.hasAggregate || scope.needs.length > 0 || moved.havingClause))
      throw unsupported(
        "a set-returning function together with an aggregate or a window function",
        "Call it in FROM.",
      );
  }
  if (prefix === "") return rows;
  const { compound: _, ...rest } = rows;
  return { ...rest, simple: false, print: (expressions) => prefix + rows.print(expressions) };
}

/** Adds the common table expressions to the scope. @returns their text, to stand before the statement */
export function withClause(scope: Scope, clause: WithClause | undefined): string {
  if (clause === undefined) return "";
  const { context } = scope;
  const definitions = (only(clause, "ctes recursive").ctes ?? []).map((node) => {
    const table = open(node, "CommonTableExpr", "ctename aliascolnames ctematerialized ctequery");
    const { ctename: name = "", ctequery } = table;
    const query = as(ctequery, "SelectStmt");
    if (query === undefined) throw unsupportedSyntax(kindOf(ctequery as Node));
    if (scope.commonTables.has(name))
      throw new PgError("42712", `WITH query name "${name}" specified more than once`);
    const alias = context.alias();
    const define = (columns: (alias: string) => Named[]): void => {
      renamed(columns(alias), table.aliascolnames, name);
      scope.commonTables.set(name, {
        alias,
        columns: (at) => renamed(columns(at), table.aliascolnames, name),
      });
    };
    if (clause.recursive && mentions(query, name))
      return `${alias} AS (${recursive(scope, table, query, define)})`;
    const { sql, columns } = derived(context, scope.select(query));
    define(columns);
    // PostgreSQL evaluates a query with a volatile function once.
    const once =
      table.ctematerialized === "CTEMaterializeAlways" || scope.context.mustKeepApart(sql);
    return `${alias} AS ${once ? "MATERIALIZED " : ""}(${sql})`;
  });
  return `WITH ${clause.recursive ? "RECURSIVE " : ""}${definitions.join(", ")} `;
}

function mentions(query: SelectStmt, table: string): boolean {
  let found = false;
  walk(query, (key, value) => void (found ||= key === "relname" && value === table));
  return found;
}

function recursive(
  scope: Scope,
  { ctename }: CommonTableExpr,
  query: SelectStmt,
  define: (columns: (alias: string) => Named[]) => void,
): string {
  const { context } = scope;
  if (query.op !== "SETOP_UNION" || mentions(query.larg ?? {}, ctename ?? "")) {
    const form = "non-recursive-term UNION [ALL] recursive-term";
    throw new PgError("42P19", `recursive query "${ctename}" does not have the form ${form}`);
  }
  const { all, larg = {}, rarg = {} } = only(query, "op all larg rarg limitOption");
  const start = scope.select(larg);
  const first = start.columns.map(({ value }) => settled(context, value));
  define((alias) =>
    outputs(
      alias,
      start.columns,
      first.map(({ sql, type, ignoresCase }) => ({ sql, type, ignoresCase })),
    ));
  const step = scope.select(rarg);
  if (!step.simple) throw unsupported("this form of recursive query");
  const next = matched(context, "UNION", first, step).map(([, value], i) => {
    const { type } = first[i] as Expr;
    if (value.type === type) return all ? value.sql : distinctKey(value);
    const types = `${shown(type)} in non-recursive term but type ${shown(value.type)} overall`;
    throw new PgError("42804", `recursive query "${ctename}" column ${i + 1} has type ${types}`);
  });
  return `${operand(start, first)} UNION ${all ? "ALL " : ""}${step.print(next)}`;
}

function outputs(alias: string, names: readonly Named[], values: readonly Expr[]): Named[] {
  return values.map(({ type, notNull = false, scale, ignoresCase }, i) => ({
    name: (names[i] as Named).name,
    value: { sql: `${alias}.c${i}`, type, notNull, scale, ignoresCase },
  }));
}

/** The rows of a finished query, whose columns have these names and types. */
function wrapped(
  context: Context,
  sql: string,
  names: readonly Named[],
  types: readonly Expr[],
): Rows {
  const alias = context.alias();
  context.count(sql.length);
  const print = (expressions: readonly string[]): string =>
    `SELECT ${selectList(expressions)} FROM (${sql}) AS ${alias}`;
  return { columns: outputs(alias, names, types), print, simple: true };
}

function operand(rows: Rows, values: readonly Expr[]): string {
  const sql = rows.print(values.map((value) => value.sql));
  return rows.simple ? sql : `SELECT * FROM (${sql})`;
}

function matched(
  context: Context,
  name: string,
  left: readonly Expr[],
  right: Rows,
): [Expr, Expr][] {
  if (left.length !== right.columns.length) {
    throw new PgError("42601", `each ${name} query must have the same number of columns`);
  }
  return right.columns.map(
    ({ value }, i) => unified(context, name, [left[i] as Expr, value]) as [Expr, Expr],
  );
}

function setOperation(
  scope: Scope,
  { op = "SETOP_UNION", all, larg = {}, rarg = {} }: SelectStmt,
): Rows {
  const { context } = scope;
  const name = op.slice("SETOP_".length);
  if (all && name !== "UNION") throw unsupported(`${name} ALL`);
  const [left, right] = [scope.select(larg), scope.select(rarg)];
  const pairs = matched(
    context,
    name,
    left.columns.map(({ value }) => value),
    right,
  );
  const keyed = (value: Expr): Expr => (all ? value : { ...value, sql: roughKey(value) });
  const [a, b] = [pairs.map(([value]) => keyed(value)), pairs.map(([, value]) => keyed(value))];
  const isUnchanged = a.every(({ sql }, i) => sql === left.columns[i]?.value.sql);
  const head = (isUnchanged ? left.compound : undefined) ?? operand(left, a);
  const tail = operand(right, b);
  const compound = all ? `${head} UNION ALL ${tail}` : combined(head, name, tail, a);
  const types = pairs.map(([x, y]) => ({
    ...x,
    scale: x.scale === y.scale ? x.scale : undefined,
    notNull: x.notNull === true && y.notNull === true,
  }));
  return { ...wrapped(context, compound, left.columns, types), compound };
}

export function valuesLists({ valuesLists: lists = [] }: SelectStmt): Node[][] {
  const rows = lists.map((row) => open(row, "List", "items").items ?? []);
  if (rows.every((row) => row.length === rows[0]?.length)) return rows;
  throw new PgError("42601", "VALUES lists must all be the same length");
}

function values(scope: Scope, statement: SelectStmt): Rows {
  const { context } = scope;
  scope.clause = "VALUES";
  const rows = valuesLists(statement).map((row) => row.map((node) => scope.expr(node)));
  const columns = (rows[0] ?? []).map((_, i) =>
    unified(
      context,
      "VALUES",
      rows.map((row) => row[i] as Expr),
    ),
  );
  const text = rows
    .map((_, r) => `(${list(columns.map((column) => column[r] as Expr))})`)
    .join(", ");
  const alias = context.alias();
  return {
    columns: columns.map((column, i) => {
      const name = `column${i + 1}`;
      const notNull = column.every((value) => value.notNull);
      const { type, ignoresCase } = column[0] as Expr;
      return { name, value: { sql: `${alias}.${name}`, type, notNull, ignoresCase } };
    }),
    print: (expressions) => `SELECT ${selectList(expressions)} FROM (VALUES ${text}) AS ${alias}`,
    simple: true,
  };
}

function plain(scope: Scope, statement: SelectStmt): Rows {
  const { context } = scope;
  const { whereClause, groupClause = [], havingClause, distinctClause } = statement;
  const from = fromClause(scope, statement.fromClause);
  for (const node of statement.windowClause ?? []) {
    const window = as(node, "WindowDef") ?? {};
    scope.windows.set(window.name ?? "", window);
  }
  const targets = scope.within("SELECT", () => targetsOf(scope, statement.targetList));
  const filter = (clause: string, node: Node | undefined): string =>
    node === undefined
      ? ""
      : ` ${clause} ${scope.within(clause, () => condition(scope, clause, node))}`;
  const locking = new LockingClauses(scope, statement);
  const where = locking.where(filter("WHERE", whereClause));
  const having = filter("HAVING", havingClause);
  const groups = groupClause.map((node) => {
    const name = bareName(node);
    const isInput = name !== undefined && pick(scope.columns, name) !== undefined;
    const target = isInput ? undefined : targetNamed(targets, node, "GROUP BY");
    // A result column is translated again, to refuse aggregates in it.
    const value =
      target && !target.node
        ? target.value
        : scope.within("GROUP BY", () => scope.expr(target?.node ?? node));
    return { value: settled(context, value), node: target === undefined ? node : target.node };
  });
  const keys = groups.map(({ value }) => term(keyOf(value, "equality")));
  const grouping = groups.length === 0 ? "" : ` GROUP BY ${keys.join(", ")}`;
  let body = `${from === null ? "" : ` FROM ${from}`}${where}${grouping}${having}`;
  const inOrder = (node: Node): Expr => scope.within("ORDER BY", () => scope.expr(node));
  const print = (expressions: readonly string[]): string =>
    `SELECT ${selectList(expressions)}${body}`;
  let rows: Rows;
  if (distinctClause === undefined) {
    rows = ordered(scope, statement, { columns: targets, print, simple: true }, inOrder);
    const ends = endsNeeded(scope, statement, rows);
    // A table before a RIGHT or FULL join would be NULL in some rows.
    if (from !== null && ends.length > 0 && isRepeatable(body) && !/ (RIGHT|FULL) JOIN /.test(from))
      body = nearEnds(context, from, where, ends) + having;
  } else if (Object.keys(distinctClause[0] ?? {}).length > 0) {
    rows = distinctOn(scope, statement, { columns: targets, print, simple: true }, inOrder);
  } else {
    const shownValues = targets.map(({ value }) => settled(context, value));
    const unique = wrapped(
      context,
      regrouped(`SELECT DISTINCT ${selectList(shownValues.map(roughKey))}${body}`, shownValues),
      targets,
      shownValues,
    );
    const shapes = statement.sortClause ? targets.map(({ node }) => shapeOf(node)) : [];
    rows = ordered(scope, statement, unique, (node) => {
      const [{ sql }, shape] = [inOrder(node), shapeOf(node)];
      const found =
        unique.columns[
          targets.findIndex(({ value }, i) => value.sql === sql || shapes[i] === shape)
        ];
      if (found !== undefined) return found.value;
      throw new PgError(
        "42P10",
        "for SELECT DISTINCT, ORDER BY expressions must appear in select list",
      );
    });
  }
  rows = locking.around(rows);
  if (groups.length > 0 || scope.hasAggregate || havingClause)
    scope.grouping.check(groups, scope.ranges);
  if (groups.length > 0) return rows;
  if (from !== null && !scope.hasAggregate) {
    // A query of one subquery has no more rows than that has.
    const [{ subquery: inner } = {}, ...others] = scope.ranges.filter(({ inlined }) => !inlined);
    if (inner === undefined || others.length > 0) return rows;
    return {
      ...(inner.limit && { limit: inner.limit }),
      ...(inner.size && { size: "optional" }),
      ...rows,
    };
  }
  const isCertain =
    rows.limit === undefined &&
    !statement.limitOffset &&
    !havingClause &&
    (scope.hasAggregate || !whereClause);
  return { ...rows, size: isCertain ? "one" : "optional" };
}

/** The earliest or latest rows of time columns that suffice to answer the query, as for max(t). Empty if it needs all rows. */
function endsNeeded({ needs, ranges }: Scope, statement: SelectStmt, { end }: Rows): End[] {
  if (statement.groupClause || statement.lockingClause || ranges.length > 16) return [];
  if (needs.length > 4 || !ranges.every(({ key = [] }) => key.length > 0)) return [];
  const ends = needs.length > 0 ? needs : [end];
  const isOwnTime = (one: End | null | undefined): one is End =>
    !!one &&
    isTimeColumn(one.column) &&
    ranges.some(({ columns }) => columns.some(({ value }) => value.stored === one.column.stored));
  return ends.every(isOwnTime) ? ends : [];
}

/** Numbers the rows of each group in the order of ORDER BY, and keeps the first. */
function distinctOn(
  scope: Scope,
  statement: SelectStmt,
  rows: Rows,
  other: (node: Node) => Expr,
): Rows {
  const { context } = scope;
  const { distinctClause = [], sortClause } = statement;
  refuseMany(distinctClause);
  const all = rows.columns.map(({ name, value }) => ({ name, value: settled(context, value) }));
  const places = new Map<string, number>();
  /** The position of a key in `all`, to which it is added if necessary. */
  const place = (node: Node): number => {
    const shape = shapeOf(node);
    if (!places.has(shape)) {
      const named = targetNamed(rows.columns, node, "DISTINCT ON")?.value;
      const value = settled(context, named ?? other(node));
      const found = all.findIndex((one) => one.value.sql === value.sql);
      places.set(shape, found < 0 ? all.push({ name: "", value }) - 1 : found);
    }
    return places.get(shape) as number;
  };
  const keys = new Set(distinctClause.map(place));
  const sorted = new Set(sortClause?.map((item) => place(as(item, "SortBy")?.node as Node)));
  if (![...sorted].slice(0, keys.size).every((i) => keys.has(i))) {
    const message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
    throw new PgError("42P10", message);
  }
  const values = all.map(({ value }) => value);
  const inner = wrapped(context, rows.print(values.map(({ sql }) => sql)), all, values);
  const at = ({ columns }: Rows, i: number): Expr => (columns[i] as Named).value;
  const partition = [...keys].map((i) => keyOf(at(inner, i), "equality")).join(", ");
  const order = orderBy(sortKeys(sortClause, (node) => at(inner, place(node))));
  const numbered = inner.print([
    ...inner.columns.map(({ value }) => value.sql),
    `row_number() OVER (PARTITION BY ${partition}${order})`,
  ]);
  const first = wrapped(
    context,
    `SELECT * FROM (${numbered}) WHERE c${all.length} = 1`,
    all,
    values,
  );
  // A column that is listed twice stays one expression, so that ORDER BY can name it.
  const columns = all.slice(0, rows.columns.length).map(({ name, value }, i) => {
    const isSame = ({ sql, type }: Expr): boolean => sql === value.sql && type === value.type;
    return { name, value: at(first, isVolatile(value.sql) ? i : values.findIndex(isSame)) };
  });
  return ordered(scope, statement, { ...first, columns }, (node) => at(first, place(node)));
}

/** Adds ORDER BY, LIMIT and OFFSET. @param other translates a sort key that names no result column */
function ordered(
  scope: Scope,
  statement: SelectStmt,
  rows: Rows,
  other?: (node: Node) => Expr,
): Rows {
  const { sortClause, limitCount, limitOffset, limitOption } = statement;
  if (!sortClause && !limitCount && !limitOffset) return rows;
  if (limitOption === "LIMIT_OPTION_WITH_TIES") throw unsupported("WITH TIES");
  const keys = sortKeys(sortClause, (node) => {
    const value = targetNamed(rows.columns, node, "ORDER BY")?.value ?? other?.(node);
    if (value !== undefined) return settled(scope.context, value);
    const name = bareName(node);
    if (name !== undefined) throw new PgError("42703", `column "${name}" does not exist`);
    throw unsupported("an expression in ORDER BY of UNION or VALUES", "Name a result column.");
  });
  // PostgreSQL takes the values after sorting, unless it sorts by them.
  const unsorted = rows.columns.filter(({ value }) => value.sql.includes("(nextval(\0"));
  if (sortClause && unsorted.some(({ value }) => !keys.some((key) => key.value?.sql === value.sql)))
    throw unsupported("nextval() with ORDER BY", "Sort the rows in a subquery.");
  const offset = limitOffset && rowCount(scope, "OFFSET", limitOffset);
  const limit = limitCount && rowCount(scope, "LIMIT", limitCount);
  const range = offset
    ? ` LIMIT ${limit?.sql ?? -1} OFFSET ${offset.sql}`
    : limit
      ? ` LIMIT ${limit.sql}`
      : "";
  const print = (expressions: readonly string[]): string => {
    // By number where possible, so that a key such as random() is the value that the result shows.
    const numbered = keys.map((key) => ({
      ...key,
      sql: String(expressions.indexOf(key.sql) + 1 || term(key.sql)),
    }));
    return rows.print(expressions) + orderBy(numbered) + range;
  };
  const size = limit?.sql === "(1)" ? ({ size: "optional" } as const) : {};
  const [first] = keys;
  const end = first?.value &&
    limit && {
      column: first.value,
      latest: first.direction.includes("DESC"),
      count: offset
        ? `iif(${limit.sql} < 0, -1, CAST(${limit.sql} + ${offset.sql} AS INTEGER))`
        : limit.sql,
      withNulls: true,
    };
  return { columns: rows.columns, print, end, simple: false, ...size, ...(limit && { limit }) };
}

function rowCount(scope: Scope, clause: "LIMIT" | "OFFSET", node: Node): Expr {
  const { context } = scope;
  const { conditional } = context;
  context.conditional = 0;
  const value = argumentOf(
    context,
    clause,
    scope.within(clause, () => scope.expr(node)),
    "int8",
  );
  context.conditional = conditional;
  const { known } = value;
  if (known === undefined)
    throw unsupported(`this expression in ${clause}`, "Use a constant or a parameter.");
  if (/^\(\d+\)$/.test(value.sql)) return value;
  return context.bound("int8", (execution) => {
    const count = known(execution) as number | bigint | null;
    if (count === null || count >= 0) return count ?? (clause === "LIMIT" ? -1 : 0);
    throw new PgError(clause === "LIMIT" ? "2201W" : "2201X", `${clause} must not be negative`);
  });
}
