/** Reads the applied schema from the database, and builds the plan (`TablePlan`, the metadata) of each replicated table. */
import { foldCase, parseTable } from "../../../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { schemaTable, schemaTableSql } from "../../../../core/schema/schema-rows.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { deferredKeys } from "../../../../core/sql/outline-table.ts";
import { conflictClause, type ObjectKind } from "../../../../core/schema/schema-source.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { reentrantTables } from "../tables/reentrant-tables.ts";
import { indexTriggersOf } from "../tables/index-keeping.ts";
import { rowidClockNameOf } from "../tables/rowid-clocks.ts";
import { asideNameOf, type ColumnBirths, TablePlan } from "../tables/table-plan.ts";
import { uniqueIndexesOf } from "../tables/unique-index.ts";
import { withConstants } from "./expression-defaults.ts";
import { tableShapes } from "./table-shapes.ts";
import { memoize } from "../../../../core/base/memoize.ts";

/** A row of `patina_object`. `n` is its number, and `since` is JSON that records when each column was added (`parseBirths`). */
export interface StoredObject {
  readonly n: number;
  readonly kind: ObjectKind;
  readonly name: string;
  readonly local: number;
  readonly sql: string;
  readonly since: string;
}

/**
 * The plans of the database's replicated tables.
 * @param known the previous plans, by name. An unchanged table keeps its plan, and with it everything cached for that
 *   plan.
 */
export function loadPlans(db: Db, known: ReadonlyMap<string, TablePlan>): TablePlan[] {
  const reentrant = reentrantTables(db);
  const indexTriggers = indexTriggersOf(db);
  const shapeOf = tableShapes(db);
  return storedObjects(db, `kind IN ('table', '${ownKind}') AND NOT local`).map((stored) => {
    const parsed = parseTable(stored.sql);
    if (!parsed.ok)
      throw new Error(
        `could not parse the stored definition of table ${stored.name}: ${parsed.error}`,
      );
    const schema = withConstants(parsed.tables[0] as TableSchema);
    const aside = shapeOf(asideNameOf(schema.name));
    const hasRowids = shapeOf(rowidClockNameOf(schema.name)) !== "";
    const isReentrant = reentrant.has(foldCase(schema.name));
    const triggers = indexTriggers.get(foldCase(schema.name)) ?? [];
    const madeFrom = [
      stored.n,
      stored.sql,
      stored.since,
      shapeOf(schema.name),
      aside,
      hasRowids,
      isReentrant,
      JSON.stringify(triggers),
    ];
    const before = known.get(schema.name);
    if (before !== undefined && madeFrom.every((one, i) => one === before.madeFrom[i]))
      return before;
    const births = parseBirths(stored.since);
    const plan = new TablePlan(
      stored.n,
      schema,
      births,
      uniqueIndexesOf(db, schema),
      aside !== "",
      hasRowids,
      checkExpressions(stored.sql).flatMap(({ sql, mayFail }) => (mayFail ? [sql] : [])),
    );
    plan.reentrant = isReentrant;
    plan.indexTriggers = triggers;
    plan.madeFrom = madeFrom;
    return plan;
  });
}

export interface SchemaTraits {
  /** Whether some conflict clause is FAIL, which leaves a statement half applied. */
  readonly fails: boolean;
  /** Whether some foreign key is checked only at the commit. */
  readonly defers: boolean;
  /** Whether there are triggers, which may do anything while a statement runs. */
  readonly triggers: boolean;
}

/** The features of the schema that decide how transactions are run. */
export function schemaTraits(db: Db): SchemaTraits {
  const objects = storedSchema(db);
  return {
    triggers: objects.some(({ kind }) => kind === "trigger"),
    fails: objects.some(({ sql }) => traitsOf(sql).fails),
    defers: objects.some(({ sql }) => traitsOf(sql).defers),
  };
}

const traitsOf = memoize((sql) => {
  const words = /fail|deferred/i.test(sql) ? tokenize(sql) : [];
  return {
    fails: conflictClause(words, "FAIL") >= 0,
    defers: deferredKeys(words).includes(true),
  };
});

export function storedObjects(db: Db, where = "true"): StoredObject[] {
  const found = db
    .prepare(`SELECT n, kind, name, local, sql, since FROM patina_object WHERE ${where}`)
    .all();
  return (found as (StoredObject | (Omit<StoredObject, "kind"> & { kind: typeof ownKind }))[]).map(
    (object) => {
      return object.kind === ownKind ? { ...object, kind: "table", sql: schemaTableSql } : object;
    },
  );
}

/**
 * The kind under which the cluster's schema table is stored, without a statement: it is not part of the user's schema.
 */
export const ownKind = "own";

export function hasSchemaTable(db: Db): boolean {
  return db.prepare("SELECT 1 FROM patina_object WHERE name = ?").get(schemaTable) !== undefined;
}

export function parseBirths(since: string): ColumnBirths {
  const list = JSON.parse(since) as [name: string, slot: number, since: number][];
  return new Map(list.map(([name, slot, from]) => [name, { slot, since: from }]));
}

export function formatBirths(births: ColumnBirths): string {
  return JSON.stringify([...births].map(([name, { slot, since }]) => [name, slot, since]));
}
