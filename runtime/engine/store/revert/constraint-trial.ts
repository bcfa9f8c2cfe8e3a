/**
 * Checks a revert (the undoing of past transactions) against the constraints, which are off when it is merged. Its rows are first
 * written in a transaction that is rolled back, and those that would break a constraint are not reverted. Otherwise a restored row
 * could take a UNIQUE value from a later one, or a deleted parent leave its later children behind.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { keyOf } from "../../../base/sqlite/table-info.ts";
import type { Engine } from "../database/engine.ts";
import { type ReferenceRow, referenceRows } from "../local/references.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { fromBackup, RevertRefusedError } from "./jobs.ts";
import type { RowRevert } from "./row-revert.ts";

/** The trial is repeated, since a row that is not reverted may block another, as a parent blocks its children. */
const maxRounds = 64;

interface ForeignKey {
  readonly child: string;
  readonly parent: string;
  /** The quoted names of the child's columns; `to` has those of the parent's. */
  readonly from: readonly string[];
  readonly to: readonly string[];
}

/** Refuses the rows that break a constraint. @throws RevertRefusedError */
export function tryConstraints(engine: Engine, all: readonly RowRevert[]): void {
  const keys = foreignKeys(engine);
  const parents = new Set(keys.map(({ parent }) => parent));
  const isConstrained = ({ schema, uniques }: TablePlan): boolean =>
    schema.constraints.length + uniques.length > 0 || parents.has(foldCase(schema.name));
  const rows = all.filter((row) => row.writes && isConstrained(row.table));
  for (let round = 0; round < maxRounds; round++) {
    const left = rows.filter((row) => row.writes);
    if (left.length === 0) return;
    // Foreign keys are off, so that nothing cascades. The trial checks them itself.
    engine.hold("merge");
    engine.begin();
    try {
      engine.db.pragma("ignore_check_constraints = OFF");
      new Trial(engine, keys).run(left);
    } finally {
      engine.rollbackRows();
      engine.hold("local");
    }
    if (left.every((row) => row.writes)) return;
  }
  throw new RevertRefusedError("too many of the rows stand in each other's way", fromBackup);
}

function foreignKeys({ db }: Engine): ForeignKey[] {
  const columns = [...referenceRows(db).values()].flat();
  return [...Map.groupBy(columns, ({ id, child }) => `${id} ${child}`).values()].flatMap((key) => {
    const { child, parent } = key[0] as ReferenceRow;
    const primary = keyOf(db, parent);
    // A schema file may refer to a table that does not exist.
    if (primary.length === 0) return [];
    const to = key.map((one, i) => quoteName(one.to ?? primary[i] ?? ""));
    const from = key.map((one) => quoteName(one.from));
    return { child: foldCase(child), parent: foldCase(parent), from, to };
  });
}

class Trial {
  readonly #engine: Engine;
  readonly #keys: readonly ForeignKey[];

  constructor(engine: Engine, keys: readonly ForeignKey[]) {
    this.#engine = engine;
    this.#keys = keys;
  }

  run(rows: readonly RowRevert[]): void {
    const orphans = new Set(rows.filter((row) => row.row.alive && this.#missingParent(row)));
    const referred = rows.flatMap((row) => this.#referredValues(row));
    // Remove all rows first, so that two can exchange their UNIQUE values. No constraint applies to a row that stands aside.
    const placed = rows.filter((row) => this.#remove(row) || !row.row.alive);
    for (const row of placed) this.#insert(row);
    if (!rows.every((row) => row.writes)) return;
    for (const { row, key, values } of referred) {
      const has = (table: string, columns: readonly string[]): boolean =>
        this.#first(`SELECT 1 FROM ${quoteName(table)} WHERE ${equal(columns)}`, values) !==
        undefined;
      if (!has(key.parent, key.to) && has(key.child, key.from))
        row.refuse(`rows of ${key.child} refer to it`);
    }
    if (!rows.every((row) => row.writes)) return;
    for (const row of placed) {
      const key = orphans.has(row) ? undefined : this.#missingParent(row);
      if (key !== undefined) row.refuse(`the row of ${key.parent} that it would refer to is gone`);
    }
  }

  /** The values by which other rows may refer to the row now. */
  #referredValues(row: RowRevert) {
    const { table, keyNames, schema } = row.table;
    return this.#keys.flatMap((key) => {
      if (!row.row.alive || key.parent !== foldCase(schema.name)) return [];
      const sql = `SELECT ${key.to.join()} FROM ${table} WHERE ${equal(keyNames)}`;
      const values = this.#first(sql, bound(row.row.key));
      return values === undefined ? [] : { row, key, values };
    });
  }

  #missingParent({ table: { table, keyNames, schema }, row }: RowRevert): ForeignKey | undefined {
    return this.#keys.find(({ child, parent, from, to }) => {
      if (child !== foldCase(schema.name)) return false;
      const isSet = from.map((name) => `c.${name} IS NOT NULL`).join(" AND ");
      const matches = to.map((name, i) => `p.${name} = c.${from[i]}`).join(" AND ");
      const sql = `SELECT 1 FROM ${table} AS c WHERE ${equal(keyNames)} AND ${isSet}
        AND NOT EXISTS (SELECT 1 FROM ${quoteName(parent)} AS p WHERE ${matches})`;
      return this.#first(sql, bound(row.key)) !== undefined;
    });
  }

  /** @returns whether the table had the row */
  #remove({ table: { table, keyNames }, row }: RowRevert): boolean {
    const sql = `DELETE FROM ${table} WHERE ${equal(keyNames)}`;
    return row.alive && this.#engine.statements.get(sql).run(bound(row.key)).changes > 0;
  }

  #insert(row: RowRevert): void {
    const { values } = row;
    if (values === null) return;
    const names = [...row.table.keyNames, ...row.table.dataNames];
    const sql = `INSERT OR ABORT INTO ${row.table.table} (${names.join()}) VALUES (${names.map(() => "?").join()})`;
    try {
      this.#engine.statements.get(sql).run(bound([...row.row.key, ...values]));
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      row.refuse((error as Error).message);
    }
  }

  #first(sql: string, values: readonly unknown[]): unknown[] | undefined {
    const statement = this.#engine.statements.get(sql).raw().safeIntegers();
    return statement.get(values) as unknown[] | undefined;
  }
}

const equal = (columns: readonly string[]): string =>
  columns.map((name) => `${name} = ?`).join(" AND ");

const bound = (values: readonly Value[]): unknown[] => values.map(toSqlExact);
