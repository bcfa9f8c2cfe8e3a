/**
 * Finds the tables in which a schema change may alter or hide rows, so that only those are tried row by row. What SQLite
 * can change in place is tried on the table itself, in a transaction that is rolled back.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { putTogether, takeApart } from "../../../../core/schema/schema-text.ts";
import {
  type ColumnSchema,
  idOf,
  type TableSchema,
  mergeAlike,
} from "../../../../core/crdt/schema.ts";
import { oneLine } from "../../../../core/sql/sql-tokens.ts";
import { valuesEqual } from "../../../../core/crdt/value.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { keptDefault } from "../migration/backfill.ts";
import { needsFilling } from "../migration/copy-rows.ts";
import type { UndoCopies } from "../migration/undo-trial.ts";
import { addColumns, workOutColumns } from "../schema/add-columns.ts";
import { hasUnwritten, losesNulls } from "../schema/column-contents.ts";
import { withConstants } from "../schema/expression-defaults.ts";
import { haveSameKey, replicatedIn } from "../schema/rebuilt.ts";
import { renameStored } from "../schema/rename-stored.ts";
import { tableDiff } from "../schema/schema-diff.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { outlineIndex } from "../../../../core/sql/outline-create.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** A replicated table that has rows, with its definition after a change. */
export interface NextTable {
  readonly plan: TablePlan;
  readonly schema: TableSchema;
  readonly object: SchemaObject;
  /** The table's indexes that can reject a row. */
  readonly indexes: readonly SchemaObject[];
  /** The indexes in `indexes` that the change creates. */
  readonly newIndexes: readonly SchemaObject[];
  /** Only for an undo: the values that it writes. */
  readonly copies?: UndoCopies | undefined;
}

/** The tables that need a row-by-row trial. @param next the objects of `sources`, with their ids. @throws SchemaRefusedError */
export function affectedTables(
  engine: Engine,
  sources: readonly SchemaSource[],
  next: readonly SchemaObject[],
  copies?: UndoCopies,
): NextTable[] {
  const { db } = engine;
  const tables = next.flatMap((object) =>
    replicatedIn([object]).flatMap((schema) => {
      const plan = engine.byId.get(idOf(schema));
      if (plan === undefined || plan.known === 0) return [];
      const table = { plan, schema: withConstants(schema), object, copies };
      // An aside row that returns to the table may displace another row.
      return [
        { ...table, mayChange: engine.rows(plan).asideCount > 0 || !keepsValues(engine, table) },
      ];
    }),
  );
  if (tables.length === 0) return [];
  engine.hold("merge");
  db.exec("BEGIN");
  try {
    renameStored(engine, sources);
    const stored = storedSchema(db);
    return tables.flatMap(({ mayChange, ...one }) => {
      const { name } = one.object;
      const old = stored.find((object) => object.name === name) as SchemaObject;
      const [had, indexes] = [rejectingIndexes(stored, name), rejectingIndexes(next, name)];
      const newIndexes = indexes.filter(({ sql }) =>
        had.every((index) => oneLine(index.sql) !== oneLine(sql)),
      );
      const table = { ...one, indexes, newIndexes };
      const isSame = old.sql === one.object.sql && newIndexes.length === 0;
      if (isSame && had.length === indexes.length) return [];
      return !mayChange && fitsInPlace(db, old, table) ? [] : [table];
    });
  } finally {
    if (db.inTransaction) db.exec("ROLLBACK");
    engine.hold("local");
  }
}

/** The table's indexes that can reject a row. An index on plain columns accepts any row, unless it is UNIQUE. */
function rejectingIndexes(objects: readonly SchemaObject[], table: string): SchemaObject[] {
  return objects.filter(({ kind, table: on, unique, tokens }) => {
    if (kind !== "index" || foldCase(on) !== foldCase(table)) return false;
    const { terms, where } = outlineIndex(tokens);
    return unique || where.length > 0 || terms.some(({ column }) => column === null);
  });
}

function keepsValues(
  engine: Engine,
  { plan, schema: to, copies }: Pick<NextTable, "plan" | "schema" | "copies">,
): boolean {
  const from = plan.schema;
  const keepsDefault = (old: ColumnSchema, column: ColumnSchema): boolean => {
    if (valuesEqual(old.defaultValue, column.defaultValue)) return true;
    if (copies === undefined && keptDefault(old, column)) return true;
    engine.flushNow();
    return !hasUnwritten(engine.db, plan, old);
  };
  const known = new Map(from.columns.map((column) => [idOf(column), column]));
  return (
    haveSameKey(from, to) &&
    to.columns.every((column) => {
      const old = known.get(idOf(column));
      if (old === undefined) return copies === undefined && !needsFilling(column);
      return (
        old.affinity === column.affinity &&
        mergeAlike(old, column) &&
        !losesNulls(engine.db, plan, old, column) &&
        (!to.strict || old.declaredType === column.declaredType) &&
        keepsDefault(old, column)
      );
    })
  );
}

/** Whether every row satisfies the new columns, CHECKs and indexes. */
function fitsInPlace(db: Db, old: SchemaObject, { object, newIndexes }: NextTable): boolean {
  const { name } = object;
  const kept = withoutDropped(old, object);
  const diff = kept === undefined ? null : tableDiff(kept, object, true);
  if (diff?.type !== "grows") return false;
  const known = new Set(checkExpressions(old.sql).map(({ sql }) => sql));
  const checks = checkExpressions(object.sql).filter(({ sql }) => !known.has(sql));
  try {
    addColumns(db, name, diff.added);
    if (diff.added.length > 0) workOutColumns(db, name);
    for (const { name: index, sql } of newIndexes)
      db.exec(`DROP INDEX IF EXISTS ${quoteName(index)}; ${sql}`);
    return checks.every(
      ({ sql }) =>
        db.prepare(`SELECT 1 FROM ${quoteName(name)} WHERE NOT (${sql})`).get() === undefined,
    );
  } catch (error) {
    if (!isAboutRow(error)) throw error;
    return false;
  }
}

/** The old definition without the columns that `next` drops. They can be ignored, since a drop changes no other value. */
function withoutDropped(old: SchemaObject, next: SchemaObject): SchemaObject | undefined {
  const ids = new Set(takeApart(next.sql).parts.map(({ column, was }) => was ?? column));
  const text = takeApart(old.sql);
  const parts = text.parts.filter(({ column, was }) => column === null || ids.has(was ?? column));
  const split = splitSchema([{ name: old.source, text: putTogether({ ...text, parts }) }]);
  return split.ok ? split.objects[0] : undefined;
}
