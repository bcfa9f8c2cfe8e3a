/**
 * Batches a transaction's consecutive inserts by the same statement into multi-row statements: most of a one-row
 * statement's cost is the call and SQLite's statement journal. A row is deferred only if it cannot be rejected: its key
 * is above all keys in the table, and no other constraint can fail. So the caller needs no result yet, and the row is
 * in the table before any other statement runs.
 */
import { assert } from "../../../../core/base/assert.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Capture } from "../capture/capture.ts";
import {
  type Db,
  runWith,
  type Statement,
  type StatementCache,
  placeholders,
} from "../../../base/sqlite/db.ts";
import type { PlainInsert } from "./plain-insert.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { usualThresholds } from "../../../base/process/thresholds.ts";
import { mark } from "../../../base/process/marks.ts";

/** For wider tables the statement costs more than the call, so batching gains nothing. */
const maxColumns = 32;
/** Batching also gains nothing for rows with more text than this. */
const maxUnits = 1024;

/** A preallocated parameter buffer, since a growing array would be copied repeatedly. */
const room: SqlValue[] = Array.from(
  { length: usualThresholds.insertRows * maxColumns },
  () => null,
);

const none: never[] = [];

interface Transactions {
  readonly begun: number;
}

export class InsertBatch {
  readonly #statements: StatementCache;
  readonly #capture: Capture;
  /** The last statement run, if its rows may be deferred. */
  #insert: PlainInsert | null = null;
  /** The greatest key in the table or among the deferred rows; NaN if not read yet. */
  #greatest = Number.NaN;
  /** The greatest key that is in the table. */
  #stored = Number.NaN;
  #rows: SqlValue[][] = none;
  readonly #transactions: Transactions;
  /** The transaction in which `#greatest` and `#stored` were last valid; −1 for none. */
  #known = -1;

  constructor(statements: StatementCache, capture: Capture, transactions: Transactions) {
    this.#statements = statements;
    this.#capture = capture;
    this.#transactions = transactions;
  }

  /**
   * Begins a transaction. The cached keys of the previous one are kept, unless another kind of transaction came
   * between.
   */
  begin(): void {
    if (this.#known !== this.#transactions.begun - 1) this.discard();
  }

  /** Discards the deferred rows and the last statement. */
  discard(): void {
    this.#insert = null;
    this.#rows = none;
  }

  /** Records that `insert` was the last statement run. */
  ran(insert: PlainInsert): void {
    if (!insert.mayWait) return;
    this.#insert = insert;
    this.#greatest = Number.NaN;
  }

  /**
   * @returns whether the row was deferred; if not, the caller must run the statement.
   * @throws SQLite's error for rows deferred earlier
   */
  take(insert: PlainInsert, given: readonly Value[]): boolean {
    if (insert !== this.#insert) return false;
    const { plan } = insert;
    const row = insert.rowOf(given);
    if (row === null || !canDefer(plan, row)) return false;
    if (Number.isNaN(this.#greatest)) this.#stored = this.#greatest = this.#greatestKey(plan);
    const key = row[0] as number;
    if (!(key > this.#greatest)) return false;
    this.#greatest = key;
    // The last row is always held back, since the next statement may ask what the previous one changed.
    if (this.#rows.length === this.#statements.thresholds.insertRows) {
      mark("insert: full batch");
      this.#run(insert, 0, this.#rows.length);
    }
    if (this.#rows.length === 0) this.#rows = [row];
    else this.#rows.push(row);
    return true;
  }

  /** Inserts the deferred rows, as if each had been inserted on its own. @throws SQLite's error for them */
  settle(): void {
    this.#runAll(1);
    this.discard();
  }

  /** Like `settle`, when no statement follows. */
  finish(): void {
    this.#runAll(0);
    this.#known = this.#transactions.begun;
  }

  /**
   * Inserts all deferred rows.
   * @param alone how many rows at the end are inserted by a statement each
   */
  #runAll(alone: number): void {
    const count = this.#rows.length;
    if (count === 0) return;
    const insert = this.#insert as PlainInsert;
    let from = 0;
    for (let size = this.#statements.thresholds.insertRows; size >= 1; size >>= 1) {
      if (((count - alone) & size) === 0) continue;
      this.#run(insert, from, from + size);
      from += size;
    }
    for (; from < count; from++) this.#run(insert, from, from + 1);
  }

  /** Inserts the deferred rows at positions `from` to `to` (exclusive). */
  #run(insert: PlainInsert, from: number, to: number): void {
    const count = to - from;
    const rows = count === this.#rows.length ? this.#rows : this.#rows.slice(from, to);
    if (to === this.#rows.length) this.#rows = none;
    const [first, last] = [rows[0]?.[0] as number, rows[count - 1]?.[0] as number];
    const { plan } = insert;
    // SQLite assigns consecutive keys itself, and then skips the check for duplicates.
    const goesOn =
      first === this.#stored + 1 && last - first === count - 1 && plan.dataNames.length > 0;
    this.#capture.expectRows(plan, rows);
    const parameters = flattenRows(rows, goesOn ? 1 : 0);
    const { lastInsertRowid } = runWith(this.#statementOf(insert, count, goesOn), parameters);
    assert(lastInsertRowid === last, "inserted rows keep their keys");
    this.#stored = last;
  }

  #statementOf({ plan, many }: PlainInsert, count: number, goesOn: boolean): Statement {
    const at = 2 * count + (goesOn ? 1 : 0);
    const known = many[at];
    if (known !== undefined) return known;
    const statement = this.#statements.get(insertSql(plan, count, goesOn));
    many[at] = statement;
    return statement;
  }

  #greatestKey(plan: TablePlan): number {
    const sql = plan.sql("greatest key", () => {
      return `SELECT max(${plan.keyNames[0]}) FROM ${plan.table}`;
    });
    const greatest = this.#statements.pluck(sql).get();
    return Number.isSafeInteger(greatest) ? (greatest as number) : Number.POSITIVE_INFINITY;
  }
}

/** Concatenates the rows, without the first `left` values of each. */
function flattenRows(rows: readonly SqlValue[][], left: number): SqlValue[] {
  if (rows.length === 1) return (rows[0] as SqlValue[]).slice(left);
  let at = 0;
  for (let i = 0; i < rows.length; i++) {
    const row = rows[i] as SqlValue[];
    for (let j = left; j < row.length; j++) room[at++] = row[j] as SqlValue;
  }
  return room.slice(0, at);
}

/**
 * An INSERT of `count` rows in capture order: the key, then the data columns. `goesOn`: without the keys. A statement
 * that can neither abort nor call a function keeps no journal, so its failure dooms the transaction.
 */
function insertSql(plan: TablePlan, count: number, goesOn: boolean): string {
  const names = goesOn ? plan.dataNames : [...plan.keyNames, ...plan.dataNames];
  const or = goesOn ? " OR FAIL" : "";
  return `INSERT${or} INTO ${plan.table} (${names.join(", ")}) VALUES ${placeholders(names.length, count)}`;
}

/** Whether the row has no NULL in a NOT NULL column, and is small enough to batch. */
function canDefer({ rules, keyNames }: TablePlan, row: readonly SqlValue[]): boolean {
  let units = 0;
  for (let i = 0; i < row.length; i++) {
    const value = row[i];
    if (typeof value === "string") units += value.length;
    else if (value === null && rules.dataColumns[i - keyNames.length]?.notNull === true)
      return false;
  }
  return units <= maxUnits;
}

/**
 * Whether the table's inserts may be deferred: the key alone shows which rows are new, no constraint depends on other
 * rows, and no index computes anything that could fail. The table must have no triggers.
 */
export function mayBatch(db: Db, { schema, uniques }: TablePlan): boolean {
  if (!schema.rowidKey || schema.constraints.length > 0 || uniques.length > 0) return false;
  if (schema.columns.length > maxColumns) return false;
  const columns = new Set(schema.columns.map(({ name }) => foldCase(name)));
  const indexed = db
    .prepare(
      "SELECT l.partial, x.name FROM pragma_index_list(?) AS l, pragma_index_xinfo(l.name) AS x WHERE x.cid <> -1",
    )
    .all(schema.name) as { readonly partial: number; readonly name: string | null }[];
  return indexed.every(({ partial, name }) => partial === 0 && columns.has(foldCase(name ?? "")));
}
