/**
 * Manages the aside tables, for rows that cannot be in their own table (`row-places.ts`), and the view that lists them.
 * They are created when first needed.
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { assert } from "../../../../core/base/assert.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { tableStatements, isOldAside, keepAside, literal } from "./aside-schema.ts";
import { conflictsView, localForeignKeys } from "./constraints.ts";
import { conflictColumns } from "../../../base/sqlite/text/conflict-columns.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { Engine } from "../database/engine.ts";
import { reentrantTables } from "../tables/reentrant-tables.ts";
import { reasonTableSql } from "../tables/reasons.ts";
import { rivalTableSql } from "../tables/rivals.ts";
import { hasRowids, isTable, leaveRowidsSql, rowidClockNameOf } from "../tables/rowid-clocks.ts";
import { keyTableSql } from "../tables/key-runs.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { asideNameOf } from "../tables/table-plan.ts";
import { uniqueIndexesOf } from "../tables/unique-index.ts";

/** Holds a table's rows in a scratch table while the table is altered. */
export class MovingRows {
  readonly #db: Db;
  readonly #names: readonly string[];
  readonly #count: number;

  /** @param schema the columns that the table has. */
  constructor(db: Db, schema: TableSchema) {
    this.#db = db;
    this.#names = schema.columns.map(({ name }) => name);
    const table = quoteName(schema.name);
    db.exec(`CREATE TABLE patina_moving AS SELECT ${columnNames(schema)} FROM ${table}`);
    db.exec(`DELETE FROM ${table}`);
    this.#count = db.prepare("SELECT count(*) FROM patina_moving").pluck().get() as number;
  }

  /**
   * Moves the rows back into the table, or aside if SQLite rejects them.
   * @param schema the table's new columns.
   * @returns how many were moved aside.
   */
  back(schema: TableSchema): number {
    const names = columnNames(schema);
    const values = schema.columns.map(({ name, defaultValue }) => {
      return this.#names.includes(name) ? quoteName(name) : literal(this.#db, defaultValue);
    });
    const select = `SELECT ${values.join(", ")} FROM patina_moving AS m WHERE`;
    const table = quoteName(schema.name);
    // OR IGNORE skips conflicting rows, but an expression that fails aborts the statement.
    const some = this.#db.prepare(
      `INSERT OR IGNORE INTO ${table} (${names}) ${select} rowid BETWEEN ? AND ?`,
    );
    const move = (first: number, last: number): void => {
      if (this.#tryInSavepoint(() => some.run(first, last)) || first === last) return;
      const middle = Math.floor((first + last) / 2);
      move(first, middle);
      move(middle + 1, last);
    };
    if (this.#count > 0) move(1, this.#count);
    const keys = schema.keyColumns.map((i) => quoteName(schema.columns[i]?.name ?? ""));
    const same = keys.map((key) => `t.${key} = m.${key}`).join(" AND ");
    const { changes } = this.#db
      .prepare(
        `INSERT INTO ${quoteName(asideNameOf(schema.name))} (${names}) ${select} NOT EXISTS (SELECT 1 FROM ${table} AS t WHERE ${same})`,
      )
      .run();
    this.#db.exec("DROP TABLE patina_moving");
    return changes;
  }

  /** @returns false if some row is rejected; then none is inserted. */
  #tryInSavepoint(work: () => void): boolean {
    this.#db.exec("SAVEPOINT patina_back");
    let done = true;
    try {
      work();
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      this.#db.exec("ROLLBACK TO patina_back");
      done = false;
    }
    this.#db.exec("RELEASE patina_back");
    return done;
  }
}

/** Stores the table's clocks (per-row merge metadata) by key instead of by rowid, since a row that is moved aside loses its rowid. */
export function leaveRowids(engine: Engine, schema: TableSchema): void {
  if (!hasRowids(engine.db, schema)) return;
  const plan = engine.plans.get(schema.name);
  // A newly created table has no rows.
  if (plan !== undefined) for (const sql of leaveRowidsSql(plan)) engine.db.exec(sql);
  engine.db.exec(`DROP TABLE ${quoteName(rowidClockNameOf(schema.name))}`);
}

/**
 * Moves clocks from rowids to keys in tables where a row may change again during its own change.
 * @returns whether there was anything to do.
 */
export function leaveReentrantRowids(engine: Engine, schemas: readonly TableSchema[]): boolean {
  const reentrant = reentrantTables(engine.db);
  const leaving = schemas.filter((schema) => {
    return reentrant.has(foldCase(schema.name)) && hasRowids(engine.db, schema);
  });
  for (const schema of leaving) leaveRowids(engine, schema);
  return leaving.length > 0;
}

/** Creates the aside table for rows that SQLite rejects. Call inside a transaction, with everything flushed. */
export function makeAside(engine: Engine, table: string): void {
  const schema = engine.plans.get(table)?.schema;
  assert(schema !== undefined, "a table in the schema has an aside table");
  leaveRowids(engine, schema);
  keepAside(engine.db, schema, uniqueIndexesOf(engine.db, schema));
}

/**
 * Creates or upgrades the internal objects that a file from an earlier release may lack.
 * @returns whether the plans must be reloaded and the view of conflicts made again.
 */
export function upgradeInternalObjects(engine: Engine): boolean {
  const { db } = engine;
  db.exec(reasonTableSql);
  db.exec(rivalTableSql);
  db.exec(keyTableSql);
  const schemas = [...engine.plans.values()].map(({ schema }) => schema);
  const view = db.prepare("SELECT sql FROM sqlite_schema WHERE name = 'patina_conflicts'").pluck();
  const sql = view.get() as string | undefined;
  const isWhole =
    sql === undefined ||
    (sql.includes(conflictColumns) && localForeignKeys(db).every(({ from }) => sql.includes(from)));
  const statements = tableStatements(db);
  const old = schemas.filter(({ name }) => isOldAside(statements.get(asideNameOf(name))));
  for (const schema of old) keepAside(db, schema, uniqueIndexesOf(db, schema), statements);
  return leaveReentrantRowids(engine, schemas) || old.length > 0 || !isWhole;
}

export function makeConflictsView(db: Db, schemas: readonly TableSchema[]): void {
  const wanted = conflictsView(db, schemas);
  const isSame = db.prepare(
    "SELECT 1 FROM sqlite_schema WHERE name = 'patina_conflicts' AND sql = ?",
  );
  // The view is slow to parse. But readers learn even of a changed comment by `schema_version`, which only DDL raises.
  if (isSame.get(wanted) !== undefined)
    db.exec("CREATE VIEW patina_changed AS SELECT 1; DROP VIEW patina_changed");
  else db.exec(`DROP VIEW IF EXISTS patina_conflicts; ${wanted}`);
}

function columnNames(schema: TableSchema): string {
  return schema.columns.map(({ name }) => quoteName(name)).join(", ");
}

export function hasAside(db: Db, { name }: TableSchema): boolean {
  return isTable(db, asideNameOf(name));
}
