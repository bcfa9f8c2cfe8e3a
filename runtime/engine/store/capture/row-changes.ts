/**
 * Reduces the captured changes of a local transaction to a before and after for each row. Rows are produced incrementally, in key
 * order, so that a large transaction is not held in memory twice. Below, a row's "clock" is its merge metadata, and an "aside row"
 * is one that a merge keeps outside its table, as after a UNIQUE conflict.
 */
import { type RowKey } from "../clocks/clock-index.ts";
import { assert } from "../../../../core/base/assert.ts";
import { encodeKeyText, normaliseKey } from "../../../../core/crdt/key.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { skipsUnchanged } from "../../../../core/schema/schema-rows.ts";
import type { CapturedChanges, CapturedKind, CapturedStream } from "./capture.ts";
import { fromSql, fromSqlExact, type SqlValue } from "../../../base/sqlite/sql-value.ts";
import { rowidOf } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { type Replaced, ReplacedValues } from "./replaced-values.ts";

const noValues: Value[] = [];

/** A row's key and data columns, as `PlainInsert` reports them. */
export type ReportedRow = readonly [key: number, ...data: readonly SqlValue[]];

/** The net change of one row. An undefined value was not captured, which means that it was not assigned. */
export class RowChange {
  readonly key: readonly Value[];
  readonly keyText: string;
  readonly rowKey: RowKey;
  aliveBefore: boolean;
  /** Data columns before the transaction; complete when the row was deleted in it. */
  before: Value[] = noValues;
  alive: boolean;
  /** Whether the transaction inserted the row. */
  born = false;
  /** Data columns after the transaction; complete when `born`. */
  values: Value[] = noValues;
  /** The data columns that an inserted row began with, if its table has counters. */
  initial: readonly Value[] | null = null;
  /** By data column: whether it is written even if its value is unchanged. */
  assigned: boolean[] | null = null;
  /** By data column: the value that a counter was last reset to. */
  resets: Value[] | null = null;
  /** The values that updates replaced in columns with a custom policy. All of them are joined, not only the last. */
  replaced: readonly Replaced[] | null = null;
  /** The replaced values of the aside row with this key. */
  replacedAside: readonly Replaced[] | null = null;
  /** Whether an update writes all columns. `before` and `values` are complete then. */
  whole = false;
  /** The rowid under which the row's clock was stored before the transaction, as far as known; 0 if stored by key. */
  rowidBefore = 0;
  /** The row's rowid after the transaction; 0 if it has none that a clock can be stored under. */
  rowid = 0;
  /** Only if `TablePlan.reentrant`: the data columns just before the first change to this key; null if there was none. */
  was: readonly Value[] | null = null;
  /** Whether a row with this key was deleted or given another key. */
  left = false;
  /** The data columns of the aside row with this key, just before its first change; null if there was none. */
  asideWas: readonly Value[] | null = null;
  /** Whether an aside row was changed to this key. */
  movedHere = false;
  /** Whether the row was in the aside table before the transaction. */
  stoodAside = false;
  /** Whether the row is in the aside table after the transaction. */
  standsAside = false;
  /** How many captured changes were combined into this one. */
  touches = 0;
  /** How many of them updated a column. */
  updates = 0;
  /** Whether any change was captured in the table itself, rather than in its aside table. */
  told = false;
  /** Whether the row in the table is unchanged: an aside row only took its key temporarily. */
  untouched = false;

  constructor(key: readonly Value[], keyText: string, rowKey: RowKey, aliveBefore: boolean) {
    this.key = key;
    this.keyText = keyText;
    this.rowKey = rowKey;
    this.aliveBefore = aliveBefore;
    this.alive = aliveBefore;
  }

  /**
   * Corrects the change from the actual row, since SQLite may report changes to a reentrant table out of order.
   * @param isThere whether the table had the row before the transaction.
   * @param now the current row; null if there is none.
   */
  correct(isThere: boolean, now: Value[] | null): void {
    this.aliveBefore = isThere;
    this.told = true;
    // A row with no `was` change is unchanged.
    this.before = isThere ? ((this.was ?? now ?? noValues) as Value[]) : noValues;
    this.alive = now !== null;
    this.born = this.alive && (!isThere || this.left);
    this.values = now ?? noValues;
    this.#avoidFastPaths();
  }

  /**
   * Completes the change for a row that stood or stands aside, which the capture covers only in part.
   * @param wasAlive according to its clock.
   * @param beside the aside row that has this key now, or null.
   */
  place(wasAlive: boolean, beside: Value[] | null): void {
    this.untouched = !this.told && wasAlive && this.asideWas === null;
    if (this.untouched) return;
    this.stoodAside = wasAlive && !this.aliveBefore;
    if (this.stoodAside) {
      this.aliveBefore = true;
      this.before = (this.asideWas ?? beside ?? noValues).slice();
    }
    this.standsAside = !this.alive && beside !== null;
    if (this.standsAside) {
      this.alive = true;
      this.born = !wasAlive || this.movedHere;
      this.values = beside as Value[];
      this.replaced = this.replacedAside;
    }
    this.#avoidFastPaths();
  }

  #avoidFastPaths(): void {
    this.touches = 2;
    this.updates = 0;
  }

  /** Whether the transaction left all values unchanged. Call before the merge, which overwrites `before`. */
  get looksTheSame(): boolean {
    if (!this.aliveBefore || !this.alive || this.born) return false;
    return this.values.every((value, i) => {
      const old = this.before[i];
      return value === undefined || (old !== undefined && valuesEqual(old, value));
    });
  }

  /** Whether the change involves an aside row, captured or not. @param wasAlive according to its clock. */
  isBeside(wasAlive: boolean): boolean {
    return this.asideWas !== null || this.movedHere || (wasAlive && !this.aliveBefore);
  }
}

/**
 * The transaction's rows, if all it did was plain inserts into one table, in rising INTEGER PRIMARY KEY order and with
 * nothing to normalise. Otherwise null.
 */
export function reportedRows({ streams, args }: CapturedChanges): readonly ReportedRow[] | null {
  const stream = streams[0] as CapturedStream;
  if (!stream.told || !stream.plan.schema.rowidKey) return null;
  const rows = args as readonly ReportedRow[];
  for (let i = 1; i < rows.length; i++) {
    if (streams[i] !== stream || (rows[i] as ReportedRow)[0] <= (rows[i - 1] as ReportedRow)[0])
      return null;
  }
  return rows;
}

/**
 * The row of a transaction with one captured change. Null if it needs the general path, as a key change does, which
 * affects two rows.
 */
export function onlyRow({ streams, args: all }: CapturedChanges): RowChange | null {
  const stream = streams[0] as CapturedStream;
  const { plan, kind, exact } = stream;
  if (kind === "rekey" || ofAsideRows.includes(kind) || plan.reentrant) return null;
  const args = all[0] as readonly unknown[];
  const from = keyFrom(plan, kind);
  const isRowid = plan.schema.rowidKey;
  const key = isRowid ? [integerKeyOf(args[from])] : readKey(plan, args, from, exact);
  const keyText = isRowid ? "" : encodeKeyText(key);
  const row = new RowChange(key, keyText, plan.rowKey(key, keyText), kind !== "insert");
  applyChange(stream, row, kind, args);
  return row;
}

/** The captured changes of one table. A rekey counts as two: the old key leaves and the new key arrives. */
export class RowChanges {
  readonly plan: TablePlan;
  readonly #changes: CapturedChanges;
  readonly #at: number[] = [];
  readonly #kinds: TouchKind[] = [];
  readonly #rowKeys: RowKey[] = [];
  /** Null unless the table has a custom policy. */
  readonly #replaced: Record<"table" | "aside", ReplacedValues> | null;
  #sorted = true;

  constructor(plan: TablePlan, changes: CapturedChanges) {
    this.plan = plan;
    this.#changes = changes;
    this.#replaced =
      plan.rules.joined.length === 0
        ? null
        : { table: new ReplacedValues(), aside: new ReplacedValues() };
  }

  /** Adds the captured change at index `at`. */
  add(at: number): void {
    const { kind } = this.#changes.streams[at] as CapturedStream;
    if (kind === "rekey") {
      this.#push(at, "leave");
      this.#push(at, "arrive");
    } else {
      this.#push(at, kind);
    }
    if (this.#replaced !== null) this.#noteReplaced(at, this.#replaced.table, this.#replaced.aside);
  }

  #noteReplaced(at: number, table: ReplacedValues, aside: ReplacedValues): void {
    const { plan, kind, exact } = this.#changes.streams[at] as CapturedStream;
    const args = this.#changes.args[at] as readonly unknown[];
    const key = this.#rowKeys.at(-1) as RowKey;
    const keyLength = plan.keyNames.length;
    const cell = (i: number, raw: unknown): Replaced => [
      i,
      read(raw, plan.dataAffinities[i] ?? "blob", exact),
    ];
    const oldCells = () => plan.rules.joined.map((i) => cell(i, args[keyLength + i]));
    switch (kind) {
      case "insert":
        return table.inserted(key);
      case "delete":
        return table.deleted(key);
      case "update": {
        const i = Number(args[0]);
        if (plan.rules.joined.includes(i)) table.updated(key, [cell(i, args[1 + keyLength])]);
        return;
      }
      case "rekey": {
        const from = this.#rowKeys.at(-2) as RowKey;
        table.updated(from, oldCells());
        return table.moved(from, key);
      }
      case "aside":
        return aside.updated(key, oldCells());
      case "moved": {
        const from = readKey(plan, args, keyLength, exact);
        return aside.moved(plan.rowKey(from, encodeKeyText(from)), key);
      }
      case "assigned":
      case "was":
      case "whole":
        return;
    }
  }

  #push(at: number, kind: TouchKind): void {
    const rowKey = this.plan.schema.rowidKey
      ? this.#rowidAt(at, kind)
      : encodeKeyText(this.#keyAt(at, kind));
    const count = this.#rowKeys.length;
    if (count > 0 && (this.#rowKeys[count - 1] as RowKey) > rowKey) this.#sorted = false;
    this.#at.push(at);
    this.#kinds.push(kind);
    this.#rowKeys.push(rowKey);
  }

  #rowidAt(at: number, kind: TouchKind): number | bigint {
    return integerKeyOf((this.#changes.args[at] as readonly unknown[])[keyFrom(this.plan, kind)]);
  }

  #keyAt(at: number, kind: TouchKind): Value[] {
    const args = this.#changes.args[at] as readonly unknown[];
    return readKey(this.plan, args, keyFrom(this.plan, kind), this.#isExact(at));
  }

  #isExact(at: number): boolean {
    return (this.#changes.streams[at] as CapturedStream).exact;
  }

  /** The rowid range of the changed rows that existed before, and roughly how many they are. */
  rowidsBefore(): { readonly first: number; readonly last: number; readonly count: number } {
    let [first, last, count] = [Number.POSITIVE_INFINITY, 0, 0];
    for (let n = 0; n < this.#at.length; n++) {
      if (this.#kinds[n] === "insert" || this.#kinds[n] === "arrive") continue;
      const args = this.#changes.args[this.#at[n] as number] as readonly unknown[];
      const rowid = rowidOf(args[args.length - 1]);
      if (rowid === 0) continue;
      if (rowid < first) first = rowid;
      if (rowid > last) last = rowid;
      count++;
    }
    return { first, last, count };
  }

  /** Passes each row once to `take`, in batches, in the order of canonical key bytes. */
  inBatches(size: number, take: (batch: readonly RowChange[]) => void): void {
    const order = this.#sorted ? null : this.#order();
    const count = this.#at.length;
    let batch: RowChange[] = [];
    for (let i = 0; i < count; ) {
      const row = this.#startRow(order === null ? i : (order[i] as number));
      for (i++; i < count; i++) {
        const next = order === null ? i : (order[i] as number);
        if ((this.#rowKeys[next] as RowKey) !== row.rowKey) break;
        this.#apply(row, next);
      }
      const isBeside = row.asideWas !== null || row.movedHere;
      if (!row.alive && !row.aliveBefore && !isBeside && !this.plan.reentrant) continue;
      batch.push(row);
      if (batch.length < size) continue;
      take(batch);
      batch = [];
    }
    if (batch.length > 0) take(batch);
  }

  /** Sorts by key, then by capture order. Numbers and bigints compare with each other, texts byte by byte. */
  #order(): Uint32Array {
    const keys = this.#rowKeys;
    const heads = headsOf(keys);
    return Uint32Array.from(keys.keys()).sort((a, b) => {
      const ahead = (heads[a] as number) - (heads[b] as number);
      if (ahead !== 0) return ahead;
      const left = keys[a] as RowKey;
      const right = keys[b] as RowKey;
      return left < right ? -1 : left > right ? 1 : a - b;
    });
  }

  #startRow(n: number): RowChange {
    const at = this.#at[n] as number;
    const kind = this.#kinds[n] as TouchKind;
    const rowKey = this.#rowKeys[n] as RowKey;
    // An INTEGER PRIMARY KEY is its own row key, and needs no key text.
    const isText = typeof rowKey === "string";
    const key = isText ? this.#keyAt(at, kind) : [rowKey];
    const keyText = isText ? rowKey : "";
    const row = new RowChange(key, keyText, rowKey, !comes.includes(kind));
    row.told = !ofAsideRows.includes(kind);
    if (this.#replaced !== null) {
      row.replaced = this.#replaced.table.of(rowKey);
      row.replacedAside = this.#replaced.aside.of(rowKey);
    }
    this.#apply(row, n);
    return row;
  }

  #apply(row: RowChange, n: number): void {
    const at = this.#at[n] as number;
    const kind = this.#kinds[n] as TouchKind;
    const args = this.#changes.args[at] as readonly unknown[];
    applyChange(this.#changes.streams[at] as CapturedStream, row, kind, args);
  }
}

/**
 * For each key, a number that is not greater than that of any greater key. A text gives its first six bytes after those
 * that all share. Comparing these spares most reads of the texts, which lie all over the heap.
 */
function headsOf(keys: readonly RowKey[]): Float64Array {
  const [first] = keys;
  if (typeof first !== "string") return Float64Array.from(keys, Number);
  let shared = first.length;
  for (const key of keys as readonly string[]) {
    let i = 0;
    while (i < shared && key.charCodeAt(i) === first.charCodeAt(i)) i++;
    shared = i;
  }
  return Float64Array.from(keys as readonly string[], (key) => {
    let head = 0;
    for (let i = shared; i < shared + 6; i++)
      head = head * 256 + (i < key.length ? key.charCodeAt(i) : 0);
    return head;
  });
}

type TouchKind = Exclude<CapturedKind, "rekey"> | "leave" | "arrive";

const ofAsideRows: readonly TouchKind[] = ["aside", "assigned", "moved"];

/** Change kinds that, as a row's first change, mean that the table did not have the row before. */
const comes: readonly TouchKind[] = ["insert", "arrive", ...ofAsideRows];

/** The index at which the key begins in a change's arguments. */
function keyFrom(plan: TablePlan, kind: TouchKind): number {
  if (kind === "update") return 1;
  return kind === "arrive" ? plan.keyNames.length + plan.dataNames.length : 0;
}

/** The data column of a change of the kind `update` or `assigned`. */
export function assignedColumn({ kind, plan }: CapturedStream, args: readonly unknown[]): number {
  return Number(args[kind === "update" ? 0 : plan.keyNames.length]);
}

function integerKeyOf(raw: unknown): number | bigint {
  return typeof raw === "bigint" ? (fromSqlExact(raw) as number | bigint) : (raw as number);
}

function applyChange(
  stream: CapturedStream,
  row: RowChange,
  kind: TouchKind,
  args: readonly unknown[],
): void {
  const { plan, exact, by } = stream;
  if (kind === "assigned") return noteAssignment(stream, row, args);
  row.touches++;
  if (plan.rowids !== null) {
    row.rowid = rowidOf(args[args.length - 1]);
    if (row.touches === 1 && row.aliveBefore) row.rowidBefore = row.rowid;
  }
  if (kind === "moved") {
    row.movedHere = true;
    return;
  }
  if (!row.told && kind !== "aside") {
    // So far only an aside row with this key was captured.
    row.told = true;
    row.aliveBefore = !comes.includes(kind);
    row.alive = row.aliveBefore;
  }
  if (kind === "update") {
    update(plan, row, args, exact);
    noteAssignment(stream, row, args);
    return;
  }
  const values = readData(plan, args, keyFrom(plan, kind) + row.key.length, exact);
  if (kind === "aside") {
    if (!row.movedHere) row.asideWas ??= values;
    row.whole ||= plan.schema.wholeRows === true;
    return;
  }
  if (kind === "whole") {
    updateWhole(row, values);
    return;
  }
  if (kind === "was") {
    row.was ??= values;
    return;
  }
  if (kind === "insert" || kind === "arrive") {
    row.alive = true;
    row.born = true;
    row.values = values;
    if (plan.rules.hasCounters)
      row.initial =
        by?.upsert.initialValues(plan, row.key, values, by.parameters) ?? values.slice();
  } else {
    remove(row, values);
  }
}

/** Notes what the values before and after the transaction cannot tell: that a column was assigned, or a counter reset. */
function noteAssignment(stream: CapturedStream, row: RowChange, args: readonly unknown[]): void {
  const { plan, exact, resets } = stream;
  const i = assignedColumn(stream, args);
  if (stream.skipsUnchanged !== true && !skipsUnchanged(plan.schema))
    (row.assigned ??= [])[i] = true;
  if (resets === undefined) return;
  const [old = null, value = null] = args
    .slice(1 + row.key.length)
    .map((raw) => read(raw, "integer", exact));
  if (!resets(old, value) || (stream.skipsUnchanged === true && valuesEqual(old, value))) return;
  if (row.born) row.initial = row.initial?.with(i, value) ?? null;
  else (row.resets ??= [])[i] = value;
}

/** Adds the columns that no update has reported, before or after this change. @param old the row before the update */
function updateWhole(row: RowChange, old: readonly Value[]): void {
  row.whole = true;
  if (!row.alive || row.born) return;
  const completed = (known: readonly Value[]) =>
    old.map((value, i) => (known[i] === undefined ? value : known[i]));
  row.before = completed(row.before);
  row.values = completed(row.values);
}

function remove(row: RowChange, values: Value[]): void {
  if (row.aliveBefore && row.alive && !row.born) {
    if (row.before === noValues) row.before = values;
    // Columns that the transaction has not changed yet still have their original values.
    else
      for (let i = 0; i < values.length; i++) {
        if (row.before[i] === undefined) row.before[i] = values[i] as Value;
      }
  }
  row.alive = false;
  row.born = false;
  row.left = true;
}

function update(plan: TablePlan, row: RowChange, args: readonly unknown[], exact: boolean): void {
  // A trigger's change may have been captured first, so the row is gone or has left this key.
  if (!row.alive) return;
  const i = Number(args[0]);
  const affinity = plan.dataAffinities[i] ?? "blob";
  const at = 1 + row.key.length;
  if (row.before === noValues) row.before = plan.unknown.slice();
  if (row.values === noValues) row.values = plan.unknown.slice();
  row.updates++;
  if (!row.born && row.before[i] === undefined) row.before[i] = read(args[at], affinity, exact);
  row.values[i] = read(args[at + 1], affinity, exact);
}

/** Reads the key from a change's arguments. @param from the index at which it begins. */
export function readKey(
  plan: TablePlan,
  args: readonly unknown[],
  from: number,
  exact: boolean,
): Value[] {
  const { keyAffinities } = plan;
  const key: Value[] = [];
  for (let i = 0; i < keyAffinities.length; i++) {
    const affinity = keyAffinities[i] ?? "blob";
    const value = read(args[from + i], affinity, exact);
    assert(value !== null, "no key column is NULL");
    // If a column can hold both a REAL and an equal INTEGER, the two are one key.
    const mayBeReal = affinity === "blob" || typeof value === "object";
    key.push(mayBeReal ? normaliseKey(value, affinity) : value);
  }
  return key;
}

function readData(
  plan: TablePlan,
  args: readonly unknown[],
  from: number,
  exact: boolean,
): Value[] {
  const { dataAffinities } = plan;
  // `slice` allocates the exact size; `push` would over-allocate and make garbage.
  const values = plan.unknown.slice();
  for (let i = 0; i < dataAffinities.length; i++) {
    values[i] = read(args[from + i], dataAffinities[i] ?? "blob", exact);
  }
  return values;
}

function read(raw: unknown, affinity: Affinity, exact: boolean): Value {
  return exact ? fromSqlExact(raw) : fromSql(raw, affinity);
}
