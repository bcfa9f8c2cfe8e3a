/**
 * Finds violations of CHECK constraints and foreign keys, which a merge may cause because it is never refused. They are searched
 * for on demand, so they cost nothing otherwise and the list is always current. The view `patina_conflicts` lists them for any
 * SQLite tool, along with the rows that stand aside (that are kept outside their table because it cannot accept them).
 */
import { allColumnNames, foreignKeysOf, keyOf, rowidOf } from "../../../base/sqlite/table-info.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { conflictColumns } from "../../../base/sqlite/text/conflict-columns.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { Engine } from "../database/engine.ts";
import { rowNameSql } from "../tables/reasons.ts";
import { rowidName } from "../tables/rowid-clocks.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import { type UniqueIndex, uniqueIndexesOf } from "../tables/unique-index.ts";
import { parentsIn, type ShapeOf, tableShapes } from "./table-shapes.ts";

export interface BrokenQuery {
  readonly kind: "check" | "foreign key";
  readonly table: string;
  /** The constraint as written in the schema. */
  readonly constraint: string;
  /** SQL for the columns that identify a row. */
  readonly keys: readonly string[];
  /** The FROM and WHERE clauses that select the violating rows. */
  readonly from: string;
}

/** Whether the schema has constraints that apply to local transactions but not to merges. */
export function hasConstraints(db: Db, schemas: readonly TableSchema[]): boolean {
  const references = db
    .prepare(
      "SELECT 1 FROM main.sqlite_schema AS l, pragma_foreign_key_list(l.name) WHERE l.type = 'table' AND l.sql LIKE '%references%' LIMIT 1",
    )
    .get();
  if (references !== undefined) return true;
  return schemas.some(({ constraints }) => constraints.some(({ kind }) => kind === "check"));
}

export interface Conflict {
  /** `unique`: the row lost a UNIQUE conflict; `refused`: SQLite rejects its values. Both stand aside. */
  readonly kind: BrokenQuery["kind"] | "unique" | "refused";
  readonly table: string;
  readonly key: readonly Value[];
  /** For a refused row, the reason. */
  readonly constraint: string;
}

/**
 * All conflicts, ordered by table, constraint and key.
 * @param lenient skips constraints that SQLite cannot evaluate.
 */
export function findConflicts(engine: Engine, lenient = false): Conflict[] {
  const conflicts: Conflict[] = [];
  const plans = [...engine.plans.values()];
  const queries = brokenQueries(
    engine.db,
    plans.map(({ schema }) => schema),
  );
  for (const query of queries) {
    try {
      conflicts.push(...rowsThatBreak(engine, query));
    } catch (error) {
      if (!lenient || !isAboutRow(error)) throw error;
    }
  }
  for (const plan of plans) conflicts.push(...standingAside(engine, plan));
  return conflicts;
}

function rowsThatBreak(
  engine: Engine,
  { kind, table, constraint, keys: names, from }: BrokenQuery,
): Conflict[] {
  const keys = names.join(", ");
  const rows = engine.db.prepare(`SELECT ${keys} ${from} ORDER BY ${keys}`).raw().safeIntegers();
  return (rows.all() as unknown[][]).map((row) => {
    return { kind, table, key: row.map(fromSqlExact), constraint };
  });
}

function standingAside(engine: Engine, plan: TablePlan): Conflict[] {
  const { aside, asideCount } = engine.rows(plan);
  if (aside === null || asideCount === 0) return [];
  const { keyNames, schema } = plan;
  const keys = keyNames.map((name) => `a.${name}`);
  const rows = engine.db.prepare(
    `SELECT ${keys.join(", ")}, r.why ${asideFrom(schema.name, keys)} ORDER BY ${keys.join(", ")}`,
  );
  return (rows.raw().safeIntegers().all() as unknown[][]).map((row) => {
    const why = row.pop() as string | null;
    const key = row.map(fromSqlExact);
    if (why === null) return { kind: "unique", table: schema.name, key, constraint: "UNIQUE" };
    return { kind: "refused", table: schema.name, key, constraint: why };
  });
}

/** The FROM clause for aside rows (`a`) joined with their reasons (`r`). */
function asideFrom(table: string, keys: readonly string[]): string {
  return (
    `FROM ${quoteName(asideNameOf(table))} AS a LEFT JOIN patina_reason AS r ` +
    `ON r."table" = ${quoteText(table)} AND r."key" = ${rowNameSql(keys)}`
  );
}

/**
 * The number of rows in `patina_conflicts`. Kept prepared: with hundreds of tables, compiling the view takes longer
 * than running it.
 */
export function countConflicts({ statements }: Engine): number {
  return statements.pluck("SELECT count(*) FROM patina_conflicts").get() as number;
}

export function brokenQueries(db: Db, schemas: readonly TableSchema[]): BrokenQuery[] {
  return [...schemas.flatMap((schema) => brokenIn(db, schema)), ...localForeignKeys(db)];
}

function brokenIn(db: Db, schema: TableSchema): BrokenQuery[] {
  const { name: table } = schema;
  const alias = quoteName(table);
  const checks = schema.constraints.filter(({ kind }) => kind === "check");
  const conditions = checks.length === 0 ? [] : checkExpressions(statementOf(db, table));
  const queries = conditions.map(
    ({ sql }, i): BrokenQuery => ({
      kind: "check",
      table,
      constraint: checks[i]?.text ?? `CHECK (${sql})`,
      keys: keysOf(schema, alias),
      from: `FROM ${alias} WHERE NOT (${sql})`,
    }),
  );
  return [...queries, ...foreignKeys(db, table, keysOf(schema, "t"))];
}

/**
 * Rows of local tables may refer to replicated rows. A merge that deletes those runs no foreign-key action, because the
 * effects on replicated rows arrive with the delete.
 */
export function localForeignKeys(db: Db): BrokenQuery[] {
  const tables = db
    .prepare(
      `SELECT o.name, (SELECT wr FROM pragma_table_list(o.name) WHERE schema = 'main') FROM patina_object AS o
       WHERE o.kind = 'table' AND o.local = 1 AND o.sql LIKE '%references%' ORDER BY o.name`,
    )
    .raw()
    .all() as [name: string, withoutRowid: number][];
  return tables.flatMap(([name, withoutRowid]) => {
    const names = withoutRowid === 1 ? keyOf(db, name) : [rowidOf(db, name) ?? rowidName];
    const keys = names.map((key) => `t.${quoteName(key)}`);
    return foreignKeys(db, name, keys);
  });
}

/** The table's statement as written in the schema files. */
export function statementOf(db: Db, table: string): string {
  const sql = db.prepare("SELECT sql FROM patina_object WHERE name = ?").pluck().get(table);
  return sql as string;
}

/** @param keys SQL of the table's key columns, with the alias `t`. */
function foreignKeys(db: Db, table: string, keys: readonly string[]): BrokenQuery[] {
  return foreignKeysOf(db, table).map(({ parent, from: columns, to }) => {
    const referred = columns.map((from, i) => to[i] ?? from);
    const told = columns.map((from) => `t.${quoteName(from)} IS NOT NULL`);
    // SQLite accepts a reference to a table or column that does not exist.
    if (hasColumns(db, parent, referred)) {
      const matches = columns.map((from, i) => {
        return `p.${quoteName(referred[i] as string)} = t.${quoteName(from)}`;
      });
      told.push(
        `NOT EXISTS (SELECT 1 FROM ${quoteName(parent)} AS p WHERE ${matches.join(" AND ")})`,
      );
    }
    return {
      kind: "foreign key",
      table,
      constraint: `(${columns.join(", ")}) REFERENCES ${parent}`,
      keys,
      from: `FROM ${quoteName(table)} AS t WHERE ${told.join(" AND ")}`,
    };
  });
}

function hasColumns(db: Db, table: string, columns: readonly string[]): boolean {
  const there = new Set(allColumnNames(db, table).map(foldCase));
  return columns.every((name) => there.has(foldCase(name)));
}

/** The SELECTs that one table contributes to the view `patina_conflicts`. */
interface Selects {
  /** The definitions (`ShapeOf`) of the table, its aside table and its parents. The SELECTs are reused until these change. */
  readonly shapes: readonly string[];
  readonly broken: readonly string[];
  readonly aside: readonly string[];
}

const knownSelects = new WeakMap<TableSchema, Selects>();

function selectsOf(db: Db, schema: TableSchema, shapeOf: ShapeOf): Selects {
  const { name } = schema;
  const shapes = [name, asideNameOf(name), ...parentsIn(shapeOf(name))].map(shapeOf);
  const known = knownSelects.get(schema);
  if (known?.shapes.every((shape, i) => shape === shapes[i])) return known;
  const aside =
    shapeOf(asideNameOf(name)) === "" ? [] : [asideSelect(schema, uniqueIndexesOf(db, schema))];
  const selects = { shapes, broken: brokenIn(db, schema).map(brokenSelect), aside };
  knownSelects.set(schema, selects);
  return selects;
}

function brokenSelect({ kind, table, constraint, keys, from }: BrokenQuery): string {
  return `SELECT ${quoteText(kind)}, ${quoteText(table)}, ${literals(keys)}, ${quoteText(constraint)}, NULL, NULL, NULL ${from}`;
}

function asideSelect(schema: TableSchema, uniques: readonly UniqueIndex[]): string {
  const keys = keysOf(schema, "a");
  return (
    `SELECT iif(r.why IS NULL, 'unique', 'refused'), ${quoteText(schema.name)}, ${literals(keys)}, ifnull(r.why, 'UNIQUE'), ` +
    `${lostTo(schema, uniques).join(", ")} ${asideFrom(schema.name, keys)}`
  );
}

/** The SQL of the view `patina_conflicts`. Keys, including that of the conflicting row, are shown as SQL literals. */
export function conflictsView(db: Db, schemas: readonly TableSchema[]): string {
  const shapeOf = tableShapes(db);
  const tables = schemas
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map((schema) => selectsOf(db, schema, shapeOf));
  const all = [
    ...tables.flatMap(({ broken }) => broken),
    ...localForeignKeys(db).map(brokenSelect),
    ...tables.flatMap(({ aside }) => aside),
    "SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL FROM patina_reason WHERE 0",
  ];
  return `CREATE VIEW patina_conflicts (${conflictColumns}) AS ${union(all)}`;
}

/**
 * SQL for the last columns of the view: the index that keeps row `a` out, its columns, and the key of the winning row.
 * For an index with expressions or a WHERE, SQL that compares two rows might fail. Such an index is named only if it is
 * the only candidate, and without the winning row's key.
 */
function lostTo(schema: TableSchema, uniques: readonly UniqueIndex[]): readonly string[] {
  const rivals = new Map<UniqueIndex, string>();
  for (const index of uniques) if (!index.workedOut) rivals.set(index, rivalSql(schema, index));
  const others = uniques.filter(({ workedOut }) => workedOut);
  const last = others.length === 1 ? others[0] : undefined;
  const told = (textOf: (index: UniqueIndex) => string): string => {
    const cases = Array.from(rivals, ([index, rival]) => {
      return `WHEN ${rival} IS NOT NULL THEN ${textOf(index)}`;
    });
    const other = last === undefined ? "NULL" : textOf(last);
    return `CASE WHEN r.why IS NOT NULL THEN NULL ${cases.join(" ")} ELSE ${other} END`;
  };
  const rival = [...rivals.values(), "NULL", "NULL"].join(", ");
  return [
    told(({ name }) => quoteText(name)),
    told(({ columns }) => quoteText(columns.join(", "))),
    `iif(r.why IS NULL, coalesce(${rival}), NULL)`,
  ];
}

/** SQL for the key of the table row that has the same values as aside row `a` in an index. */
function rivalSql(schema: TableSchema, { columns, collations }: UniqueIndex): string {
  const same = columns.map((column, i) => {
    const name = quoteName(column);
    return `t.${name} = a.${name} COLLATE ${quoteName(collations[i] ?? "BINARY")}`;
  });
  return `(SELECT ${literals(keysOf(schema, "t"))} FROM ${quoteName(schema.name)} AS t WHERE ${same.join(" AND ")})`;
}

/** SQLite allows at most 500 terms in a compound SELECT. */
const maxCompoundTerms = 250;

function union(selects: readonly string[]): string {
  if (selects.length <= maxCompoundTerms) return selects.join(" UNION ALL ");
  const parts: string[] = [];
  for (let from = 0; from < selects.length; from += maxCompoundTerms) {
    parts.push(
      `SELECT * FROM (${selects.slice(from, from + maxCompoundTerms).join(" UNION ALL ")})`,
    );
  }
  return union(parts);
}

function keysOf({ keyColumns, columns }: TableSchema, alias: string): string[] {
  return keyColumns.map((i) => `${alias}.${quoteName(columns[i]?.name ?? "")}`);
}

function literals(keys: readonly string[]): string {
  return keys.map((key) => `quote(${key})`).join(" || ', ' || ");
}
