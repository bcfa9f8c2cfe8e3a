/**
 * The rows of one table that a transaction merges into. They are read in bulk, merged in memory by the core's rules,
 * and written back once each, however many versions touched them. Most changes insert a whole row, or delete or set one
 * column of a row that a single version wrote. Such rows stay in their stored form, a clock and values, and never
 * become `Row` objects.
 */
import { type RowKey } from "../clocks/clock-index.ts";
import { assert } from "../../../../core/base/assert.ts";
import { beginsUnnamedGeneration } from "../../../../core/schema/baseline.ts";
import { mergeChange, piecesOf, type PreparedChange } from "../../../../core/crdt/merge.ts";
import { compareOrigins } from "../../../../core/crdt/origin.ts";
import { Row } from "../../../../core/crdt/row.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { addWholeRow, removeWholeRow, replaceCell } from "../../../../core/crdt/whole-row.ts";
import {
  type ClockCell,
  countBuried,
  coversAll,
  isAlive,
  isUnwritten,
  packCell,
  packTombstone,
  packUpdated,
  takeValues,
  unpackCell,
  wholeIds,
} from "../clocks/clock-cell.ts";
import { MainGenerationRow } from "../clocks/main-generation.ts";
import { logIdOf } from "../clocks/clock-text.ts";
import { isSameGeneration } from "../../../../core/crdt/generation.ts";
import { slotOf } from "../../../../core/crdt/slots.ts";
import type { Generation } from "../../../../core/wire/changes.ts";
import { readClocks, readRowids } from "../database/clock-table.ts";
import type { Engine } from "../database/engine.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import { MissingAsideTableError, type RowStore } from "../tables/row-store.ts";
import type { NewRow } from "../tables/row-table.ts";
import type { Retries } from "../database/retries.ts";
import { RowPlaces } from "./row-places.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { noteBuffers } from "../../../base/process/dead-buffers.ts";
import { mark } from "../../../base/process/marks.ts";

/** A row's state within the transaction. */
class HeldRow {
  readonly key: readonly Value[];
  readonly keyText: string;
  readonly rowKey: RowKey;
  /** The row's clock before the transaction; null if the row never existed. */
  clockBefore: ClockCell | null = null;
  /** The full merge state, built on demand. Until then `clock` and `values` describe the row. */
  row: Row | null = null;
  clock: ClockCell | null = null;
  /** The row's data columns; empty unless the row is alive. */
  values: readonly Value[] = none;
  /** The rowid under which the clock is stored; 0 if it is stored under the key. */
  rowid = 0;
  /** The values now in the table; null if the row is not there. */
  shown: readonly Value[] | null = null;
  /** The rowid that the row got when this batch inserted it. */
  bornAs = 0;
  /** Whether the row stands aside, that is, a conflict keeps it in the aside table. */
  aside = false;
  dirty = false;

  constructor(key: readonly Value[], keyText: string, rowKey: RowKey) {
    this.key = key;
    this.keyText = keyText;
    this.rowKey = rowKey;
  }

  get alive(): boolean {
    return this.row === null ? isAlive(this.clock) : this.row.alive;
  }
}

const none: readonly Value[] = [];

export class RowBatch {
  readonly plan: TablePlan;
  readonly #engine: Engine;
  readonly #stored: RowStore;
  readonly #rows = new Map<RowKey, HeldRow>();
  /** The same rows in load order: iterating over an array creates no garbage. */
  readonly #list: HeldRow[] = [];

  constructor(engine: Engine, plan: TablePlan) {
    this.plan = plan;
    this.#engine = engine;
    this.#stored = engine.rows(plan);
  }

  /**
   * Reads the rows of these keys that are not loaded yet.
   * @param areNew the table is known to have none of them
   * @returns false if it gave up after `maxBytes`; the batch must then be discarded
   */
  load(
    keys: readonly (readonly Value[])[],
    keyTexts: readonly string[],
    areNew = false,
    maxBytes = Infinity,
  ): boolean {
    const { plan } = this;
    const newKeys: (readonly Value[])[] = [];
    const rowKeys: RowKey[] = [];
    const first = this.#list.length;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as readonly Value[];
      const rowKey = plan.rowKey(key, keyTexts[i] as string);
      if (this.#rows.has(rowKey)) continue;
      const held = new HeldRow(key, keyTexts[i] as string, rowKey);
      this.#rows.set(rowKey, held);
      this.#list.push(held);
      newKeys.push(key);
      rowKeys.push(rowKey);
    }
    if (areNew) return true;
    const { statements } = this.#engine;
    const rowids = plan.rowids === null ? null : readRowids(statements, plan, newKeys);
    const cells = readClocks(statements, plan, rowKeys, newKeys, rowids);
    const living: HeldRow[] = [];
    for (let i = 0; i < rowKeys.length; i++) {
      const cell = cells[i] as ClockCell | null;
      if (cell === null) continue;
      const held = this.#list[first + i] as HeldRow;
      held.clockBefore = cell;
      held.clock = cell;
      if (rowids !== null) held.rowid = rowids[i] as number;
      if (held.alive) living.push(held);
    }
    // The size of a row is unknown until it is read, so the first reads are short.
    let bytes = 0;
    for (let at = 0, step = 2; at < living.length; ) {
      if (bytes > maxBytes) return false;
      bytes += this.#readValues(living.slice(at, at + step));
      at += step;
      step = Math.min(step * 8, Math.ceil((maxBytes * at) / (bytes + 1)));
    }
    return true;
  }

  /** @returns the approximate size of the rows' texts and blobs */
  #readValues(living: readonly HeldRow[]): number {
    const found = this.#stored.table.read(living.map(({ key }) => key));
    let bytes = 0;
    for (let i = 0; i < living.length; i++) {
      const held = living[i] as HeldRow;
      const shown = found[i] ?? null;
      held.aside = shown === null;
      held.shown = shown;
      held.values = shown ?? this.#stored.readAside(held.key);
      for (const value of held.values)
        if (typeof value === "string" || value instanceof Uint8Array) bytes += value.length;
    }
    noteBuffers(bytes);
    return bytes;
  }

  /** The loaded row of this key, as an object to merge into. */
  row(key: readonly Value[], keyText: string): Row {
    return this.#rowOf(this.#held(key, keyText));
  }

  /** Call before merging a generation into an object from `row`. Clears any purgeable tombstone that would wrongly defeat it. */
  makeWay(row: Row, generation: Generation): void {
    const { purges } = this.#engine;
    if (generation.inserter !== undefined) this.#engine.beginNames();
    else if (purges.purged.makeWay(this.plan.rules, row, generation, this.plan.sum) > 0)
      mark("merge: stable tombstone ignored");
  }

  /** Marks the object returned by `row` as changed. */
  changed(key: readonly Value[], keyText: string): void {
    this.#held(key, keyText).dirty = true;
  }

  #held(key: readonly Value[], keyText: string): HeldRow {
    const held = this.#rows.get(this.plan.rowKey(key, keyText));
    assert(held !== undefined, "a row was read before it is merged into");
    return held;
  }

  #rowOf(held: HeldRow): Row {
    if (held.row !== null) return held.row;
    const row = new Row(this.plan.rules, held.keyText, held.key);
    if (held.clock !== null) {
      unpackCell(this.plan, held.clock, row, this.#engine.origins);
      if (row.alive) takeValues(row, held.values.slice());
    }
    held.row = row;
    return row;
  }

  /** Merges a change into its loaded row. @returns how many of its cells won; a change without cells counts as one */
  merge(change: PreparedChange, origin: LogOrigin): number {
    const held = this.#held(change.key, change.keyText);
    const { purges, baseline } = this.#engine;
    const isCommon = change.inserter === undefined;
    if (!isCommon) this.#engine.beginNames();
    if (held.clock === null && held.row === null && beginsUnnamedGeneration(change, 0))
      baseline.add(origin);
    if (held.row === null && this.#mergeStored(held, change, origin)) {
      held.dirty = true;
      return piecesOf(change);
    }
    const wonInMain = isCommon ? null : this.#mergeIntoMainGeneration(held, change, origin);
    if (wonInMain !== null) return wonInMain;
    const row = this.#rowOf(held);
    const merged = purges.purged.toMerge(row, change);
    if (merged === null) return 0;
    this.makeWay(row, change);
    const length = slotOf(row, change.inserter)?.causalLength ?? 0;
    const won = mergeChange(row, merged, origin, this.plan.sum);
    if (won > 0 || change.causalLength > length) held.dirty = true;
    if (beginsUnnamedGeneration(change, length)) baseline.add(origin);
    return won;
  }

  /** Null, having done nothing, unless the row has several generations and the change updates the main one. */
  #mergeIntoMainGeneration(
    held: HeldRow,
    change: PreparedChange,
    origin: LogOrigin,
  ): number | null {
    if (held.row !== null) return null;
    const main = MainGenerationRow.of(
      this.plan,
      held.clock,
      held,
      held.values,
      this.#engine.origins,
    );
    if (main?.takes(change) !== true) return null;
    const won = main.merge(change, origin, this.plan.sum);
    held.clock = main.cell;
    held.values = main.values;
    held.dirty ||= won > 0;
    return won;
  }

  /**
   * Fast path on the stored form.
   * @returns false, having done nothing, if the change or the row is not simple enough.
   */
  #mergeStored(held: HeldRow, change: PreparedChange, origin: LogOrigin): boolean {
    const { plan } = this;
    const { rules, sum } = plan;
    const { origins, censuses } = this.#engine;
    const { key, clock, values } = held;
    if (plan.hasPolicies || change.totals !== null || censuses.all.length > 0) return false;
    if (clock === null) {
      const number = this.#isWhole(change, origin) ? origins.names.numberOf(change, origin) : 0;
      if (number <= 0) return false;
      addWholeRow(rules, key, change, change.values, origin, sum);
      held.clock = number;
      held.values = change.values;
      return true;
    }
    // One version wrote all columns of the row.
    if (typeof clock !== "number" || clock < 0 || !coversAll(plan, logIdOf(clock))) return false;
    const writer = origins.get(logIdOf(clock));
    const generation = origins.names.generationOf(clock, writer);
    const { causalLength, columns } = change;
    if (causalLength % 2 === 0) {
      if (change.inserter !== generation.inserter || causalLength < generation.causalLength)
        return false;
      removeWholeRow(rules, key, generation, values, writer, origin, sum);
      held.clock = packTombstone(plan, change, origin, origins);
      held.values = none;
      return true;
    }
    if (!isSameGeneration(change, generation) || columns.length !== 1) return false;
    if (compareOrigins(origin, writer) <= 0) return false;
    const [i, value] = [columns[0] as number, change.values[0] as Value];
    replaceCell(rules, key, i, values[i] as Value, writer, value, origin, sum);
    held.clock = packUpdated(plan, generation, wholeIds(plan, writer.id), [i], origin, origins);
    held.values = values.with(i, value);
    return true;
  }

  /** Whether the change writes every column, in order. */
  #isWhole({ columns }: PreparedChange, origin: LogOrigin): boolean {
    const { plan } = this;
    const count = plan.columns.length;
    if (columns.length !== count || count === 0 || !coversAll(plan, origin.id)) return false;
    for (let i = 0; i < count; i++) if (columns[i] !== i) return false;
    return true;
  }

  /** Whether the changed rows are close together in the table. */
  #isDense(): boolean {
    if (!this.plan.schema.rowidKey) return false;
    let count = 0;
    let first = Number.POSITIVE_INFINITY;
    let last = Number.NEGATIVE_INFINITY;
    for (const { dirty, rowKey } of this.#list) {
      if (!dirty) continue;
      if (typeof rowKey !== "number") return false;
      count++;
      if (rowKey < first) first = rowKey;
      if (rowKey > last) last = rowKey;
    }
    return this.plan.isDense(first, last, count, this.#engine.thresholds);
  }

  /** Writes the rows that changed, and their clocks. Then discards all rows. */
  flush(retries: Retries | null = null): void {
    const { plan } = this;
    const dense = this.#isDense();
    for (const { dirty, alive, clockBefore } of this.#list) {
      if (dirty) plan.dead += Number(!alive) - Number(isTombstone(clockBefore));
    }
    if (this.#engine.changes.isOn) this.#report();
    if (plan.rowids !== null) {
      this.#write();
      this.#placeClocks();
      this.#clear();
      return;
    }
    for (const held of this.#list) {
      if (!held.dirty) continue;
      const { rowKey, key } = held;
      this.#engine.putClock(plan, key, rowKey, this.#cellOf(held), dense);
    }
    this.#engine.waiting.writePending();
    if (plan.hasAside) this.#place(retries);
    else this.#write();
    this.#clear();
  }

  /** Tells listeners of the rows whose values change. A version may have given a row only new timestamps. */
  #report(): void {
    for (const held of this.#list) {
      const { dirty, shown, rowKey, key } = held;
      if (!dirty) continue;
      const stays = shown !== null && held.alive;
      if (stays && changedColumns(shown, (held.row ?? held).values).length === 0) continue;
      this.#engine.changes.add(this.plan, rowKey, key);
    }
  }

  #clear(): void {
    this.#rows.clear();
    this.#list.length = 0;
  }

  #cellOf({ row, clock, clockBefore }: HeldRow): ClockCell {
    if (row === null) return clock as ClockCell;
    const cell = packCell(this.plan, row, this.#engine.origins);
    this.plan.buried += countBuried(cell) - countBuried(clockBefore);
    return cell;
  }

  /** Writes the clocks of changed rows, in a table that stores clocks by rowid. */
  #placeClocks(): void {
    const { plan } = this;
    for (const held of this.#list) {
      if (!held.dirty) continue;
      const { rowKey, key, rowid, clockBefore, bornAs } = held;
      // A clock stored by key stays there, since it would override one stored by rowid.
      const at = !held.alive ? 0 : clockBefore === null ? bornAs : rowid;
      const discards = rowid === at ? 0 : rowid;
      this.#engine.placeClock(plan, key, rowKey, this.#cellOf(held), at, discards, bornAs !== 0);
    }
    this.#engine.waiting.placeBorn(plan);
    this.#engine.waiting.writePending();
  }

  #write(): void {
    try {
      this.#writeRows();
    } catch (error) {
      if (isAboutRow(error)) throw new MissingAsideTableError(this.plan.schema.name, error);
      throw error;
    }
  }

  #writeRows(): void {
    const { table } = this.#stored;
    const born: HeldRow[] = [];
    const staying: HeldRow[] = [];
    const gone: (readonly Value[])[] = [];
    for (const held of this.#list) {
      const { dirty, shown, key } = held;
      if (!dirty) continue;
      if (!held.alive) {
        if (shown !== null) gone.push(key);
      } else if (shown === null) born.push(held);
      else staying.push(held);
    }
    if (gone.length > 0) table.removeAll(gone);
    if (staying.length > 0) this.#update(staying);
    if (born.length === 0) return;
    const rows = born.map((held): NewRow => held.row ?? held);
    const rowids = table.insert(rows);
    born.forEach((held, i) => {
      held.bornAs = rowids[i] as number;
    });
    if (this.plan.checks.length > 0) for (const { key } of rows) table.verify(key);
  }

  /** Updates rows that stay in the table, grouped by which columns changed. */
  #update(rows: readonly HeldRow[]): void {
    const { table } = this.#stored;
    const groups = new Map<string, { readonly columns: number[]; readonly rows: NewRow[] }>();
    for (const held of rows) {
      const row: NewRow = held.row ?? held;
      const columns = changedColumns(held.shown as readonly Value[], row.values);
      if (columns.length === 0) columns.push(...this.#addedSince(held));
      if (columns.length === 0) continue;
      const name = columns.join();
      const group = groups.get(name);
      if (group === undefined) groups.set(name, { columns, rows: [row] });
      else group.rows.push(row);
    }
    for (const group of groups.values()) {
      table.update(group.rows, group.columns);
      if (this.plan.checks.length > 0) for (const { key } of group.rows) table.verify(key);
    }
  }

  /**
   * The columns that SQLite's record of the row may lack. They are stored even if a version writes what they showed,
   * so that their defaults can change in place (`migration/backfill.ts`).
   */
  #addedSince({ clockBefore }: HeldRow): readonly number[] {
    const { plan } = this;
    if (plan.lastSince === 0 || clockBefore === null) return [];
    return plan.rules.allColumns.filter((i) => isUnwritten(plan, clockBefore, i));
  }

  /** @returns the rows whose new values SQLite rejects. */
  #tryUpdate(rows: readonly HeldRow[]): readonly HeldRow[] {
    const { statements } = this.#engine;
    const isOne = rows.length <= 1;
    if (!isOne) statements.get("SAVEPOINT patina_rows").run();
    try {
      this.#update(rows);
      if (!isOne) statements.get("RELEASE patina_rows").run();
      return [];
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      if (isOne) return rows;
      statements.get("ROLLBACK TO patina_rows").run();
      statements.get("RELEASE patina_rows").run();
      return rows.flatMap((row) => this.#tryUpdate([row]));
    }
  }

  /** Like `#write`, for a table whose rows may have to stand aside. */
  #place(retries: Retries | null): void {
    const known = (rowKey: RowKey): Row | null => {
      const held = this.#rows.get(rowKey);
      return held === undefined ? null : this.#rowOf(held);
    };
    const places = new RowPlaces(this.#engine, this.plan, known, retries);
    const moving: HeldRow[] = [];
    const staying: HeldRow[] = [];
    for (const held of this.#list) {
      if (!held.dirty) continue;
      const { shown, alive } = held;
      const stays = shown !== null && alive && !this.#mayMove(shown, held.row ?? held);
      (stays ? staying : moving).push(held);
    }
    moving.push(...this.#tryUpdate(staying));
    // Remove all moving rows before placing any, so that none is found at its old place.
    for (const { aside, key } of moving) if (aside) places.liftAside(key);
    places.lift(moving);
    for (const held of moving) if (held.alive) places.seek(this.#rowOf(held));
    places.settle();
  }

  /** Whether the change may force the row aside or free a unique value for other rows. */
  #mayMove(shown: readonly Value[], { values }: NewRow): boolean {
    if (this.plan.uniques.length === 0) return false;
    if (this.#stored.asideCount > 0) return true;
    return this.plan.uniqueColumns.some((i) => !valuesEqual(shown[i] as Value, values[i] as Value));
  }
}

function isTombstone(cell: ClockCell | null): boolean {
  return cell !== null && !isAlive(cell);
}

function changedColumns(before: readonly Value[], after: readonly Value[]): number[] {
  const changed: number[] = [];
  for (let i = 0; i < after.length; i++) {
    if (!valuesEqual(before[i] as Value, after[i] as Value)) changed.push(i);
  }
  return changed;
}
