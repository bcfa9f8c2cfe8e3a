/**
 * Encodes a row's clock (its merge metadata, see `clock-cell.ts`) as a blob, for a row with counters or with several slots. A row
 * has a slot, living or deleted, for each actor that has inserted its key. Versions are named by their log row.
 *
 * A slot begins with its causal length and its sentinel: the log row of a change that wrote no column, such as a delete. A living
 * slot continues with each column's last writer (a log row, or 0), run-length encoded by rank: the order in which the columns were
 * added. Each counter follows as its rank + 1, its base value, and (log row, total) for each actor. A 0 ends the counters. The
 * siblings (concurrent writes) of a cell with a custom policy have the same form, with a NULL base.
 *
 * A row with only the common slot (for inserts that name no actor) is just that slot. Any other row begins with a 0, the number of
 * living slots and that of dead ones. Each slot then comes after its inserter. If several are alive, the table has only what they
 * merge to, so each is followed by the values of its written cells. The slots are then preceded by runs over the columns that say
 * whose writes the row shows, and the main generation comes first, so that an update need not read the others
 * (`main-generation.ts`).
 */
import { assert } from "../../../../core/base/assert.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { readValue, writeValue } from "../../../../core/wire/values.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { PlainClock } from "./clock-text.ts";

/** Columns are given by their rank in the order in which they were added. */
export interface StoredSlot extends PlainClock {
  readonly counters: readonly StoredCounter[];
  /** Null if the table has the values. An empty list is that of a generation from before the table's first data column. */
  readonly values: StoredValues | null;
}

/** A generation's values by column rank; undefined for a column that it never wrote. */
type StoredValues = readonly (Value | undefined)[];

export interface StoredCounter {
  readonly rank: number;
  readonly base: Value;
  readonly tallies: readonly { readonly id: number; readonly total: Value }[];
}

/** A row with several generations, of which only the main one is decoded. */
export interface MainGeneration {
  readonly alive: number;
  readonly dead: number;
  /** By rank, the log row of each cell that the row shows. */
  readonly shown: number[];
  /** The main generation's position among the slots. */
  readonly at: number;
  readonly slot: StoredSlot;
  /** The other slots, encoded. */
  readonly rest: Uint8Array;
}

const writer = new Writer(256);
const listMark = 0;
/** Hosts that insert one key at once mostly write the same values, so a value may refer to that of the slot before. */
const [ownValue, valueAsBefore, valueInTable] = [0, 1, 2];

/**
 * Stands for the table's value, until `takeValues` puts that in its place. It is recognized by object identity. Only a purge
 * writes it, from layout 11 on, and then for a column of all generations.
 */
export const inTable: Value = new Uint8Array(0);

export function isAliveSlot({ causalLength }: PlainClock): boolean {
  return causalLength % 2 === 1;
}

/** How many living and dead slots the row has, without reading them. */
export function countSlots(blob: Uint8Array): { readonly alive: number; readonly dead: number } {
  const r = new Reader(blob);
  const first = r.varint();
  if (first === listMark) return { alive: r.varint(), dead: r.varint() };
  return { alive: first % 2, dead: 1 - (first % 2) };
}

/** Encodes a row's slots. @param main which slot takes updates, and whose writes the row shows; null unless several are alive */
export function clockBlob(
  slots: readonly StoredSlot[],
  main: Pick<MainGeneration, "shown" | "at"> | null,
): Uint8Array {
  const alive = slots.filter(isAliveSlot).length;
  const dead = slots.length - alive;
  writer.reset();
  assert(alive > 1 === (main !== null), "a row with several generations has a main one");
  if (main !== null) {
    const { shown, at } = main;
    writeHead({ alive, dead, shown, at, slot: slots[at] as StoredSlot });
    writeSlots(slots.toSpliced(at, 1), true);
  } else if (slots.length > 1 || slots[0]?.inserter !== 0) {
    for (const number of [listMark, alive, dead]) writer.varint(number);
    writeSlots(slots, false);
  } else writeSlot(slots[0]);
  return writer.finish();
}

/**
 * Shrinks a blob by replacing each value that all generations share with `inTable`, since the table stores that value anyway.
 * @param ranks the columns that show the latest write
 * @returns null if there are none to leave out
 */
export function withoutSharedValues(blob: Uint8Array, ranks: readonly number[]): Uint8Array | null {
  const main = readMainGeneration(blob);
  if (main === null || main.slot.values?.includes(inTable) === true) return null;
  const slots = readClockBlob(blob);
  const generations = slots.filter(isAliveSlot);
  const shared = ranks.filter((rank) => {
    const value = main.slot.values?.[rank];
    return generations.every(({ values }) => {
      const own = values?.[rank];
      return own !== undefined && value !== undefined && valuesEqual(own, value);
    });
  });
  if (shared.length === 0) return null;
  const fewer = slots.map((slot) => {
    const values = slot.values?.map((value, rank) => (shared.includes(rank) ? inTable : value));
    return { ...slot, values: values ?? null };
  });
  return clockBlob(fewer, main);
}

export function blobOfMainGeneration(main: MainGeneration): Uint8Array {
  writer.reset();
  writeHead(main);
  writer.raw(main.rest);
  return writer.finish();
}

function writeHead({ alive, dead, shown, at, slot }: Omit<MainGeneration, "rest">): void {
  for (const number of [listMark, alive, dead, at]) writer.varint(number);
  writeRuns(shown);
  writeSlots([slot], true);
}

function writeSlots(slots: readonly StoredSlot[], hasValues: boolean): void {
  let before: StoredSlot | undefined;
  for (const slot of slots) {
    writer.varint(slot.inserter);
    writeSlot(slot);
    if (!hasValues || !isAliveSlot(slot)) continue;
    writeValues(slot, before);
    before = slot;
  }
}

function writeSlot(slot: StoredSlot): void {
  writer.varint(slot.causalLength);
  writer.varint(slot.sentinel);
  if (!isAliveSlot(slot)) return;
  writeRuns(slot.ids);
  writeCounters(slot.counters);
}

function writeRuns(ids: readonly number[]): void {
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

function writeCounters(counters: readonly StoredCounter[]): void {
  for (const { rank, base, tallies } of counters) {
    writer.varint(rank + 1);
    writeValue(writer, base);
    writer.varint(tallies.length);
    for (const { id, total } of tallies) {
      writer.varint(id);
      writeValue(writer, total);
    }
  }
  writer.varint(0);
}

function writeValues({ ids, values }: StoredSlot, before: StoredSlot | undefined): void {
  for (let rank = 0; rank < ids.length; rank++) {
    if (ids[rank] === 0) continue;
    const [value, earlier] = [values?.[rank] as Value, before?.values?.[rank]];
    if (value === inTable) {
      writer.u8(valueInTable);
      continue;
    }
    const isSame = earlier !== undefined && valuesEqual(value, earlier);
    writer.u8(isSame ? valueAsBefore : ownValue);
    if (!isSame) writeValue(writer, value);
  }
}

const none: never[] = [];

export function readClockBlob(blob: Uint8Array): StoredSlot[] {
  const main = readMainGeneration(blob);
  if (main !== null)
    return readSlots(new Reader(main.rest), main.alive + main.dead - 1, true).toSpliced(
      main.at,
      0,
      main.slot,
    );
  const r = new Reader(blob);
  if (blob[0] !== listMark) return [readSlot(r, 0, null)];
  r.varint();
  return readSlots(r, r.varint() + r.varint(), false);
}

/** Null unless the row has several generations. */
export function readMainGeneration(blob: Uint8Array): MainGeneration | null {
  const r = new Reader(blob);
  const alive = r.varint() === listMark ? r.varint() : 0;
  if (alive < 2) return null;
  const [dead, at, shown] = [r.varint(), r.varint(), readRuns(r)];
  const slot = readSlot(r, r.varint(), none);
  return { alive, dead, shown, at, slot, rest: blob.subarray(blob.length - r.remaining) };
}

function readSlots(r: Reader, count: number, hasValues: boolean): StoredSlot[] {
  const slots: StoredSlot[] = [];
  let before: StoredValues | null = hasValues ? none : null;
  for (let left = count; left > 0; left--) {
    const slot = readSlot(r, r.varint(), before);
    if (isAliveSlot(slot)) before = slot.values;
    slots.push(slot);
  }
  return slots;
}

/** @param before the values of the living slot before; null if the blob has no values */
function readSlot(r: Reader, inserter: number, before: StoredValues | null): StoredSlot {
  const [causalLength, sentinel] = [r.varint(), r.varint()];
  const isAlive = causalLength % 2 === 1;
  const ids = isAlive ? readRuns(r) : none;
  const counters = isAlive && r.remaining > 0 ? readCounters(r) : none;
  const values = before === null ? null : readValues(r, ids, before);
  return { whole: 0, inserter, causalLength, sentinel, ids, counters, values };
}

function readRuns(r: Reader): number[] {
  const ids: number[] = [];
  for (let runs = r.varint(); runs > 0; runs--) {
    const length = r.varint();
    const id = r.varint();
    for (let k = 0; k < length; k++) ids.push(id);
  }
  return ids;
}

function readCounters(r: Reader): StoredCounter[] {
  const counters: StoredCounter[] = [];
  for (let next = r.varint(); next !== 0; next = r.varint()) {
    const base = readValue(r);
    const tallies: StoredCounter["tallies"][number][] = [];
    for (let left = r.varint(); left > 0; left--)
      tallies.push({ id: r.varint(), total: readValue(r) });
    counters.push({ rank: next - 1, base, tallies });
  }
  return counters;
}

function readValues(r: Reader, ids: readonly number[], before: StoredValues): StoredValues {
  return ids.map((id, rank) => {
    if (id === 0) return undefined;
    const form = r.u8();
    if (form === valueInTable) return inTable;
    return form === valueAsBefore ? before[rank] : readValue(r);
  });
}
