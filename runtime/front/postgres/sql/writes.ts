/** Translates PostgreSQL's INSERT, UPDATE and DELETE, with ON CONFLICT and RETURNING, to SQLite's SQL. */
import type {
  DeleteStmt,
  InferClause,
  InsertStmt,
  Node,
  OnConflictClause,
  RangeVar,
  ReturningClause,
  UpdateStmt,
} from "libpg-query";
import { holds } from "../../../engine/rights/authenticator.ts";
import { whyColumnsAreNamed } from "../../../engine/store/tables/column-order.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { keepNullsMark } from "../../../../core/schema/sequences.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { PgError } from "../errors.ts";
import { assigned, settled } from "./casts.ts";
import { condition } from "./expressions.ts";
import { columnsOf, fromClause, relationOf } from "./from.ts";
import { type Assignments, JoinedRows, setList } from "./joined-rows.ts";
import { chosenRows } from "./locking.ts";
import { columnNamed, type Relation, type RelationColumn } from "./relations.ts";
import type { Range, Scope } from "./scope.ts";
import { select, valuesLists, withClause } from "./select.ts";
import { targetsOf } from "./targets.ts";
import { as, builtInName, only, open, strings, unsupported } from "./tree.ts";
import type { Named } from "./typed.ts";
import { aroundInserted, leftToFill, respelled, UpsertedRows } from "./spellings/unique-keys.ts";
import { citextKey } from "./spellings/citext.ts";
import { resetFunction } from "../../../base/sqlite/text/counter-reset.ts";
import { unicodeCaseMark } from "../../../base/sqlite/text/case-folding.ts";
import { defaultFor, refuseUtcClock } from "./session-time/fill-in.ts";

export interface Write {
  readonly sql: string;
  readonly table: string;
  readonly columns: readonly Named[] | null;
}

/** The table that is written. It has no alias in SQLite's statement, since RETURNING could not use one. */
class Target {
  readonly relation: Relation;
  readonly sql: string;
  readonly range: Range;
  readonly #outer: Scope;

  constructor(outer: Scope, name: RangeVar = {}) {
    this.#outer = outer;
    this.relation = writable(relationOf(outer.context, name, "write"));
    refuseUtcClock(outer.context, this.relation);
    this.sql = quoteName(this.relation.name);
    const columns = columnsOf(this.relation, this.sql);
    this.range = { name: name.alias?.aliasname ?? name.relname ?? "", columns, witness: null };
  }

  scope(clause: string, ...others: readonly Range[]): Scope {
    const ranges = [this.range, ...others];
    return Object.assign(this.#outer.inner(), {
      clause,
      ranges,
      columns: ranges.flatMap(({ columns }) => columns),
    });
  }

  /** @param print gives the statement before RETURNING, from the list after it */
  returning(
    print: (list: string) => string,
    clause: ReturningClause | undefined,
    joined?: Scope,
  ): Write {
    const table = this.relation.name;
    const mark = caseMarkFor(this.relation);
    if (clause === undefined) return { sql: print("") + mark, table, columns: null };
    const { context } = this.#outer;
    context.rules.relation(table, "read");
    const scope = Object.assign(joined ?? this.scope(""), { clause: "RETURNING" });
    const columns = targetsOf(scope, only(clause, "exprs").exprs).map(({ name, value }) => ({
      name,
      value: settled(context, value),
    }));
    const list = columns.map(({ value }) => value.stored ?? value.sql).join(", ");
    // SQLite's subquery would see some of the statement's own changes.
    if (list.includes(` ${this.sql} AS `))
      throw unsupported("a subquery of the written table in RETURNING");
    return { sql: `${print(list)} RETURNING ${list}${mark}`, table, columns };
  }
}

export const caseMarkFor = ({ foldsCase }: Relation): string =>
  foldsCase ? ` ${unicodeCaseMark}` : "";

export function writable(relation: Relation): Relation {
  if (relation.reads === null) return relation;
  throw unsupported(`writing to the view "${relation.name}"`, "Write to its tables.");
}

/** The first `count` columns, for a write that names none. */
export function impliedColumns(relation: Relation, count = Infinity): RelationColumn[] {
  if (count === 0 || !relation.isReordered) return relation.columns.slice(0, count);
  throw new PgError("42702", whyColumnsAreNamed(relation.name), {
    hint: "List them after the table's name.",
  });
}

export function distinctColumns(
  relation: Relation,
  names: readonly string[],
  code = "42701",
): RelationColumn[] {
  // A list with more names than the table has columns must repeat a name, or have an unknown one, within this prefix.
  const columns = names
    .slice(0, relation.columns.length + 1)
    .map((name) => columnNamed(relation, name));
  const twice = columns.find((column, i) => columns.indexOf(column) < i);
  if (twice === undefined) return columns;
  throw new PgError(code, `column "${twice.name}" specified more than once`);
}

export function refuseGenerated({ name, generated }: RelationColumn): void {
  if (generated)
    throw new PgError(
      "428C9",
      `column "${name}" is a generated column, and can only be set to DEFAULT`,
    );
}

function refuseIdentity({ overrides }: Scope["context"], { name, isAlways }: RelationColumn): void {
  if (!isAlways || overrides) return;
  throw new PgError("428C9", `column "${name}" can only be set to DEFAULT`, {
    detail: `Column "${name}" is an identity column defined as GENERATED ALWAYS.`,
    hint: "An INSERT can have OVERRIDING SYSTEM VALUE.",
  });
}

function stored(scope: Scope, column: RelationColumn, node: Node | undefined): string {
  const { context } = scope;
  const isFirst = !context.assigned.has(column.name);
  context.assigned.set(column.name, null);
  if (as(node, "SetToDefault") !== undefined) return defaultFor(context, column);
  refuseGenerated(column);
  refuseIdentity(context, column);
  const value = assigned(context, scope.expr(node), column);
  if (isFirst) context.assigned.set(column.name, value);
  return value.sql;
}

const where = (scope: Scope, node: Node | undefined): string =>
  node === undefined
    ? ""
    : ` WHERE ${scope.within("WHERE", () => condition(scope, "WHERE", node))}`;

export function insert(statement: InsertStmt, outer: Scope): Write {
  only(statement, "relation cols selectStmt onConflictClause returningClause withClause override");
  if (statement.override === "OVERRIDING_USER_VALUE") throw unsupported("OVERRIDING USER VALUE");
  let prefix = withClause(outer, statement.withClause);
  const target = new Target(outer, statement.relation);
  outer.context.returns = statement.returningClause !== undefined;
  outer.context.overrides = statement.override === "OVERRIDING_SYSTEM_VALUE";
  const { relation } = target;
  const names = statement.cols?.map((node) => open(node, "ResTarget", "name").name ?? "");
  const given = (count: number): readonly RelationColumn[] => {
    const columns =
      names === undefined ? impliedColumns(relation, count) : distinctColumns(relation, names);
    if (count === columns.length) return columns;
    const more =
      count > columns.length
        ? "expressions than target columns"
        : "target columns than expressions";
    throw new PgError("42601", `INSERT has more ${more}`);
  };
  const query = as(statement.selectStmt, "SelectStmt");
  let columns: readonly RelationColumn[];
  let source: string;
  if (query === undefined || (query.valuesLists && Object.keys(query).length === 3)) {
    const rows = query === undefined ? [[]] : valuesLists(query);
    const all = given(rows[0]?.length ?? 0);
    const used = [...all.keys()].filter((i) =>
      rows.some((row) => as(row[i], "SetToDefault") === undefined),
    );
    // SQLite allows no ON CONFLICT after DEFAULT VALUES.
    const any = relation.columns.find(({ generated }) => !generated) as RelationColumn;
    columns = used.length === 0 ? [any] : used.map((i) => all[i] as RelationColumn);
    const scope = Object.assign(outer.inner(), { clause: "VALUES" });
    const print = (row: Node[]): string =>
      used.map((i) => stored(scope, all[i] as RelationColumn, row[i])).join(", ");
    const left = leftToFill(relation, columns);
    const rest = left.map((column) => `, ${defaultFor(outer.context, column)}`).join("");
    const values = (more: string): string =>
      `VALUES ${rows.map((row) => `(${print(row) || defaultFor(outer.context, any)}${more})`).join(", ")}`;
    // The session's time is a parameter, and one for each row could exceed SQLite's limit.
    const isShared = rows.length > 1 && left.some(({ sessionDefault }) => sessionDefault !== null);
    outer.context.count(isShared ? 0 : rest.length * rows.length);
    source = isShared ? `SELECT *${rest} FROM (${values("")}) WHERE 1` : values(rest);
  } else {
    const rows = select(query, outer);
    columns = given(rows.columns.length);
    columns.forEach(refuseGenerated);
    for (const column of columns) refuseIdentity(outer.context, column);
    const values = columns.map(
      (column, i) => assigned(outer.context, (rows.columns[i] as Named).value, column).sql,
    );
    // Without WHERE, SQLite would read ON CONFLICT as a join's ON.
    source = `SELECT ${["*", ...leftToFill(relation, columns).map((one) => defaultFor(outer.context, one))].join(", ")} FROM (${rows.print(values)}) WHERE 1`;
  }
  outer.context.overrides = false;
  columns = [...columns, ...leftToFill(relation, columns)];
  const list = columns.map(({ name }) => quoteName(name)).join(", ");
  const { onConflictClause: clause } = statement;
  let [conflict, upsert]: [string, Upsert | undefined] = ["", undefined];
  if (clause === undefined) source = aroundInserted(outer.context, relation, columns).join(source);
  else {
    const rows = new UpsertedRows(outer.context, relation, columns);
    ({ sql: conflict, update: upsert } = onConflict(target, clause, rows));
    const printed = rows.print(source, conflict);
    source = printed.source;
    // DO UPDATE sees only the common tables of the whole statement.
    if (printed.table !== null) prefix += `${prefix === "" ? "WITH" : ","} ${printed.table} `;
  }
  if (query !== undefined && query.valuesLists?.length !== 1) {
    // SQLite's subquery would see the statement's earlier rows.
    if (conflict.split(` ${target.sql} AS "#`).some((rest) => /^\d/.test(rest)))
      throw unsupported("a subquery of the written table in ON CONFLICT of several rows");
    if (upsert !== undefined) source = oncePerKey(relation, columns, source, upsert);
  }
  const mark = nullsMarkFor(columns);
  return target.returning(
    () => `${prefix}INSERT INTO ${target.sql} (${list}) ${mark}${source}${conflict}`,
    statement.returningClause,
  );
}

/** In SQLite's dialect, NULL in a serial column would take the sequence's next value. */
export function nullsMarkFor(columns: readonly RelationColumn[]): string {
  return columns.some(({ sequence }) => sequence !== undefined) ? keepNullsMark : "";
}

/** The parts of an ON CONFLICT DO UPDATE, in SQLite's SQL. */
interface Upsert {
  readonly key: readonly string[];
  /** The condition of a partial index; empty if there is none. */
  readonly predicate: string;
  /** The condition of DO UPDATE; empty if there is none. */
  readonly guard: string;
}

/** PostgreSQL refuses to upsert a row that the statement has already written, where SQLite would let the last value win. */
function oncePerKey(
  relation: Relation,
  columns: readonly RelationColumn[],
  source: string,
  upsert: Upsert,
): string {
  const { predicate, guard } = upsert;
  const key = upsert.key.map((part) => {
    const column = relation.columns.find(({ name }) => quoteName(name) === part);
    if (column?.ignoresCase) return citextKey({ sql: part, type: column.type }, "equality");
    return part.replace(/^(?=(?:lower|upper)\()/, "pg_");
  });
  const names = columns.map(({ name }) => quoteName(name));
  const omittedIn = (sql: string): RelationColumn[] =>
    relation.columns.filter((one) => !columns.includes(one) && sql.includes(quoteName(one.name)));
  // A check must not take a number from a sequence.
  const defaultOf = (one: RelationColumn): string => (one.sequence ? "NULL" : one.default);
  if (omittedIn(key.join()).some((one) => defaultOf(one) === "NULL")) return source;
  const defaults = omittedIn(key.join() + predicate + guard).map(
    (one) => `${defaultOf(one)} AS ${quoteName(one.name)}`,
  );
  const rows = `(SELECT ${["*", ...defaults].join(", ")} FROM "#upserted")`;
  const error = "pg_fail('21000', 'ON CONFLICT DO UPDATE command cannot affect row a second time')";
  const hasKey = `${key.join(" IS NOT NULL AND ")} IS NOT NULL`;
  const twice =
    predicate + guard === ""
      ? `${rows} WHERE ${hasKey} GROUP BY ${key.join(", ")} HAVING count(*) > 1`
      : writtenBeforeAnother(relation, rows, hasKey, { ...upsert, key });
  return `WITH "#upserted" (${names.join(", ")}) AS MATERIALIZED (${source}) SELECT * FROM "#upserted" WHERE (SELECT ${error} FROM ${twice}) IS NULL`;
}

/** A FROM clause for the rows that are inserted or pass the guard, and whose key comes again in a later row. */
function writtenBeforeAnother(
  relation: Relation,
  upserted: string,
  hasKey: string,
  { key, predicate, guard }: Upsert,
): string {
  const table = quoteName(relation.name);
  const numbered = `SELECT *, row_number() OVER () AS "#n" FROM ${upserted}`;
  const isIndexed = `(${predicate || "1"})`;
  const keys = key.map((part, i) => `${part} AS "#key${i}"`).join(", ");
  const last = `max("#n") OVER (PARTITION BY ${key.join(", ")}) AS "#last"`;
  const rows = `SELECT *, ${keys}, ${last} FROM (${numbered}) AS ${table} WHERE ${hasKey} AND ${isIndexed}`;
  const repeated = `(${rows}) AS excluded WHERE "#n" < "#last"`;
  if (guard === "") return repeated;
  const isSame = key.map((part, i) => `${part} = excluded."#key${i}"`).join(" AND ");
  return `${repeated} AND NOT EXISTS (SELECT 1 FROM ${table} WHERE ${isSame} AND ${isIndexed} AND (${guard}) IS NOT TRUE)`;
}

function conflictKey(relation: Relation, { indexElems, conname = "" }: InferClause = {}): string[] {
  if (indexElems !== undefined) return indexElems.map((node) => indexPart(relation, node));
  const { constraints, name: table } = relation;
  const found =
    constraints.find(({ name }) => foldCase(name) === foldCase(conname)) ??
    constraints.find(({ kind }) => kind === "pkey" && conname === `${table}_pkey`);
  if (found === undefined)
    throw new PgError("42704", `constraint "${conname}" for table "${table}" does not exist`);
  if (found.kind !== "pkey" && found.kind !== "key")
    throw new PgError("42809", "constraint in ON CONFLICT clause has no associated index");
  return found.columns.map((name) => quoteName(name as string));
}

function onConflict(
  target: Target,
  clause: OnConflictClause,
  { sent }: UpsertedRows,
): { sql: string; update?: Upsert } {
  const { action, infer, targetList, whereClause } = only(
    clause,
    "action infer targetList whereClause",
  );
  const { relation } = target;
  const key = infer ? conflictKey(relation, only(infer, "indexElems whereClause conname")) : [];
  const partial = where(target.scope("index predicates"), infer?.whereClause);
  const index = infer ? ` (${key.join(", ")})${partial}` : "";
  if (action === "ONCONFLICT_NOTHING") return { sql: ` ON CONFLICT${index} DO NOTHING` };
  if (infer === undefined) {
    throw new PgError(
      "42601",
      "ON CONFLICT DO UPDATE requires inference specification or constraint name",
    );
  }
  const scope = target.scope("UPDATE", {
    name: "excluded",
    columns: columnsOf(relation, "excluded", sent),
    witness: null,
  });
  const inserted = [...scope.context.assigned];
  const set = setList(assignments(scope, relation, targetList));
  // Only these have the same value whether the row is inserted or updated.
  const copied = new Set(targetList?.map(copiedColumn));
  scope.context.assigned = new Map(inserted.filter(([name]) => copied.has(name)));
  const guard = where(scope, whereClause).slice(" WHERE ".length) || "1";
  const { locking } = chosenRows(scope.context, relation, "update", "");
  return {
    sql: ` ON CONFLICT${index} DO UPDATE SET ${set} WHERE ${locking(guard)}`,
    update: { key, predicate: partial.slice(" WHERE ".length), guard: whereClause ? guard : "" },
  };
}

/** The column of `c = excluded.c`. */
function copiedColumn(assignment: Node): string | undefined {
  const { name, val } = as(assignment, "ResTarget") ?? {};
  const source = as(val, "ColumnRef")?.fields?.map((field) => as(field, "String")?.sval);
  return source?.[0] === "excluded" && source[1] === name ? name : undefined;
}

/** Translates a term of an ON CONFLICT target. It must match an index in the schema, so lower() stays SQLite's own function. */
function indexPart(relation: Relation, node: Node): string {
  const { name, expr } = open(node, "IndexElem", "name expr ordering nulls_ordering");
  if (name !== undefined) return quoteName(columnNamed(relation, name).name);
  const { funcname, args = [] } = open(expr, "FuncCall", "funcname args funcformat");
  const call = builtInName(funcname);
  if (!/^(lower|upper)$/.test(call) || args.length !== 1)
    throw unsupported("this expression in ON CONFLICT");
  const column = strings(open(args[0], "ColumnRef", "fields").fields).at(-1) ?? "";
  return `${call}(${quoteName(columnNamed(relation, column).name)})`;
}

/**
 * For a column with the merge policy MAX or MIN, SQL for the winner of the current and the new value. The store would undo a
 * losing write only at the commit, after RETURNING had shown it.
 */
function beyondCurrent(
  { context }: Scope,
  relation: Relation,
  column: RelationColumn,
  value: string,
): string {
  const { extreme, name } = column;
  const { readable } = context.style;
  if (extreme === null || (readable && !holds(readable, relation.name))) return value;
  const current = `${quoteName(relation.name)}.${quoteName(name)}`;
  const winner = `coalesce(${extreme}(${current} COLLATE BINARY, ${value}), ${current}, ${value})`;
  // The default of a column that was added later loses to any write, and only the store knows which this is.
  const message = quoteText(
    `RETURNING is not supported for a write that does not go beyond the default of the ${extreme.toUpperCase()} column "${name}"`,
  );
  const unsure = context.returns ? `pg_fail('0A000', ${message})` : value;
  return `iif(${current} = ${column.default} AND ${winner} = ${current} AND ${value} IS NOT ${current}, ${unsure}, ${winner})`;
}

function assignments(
  scope: Scope,
  relation: Relation,
  items: readonly Node[] = [],
  locking = (value: string) => value,
): Assignments {
  const targets = items.map((item) => open(item, "ResTarget", "name val"));
  const columns = distinctColumns(
    relation,
    targets.map(({ name = "" }) => name),
    "42601",
  );
  const reset = new Set<RelationColumn>();
  const values = columns.map((column, i) => {
    let node = targets[i]?.val;
    const several = as(node, "MultiAssignRef");
    if (several !== undefined) {
      const row = as(several.source, "RowExpr")?.args;
      if (row === undefined)
        throw unsupported("assigning a subquery to several columns", "Use UPDATE ... FROM.");
      if (row.length !== several.ncolumns)
        throw new PgError("42601", "number of columns does not match number of values");
      node = row[(several.colno ?? 1) - 1];
    }
    const { funcname, args } = as(node, "FuncCall") ?? {};
    if (args?.length === 1 && builtInName(funcname) === resetFunction) {
      // The call must be outermost for the store to recognize it, so `setList` puts it back around the finished value.
      reset.add(column);
      node = args[0];
    }
    return beyondCurrent(scope, relation, column, stored(scope, column, node));
  });
  const first = columns.find(({ generated }) => !generated);
  const parts = respelled(scope.context, relation, columns, values).flatMap((value, i) => {
    const column = columns[i] as RelationColumn;
    if (column.generated) return [];
    const sql = column === first ? locking(value) : value;
    return [[quoteName(column.name), { sql, resets: reset.has(column) }] as const];
  });
  if (parts.length === 0) throw unsupported("setting only generated columns");
  return new Map(parts);
}

export function update(statement: UpdateStmt, outer: Scope): Write {
  only(statement, "relation targetList whereClause fromClause returningClause withClause");
  const prefix = withClause(outer, statement.withClause);
  const target = new Target(outer, statement.relation);
  outer.context.returns = statement.returningClause !== undefined;
  const scope = target.scope("UPDATE");
  const from = fromClause(scope, statement.fromClause);
  // PostgreSQL infers the types of parameters from WHERE first.
  const { where: filter, locking } = chosenRows(
    outer.context,
    target.relation,
    "update",
    where(scope, statement.whereClause),
  );
  const values = assignments(scope, target.relation, statement.targetList, locking);
  const set = setList(values);
  const joined = statement.fromClause && new JoinedRows(scope, target.relation, values);
  // With FROM, SQLite computes all new values first, so that subqueries do not see rows that are already changed.
  const tables = from ?? ((prefix + set).includes("SELECT ") ? "(SELECT 1)" : null);
  const rest = `${tables === null ? "" : ` FROM ${tables}`}${filter}`;
  return target.returning(
    (list) =>
      joined?.statement(prefix, from, filter, list) ??
      `${prefix}UPDATE ${target.sql} SET ${set}${rest}`,
    statement.returningClause,
    scope,
  );
}

export function remove(statement: DeleteStmt, outer: Scope): Write {
  only(statement, "relation usingClause whereClause returningClause withClause");
  const prefix = withClause(outer, statement.withClause);
  const target = new Target(outer, statement.relation);
  const scope = target.scope("WHERE");
  const using = fromClause(scope, statement.usingClause);
  const filter = where(scope, statement.whereClause);
  const rest = using === null ? filter : ` WHERE EXISTS (SELECT 1 FROM ${using}${filter})`;
  const chosen = (clause: string) =>
    chosenRows(outer.context, target.relation, "delete", clause).where;
  const joined = statement.usingClause && new JoinedRows(scope, target.relation, new Map());
  return target.returning(
    (list) =>
      joined?.statement(prefix, using, chosen(filter), list) ??
      `${prefix}DELETE FROM ${target.sql}${chosen(rest)}`,
    statement.returningClause,
    scope,
  );
}
