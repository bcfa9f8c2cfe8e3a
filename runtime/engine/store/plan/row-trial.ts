/**
 * Counts what a schema change does to the rows of one table. Each row is converted as the change would convert it, and
 * inserted into a temporary database that has the new definition. The store is only read.
 */
import Database from "better-sqlite3";
import { normalise } from "../../../../core/crdt/affinity.ts";
import { copyTimestamp } from "../../../../core/crdt/copy-timestamp.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import { convertedValue } from "../../../../core/crdt/row-transfer.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { type ColumnSchema, idOf, mergeAlike } from "../../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { closing } from "../../../base/closing.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { allRows } from "../merge/key-range.ts";
import { SentValues } from "../merge/sent-values.ts";
import { keptDefault } from "../migration/backfill.ts";
import { filledColumns, generatedColumns, rowReader } from "../migration/copy-rows.ts";
import { storedIn } from "../migration/copy-writer.ts";
import { savedRows } from "../migration/undo-row-identity.ts";
import { statementOf } from "../schema/constraints.ts";
import { haveSameKey } from "../schema/rebuilt.ts";
import { attempt } from "../schema/schema-refusal.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { uniqueIndexesOf } from "../tables/unique-index.ts";
import type { NextTable } from "./affected-tables.ts";

export interface Replaced {
  count: number;
  readonly example: readonly [before: Value, after: Value];
}

export interface TrialResult {
  rows: number;
  /** Rows that are in the table now, and would stand aside. */
  aside: number;
  /** SQLite's error for the first row that would stand aside. */
  why: string;
  /** Rows that stay in the table, but break a CHECK. */
  unchecked: number;
  /** The values that would change, by the column's new name. */
  readonly replaced: Map<string, Replaced>;
}

/** The timestamp and actor of a write. Of two rows that claim one UNIQUE value, the lower rank keeps it, as in `row-places.ts`. */
type Rank = readonly [ms: number, counter: number, actor: string];

interface Cell {
  readonly value: Value;
  readonly rank: Rank;
}

const unwritten: Rank = [0, 0, ""];

/**
 * @param isRewritten if false, a non-UNIQUE index that fails for a row is skipped and the row stays.
 * @throws SchemaRefusedError
 */
export function tryRows(engine: Engine, table: NextTable, isRewritten: boolean): TrialResult {
  // An empty name opens a temporary file that SQLite deletes by itself.
  using db = closing(new Database(""));
  db.exec("PRAGMA foreign_keys = OFF; PRAGMA ignore_check_constraints = ON; BEGIN");
  const { object, indexes, newIndexes } = table;
  const rejecting = indexes.filter((one) => one.unique || isRewritten || !newIndexes.includes(one));
  for (const one of [object, ...rejecting]) attempt(one, () => db.exec(one.sql));
  return new RowTrial(engine, db, table).run();
}

class RowTrial {
  readonly #engine: Engine;
  readonly #db: Db;
  readonly #table: NextTable;
  /** The columns that are generated before and after: their old and new names. */
  readonly #generated: readonly (readonly [string, string])[];
  /** The positions of the columns that UNIQUE indexes depend on; null if there is no such index. */
  readonly #unique: readonly number[] | null;
  readonly #result: TrialResult = { rows: 0, aside: 0, why: "", unchecked: 0, replaced: new Map() };

  constructor(engine: Engine, db: Db, table: NextTable) {
    this.#engine = engine;
    this.#db = db;
    this.#table = table;
    const { plan, schema, object } = table;
    const were = generatedColumns(statementOf(engine.db, plan.schema.name));
    // An undo gives a generated column the values that it had.
    const compared = table.copies === undefined ? [...generatedColumns(object.sql)] : [];
    this.#generated = compared.flatMap(([id, name]) => {
      const was = were.get(id);
      return was === undefined ? [] : [[was, name] as const];
    });
    const uniques = uniqueIndexesOf(db, schema);
    const names = new Set(uniques.flatMap(({ columns }) => columns));
    const positions = schema.dataColumns.filter((i) => names.has(schema.columns[i]?.name ?? ""));
    this.#unique = uniques.length === 0 ? null : positions;
  }

  run(): TrialResult {
    const { schema, object } = this.#table;
    const result = this.#result;
    const names = schema.columns.map(({ name }) => quoteName(name));
    const broken = checkExpressions(object.sql).map(({ sql }) => `((${sql}) IS FALSE)`);
    const returned = [
      ["0", ...broken].join(" + "),
      ...this.#generated.map(([, name]) => quoteName(name)),
    ];
    const [abort, ignore] = ["ABORT", "IGNORE"].map((conflict) => {
      const into = `${quoteName(object.name)} (${names.join()})`;
      const sql = `INSERT OR ${conflict} INTO ${into} VALUES (${names.map(() => "?").join()})`;
      return this.#db.prepare(`${sql} RETURNING ${returned.join()}`).raw().safeIntegers();
    });
    for (const [wasShown, ...values] of this.#inRankOrder()) {
      const were = values.splice(names.length);
      let inserted: unknown[] | undefined;
      try {
        // Errors are slow, and only the first is reported.
        const insert = result.why === "" ? abort : ignore;
        inserted = insert?.all(values.map(toSqlExact))[0] as unknown[] | undefined;
      } catch (error) {
        if (!isAboutRow(error)) throw error;
        if (wasShown !== 0) result.why ||= (error as Error).message;
      }
      if (wasShown === 0) continue;
      if (inserted === undefined) {
        result.aside++;
        continue;
      }
      if (inserted[0] !== 0n) result.unchecked++;
      for (const [i, [, name]] of this.#generated.entries())
        this.#compare(name, were[i] as Value, fromSqlExact(inserted[i + 1]));
    }
    return result;
  }

  #compare(column: string, before: Value, after: Value): void {
    if (valuesEqual(before, after)) return;
    const { replaced } = this.#result;
    const found = replaced.get(column) ?? { count: 0, example: [before, after] };
    found.count++;
    replaced.set(column, found);
  }

  /** Yields the rows in rank order. Sorts on disk, as the table may not fit in memory. */
  *#inRankOrder(): Generator<Value[]> {
    const db = this.#db;
    if (this.#unique === null) {
      for (const { values } of this.#converted()) yield values;
      return;
    }
    const width = 1 + this.#table.schema.columns.length + this.#generated.length;
    const names = Array.from({ length: width }, (_, i) => `c${i}`);
    db.exec(`CREATE TABLE patina_rows (ms, counter, actor, key, ${names.join()})`);
    const add = db.prepare(`INSERT INTO patina_rows VALUES (?, ?, ?, ?${", ?".repeat(width)})`);
    for (const { order, values } of this.#converted()) add.run(order, values.map(toSqlExact));
    db.exec(
      `CREATE TABLE patina_ranked AS SELECT ${names.join()} FROM patina_rows ORDER BY ms, counter, actor, key; DROP TABLE patina_rows`,
    );
    for (const rows of savedRows(db, "patina_ranked", names))
      for (const row of rows) yield row.values;
  }

  /** `values`: whether the row is in the table now, its new stored values, and its current generated ones. */
  *#converted(): Generator<{ readonly order: readonly unknown[]; readonly values: Value[] }> {
    const engine = this.#engine;
    const { plan, schema } = this.#table;
    const cellsOf = this.#converter();
    const shown = ["1", ...this.#generated.map(([name]) => quoteName(name))];
    const isAlwaysShown = shown.length === 1 && engine.rows(plan).asideCount === 0;
    const read = isAlwaysShown ? () => [1] : rowReader(engine, plan, plan.schema.name, shown);
    const hidden = shown.map(() => 0);
    const copy = copyTimestamp({ ms: Date.now(), counter: 0 }).ms;
    let batch = 0;
    engine.flushNow();
    for (const rows of allRows(engine, plan, true)) {
      batch++;
      for (const row of rows.filter(({ alive }) => alive)) {
        this.#result.rows++;
        const cells = cellsOf(row, [copy, batch, ""]);
        const [wasShown = 0, ...were] = read(row) ?? hidden;
        const values = [wasShown, ...cells.map(({ value }) => value), ...were];
        const ranks = (this.#unique ?? []).map((i) => (cells[i] as Cell).rank);
        const key = schema.keyColumns.map((i) => (cells[i] as Cell).value);
        yield { order: [...ranks.reduce(later, unwritten), encodeKeyText(key)], values };
      }
    }
  }

  /**
   * Returns a function that converts a row as `remade-tables.ts` and `copy-rows.ts` would. Its second argument is the
   * rank of a copied cell.
   */
  #converter(): (row: Row, copied: Rank) => Cell[] {
    const engine = this.#engine;
    const { plan, schema, copies } = this.#table;
    const isUndo = copies !== undefined;
    const { rules } = plan;
    const sent = new SentValues(engine, rules);
    const isRekeyed = !haveSameKey(plan.schema, schema);
    const filled = isUndo ? [] : filledColumns(engine, plan, schema);
    const cellIn = (column: ColumnSchema): ((row: Row, copied: Rank) => Cell) => {
      const id = idOf(column);
      const keyAt = rules.keyColumns.findIndex((one) => idOf(one) === id);
      const at = rules.position(id) ?? -1;
      const old = rules.keyColumns[keyAt] ?? rules.dataColumns[at];
      const fill = filled.find((one) => one.column === column);
      const initial = { value: column.defaultValue, rank: unwritten };
      const newValue = (row: Row) =>
        isUndo ? copies.find(plan.id, row.keyText, id) : fill?.valueOf(row);
      const getsNullBack = isUndo && old?.notNull === true && column.defaultValue === null;
      return (row, copied) => {
        const before = old === undefined ? newValue(row) : (row.key[keyAt] ?? row.values[at]);
        if (before === undefined) return initial;
        const origin = row.origins[at] ?? null;
        let cell: Cell = { value: storedIn(column, before), rank: copied };
        if (old !== undefined && mergeAlike(old, column) && keyAt < 0 && !isRekeyed) {
          if (origin !== null) {
            const written = () => sent.of(origin, row.keyText, id);
            const value = convertedValue(before, old.affinity, column.affinity, written);
            cell = { value, rank: rankOf(origin) };
          } else if (getsNullBack) return initial;
          else if (column.policy !== "counter" && !keptDefault(old, column)) cell = initial;
        }
        if (isUndo && old !== undefined && isLossless(before, old, cell.value)) return cell;
        if (old !== undefined || fill?.wasGenerated === true)
          this.#compare(column.name, before, cell.value);
        return cell;
      };
    };
    const cells = schema.columns.map(cellIn);
    return (row, copied) => cells.map((cellOf) => cellOf(row, copied));
  }
}

/** Whether converting back gives the current value: true for '12' and 12, false for '01067' and 1067. */
function isLossless(present: Value, { affinity }: ColumnSchema, converted: Value): boolean {
  const own = typeof present === "string" ? "text" : "numeric";
  return valuesEqual(present, normalise(converted, affinity === "blob" ? own : affinity));
}

function rankOf({ hlc, actor }: Origin): Rank {
  return [hlc.ms, hlc.counter, actor];
}

function later(a: Rank, b: Rank): Rank {
  return (a[0] - b[0] || a[1] - b[1] || (a[2] < b[2] ? -1 : 1)) > 0 ? a : b;
}
