/**
 * A row's merge metadata, packed into the single column `c` of its clock table:
 * - an integer n > 0: the row has never been deleted, and log row n wrote every column that the table had then (or
 *   the row itself, if the table has only key columns);
 * - an integer −n: log row n deleted the row, for the first time;
 * - a text for any other row without counters: the causal length, the log row of the change without cells (0: none),
 *   then runs of (length, log row or 0) over the columns in the order they were added. A shorter form is used if it is
 *   enough (`clockText`);
 * - a blob for a live row with counters: the same, then for each counter its slot + 1, its base, and (log row, total)
 *   for each actor. A 0 ends the counters. The siblings of a cell with a custom policy have the same form, with a NULL base.
 */
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import { assert } from "../../../../core/base/assert.ts";
import { emptyList } from "../../../../core/base/arrays.ts";
import { type Counter, counterValue } from "../../../../core/crdt/policies.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { readValue, writeValue } from "../../../../core/wire/values.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { LogOrigin, Origins } from "../log/log-origin.ts";

export type ClockCell = number | string | Uint8Array;

export interface ClockShape extends ColumnShape {
  readonly rules: TableRules;
}

const writer = new Writer(256);

export function causalLengthOf(cell: ClockCell | null): number {
  if (cell === null) return 0;
  if (typeof cell === "number") return cell > 0 ? 1 : 2;
  return typeof cell === "string" ? causalLengthOfText(cell) : new Reader(cell).varint();
}

/** The log row that deleted the row; 0 if the row is live or that is unknown. */
export function tombstoneOf(cell: ClockCell): number {
  if (typeof cell === "number") return cell < 0 ? -cell : 0;
  return typeof cell === "string" ? sentinelOfDead(cell) : 0;
}

/** Whether the row is alive and nobody has written data column `i`, which therefore shows its default. */
export function isUnwritten(shape: ColumnShape, cell: ClockCell, i: number): boolean {
  if (typeof cell === "number") return cell > 0 && cell <= (shape.since[i] as number);
  const { causalLength, ids } =
    typeof cell === "string" ? readClockText(shape, cell) : readBlobHead(new Reader(cell));
  return causalLength % 2 === 1 && (ids[shape.slots[i] as number] ?? 0) === 0;
}

/**
 * Unpacks `cell` into `row`. Cell values are not included: the caller must read them from the table. For counters with
 * tallies the base is unpacked, since the table holds only the sum.
 */
export function unpackCell(shape: ClockShape, cell: ClockCell, row: Row, origins: Origins): void {
  const { rules } = shape;
  if (typeof cell === "number") {
    const origin = origins.get(Math.abs(cell));
    row.causalLength = cell > 0 ? 1 : 2;
    if (cell < 0) {
      row.sentinel = origin;
      return;
    }
    row.counters = rules.hasCounters ? rules.dataColumns.map(() => null) : null;
    const cells = rules.noOrigins.slice();
    let covered = 0;
    for (let i = 0; i < cells.length; i++) {
      if ((shape.since[i] as number) >= cell) continue;
      cells[i] = origin;
      covered++;
    }
    row.origins = cells;
    if (covered === 0) row.sentinel = origin;
    return;
  }
  if (typeof cell === "string") unpackPlain(shape, readClockText(shape, cell), row, origins);
  else unpackBlob(shape, new Reader(cell), row, origins);
}

function unpackPlain(shape: ClockShape, clock: PlainClock, row: Row, origins: Origins): void {
  const { causalLength, sentinel, ids } = clock;
  row.causalLength = causalLength;
  if (sentinel !== 0) row.sentinel = origins.get(sentinel);
  if (causalLength % 2 === 0) return;
  const bySlot = ids.map((id) => (id === 0 ? null : origins.get(id)));
  row.origins = shape.slots.map((slot) => bySlot[slot] ?? null);
  row.counters = shape.rules.hasCounters ? shape.rules.dataColumns.map(() => null) : null;
}

/** Reads the blob form up to its counters. */
function readBlobHead(r: Reader): PlainClock {
  const clock: PlainClock = { causalLength: r.varint(), sentinel: r.varint(), ids: [] };
  if (clock.causalLength % 2 === 0) return clock;
  for (let runs = r.varint(); runs > 0; runs--) {
    const length = r.varint();
    const id = r.varint();
    for (let k = 0; k < length; k++) clock.ids.push(id);
  }
  return clock;
}

function unpackBlob(shape: ClockShape, r: Reader, row: Row, origins: Origins): void {
  unpackPlain(shape, readBlobHead(r), row, origins);
  if (!row.alive) return;
  for (let slot = r.remaining > 0 ? r.varint() : 0; slot !== 0; slot = r.varint()) {
    const i = shape.slots.indexOf(slot - 1);
    assert(i >= 0, "a counter belongs to an existing column");
    const counter: Counter = { base: readValue(r), tallies: [] };
    for (let n = r.varint(); n > 0; n--) {
      counter.tallies.push({ origin: origins.get(r.varint()), total: readValue(r) });
    }
    row.counters ??= shape.slots.map(() => null);
    row.counters[i] = shape.rules.joined.includes(i) ? { ...counter, isJoined: true } : counter;
  }
}

/** Fills in the values read from the table. Counters with tallies are computed from their unpacked base instead. */
export function takeValues(row: Row, values: Value[]): void {
  row.values = values;
  for (let i = 0; i < (row.counters?.length ?? 0); i++) {
    const counter = row.counters?.[i] ?? null;
    if (counter?.isJoined) counter.base = values[i] as Value;
    else if (counter !== null) values[i] = counterValue(counter);
  }
}

export function packCell(shape: ClockShape, row: Row): ClockCell {
  assert(row.causalLength >= 1, "a row that was never inserted has no clock");
  const sentinel = row.sentinel as LogOrigin | null;
  if (row.causalLength === 2 && sentinel !== null) return -sentinel.id;
  if (row.causalLength === 1) {
    const uniform = uniformId(shape, row);
    if (uniform !== 0) return uniform;
  }
  const alive = row.causalLength % 2 === 1;
  const sentinelId = sentinel === null ? 0 : sentinel.id;
  const ids = alive ? idsBySlot(shape, row) : noIds;
  if (!alive || row.counters === null || row.counters.every((counter) => counter === null)) {
    return clockText(shape, row.causalLength, sentinelId, ids);
  }
  writer.reset();
  writer.varint(row.causalLength);
  writer.varint(sentinelId);
  packRuns(ids);
  packCounters(shape, row);
  return writer.finish();
}

const noIds: readonly number[] = [];

function idsBySlot({ slots }: ClockShape, row: Row): number[] {
  const ids = slots.map(() => 0);
  for (let i = 0; i < slots.length; i++) {
    ids[slots[i] as number] = (row.origins[i] as LogOrigin | null)?.id ?? 0;
  }
  return ids;
}

/** Whether all current columns already existed when log row `id` was written. */
export function coversAll({ lastSince }: ClockShape, id: number): boolean {
  return lastSince < id;
}

const wholeIds: number[] = [];

/** The clock of a row that log row `id` wrote in full, after log row `by` updated data column `i`. */
export function packReplaced(shape: ClockShape, id: number, i: number, by: number): ClockCell {
  const { slots } = shape;
  if (slots.length === 1) return by;
  emptyList(wholeIds);
  for (let slot = 0; slot < slots.length; slot++) wholeIds.push(id);
  wholeIds[slots[i] as number] = by;
  return clockText(shape, 1, 0, wholeIds);
}

/** The log row that wrote all columns of this never-deleted row (those that existed then); 0 if no single one did. */
function uniformId({ since, lastSince }: ClockShape, row: Row): number {
  const sentinel = row.sentinel as LogOrigin | null;
  const origins = row.origins as (LogOrigin | null)[];
  const n = origins.length;
  if (n === 0 || sentinel !== null) {
    if (sentinel === null) return 0;
    const { id } = sentinel;
    for (let i = 0; i < n; i++) {
      if (origins[i] !== null || (since[i] as number) < id || hasTallies(row, i)) return 0;
    }
    return id;
  }
  const first = origins[0] ?? origins.find((origin) => origin !== null) ?? null;
  if (first === null) return 0;
  const { id } = first;
  for (let i = 0; i < n; i++) {
    const covered = lastSince < id || (since[i] as number) < id;
    if ((origins[i] ?? null) !== (covered ? first : null) || hasTallies(row, i)) return 0;
  }
  return id;
}

function hasTallies(row: Row, i: number): boolean {
  return (row.counters?.[i]?.tallies.length ?? 0) > 0;
}

function packRuns(ids: readonly number[]): void {
  let runs = 0;
  for (let i = 0; i < ids.length; i++) if (i === 0 || ids[i] !== ids[i - 1]) runs++;
  writer.varint(runs);
  for (let from = 0; from < ids.length; ) {
    let to = from + 1;
    while (to < ids.length && ids[to] === ids[from]) to++;
    writer.varint(to - from);
    writer.varint(ids[from] as number);
    from = to;
  }
}

function packCounters({ slots }: ClockShape, row: Row): void {
  const counters = row.counters as (Counter | null)[];
  for (let i = 0; i < counters.length; i++) {
    const counter = counters[i] ?? null;
    if (counter === null) continue;
    writer.varint((slots[i] as number) + 1);
    writeValue(writer, counter.isJoined ? null : counter.base);
    writer.varint(counter.tallies.length);
    for (const { origin, total } of counter.tallies) {
      writer.varint((origin as LogOrigin).id);
      writeValue(writer, total);
    }
  }
  writer.varint(0);
}

/** When, and in which order, a table's data columns were added. */
export interface ColumnShape {
  /** For each data column, its slot: its rank in the order in which columns were added. */
  readonly slots: readonly number[];
  /** For each data column, the last log id before it existed; 0 if it was there from the start. */
  readonly since: readonly number[];
  /** The largest value in `since`. */
  readonly lastSince: number;
}

const mark = 126;
const base = 63;
/** How many slots the short form's first character can encode; the next character is white space to SQLite. */
const markedSlots = 8;

/** A decoded clock: the causal length, and the log rows of the change without cells and of each column (0: none). */
export interface PlainClock {
  causalLength: number;
  sentinel: number;
  /** Indexed by slot, the order in which columns were added. May be shorter than the number of columns. */
  readonly ids: number[];
}

const codes: number[] = [];

function putVarint(value: number): void {
  let rest = value;
  while (rest >= base) {
    codes.push(1 + base + (rest % base));
    rest = Math.floor(rest / base);
  }
  codes.push(1 + rest);
}

/** The short form: log row `id` wrote all columns of a never-deleted row, then `by` updated the column in `slot`. */
function replacedText(slot: number, id: number, by: number): string {
  emptyList(codes);
  codes.push(slot + 1);
  putVarint(id);
  putVarint(by);
  return String.fromCharCode.apply(null, codes);
}

/** The only slot of `ids` not written by `id`; −1 if there are several, or it is too high for the short form. */
function onlyOtherSlot(ids: readonly number[], id: number): number {
  let found = -1;
  for (let slot = 0; slot < ids.length; slot++) {
    if (ids[slot] === id) continue;
    if (found >= 0) return -1;
    found = slot;
  }
  return found < markedSlots ? found : -1;
}

/** Encodes the columns as runs of (length, log row). For a deleted row, only the log row that deleted it. */
export function clockText(
  shape: ColumnShape,
  causalLength: number,
  sentinel: number,
  ids: readonly number[],
): string {
  if (causalLength === 1 && sentinel === 0 && ids.length > 1) {
    const whole = ids[0] === ids[1] ? ids[0] : (ids[2] ?? ids[0]);
    const id = whole as number;
    // The short form implies that `id` wrote all columns that existed then, so those must be all current ones.
    const slot =
      shape.lastSince < id && ids.length === shape.slots.length ? onlyOtherSlot(ids, id) : -1;
    const by = slot < 0 ? 0 : (ids[slot] as number);
    if (by !== 0) return replacedText(slot, id, by);
  }
  emptyList(codes);
  codes.push(mark);
  putVarint(causalLength);
  putVarint(sentinel);
  for (let from = 0; from < ids.length; ) {
    const id = ids[from] as number;
    let to = from + 1;
    while (to < ids.length && ids[to] === id) to++;
    putVarint(to - from);
    putVarint(id);
    from = to;
  }
  return String.fromCharCode.apply(null, codes);
}

let text = "";
let at = 0;

function readVarint(): number {
  let value = 0;
  for (let scale = 1; at < text.length; scale *= base) {
    const code = text.charCodeAt(at++) - 1;
    if (code < base) return value + code * scale;
    value += (code - base) * scale;
  }
  throw new InconsistencyError("a row's clock is truncated");
}

const read: PlainClock = { causalLength: 0, sentinel: 0, ids: [] };

/** Decodes what `clockText` wrote. The result is valid until the next call. @throws InconsistencyError */
export function readClockText(shape: ColumnShape, clock: string): PlainClock {
  text = clock;
  at = 1;
  const slot = clock.charCodeAt(0) - 1;
  if (slot < markedSlots) return readReplaced(shape, slot);
  read.causalLength = readVarint();
  read.sentinel = readVarint();
  emptyList(read.ids);
  while (at < text.length) {
    const length = readVarint();
    const id = readVarint();
    for (let k = 0; k < length; k++) read.ids.push(id);
  }
  return read;
}

function readReplaced({ slots, since }: ColumnShape, slot: number): PlainClock {
  read.causalLength = 1;
  read.sentinel = 0;
  const { ids } = read;
  emptyList(ids);
  const id = readVarint();
  for (let i = 0; i < slots.length; i++) ids.push(0);
  for (let i = 0; i < slots.length; i++) {
    if ((since[i] as number) < id) ids[slots[i] as number] = id;
  }
  ids[slot] = readVarint();
  return read;
}

export function causalLengthOfText(clock: string): number {
  if (clock.charCodeAt(0) <= markedSlots) return 1;
  text = clock;
  at = 1;
  return readVarint();
}

/** The log row that deleted the row; 0 if the row is live. */
function sentinelOfDead(clock: string): number {
  return causalLengthOfText(clock) % 2 === 0 ? readVarint() : 0;
}
