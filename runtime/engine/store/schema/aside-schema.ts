/**
 * Defines the aside tables, which hold the live rows that a conflict keeps out of their own table. Rows that merges put there are
 * subject to no constraint. But local transactions reach these rows just like those in the main table, so they use the same
 * collations, are indexed by the same columns, and follow the same foreign-key actions.
 */
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import { isPunctuation, quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type ColumnSyntax, TableParser } from "../../../../core/schema/parse-table.ts";
import type { ColumnSchema, TableSchema } from "../../../../core/crdt/schema.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { textOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { deferredKeys, outlineColumn } from "../../../../core/sql/outline-table.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { mayFail } from "../../../base/sqlite/text/check-expressions.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { toSqlExact, typeOfAffinity } from "../../../base/sqlite/sql-value.ts";
import { asideNameOf } from "../tables/table-plan.ts";
import type { UniqueIndex } from "../tables/unique-index.ts";

/** Marks the CREATE statement of each aside table. Earlier releases created them without the features above. */
const mark = "/* reached */";

/** The CREATE statements of all tables, by name. Read in one query, as there may be thousands. */
export type Statements = ReadonlyMap<string, string>;

export function tableStatements(db: Db): Statements {
  const found = db.prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'table'");
  return new Map(found.raw().all() as [name: string, sql: string][]);
}

/** Whether an earlier release created this aside table. */
export function isOldAside(statement: string | undefined): boolean {
  return statement !== undefined && !statement.includes(mark);
}

/** Creates the aside table of `schema`, or recreates it if its definition is out of date. */
export function keepAside(
  db: Db,
  schema: TableSchema,
  uniques: readonly UniqueIndex[],
  statements = tableStatements(db),
): void {
  const aside = asideNameOf(schema.name);
  const written = statements.get(schema.name) ?? "";
  const referring = references(db, schema, written);
  const wanted = asideTableSql(db, schema, { written, referring });
  const found = statements.get(aside);
  if (found === undefined) db.exec(wanted);
  else if (found !== wanted) remake(db, schema, wanted);
  const lists = new Set([
    ...uniques.flatMap(({ columns, workedOut }) => {
      return workedOut ? [] : [columns.map(quoteName).join(", ")];
    }),
    ...referring.map(({ columns }) => columns.map(quoteName).join(", ")),
  ]);
  for (const list of lists) {
    const index = quoteName(`patina_aside_${schema.name} (${list})`);
    db.exec(`CREATE INDEX IF NOT EXISTS ${index} ON ${quoteName(aside)} (${list})`);
  }
}

function remake(db: Db, schema: TableSchema, wanted: string): void {
  const aside = quoteName(asideNameOf(schema.name));
  const had = new Set(allColumnNames(db, asideNameOf(schema.name)));
  const columns = schema.columns.map(({ name }) => quoteName(name));
  const values = schema.columns.map(({ name, defaultValue }) => {
    return had.has(name) ? quoteName(name) : literal(db, defaultValue);
  });
  // Do not use `patina_moving` as the temporary table: it may hold the main table's rows at this point.
  db.exec(`CREATE TABLE patina_remade AS SELECT ${values.join(", ")} FROM ${aside}`);
  db.exec(`DROP TABLE ${aside}; ${wanted}`);
  db.exec(`INSERT INTO ${aside} (${columns.join(", ")}) SELECT * FROM patina_remade`);
  db.exec("DROP TABLE patina_remade");
}

/** The rules of the main table that the aside table mirrors. */
interface Asked {
  /** The main table's statement, as SQLite stores it. */
  readonly written: string;
  readonly referring: readonly Referring[];
}

/** A foreign key. */
interface Referring {
  readonly columns: readonly string[];
  readonly sql: string;
}

/** Keeps the main table's column order, so that queries on both return the same shape. */
function asideTableSql(db: Db, schema: TableSchema, { written, referring }: Asked): string {
  const { name, rowidKey, keyColumns } = schema;
  const stored = new Map(schema.columns.map((column) => [column.name, column]));
  const syntaxes = syntaxOf(written);
  const columns = allColumnNames(db, name).flatMap((column) => {
    const syntax = syntaxes.get(foldCase(column));
    const known = stored.get(column);
    if (known !== undefined) return [storedColumn(db, known, syntax)];
    const expression = syntax === undefined ? null : generatedAs(syntax);
    return expression === null ? [] : [`${quoteName(column)} ${syntax?.type} AS (${expression})`];
  });
  const keys = keyColumns.map((i) => quoteName((schema.columns[i] as ColumnSchema).name));
  const parts = [...columns, `PRIMARY KEY (${keys.join(", ")})`];
  for (const { sql } of referring) parts.push(sql);
  const options = rowidKey ? "" : " WITHOUT ROWID";
  return `CREATE TABLE ${quoteName(asideNameOf(name))} (${mark} ${parts.join(", ")})${options}`;
}

function storedColumn(db: Db, column: ColumnSchema, syntax: ColumnSyntax | undefined): string {
  const { name, affinity, hasDefault, defaultValue, defaultExpression } = column;
  let sql = `${quoteName(name)} ${typeOfAffinity(affinity)}`;
  if ((syntax?.collation ?? null) !== null) sql += ` COLLATE ${quoteName(syntax?.collation ?? "")}`;
  // Needed for ON DELETE SET DEFAULT.
  if (defaultExpression !== undefined) return `${sql} DEFAULT (${defaultExpression}\n)`;
  return hasDefault ? `${sql} DEFAULT ${literal(db, defaultValue)}` : sql;
}

/** The generating expression. Null if it may fail for some row, which would make any read of all columns fail. */
function generatedAs({ generated }: ColumnSyntax): string | null {
  if (generated === null) return null;
  const inside = outlineColumn(wordsOf(generated)).clauses[0]?.body ?? [];
  // A qualified name would refer to the main table, not this one.
  if (mayFail(inside) || inside.some((token) => isPunctuation(token, "."))) return null;
  return textOf(generated, inside);
}

function syntaxOf(written: string): ReadonlyMap<string, ColumnSyntax> {
  const { columns } = new TableParser(written, tokenize(written)).table();
  return new Map(columns.map((column) => [foldCase(column.name), column]));
}

interface ReferenceRow {
  readonly id: number;
  readonly table: string;
  readonly from: string;
  readonly to: string | null;
  readonly on_update: string;
  readonly on_delete: string;
}

/** The table's foreign keys on stored columns, as declared in the aside table. */
function references(db: Db, schema: TableSchema, written: string): Referring[] {
  if (!schema.constraints.some(({ kind }) => kind === "foreignKey")) return [];
  const rows = db
    .prepare("SELECT * FROM pragma_foreign_key_list(?) ORDER BY id, seq")
    .all(schema.name) as ReferenceRow[];
  const names = new Map(schema.columns.map(({ name }) => [foldCase(name), name]));
  // The pragma does not say which foreign key is deferred, so defer all of them. They are still checked at the commit.
  const waits = deferredKeys(wordsOf(written)).includes(true);
  const list: Referring[] = [];
  for (const columns of Map.groupBy(rows, ({ id }) => id).values()) {
    const from = columns.map((column) => names.get(foldCase(column.from)));
    if (from.includes(undefined)) continue;
    const { table, on_update, on_delete, to } = columns[0] as ReferenceRow;
    const referred =
      to === null ? "" : ` (${columns.map((c) => quoteName(c.to ?? "")).join(", ")})`;
    const sql =
      `FOREIGN KEY (${(from as string[]).map(quoteName).join(", ")}) REFERENCES ${quoteName(table)}${referred} ` +
      `ON UPDATE ${on_update} ON DELETE ${on_delete}${waits ? " DEFERRABLE INITIALLY DEFERRED" : ""}`;
    list.push({ columns: from as string[], sql });
  }
  return list;
}

export function literal(db: Db, value: Value): string {
  // `quote()` truncates text at a NUL.
  if (typeof value === "string" && value.includes("\0")) {
    return `CAST(x'${Buffer.from(value).toString("hex")}' AS TEXT)`;
  }
  return db.prepare("SELECT quote(?)").pluck().get(toSqlExact(value)) as string;
}
