/**
 * Decides which live rows are in the table after a merge and which stand aside. The result is the same on every node
 * with the same rows and schema, whatever the order of arrival. A row is in the table if SQLite can store it, with
 * everything computed from its values (generated columns, index entries, CHECKs), and if no row that ranks before it
 * has its unique values. Otherwise it stands aside until that changes: complete, alive, and merged like any other.
 *
 * Rows rank by the timestamps of their unique cells, earliest first, so the row that had a value first keeps it. Keys break
 * ties.
 */
import { type RowKey } from "../clocks/clock-index.ts";
import { assert } from "../../../../core/base/assert.ts";
import { Heap } from "../../../../core/base/heap.ts";
import { compareOrigins, type Origin } from "../../../../core/crdt/origin.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { Row } from "../../../../core/crdt/row.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { takeValues, unpackCell } from "../clocks/clock-cell.ts";
import { readClocks } from "../database/clock-table.ts";
import type { Engine, Freed } from "../database/engine.ts";
import { equalRows } from "../tables/equal-rows.ts";
import { inheritRivals, waitingFor } from "../tables/rivals.ts";
import { MissingAsideTableError, type RowStore } from "../tables/row-store.ts";
import type { RowTable } from "../tables/row-table.ts";
import { fromSqlExact, type SqlValue } from "../../../base/sqlite/sql-value.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { UniqueIndex } from "../tables/unique-index.ts";
import type { Retries } from "../database/retries.ts";

/** Rows that a transaction has merged, by key: newer than what the clock table says. */
export type KnownRows = (rowKey: RowKey) => Row | null;

/** A row's key and its values in the table; `shown` is null if it is not there. */
export interface Shown {
  readonly key: readonly Value[];
  readonly shown: readonly Value[] | null;
}

/** A row waiting to be placed. Meanwhile it is neither in the table nor aside. */
interface Seeker {
  readonly row: Row;
  readonly rank: Origin | null;
}

export class RowPlaces {
  readonly #engine: Engine;
  readonly #plan: TablePlan;
  readonly #rows: RowStore;
  readonly #aside: RowTable;
  readonly #known: KnownRows;
  readonly #retries: Retries | null;
  readonly #seekers = new Heap(compareSeekers);
  /** Rows whose values SQLite rejected. No change to other rows can fix that. */
  readonly #refused = new Set<string>();

  /** @param retries the conflict budget of the current merge, which must end with `settlePostponed` */
  constructor(engine: Engine, plan: TablePlan, known: KnownRows, retries: Retries | null = null) {
    const rows = engine.rows(plan);
    assert(rows.aside !== null, "the table has an aside table");
    this.#engine = engine;
    this.#plan = plan;
    this.#rows = rows;
    this.#aside = rows.aside;
    this.#known = known;
    this.#retries = retries;
    retries?.begin(plan, rows.asideCount);
  }

  /** Removes rows from the table, and requeues the rows that stood aside because of their values. */
  lift(rows: readonly Shown[]): void {
    const there = rows.filter(({ shown }) => shown !== null);
    this.#rows.table.removeAll(there.map(({ key }) => key));
    for (const { key, shown } of there) this.callRivals(key, shown as readonly Value[]);
  }

  /** Requeues the rows that stand aside and have this row's unique values. */
  callRivals(key: readonly Value[], values: readonly Value[]): void {
    if (this.#rows.asideCount === 0 || this.#retries?.postpones(this.#plan)) return;
    if (this.#plan.worksOut) {
      for (const rival of waitingFor(this.#engine.statements, this.#plan, key)) {
        this.callAside(rival);
      }
      return;
    }
    for (const index of this.#plan.uniques) {
      for (const rival of this.#rivals(this.#aside, index, key, values)) this.#requeue(rival);
    }
  }

  /** Requeues a changed row that stands aside, unless it is queued already. */
  callAside(key: readonly Value[]): void {
    if (this.#aside.read([key])[0]) this.#requeue(key);
  }

  /** Removes a row from the aside table. */
  liftAside(key: readonly Value[]): void {
    this.#rows.takeAside(key);
  }

  /** Queues a live row that is neither in the table nor aside. */
  seek(row: Row): void {
    assert(row.alive, "a deleted row cannot hold a UNIQUE value");
    this.#seekers.push({ row, rank: rankOf(this.#plan, row) });
  }

  /** Retries every row that stands aside. Each enters the table or goes back aside. */
  settleAll(): void {
    this.#forEachKey(this.#aside, (key) => this.#requeue(key));
  }

  /** Moves rows aside for which SQLite cannot evaluate a CHECK. */
  verifyAll(): void {
    const { table } = this.#rows;
    this.#forEachKey(table, (key) => {
      try {
        table.verify(key);
      } catch (error) {
        if (!isAboutRow(error)) throw error;
        const row = this.#load(key);
        this.lift([{ key, shown: row.values }]);
        this.seek(row);
      }
    });
  }

  /** Calls `take` with every key of `table`, in batches, and places the queued rows after each batch. */
  #forEachKey(table: RowTable, take: (key: Value[]) => void): void {
    const { keyNames } = this.#plan;
    const keys = keyNames.join(", ");
    const from = `SELECT ${keys} FROM ${table.name}`;
    const where = `WHERE (${keys}) > (${keyNames.map(() => "?").join(", ")})`;
    const rest = `ORDER BY ${keys} LIMIT ${this.#engine.thresholds.scanRows}`;
    const { statements } = this.#engine;
    const read = (sql: string, after: readonly SqlValue[]): Value[][] => {
      const found = statements.get(sql).raw().safeIntegers().all(after) as unknown[][];
      return found.map((row) => row.map(fromSqlExact));
    };
    let rows = read(`${from} ${rest}`, []);
    while (rows.length > 0) {
      for (const key of rows) take(key);
      this.settle();
      const last = rows.at(-1) as Value[];
      const after = this.#plan.keyToSql(last);
      rows =
        rows.length < this.#engine.thresholds.scanRows
          ? []
          : read(`${from} ${where} ${rest}`, after);
    }
  }

  /** Places the queued rows in rank order. A row that is displaced is queued again. */
  settle(): void {
    if (this.#plan.uniques.length === 0) {
      this.#insertAll();
      return;
    }
    for (let seeker = this.#seekers.pop(); seeker !== undefined; seeker = this.#seekers.pop()) {
      if (this.#retries?.postpones(this.#plan)) {
        this.#insert(seeker.row);
        continue;
      }
      if (this.#plan.worksOut) {
        this.#claim(seeker);
        continue;
      }
      const { row } = seeker;
      const rivals = this.#rivalsInTable(row);
      if (rivals.some((rival) => compareSeekers(rival, seeker) < 0)) {
        this.#yield(row, this.#whyRefused(row, rivals));
        continue;
      }
      this.#rows.table.removeAll(rivals.map((rival) => rival.row.key));
      this.#requeueDisplaced(rivals, this.#insert(row) ? row : null);
    }
  }

  /** Requeues rows that were removed from the table. @param heir the row that took their place; null if none did. */
  #requeueDisplaced(rivals: readonly Seeker[], heir: Row | null): void {
    const { worksOut, uniques } = this.#plan;
    for (const rival of rivals) {
      const { key, values } = rival.row;
      this.#seekers.push(rival);
      // With a single unique index, rows that conflicted with the displaced row also conflict with its replacement, and
      // rank after it.
      if (heir === null || uniques.length > 1) this.callRivals(key, values);
      else if (worksOut) {
        const inherited = inheritRivals(this.#engine.statements, this.#plan, key, heir.key);
        this.#retries?.spend(this.#plan, inherited);
      }
    }
  }

  /**
   * Places one row like `settle`, for tables where only SQLite can detect unique conflicts. Removes conflicting rows
   * until the insert succeeds, and rolls all of it back if the row may not stay.
   */
  #claim(seeker: Seeker): void {
    const { statements } = this.#engine;
    const { table } = this.#rows;
    const { row } = seeker;
    const rivals: Seeker[] = [];
    let why: string | null = null;
    statements.get("SAVEPOINT patina_claim").run();
    try {
      for (let key = table.claim(row); key !== null; key = table.claim(row)) {
        const rival = this.#load(key);
        rivals.push({ row: rival, rank: rankOf(this.#plan, rival) });
        table.remove(key);
      }
      table.verify(row.key);
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      why = (error as Error).message;
    }
    const first = rivals.find((rival) => compareSeekers(rival, seeker) < 0);
    const stands = why === null && first === undefined;
    if (!stands) statements.get("ROLLBACK TO patina_claim").run();
    statements.get("RELEASE patina_claim").run();
    if (stands) {
      this.#requeueDisplaced(rivals, row);
      return;
    }
    this.#yield(row, why, first?.row.key);
  }

  /** Puts a row aside after it was ranked. The parameters are those of `RowStore.putAside`. */
  #yield(row: Row, why: string | null, rival?: readonly Value[]): void {
    this.#rows.putAside(row, why, rival);
    if (why !== null) this.#refused.add(row.keyText);
    this.#retries?.spend(this.#plan, 1);
  }

  /** Inserts the queued rows of a table without unique constraints. */
  #insertAll(): void {
    const rows: Row[] = [];
    for (let seeker = this.#seekers.pop(); seeker !== undefined; seeker = this.#seekers.pop()) {
      rows.push(seeker.row);
    }
    for (let from = 0; from < rows.length; from += this.#engine.thresholds.statementRows) {
      const some = rows.slice(from, from + this.#engine.thresholds.statementRows);
      if (some.length > 1 && this.#insertTogether(some)) continue;
      for (const row of some) this.#insert(row);
    }
  }

  /** @returns false if SQLite rejects any of the rows; then none is inserted. */
  #insertTogether(rows: readonly Row[]): boolean {
    const { statements } = this.#engine;
    const { table } = this.#rows;
    statements.get("SAVEPOINT patina_rows").run();
    let done = true;
    try {
      table.insert(rows);
      for (const { key } of rows) table.verify(key);
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      statements.get("ROLLBACK TO patina_rows").run();
      done = false;
    }
    statements.get("RELEASE patina_rows").run();
    return done;
  }

  /** Inserts the row, or puts it aside if SQLite rejects its values. @returns whether it is in the table */
  #insert(row: Row): boolean {
    const { table } = this.#rows;
    let isThere = false;
    try {
      table.insert([row]);
      isThere = true;
      table.verify(row.key);
      return true;
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      if (isThere) table.remove(row.key);
      this.#rows.putAside(row, (error as Error).message);
      this.#refused.add(row.keyText);
      return false;
    }
  }

  /**
   * Why SQLite would reject the row even without the rows it conflicts with; null if it would not. The reported reason
   * must not depend on whether those rows arrived first.
   */
  #whyRefused(row: Row, rivals: readonly Seeker[]): string | null {
    const { statements } = this.#engine;
    const { table } = this.#rows;
    let why: string | null = null;
    statements.get("SAVEPOINT patina_alone").run();
    try {
      table.removeAll(rivals.map((rival) => rival.row.key));
      table.insert([row]);
      table.verify(row.key);
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      why = (error as Error).message;
    }
    statements.get("ROLLBACK TO patina_alone").run();
    statements.get("RELEASE patina_alone").run();
    return why;
  }

  #rivalsInTable(row: Row): Seeker[] {
    const rivals = new Map<string, Seeker>();
    for (const index of this.#plan.uniques) {
      for (const key of this.#rivals(this.#rows.table, index, row.key, row.values)) {
        const rival = this.#load(key);
        rivals.set(rival.keyText, { row: rival, rank: rankOf(this.#plan, rival) });
      }
    }
    return [...rivals.values()];
  }

  #requeue(key: readonly Value[]): void {
    if (this.#refused.size > 0 && this.#refused.has(encodeKeyText(key))) return;
    const row = this.#load(key);
    this.liftAside(key);
    this.seek(row);
    this.#retries?.spend(this.#plan, 1);
  }

  /** Loads a live row, with its values. */
  #load(key: readonly Value[]): Row {
    const plan = this.#plan;
    const keyText = encodeKeyText(key);
    const rowKey = plan.rowKey(key, keyText);
    const known = this.#known(rowKey);
    if (known !== null) return known;
    const [cell] = readClocks(this.#engine.statements, plan, [rowKey], [key]);
    assert(cell !== null && cell !== undefined, "a stored row has a clock");
    const row = new Row(plan.rules, keyText, key);
    unpackCell(plan, cell, row, this.#engine.origins);
    const [stored] = this.#rows.read([key]);
    takeValues(row, stored?.values ?? []);
    return row;
  }

  /** Keys of the rows of `table` that have the same values in the columns of `index`. NULL matches nothing. */
  #rivals(
    table: RowTable,
    index: UniqueIndex,
    key: readonly Value[],
    values: readonly Value[],
  ): Value[][] {
    return equalRows(this.#engine.statements, this.#plan, table.name, index, key, values);
  }
}

/** After a schema change, retries the rows that stand aside under the new schema. */
export function settleAll(engine: Engine): void {
  for (const plan of engine.plans.values()) {
    if (engine.rows(plan).asideCount > 0) new RowPlaces(engine, plan, () => null).settleAll();
  }
}

/** At the end of a merge, makes the retries that it has postponed. */
export function settlePostponed(engine: Engine, { postponed }: Retries): void {
  for (const id of postponed) {
    const plan = engine.byId.get(id);
    if (plan !== undefined && engine.rows(plan).asideCount > 0)
      new RowPlaces(engine, plan, () => null).settleAll();
  }
}

/**
 * Moves rows aside for which SQLite cannot evaluate a CHECK. They can be in the table if the constraint is new or an
 * earlier release stored them.
 * @throws NoPlaceAside
 */
export function putFailingAside(engine: Engine, table: string): void {
  const plan = engine.plans.get(table);
  const why = plan === undefined ? null : whyChecksFail(engine, plan);
  if (plan === undefined || why === null) return;
  if (!plan.hasAside) throw new MissingAsideTableError(table, why);
  engine.inTransaction(() => new RowPlaces(engine, plan, () => null).verifyAll());
}

/** The error from evaluating the CHECKs over all rows of the table; null if there is none. */
function whyChecksFail({ db }: Engine, { checks, table }: TablePlan): Error | null {
  if (checks.length === 0) return null;
  try {
    db.prepare(
      `SELECT ${checks.map((check) => `count((${check}))`).join(", ")} FROM ${table}`,
    ).get();
    return null;
  } catch (error) {
    if (!isAboutRow(error)) throw error;
    return error as Error;
  }
}

/** After local transactions, retries the rows that stood aside because of rows those deleted or changed. */
export function placeFreed(engine: Engine, freed: readonly Freed[]): void {
  for (const [table, rows] of Map.groupBy(freed, (row) => row.table)) {
    const plan = engine.plans.get(table);
    if (plan === undefined || engine.rows(plan).asideCount === 0) continue;
    const places = new RowPlaces(engine, plan, () => null);
    for (const { key, values } of rows) {
      if (values === null) places.callAside(key);
      else places.callRivals(key, values);
    }
    places.settle();
  }
}

/** The latest timestamp of a row's unique cells; null if none of them was written. */
function rankOf(plan: TablePlan, row: Row): Origin | null {
  let latest: Origin | null = null;
  for (const i of plan.uniqueColumns) {
    const origin = row.origins[i] ?? null;
    if (origin !== null && (latest === null || compareOrigins(origin, latest) > 0)) latest = origin;
  }
  return latest;
}

function compareSeekers(a: Seeker, b: Seeker): number {
  if (a.rank !== null && b.rank !== null) {
    const order = compareOrigins(a.rank, b.rank);
    if (order !== 0) return order;
  } else if (a.rank !== b.rank) return a.rank === null ? -1 : 1;
  return a.row.keyText < b.row.keyText ? -1 : 1;
}
