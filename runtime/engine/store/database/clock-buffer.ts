/**
 * Buffers row clocks (merge metadata) that are not in their clock tables yet. A table's buffer is its `overlay`. Each small
 * transaction writes its clocks into its own log row, and they are flushed into the tables many transactions at a time. Clocks of
 * consecutive new rows are buffered as one span. A transaction that changes many clocks, or those of neighbouring existing rows,
 * writes them to the tables directly.
 */
import { placeholders, type StatementCache } from "../../../base/sqlite/db.ts";
import { type BufferedClock, type ClockEntry, type RowKey } from "../clocks/clock-index.ts";
import {
  type ClockCell,
  hasSeveralGenerations,
  hasTombstone,
  isAlive,
} from "../clocks/clock-cell.ts";
import {
  addRange,
  type ClockRange,
  maxRangeKey,
  writeRange,
  type ClockTable,
} from "../clocks/clock-ranges.ts";
import { ClockWriter } from "./clock-table.ts";
import { PlacedClocks } from "../clocks/placed-clocks.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { mark } from "../../../base/process/marks.ts";

const none: never[] = [];

export class ClockBuffer {
  readonly #statements: StatementCache;
  /** Buffered clocks of all tables, including those of the current transaction. */
  #size = 0;
  /** Clocks that the current transaction buffered, for its log row: parallel arrays, by table. */
  #changedPlans: TablePlan[] = [];
  #changed: ClockEntry[][] = [];
  #changedCount = 0;
  readonly #writers = new Map<ClockTable, ClockWriter>();
  /** Clocks of rows that the transaction inserts into the current table, to be stored by rowid. */
  #born: BufferedClock[] = none;
  /** Clocks of the current table's other rows, if they are written directly and by rowid. */
  #placed: PlacedClocks | null = null;
  /** Rowids of the current table whose clocks the transaction removes. */
  #discarded: number[] = none;
  /** The writer used last; the next clock is usually for the same table. */
  #writer: ClockWriter | null = null;
  #direct = false;
  /** The number of transactions begun so far; a reload from the file counts as one. */
  begun = 0;
  /** A run of consecutive new rows that may become a span: `#runCount` rows of `#runPlan`, up to key `#runLast`. */
  #runPlan: TablePlan | null = null;
  #runCount = 0;
  #runLast = 0;
  #runCell = 0;
  /** Spans that the current transaction buffered, for its log row, and their tables in a parallel array. */
  #spans: ClockRange[] = none;
  #spanPlans: TablePlan[] = none;

  constructor(statements: StatementCache) {
    this.#statements = statements;
  }

  get size(): number {
    return this.#size;
  }

  /** Whether the current transaction changes too many clocks for its log row. */
  get tooMany(): boolean {
    return this.#direct;
  }

  begin(): void {
    this.begun++;
    this.#changedPlans = none;
    this.#changed = none;
    this.#changedCount = 0;
    this.#born = none;
    this.#placed = null;
    this.#discarded = none;
    // Clearing a Map allocates a new table even if the Map is empty.
    if (this.#writers.size > 0) this.#writers.clear();
    this.#writer = null;
    this.#direct = false;
    this.#runPlan = null;
    this.#spans = none;
    this.#spanPlans = none;
  }

  /** Flushes the buffer, and makes the rest of the transaction write clocks directly. */
  writeDirectly(plans: Iterable<TablePlan>): void {
    this.flush(plans);
    this.#direct = true;
  }

  /**
   * Records a changed clock. `dense`: its neighbours in the clock table change too, so writing it directly dirties no
   * extra page. `isNew`: the row never existed before.
   */
  put(
    plan: TablePlan,
    key: readonly Value[],
    rowKey: RowKey,
    cell: ClockCell,
    dense: boolean,
    isNew: boolean,
  ): void {
    if (plan.rowids !== null) {
      this.place(plan, key, rowKey, cell, 0, 0, false);
      return;
    }
    this.#listTombstone(plan, key, rowKey, cell);
    if (isNew && dense && !this.#direct && this.#addToRun(plan, rowKey, cell)) return;
    if (
      this.#direct ||
      (dense && (plan.overlay.size === 0 || plan.overlay.get(rowKey) === undefined))
    ) {
      this.#writerOf(plan).add(key, cell, isNew);
      return;
    }
    this.#bufferAndLog(plan, { rowKey, key: copyKey(key), cell, rowid: 0, discards: 0 });
  }

  #listTombstone(plan: TablePlan, key: readonly Value[], rowKey: RowKey, cell: ClockCell): void {
    if (plan.tombstones === null || !(hasTombstone(cell) || hasSeveralGenerations(cell))) return;
    const { keys } = plan.tombstones;
    if (keys.size < this.#statements.thresholds.listedTombstones) keys.set(rowKey, key.map(owned));
    else plan.tombstones = null;
  }

  /** Adds a new row to the current run, or starts a run with it. @returns false if the row cannot be in a span. */
  #addToRun(plan: TablePlan, rowKey: RowKey, cell: ClockCell): boolean {
    if (typeof rowKey !== "number" || typeof cell !== "number") return false;
    if (!plan.byInteger || Math.abs(rowKey) > maxRangeKey) return false;
    if (plan === this.#runPlan && rowKey === this.#runLast + 1 && cell === this.#runCell) {
      this.#runCount++;
      this.#runLast = rowKey;
      return true;
    }
    this.#endRun();
    this.#runPlan = plan;
    this.#runCount = 1;
    this.#runLast = rowKey;
    this.#runCell = cell;
    return true;
  }

  #endRun(): void {
    const plan = this.#runPlan;
    if (plan === null) return;
    this.#runPlan = null;
    const [count, last, cell] = [this.#runCount, this.#runLast, this.#runCell];
    const first = last - count + 1;
    if (count < this.#statements.thresholds.spanRows) {
      const writer = this.#writerOf(plan);
      for (let key = first; key <= last; key++) writer.add([key], cell, true);
      return;
    }
    const span = { first, last, cell, step: 0 };
    mark("span: buffered");
    this.restoreSpan(plan, span);
    this.#spans = [...this.#spans, span];
    this.#spanPlans = [...this.#spanPlans, plan];
  }

  /**
   * Like `put`, for a table with clocks stored by rowid. Stores the clock under `rowid` (0: by key), and deletes that of rowid
   * `discards` (0: none). `born` means that the transaction inserts the row. Unless `rowid` is 0, call `placeBorn` later.
   */
  place(
    plan: TablePlan,
    key: readonly Value[],
    rowKey: RowKey,
    cell: ClockCell,
    rowid: number,
    discards: number,
    born: boolean,
  ): void {
    this.#listTombstone(plan, key, rowKey, cell);
    if (this.#direct && !born && rowid !== 0 && discards === 0) {
      (this.#placed ??= new PlacedClocks()).add(rowid, cell);
      return;
    }
    const clock = { rowKey, key: copyKey(key), cell, rowid, discards };
    if (!born || rowid === 0) {
      if (this.#direct) this.#discard(discards);
      this.#place(plan, clock);
    } else if (this.#born.length === 0) this.#born = [clock];
    else this.#born.push(clock);
  }

  /**
   * Stores the clocks of the rows that the transaction inserted. Runs after all other rows, since new rows may reuse
   * rowids that those gave up. Consecutive rows are written as spans directly.
   */
  placeBorn(plan: TablePlan): void {
    this.#placed?.writeTo(this.#writerOf(plan.rowids as ClockTable));
    this.#placed = null;
    const born = this.#born;
    // A row that was deleted and inserted again also frees a rowid, which an earlier row in this list may have taken.
    if (this.#direct) for (const { discards } of born) this.#discard(discards);
    this.#deleteDiscarded(plan);
    if (born.length === 0) return;
    this.#born = none;
    const place = plan.rowids as ClockTable;
    born.sort(byRowidOf);
    for (let from = 0; from < born.length; ) {
      const { rowid, cell } = born[from] as BufferedClock;
      const to = this.#findRunEnd(plan, born, from);
      if (to - from >= this.#statements.thresholds.spanRows) {
        const span = { first: rowid, last: rowid + to - from - 1, cell: cell as number, step: 0 };
        mark("span: of rowids");
        writeRange(this.#statements, place, span);
        from = to;
      } else this.#place(plan, born[from++] as BufferedClock);
    }
  }

  /** The end (exclusive) of the clocks from `from` on that can share a span. */
  #findRunEnd({ overlay }: TablePlan, born: readonly BufferedClock[], from: number): number {
    const { rowid, cell } = born[from] as BufferedClock;
    if (typeof cell !== "number") return from;
    let to = from;
    for (; to < born.length; to++) {
      const clock = born[to] as BufferedClock;
      if (clock.rowid !== rowid + to - from || clock.cell !== cell) break;
      // A buffered clock would override the span.
      if (clock.discards !== 0 || (overlay.size > 0 && overlay.get(clock.rowKey) !== undefined))
        break;
    }
    return to;
  }

  #place(plan: TablePlan, clock: BufferedClock): void {
    if (!this.#direct) {
      this.#bufferAndLog(plan, clock);
      return;
    }
    const { key, cell, rowid } = clock;
    if (rowid !== 0) this.#writerOf(plan.rowids as ClockTable).add([rowid], cell);
    else addByKey(this.#statements, plan, this.#writerOf(plan), key, cell);
  }

  #discard(rowid: number): void {
    if (rowid === 0) return;
    if (this.#discarded.length === 0) this.#discarded = [rowid];
    else this.#discarded.push(rowid);
  }

  #deleteDiscarded(plan: TablePlan): void {
    if (this.#discarded.length === 0) return;
    discardRowids(this.#statements, plan.rowids as ClockTable, this.#discarded);
    this.#discarded = none;
  }

  #bufferAndLog(plan: TablePlan, entry: BufferedClock): void {
    this.#buffer(plan, entry);
    const changed = this.#changed[this.#changedPlans.indexOf(plan)];
    if (changed !== undefined) changed.push(entry);
    else if (this.#changedCount === 0) {
      // Usually there is only one: an array literal takes a third of the memory that `push` allocates.
      this.#changedPlans = [plan];
      this.#changed = [[entry]];
    } else {
      this.#changedPlans.push(plan);
      this.#changed.push([entry]);
    }
    this.#changedCount++;
  }

  /** Whether the transaction has buffered more clocks than its log row should hold. */
  get isFull(): boolean {
    return !this.#direct && this.#changedCount > this.#statements.thresholds.clocksInLog;
  }

  changedOf(plan: TablePlan): readonly ClockEntry[] {
    return this.#changed[this.#changedPlans.indexOf(plan)] ?? none;
  }

  /** Buffers a clock from the redo record of an earlier transaction. */
  restore(plan: TablePlan, { key, cell, rowid, discards }: ClockEntry): void {
    this.#buffer(plan, {
      rowKey: plan.rowKey(key, encodeKeyText(key)),
      key,
      cell,
      rowid,
      discards,
    });
  }

  /** Buffers a span without adding it to the current transaction's redo record. */
  restoreSpan(plan: TablePlan, span: ClockRange): void {
    plan.overlay.putSpan(span);
    this.#size++;
  }

  #buffer(plan: TablePlan, clock: BufferedClock): void {
    plan.overlay.put(clock);
    this.#size++;
  }

  spansOf(plan: TablePlan): readonly ClockRange[] {
    if (this.#spans.length === 0) return none;
    return this.#spans.filter((_, i) => this.#spanPlans[i] === plan);
  }

  /** Flushes the direct writes, so that the clock tables can be read again. */
  writePending(): void {
    this.#endRun();
    for (const writer of this.#writers.values()) writer.flush();
  }

  /** Moves all buffered clocks into the clock tables. */
  flush(plans: Iterable<TablePlan>): void {
    this.writePending();
    for (const plan of plans) flushClocks(this.#statements, plan);
    this.#size = 0;
  }

  /** Discards the buffer, before state is reloaded from the file. */
  clear(plans: Iterable<TablePlan>): void {
    for (const plan of plans) plan.overlay.clear();
    this.#size = 0;
    this.begin();
  }

  #writerOf(plan: ClockTable): ClockWriter {
    if (this.#writer?.plan === plan) return this.#writer;
    const writer = this.#writers.get(plan) ?? new ClockWriter(this.#statements, plan);
    this.#writers.set(plan, writer);
    this.#writer = writer;
    return writer;
  }
}

/** Copies a key, including its BLOBs, since the key outlives the buffer that it was read from. */
function copyKey(key: readonly Value[]): readonly Value[] {
  return key.some((value) => value instanceof Uint8Array) ? key.map(owned) : key;
}

function owned(value: Value): Value {
  return value instanceof Uint8Array ? value.slice() : value;
}

function flushClocks(statements: StatementCache, plan: TablePlan): void {
  const { overlay, rowids } = plan;
  if (overlay.size === 0) return;
  const writer = new ClockWriter(statements, plan);
  // Write spans first, since single clocks override them.
  for (const span of overlay.spans) addRange(statements, plan, span);
  if (rowids === null) for (const { key, cell } of overlay.inOrder()) writer.add(key, cell);
  else {
    const placed: RowidClock[] = [];
    for (const { key, cell, rowid } of overlay.inOrder()) {
      if (rowid === 0) addByKey(statements, plan, writer, key, cell);
      else placed.push({ rowid, cell });
    }
    // Delete first, since another row may have reused one of these rowids.
    discardRowids(statements, rowids, overlay.discarded());
    const byRowid = new ClockWriter(statements, rowids);
    for (const { rowid, cell } of placed.sort(byRowidOf)) byRowid.add([rowid], cell);
    byRowid.flush();
  }
  writer.flush();
  overlay.clear();
}

interface RowidClock {
  readonly rowid: number;
  readonly cell: ClockCell;
}

function byRowidOf(left: { readonly rowid: number }, right: { readonly rowid: number }): number {
  return left.rowid - right.rowid;
}

/** Stores a clock by key, in a table that may also store clocks by rowid. */
function addByKey(
  statements: StatementCache,
  plan: TablePlan,
  writer: ClockWriter,
  key: readonly Value[],
  cell: ClockCell,
): void {
  if (!plan.keyed && isAlive(cell)) {
    statements.get("UPDATE patina_object SET keyed = 1 WHERE n = ?").run(plan.n);
    plan.keyed = true;
  }
  writer.add(key, cell);
}

/** Deletes the clocks of these rowids. Spans stay, since they take no space per row. */
function discardRowids(
  statements: StatementCache,
  place: ClockTable,
  rowids: readonly number[],
): void {
  const sorted = Float64Array.from(rowids).sort();
  for (let from = 0; from < sorted.length; ) {
    const first = sorted[from] as number;
    let to = from + 1;
    while (to < sorted.length && sorted[to] === first + to - from) to++;
    if (to - from >= statements.thresholds.rangeRows) {
      mark("clocks: deleted as a range");
      const sql = place.sql("discard a range", () => {
        return `DELETE FROM ${place.clock} WHERE k0 BETWEEN ? AND ?`;
      });
      statements.get(sql).run(first, sorted[to - 1]);
      from = to;
      continue;
    }
    const count = statements.stepOf(sorted.length - from);
    const sql = place.sql(`discard ${count}`, () => {
      return `DELETE FROM ${place.clock} WHERE k0 IN ${placeholders(count, 1)}`;
    });
    statements.get(sql).run(...sorted.slice(from, from + count));
    from += count;
  }
}
