/** Reads and writes one table's row clocks (merge metadata) in batches, since most of a statement's cost is the call itself. */
import { type RowKey } from "../clocks/clock-index.ts";
import { filledArray } from "../../../../core/base/arrays.ts";
import { assert } from "../../../../core/base/assert.ts";
import { type SqlValue, toSql } from "../../../base/sqlite/sql-value.ts";
import type { ClockCell } from "../clocks/clock-cell.ts";
import {
  allOfThem,
  cellAt,
  addRange,
  type ClockRange,
  maxRangeKey,
  readRanges,
  rangeClockSql,
  writeRange,
  type ClockTable,
} from "../clocks/clock-ranges.ts";
import { allWith, runWith, type StatementCache, placeholders } from "../../../base/sqlite/db.ts";
import { rowidName, rowidOf } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { mark } from "../../../base/process/marks.ts";

/**
 * Returns the clocks of these rows, preferring buffered ones; null for a row that never existed.
 * @param rowKeys parallel to `keys`.
 * @param rowids also parallel, if the table stores clocks by rowid: each row's rowid, or 0 if the row is not in the
 *   table. An entry is set to 0 if the clock is stored by key.
 * @param ahead the result of `readAhead` for these and other rows.
 */
export function readClocks(
  statements: StatementCache,
  plan: TablePlan,
  rowKeys: readonly RowKey[],
  keys: readonly (readonly Value[])[],
  rowids: number[] | null = null,
  ahead: ClocksAhead | null = null,
): (ClockCell | null)[] {
  if (rowKeys.length === 1 && plan.rowids === null) {
    return [readClock(statements, plan, rowKeys[0] as RowKey, keys[0] as readonly Value[])];
  }
  const neighbours = plan.byInteger ? readNeighbours(statements, plan, rowKeys) : null;
  if (neighbours !== null) return neighbours;
  const cells: (ClockCell | null)[] = rowKeys.map(() => null);
  const asked = readBuffered(plan, rowKeys, cells, rowids);
  if (plan.rowids === null) {
    readByKey(statements, plan, keys, asked, cells);
    return cells;
  }
  assert(rowids !== null, "rowids are given when reading clocks that may be stored by rowid");
  const byKey = plan.keyed ? asked : asked.filter((i) => rowids[i] === 0);
  if (byKey.length > 0) readByKey(statements, plan, keys, byKey, cells);
  for (const i of byKey) if (cells[i] !== null) rowids[i] = 0;
  const byRowid = asked.filter((i) => rowids[i] !== 0);
  if (ahead === null) readByRowid(statements, plan.rowids, rowids, byRowid, cells);
  else for (const i of byRowid) cells[i] = ahead.cells[(rowids[i] as number) - ahead.first] ?? null;
  return cells;
}

/** The clocks stored under the rowids from `first` on. */
export interface ClocksAhead {
  readonly first: number;
  readonly cells: readonly (ClockCell | null)[];
}

/** Read ahead only if the rowid range is at most this many times the number of rows wanted. */
const maxSpread = 2;
const sliceRows = 4096;

/**
 * Prefetches the clocks of the `count` rows that a transaction touched, between rowids `first` and `last`. Null if they
 * are too far apart.
 */
export function readAhead(
  statements: StatementCache,
  place: ClockTable,
  { first, last, count }: { readonly first: number; readonly last: number; readonly count: number },
): ClocksAhead | null {
  const size = last - first + 1;
  if (count === 0 || size > count * maxSpread || size > statements.thresholds.clocksAhead)
    return null;
  mark("clocks: read ahead");
  const cells = filledArray<ClockCell | null>(size, null);
  let previous: ClockCell | null = null;
  for (let from = 0; from < size; from += sliceRows) {
    const some = readRange(
      statements,
      place,
      first + from,
      Math.min(last, first + from + sliceRows - 1),
    );
    for (let i = 0; i < some.length; i++) {
      const cell = some[i] as ClockCell | null;
      // Neighbouring rows mostly have equal clocks. Let them share one string, to save memory.
      if (cell !== previous) previous = cell;
      cells[from + i] = previous;
    }
  }
  return { first, cells };
}

/** The rowids of these rows; 0 for a row that is not in the table. */
export function readRowids(
  statements: StatementCache,
  plan: TablePlan,
  keys: readonly (readonly Value[])[],
): number[] {
  const rowids: number[] = [];
  const all = keys.map((_, i) => i);
  for (let from = 0; from < keys.length; ) {
    const count = statements.stepOf(keys.length - from);
    const sql = plan.sql(`select rowids ${count}`, () => {
      const on = plan.keyNames.map((name, i) => `t.${name} = column${i + 1}`).join(" AND ");
      return `SELECT t.${rowidName} FROM (VALUES ${placeholders(plan.keyNames.length, count)}) LEFT JOIN ${plan.table} AS t ON ${on}`;
    });
    const found = allWith(
      statements.get(sql).pluck(),
      parametersOf(plan, keys, all, from, count),
    ) as (number | null)[];
    for (const rowid of found) rowids.push(rowidOf(rowid));
    from += count;
  }
  return rowids;
}

/** Fills `cells` from the clock buffer. @returns the indexes of the rows not found there. */
function readBuffered(
  { overlay }: TablePlan,
  rowKeys: readonly RowKey[],
  cells: (ClockCell | null)[],
  rowids: number[] | null,
): number[] {
  const asked: number[] = [];
  for (let i = 0; i < rowKeys.length; i++) {
    const entry = overlay.size === 0 ? undefined : overlay.get(rowKeys[i] as RowKey);
    if (entry === undefined) {
      asked.push(i);
      continue;
    }
    cells[i] = entry.cell;
    if (rowids !== null) rowids[i] = entry.rowid;
  }
  return asked;
}

function readByKey(
  statements: StatementCache,
  plan: TablePlan,
  keys: readonly (readonly Value[])[],
  asked: readonly number[],
  cells: (ClockCell | null)[],
): void {
  for (let from = 0; from < asked.length; ) {
    const count = statements.stepOf(asked.length - from);
    const found = allWith(
      statements.get(selectSql(plan, count)).pluck(),
      parametersOf(plan, keys, asked, from, count),
    ) as (ClockCell | null)[];
    for (let k = 0; k < count; k++) cells[asked[from + k] as number] = found[k] ?? null;
    from += count;
  }
}

function readByRowid(
  statements: StatementCache,
  place: ClockTable,
  rowids: readonly number[],
  asked: readonly number[],
  cells: (ClockCell | null)[],
): void {
  for (let from = 0; from < asked.length; ) {
    const count = statements.stepOf(asked.length - from);
    const these = asked.slice(from, from + count);
    const found = allWith(
      statements.get(selectSql(place, count)).pluck(),
      these.map((i) => rowids[i] as number),
    ) as (ClockCell | null)[];
    for (let k = 0; k < count; k++) cells[these[k] as number] = found[k] ?? null;
    from += count;
  }
}

/** Like `readClocks`, for one row of a table that stores no clocks by rowid. */
export function readClock(
  statements: StatementCache,
  plan: TablePlan,
  rowKey: RowKey,
  key: readonly Value[],
): ClockCell | null {
  const waiting = plan.overlay.get(rowKey);
  if (waiting !== undefined) return waiting.cell;
  const select = statements.pluck(selectSql(plan, 1));
  const found = plan.byInteger
    ? select.get(rowKey)
    : select.get(...parametersOf(plan, [key], [0], 0, 1));
  return (found as ClockCell | null | undefined) ?? null;
}

/** Reads the clocks of rows with consecutive INTEGER keys by one range scan; null if the keys are not consecutive. */
function readNeighbours(
  statements: StatementCache,
  plan: TablePlan,
  rowKeys: readonly RowKey[],
): (ClockCell | null)[] | null {
  const count = rowKeys.length;
  const [first, last] = [rowKeys[0], rowKeys[count - 1]];
  if (
    count < statements.thresholds.rangeRows ||
    typeof first !== "number" ||
    typeof last !== "number"
  )
    return null;
  if (last - first !== count - 1) return null;
  for (let i = 1; i < count; i++) if (rowKeys[i] !== first + i) return null;
  const cells = readRange(statements, plan, first, last);
  const { overlay } = plan;
  for (let i = 0; overlay.size > 0 && i < count; i++) {
    const entry = overlay.get(first + i);
    if (entry !== undefined) cells[i] = entry.cell;
  }
  return cells;
}

/** The stored clocks of keys `first` to `last`, ignoring the buffer. */
function readRange(
  statements: StatementCache,
  plan: ClockTable,
  first: number,
  last: number,
): (ClockCell | null)[] {
  const count = last - first + 1;
  const where = `FROM ${plan.clock} WHERE k0 BETWEEN ? AND ? ORDER BY k0`;
  const all = plan.sql("select neighbouring clocks", () => `SELECT c ${where}`);
  const found = statements.get(all).pluck().all(first, last) as ClockCell[];
  if (found.length === count) return found;
  const cells = filledArray<ClockCell | null>(count, null);
  for (const span of readRanges(statements, plan, first, last, allOfThem)) {
    const end = Math.min(last, span.last);
    for (let key = Math.max(first, span.first); key <= end; key++) {
      cells[key - first] = cellAt(span, key);
    }
  }
  if (found.length === 0) return cells;
  const some = plan.sql("select some neighbouring clocks", () => `SELECT k0, c ${where}`);
  const singles = statements.get(some).raw().all(first, last) as [number, ClockCell][];
  for (const [key, cell] of singles) cells[key - first] = cell;
  return cells;
}

function selectSql(plan: ClockTable, count: number): string {
  // Most lookups are for one row, so that case has a constant cache key: a concatenated one must be hashed each time.
  return plan.sql(count === 1 ? "select clock" : `select clocks ${count}`, () => {
    const { clock, clockKeys, byInteger } = plan;
    if (count === 1) {
      if (!byInteger) {
        return `SELECT c FROM ${clock} WHERE ${clockKeys.map((k) => `${k} = ?`).join(" AND ")}`;
      }
      const single = `(SELECT c FROM ${clock} WHERE k0 = column1)`;
      return `SELECT ifnull(${single}, ${rangeClockSql(plan, "column1")}) FROM (VALUES (?))`;
    }
    const on = clockKeys.map((k, i) => `${k} = column${i + 1}`).join(" AND ");
    const cell = byInteger ? `ifnull(c, ${rangeClockSql(plan, "column1")})` : "c";
    return `SELECT ${cell} FROM (VALUES ${placeholders(clockKeys.length, count)}) LEFT JOIN ${clock} ON ${on}`;
  });
}

function parametersOf(
  plan: ClockTable,
  keys: readonly (readonly Value[])[],
  asked: readonly number[],
  from: number,
  count: number,
): SqlValue[] {
  const width = plan.keyAffinities.length;
  const parameters: SqlValue[] = [];
  for (let k = 0; k < count; k++) {
    const key = keys[asked[from + k] as number] as readonly Value[];
    for (let j = 0; j < width; j++) {
      parameters.push(toSql(key[j] as Value, plan.keyAffinities[j] ?? "blob"));
    }
  }
  return parameters;
}

/** Writes clocks in batches: those of consecutive rows as spans, all others into the clock table. */
export class ClockWriter {
  readonly #statements: StatementCache;
  readonly plan: ClockTable;
  readonly #full: number;
  #parameters: SqlValue[] = [];
  /** The run that may become a span: `#count` rows, ending at key `#last`. */
  #count = 0;
  #last = 0;
  #cell = 0;
  #step = 0;
  /** Whether all rows of the run are new, with no earlier clock. */
  #isNew = false;

  constructor(statements: StatementCache, plan: ClockTable) {
    this.#statements = statements;
    this.plan = plan;
    this.#full = (plan.clockKeys.length + 1) * statements.thresholds.statementRows;
  }

  /** @param isNew the row never existed, so it has no clock in any table. */
  add(key: readonly Value[], cell: ClockCell, isNew = false): void {
    const [k] = key;
    if (this.plan.byInteger && typeof cell === "number" && typeof k === "number") {
      if (this.#extendRun(k, cell)) {
        this.#isNew &&= isNew;
        return;
      }
      this.#endSpan();
      this.#isNew = isNew;
      this.#count = 1;
      this.#last = k;
      this.#cell = cell;
    } else {
      this.#endSpan();
      this.#addSingle(key, cell);
    }
  }

  /** Adds the row to the current run if it continues it. @returns whether it did. */
  #extendRun(key: number, cell: number): boolean {
    if (this.#count === 0 || key !== this.#last + 1) return false;
    if (key > maxRangeKey || this.#last < -maxRangeKey) return false;
    if (this.#count === 1) this.#step = cell - this.#cell;
    else if (cell !== this.#cell + this.#step * this.#count) return false;
    this.#count++;
    this.#last = key;
    return true;
  }

  #endSpan(): void {
    const [count, last, cell, step] = [this.#count, this.#last, this.#cell, this.#step];
    const first = last - count + 1;
    this.#count = 0;
    if (count >= this.#statements.thresholds.spanRows) {
      // Keep the order of writes: a row's last clock wins.
      this.#writeSingles();
      const span = { first, last, cell, step };
      if (this.#isNew) addRange(this.#statements, this.plan, span);
      else if (this.#updateInPlace(span)) mark("span: updated in place");
      else writeRange(this.#statements, this.plan, span);
      return;
    }
    for (let i = 0; i < count; i++) this.#addSingle([first + i], cell + step * i);
  }

  /**
   * Updates a short range in place. Returns whether all its rows had single clocks: then no span is needed, and freeing
   * their few pages would cost more than it saves.
   */
  #updateInPlace({ first, last, cell, step }: ClockRange): boolean {
    const count = last - first + 1;
    if (step !== 0 || count > this.#statements.thresholds.rewrittenClocks) return false;
    const sql = this.plan.sql("rewrite clocks", () => {
      return `UPDATE ${this.plan.clock} SET c = ? WHERE k0 BETWEEN ? AND ?`;
    });
    return this.#statements.get(sql).run(cell, first, last).changes === count;
  }

  #addSingle(key: readonly Value[], cell: ClockCell): void {
    const { keyAffinities } = this.plan;
    for (let j = 0; j < key.length; j++) {
      this.#parameters.push(toSql(key[j] as Value, keyAffinities[j] ?? "blob"));
    }
    this.#parameters.push(cell);
    if (this.#parameters.length >= this.#full) this.#writeSingles();
  }

  #writeSingles(): void {
    const width = this.plan.clockKeys.length + 1;
    const parameters = this.#parameters;
    for (let at = 0; at < parameters.length; ) {
      const count = this.#statements.stepOf((parameters.length - at) / width);
      const whole = at === 0 && count * width === parameters.length;
      const these = whole ? parameters : parameters.slice(at, at + count * width);
      runWith(this.#statements.get(replaceSql(this.plan, count)), these);
      at += count * width;
    }
    this.#parameters = [];
  }

  flush(): void {
    this.#endSpan();
    this.#writeSingles();
  }
}

function replaceSql(plan: ClockTable, count: number): string {
  return plan.sql(`replace clocks ${count}`, () => {
    return `REPLACE INTO ${plan.clock} VALUES ${placeholders(plan.clockKeys.length + 1, count)}`;
  });
}
