/**
 * Encodes a row's clock (its merge metadata; see `clock-cell.ts`) as text, if the row has one generation or tombstone and no
 * counters. The text holds the inserting actor if the generation is named, the causal length, the sentinel (the log row of a
 * change without cells, such as a delete; 0 for none), then runs of (length, log row or 0) over the columns in the order they were
 * added. A row of which one column was updated has a shorter form.
 */
import { emptyList } from "../../../../core/base/arrays.ts";
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import { commonOffset } from "../log/generation-names.ts";

/** The log row (the version's id in `patina_log`) that an integer clock names, without its sign and the flag `commonOffset`. */
export function logIdOf(cell: number): number {
  const id = Math.abs(cell);
  return id > commonOffset ? id - commonOffset : id;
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

const commonMark = 126;
const namedMark = 125;
const base = 63;
/** How many slots the short form's first character can encode; the next character is white space to SQLite. */
const markedSlots = 8;

/** A decoded slot: its generation, and the log rows of the change without cells and of each column (0: none). */
export interface PlainClock {
  /** In the short form, the row's integer clock from before the update, which names the generation. Otherwise 0. */
  whole: number;
  /** The inserting actor as a number (`GenerationNames.codeOf`); 0 if the generation is not named after an insert. */
  inserter: number;
  causalLength: number;
  sentinel: number;
  /** Indexed by slot, the order in which columns were added. May be shorter than the number of columns. */
  readonly ids: number[];
}

const codes: number[] = [];

/** Appends a number in base 63, low digits first. The last digit is a character from 1 to 63, and the others are from 64 to 126. */
function putVarint(value: number): void {
  let rest = value;
  while (rest >= base) {
    codes.push(1 + base + (rest % base));
    rest = Math.floor(rest / base);
  }
  codes.push(1 + rest);
}

/** The short form: the row's clock was the number `whole`, then log row `by` updated the column in `slot`. */
function replacedText(slot: number, whole: number, by: number): string {
  emptyList(codes);
  codes.push(slot + 1);
  putVarint(whole);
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

/** The log row that may have written all columns but one. */
export function mainWriterOf(ids: readonly number[]): number {
  return (ids[0] === ids[1] ? ids[0] : (ids[2] ?? ids[0])) ?? 0;
}

/**
 * Encodes the columns as runs of (length, log row). For a deleted row, only the log row that deleted it.
 * @param clock its `whole` is the number that stands for this generation as written by `mainWriterOf`, or 0
 */
export function clockText(shape: ColumnShape, clock: Readonly<PlainClock>): string {
  const { whole, inserter, causalLength, sentinel, ids } = clock;
  if (whole > 0 && sentinel === 0 && ids.length > 1) {
    const id = logIdOf(whole);
    // The short form implies that `id` wrote all columns that existed then, so those must be all current ones.
    const slot =
      shape.lastSince < id && ids.length === shape.slots.length ? onlyOtherSlot(ids, id) : -1;
    const by = slot < 0 ? 0 : (ids[slot] as number);
    if (by !== 0) return replacedText(slot, whole, by);
  }
  emptyList(codes);
  codes.push(inserter === 0 ? commonMark : namedMark);
  if (inserter !== 0) putVarint(inserter);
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

const read: PlainClock = { whole: 0, inserter: 0, causalLength: 0, sentinel: 0, ids: [] };

/** Decodes what `clockText` wrote. The result is valid until the next call. @throws InconsistencyError */
export function readClockText(shape: ColumnShape, clock: string): PlainClock {
  text = clock;
  at = 1;
  const slot = clock.charCodeAt(0) - 1;
  if (slot < markedSlots) return readReplaced(shape, slot);
  read.whole = 0;
  read.inserter = clock.charCodeAt(0) === namedMark ? readVarint() : 0;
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
  read.whole = readVarint();
  read.inserter = 0;
  read.causalLength = 1;
  read.sentinel = 0;
  const { ids } = read;
  emptyList(ids);
  const id = logIdOf(read.whole);
  for (let i = 0; i < slots.length; i++) ids.push(0);
  for (let i = 0; i < slots.length; i++) {
    if ((since[i] as number) < id) ids[slots[i] as number] = id;
  }
  ids[slot] = readVarint();
  return read;
}

/** Whether the clock is that of a live row. Decodes only as far as the causal length. */
export function isAliveText(clock: string): boolean {
  if (clock.charCodeAt(0) <= markedSlots) return true;
  text = clock;
  at = 1;
  if (clock.charCodeAt(0) === namedMark) readVarint();
  return readVarint() % 2 === 1;
}

/** In SQL, the texts that sort before this one are those of the shorter form, and so of live rows. */
export const mayBeDeadSql = `char(${markedSlots + 1})`;

/** The log row that deleted the row; 0 if the row is live. */
export function sentinelOfDead(clock: string): number {
  return isAliveText(clock) ? 0 : readVarint();
}
