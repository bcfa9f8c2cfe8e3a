/** Tells whether tables are small, at a cost that does not grow with a large one. */
import type { Statement } from "../store/file/db.ts";
import { quoteName } from "../store/sql/quoting.ts";

/** No query is quick on more rows, so they are not counted. */
const largeRows = 100_000;
/** A large table is taken to stay so for this long. */
const largeMs = 10_000;

export class TableSizes {
  readonly #db: { prepare(sql: string): Statement };
  /** Counts of the current snapshot. */
  readonly #rows = new Map<string, number>();
  /** For tables that were counted before, when to look again if they were large; 0 if they were small. */
  readonly #largeUntilMs = new Map<string, number>();

  constructor(db: { prepare(sql: string): Statement }) {
    this.#db = db;
  }

  /** Call when a snapshot ends. */
  forget(): void {
    if (this.#rows.size > 0) this.#rows.clear();
  }

  /** Call within a snapshot. */
  hasAtMost(table: string, rows: number): boolean {
    let count = this.#rows.get(table);
    if (count === undefined) this.#rows.set(table, (count = this.#count(table)));
    return count <= rows;
  }

  /** Infinity for a large table. */
  #count(table: string): number {
    const untilMs = this.#largeUntilMs.get(table);
    if (untilMs !== undefined && untilMs > performance.now()) return Infinity;
    const name = quoteName(table);
    // A plain count reads only the pages of an index, and is many times faster than one with a limit.
    const from = untilMs === 0 ? name : `(SELECT 1 FROM ${name} LIMIT ${largeRows})`;
    const counting = this.#db.prepare(`SELECT count(*) AS patina_rows FROM ${from}`);
    const count = counting.pluck().get() as number;
    this.#largeUntilMs.set(table, count < largeRows ? 0 : performance.now() + largeMs);
    return count < largeRows ? count : Infinity;
  }
}
