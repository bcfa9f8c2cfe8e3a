/** Selects the rows that a schema change must copy so that each keeps its values. Runs before the change takes effect. */
import { generationsOf } from "../../../../core/crdt/slots.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import type { Successor } from "../../../../core/schema/schema-history.ts";
import { isGenerated, takeApart } from "../../../../core/schema/schema-text.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowChange } from "../../../../core/wire/changes.ts";
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import type { Engine } from "../database/engine.ts";
import { allRows } from "../merge/key-range.ts";
import { hasVaryingDefault, withConstants } from "../schema/expression-defaults.ts";
import { fromSqlExact, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { statementOf } from "../schema/constraints.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import {
  changeOf,
  type CopyWriter,
  intoGenerations,
  newGeneration,
  renamed,
  valuesOf,
  copiedCell,
} from "./copy-writer.ts";
import type { MadeUp } from "./local-tables.ts";

/**
 * Fills a recreated table, recreated columns, and the `filledColumns`. Each row is written once, since a second insert
 * would be another generation.
 * @param table its new definition
 * @param wanted `table` with the ids that its parts had before they were recreated
 * @param fillsNullable false if the caller gives those of the new columns that allow NULL their defaults
 */
export function copyRows(
  engine: Engine,
  writer: CopyWriter,
  wanted: TableSchema,
  table: TableSchema,
  successor: Successor | undefined,
  fillsNullable: boolean,
): void {
  const plan = engine.byId.get(idOf(wanted));
  if (plan === undefined) return;
  const schema = withConstants(wanted);
  const filled = filledColumns(engine, plan, schema).filter(
    ({ column, wasGenerated }) => fillsNullable || wasGenerated || column.notNull,
  );
  if (successor === undefined && filled.length === 0) return;
  const idAt = ({ columns }: TableSchema, at: number): string => idOf(columns[at] as ColumnSchema);
  const keys = table.keyColumns.map((at) => [idAt(schema, at), idAt(table, at)] as const);
  const ids = [...keys, ...(successor?.columns ?? [])];
  copyEach(engine, writer, plan, table, (row) => {
    const values = new Map(renamed(valuesOf(plan.rules, row), ids));
    for (const { column, valueOf } of filled) {
      const value = valueOf(row);
      if (value !== undefined) values.set(idAt(table, schema.columns.indexOf(column)), value);
    }
    const copy = changeOf(table, values, newGeneration);
    return plan.id === idOf(table) ? intoGenerations(copy, generationsOf(row)) : (copy ?? []);
  });
}

/** A new stored column that gets a value for each row. */
interface Filled {
  readonly column: ColumnSchema;
  readonly wasGenerated: boolean;
  /** The column's value for a row; undefined for a row that stands aside and has no such value. */
  readonly valueOf: (row: Row) => Value | undefined;
}

/**
 * A generated column that becomes an ordinary one keeps its values. A new column whose default is not constant
 * gets that default, evaluated for each row. @param table the new definition, after `withConstants`
 */
export function filledColumns(engine: Engine, plan: TablePlan, table: TableSchema): Filled[] {
  const { db } = engine;
  const known = new Set(plan.schema.columns.map(idOf));
  const fresh = table.columns.filter((column) => !known.has(idOf(column)));
  if (fresh.length === 0) return [];
  const { name } = plan.schema;
  const generated = generatedColumns(statementOf(db, name));
  return fresh.flatMap((column): Filled[] => {
    const was = generated.get(idOf(column));
    if (was !== undefined) {
      const [shown, aside] = [name, asideNameOf(name)].map((from) =>
        allColumnNames(db, from).includes(was)
          ? rowReader(engine, plan, from, [quoteName(was)])
          : null,
      );
      return [
        { column, wasGenerated: true, valueOf: (row) => (shown?.(row) ?? aside?.(row))?.[0] },
      ];
    }
    const { defaultExpression } = column;
    if (defaultExpression === undefined || !needsFilling(column)) return [];
    return [{ column, wasGenerated: false, valueOf: evaluator(engine, defaultExpression) }];
  });
}

/** Whether no constant default gives existing rows their value in this new column. Call after `withConstants`. */
export function needsFilling(column: ColumnSchema): boolean {
  return !column.hasDefault && (column.notNull || hasVaryingDefault(column));
}

function evaluator({ db }: Engine, expression: string): () => Value {
  const select = db.prepare(`SELECT (${expression}\n)`).pluck().safeIntegers();
  return () => fromSqlExact(select.get());
}

/**
 * Evaluates the defaults of restored columns for the rows that have no saved values.
 * @param table its definition after the undo
 * @param restored the keys of the rows that do have saved values, as text
 */
export function fillRestored(
  engine: Engine,
  writer: Pick<CopyWriter, "copy">,
  table: TableSchema,
  ids: readonly string[],
  restored: ReadonlySet<string>,
): MadeUp[] {
  const plan = engine.byId.get(idOf(table));
  if (plan === undefined) return [];
  const columns = withConstants(table).columns.flatMap((column) => {
    const { name, hasDefault, notNull, defaultExpression: expression, defaultValue } = column;
    if (!ids.includes(idOf(column)) || hasDefault) return [];
    if (!notNull && expression === undefined) return [];
    const valueOf = expression === undefined ? null : evaluator(engine, expression);
    const value = valueOf === null ? defaultValue : undefined;
    return [{ column, valueOf, madeUp: { table: table.name, column: name, count: 0, value } }];
  });
  if (columns.length === 0) return [];
  copyEach(engine, writer, plan, table, (row) => {
    const { key, keyText, origins } = row;
    const cells = (restored.has(keyText) ? [] : columns).flatMap(({ column, valueOf, madeUp }) => {
      // After an undo in another region the column exists, and clients may have written it.
      if ((origins[plan.rules.position(idOf(column)) ?? -1] ?? null) !== null) return [];
      madeUp.count++;
      return valueOf === null ? [] : [copiedCell(column, valueOf())];
    });
    return intoGenerations({ table: plan.id, key, cells }, generationsOf(row));
  });
  return columns.flatMap(({ madeUp }) => (madeUp.count > 0 ? [madeUp] : []));
}

/** The names of a table's generated columns, by id. */
export function generatedColumns(sql: string): ReadonlyMap<string, string> {
  return new Map(
    takeApart(sql).parts.flatMap(({ column, was, sql: definition }) =>
      column !== null && isGenerated(definition) ? [[was ?? column, column] as const] : [],
    ),
  );
}

/** Evaluates SQL expressions for a row. The function returns undefined if the row is not in `from`. */
export function rowReader(
  { db }: Engine,
  { keyNames }: TablePlan,
  from: string,
  expressions: readonly string[],
): (row: Row) => Value[] | undefined {
  const where = keyNames.map((name) => `${name} = ?`).join(" AND ");
  const select = db.prepare(`SELECT ${expressions.join()} FROM ${quoteName(from)} WHERE ${where}`);
  select.raw().safeIntegers();
  return ({ key }) => (select.get(key.map(toSqlExact)) as unknown[] | undefined)?.map(fromSqlExact);
}

function copyEach(
  engine: Engine,
  writer: Pick<CopyWriter, "copy">,
  from: TablePlan,
  to: TableSchema,
  change: (row: Row) => RowChange | RowChange[],
): void {
  engine.flushNow();
  for (const rows of allRows(engine, from, true)) {
    writer.copy(
      to,
      rows.flatMap((row) => (row.alive ? change(row) : [])),
    );
  }
}
