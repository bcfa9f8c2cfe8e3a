/**
 * Encodes rows with their merge metadata, for repair by range and for snapshots: causal length, the timestamp of the insert or
 * delete, and each column's value and timestamp. A timestamp (clock and actor) is written once per row and then referred to by
 * number, as most cells of a row share one. A row that records its inserters has one such state (a slot) for each inserter.
 */
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import type { Hlc } from "../clock/hlc.ts";
import type { Value } from "../crdt/value.ts";
import type { RowState } from "../node/store.ts";
import { readHlc, writeHlc } from "./chunk.ts";
import {
  maxColumns,
  maxCounterActors,
  maxKeyBytes,
  maxNameBytes,
  maxPayloadBytes,
  maxValuesPerPayload,
} from "./limits.ts";
import { Reader } from "./reader.ts";
import { readValue, writeValue } from "./values.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";

/** The actor and time of a write. */
export interface Timestamp {
  readonly hlc: Hlc;
  readonly actor: ActorId;
}

export interface CellState {
  readonly column: string;
  /** The value that the cell was last set to; null if it was not set since the insert, and so has its default. */
  readonly base: { readonly value: Value; readonly timestamp: Timestamp } | null;
  /**
   * For a `counter` column: what each actor has added since the insert, sorted by actor. For a custom policy: the concurrent
   * values (siblings).
   */
  readonly totals: readonly CounterTotal[];
}

export interface CounterTotal {
  /** The actor, and the timestamp of its latest addition. */
  readonly timestamp: Timestamp;
  readonly total: Value;
}

export interface RowCells {
  /** The timestamp of the row itself, if no cell carries it: for tombstones and key-only tables. */
  readonly sentinel: Timestamp | null;
  /** Cells that carry a timestamp, in declared column order. */
  readonly cells: readonly CellState[];
}

/** One slot of a row (CR36). */
export interface SlotState extends RowCells {
  /** Absent for the common slot, which holds the inserts whose actor is not recorded. */
  readonly inserter?: ActorId | undefined;
  readonly causalLength: number;
}

const writer = new Writer(16 * 1024);
/** Begins a list of slots. The common slot alone begins with a flag, 0 or 1. */
const slotsMark = 2;

/** Encodes the `cells` field of a `RowState`. @param slots sorted by inserter */
export function encodeSlots(slots: readonly SlotState[]): Uint8Array {
  const [first] = slots;
  assert(first !== undefined, "a row that was never inserted has no state");
  if (slots.length === 1 && first.inserter === undefined) return encodeRowCells(first);
  const timestamps: Timestamp[] = [];
  writer.reset();
  writer.u8(slotsMark);
  writer.varint(slots.length);
  for (const slot of slots) {
    writer.u8(slot.inserter === undefined ? 0 : 1);
    if (slot.inserter !== undefined) writer.id(slot.inserter);
    writer.varint(slot.causalLength);
    writeRowCells(slot, timestamps);
  }
  return writer.finish();
}

/** Like `encodeSlots`, for a row that has only its common slot. */
export function encodeRowCells(row: RowCells): Uint8Array {
  writer.reset();
  writeRowCells(row, []);
  return writer.finish();
}

function writeRowCells(row: RowCells, timestamps: Timestamp[]): void {
  writer.u8(row.sentinel === null ? 0 : 1);
  if (row.sentinel !== null) writeTimestamp(row.sentinel, timestamps);
  writer.varint(row.cells.length);
  for (const cell of row.cells) {
    writer.string(cell.column);
    writer.u8(cell.base === null ? 0 : 1);
    if (cell.base !== null) {
      writeTimestamp(cell.base.timestamp, timestamps);
      writeValue(writer, cell.base.value);
    }
    writer.varint(cell.totals.length);
    for (const { timestamp, total } of cell.totals) {
      writeTimestamp(timestamp, timestamps);
      writeValue(writer, total);
    }
  }
}

/** How many earlier timestamps are searched for a match. A longer search would cost more than it saves. */
const timestampsLookedUp = 16;

/** Writes the distance back to an equal timestamp, or else 0 and the timestamp itself. */
function writeTimestamp(timestamp: Timestamp, timestamps: Timestamp[]): void {
  for (let back = 1; back <= Math.min(timestamps.length, timestampsLookedUp); back++) {
    const known = timestamps[timestamps.length - back] as Timestamp;
    if (
      known.hlc.ms === timestamp.hlc.ms &&
      known.hlc.counter === timestamp.hlc.counter &&
      known.actor === timestamp.actor
    ) {
      writer.varint(back);
      return;
    }
  }
  writer.varint(0);
  writeHlc(writer, timestamp.hlc);
  writer.id(timestamp.actor);
  timestamps.push(timestamp);
}

function readTimestamp(r: Reader, timestamps: Timestamp[]): Timestamp {
  const back = r.varint();
  if (back === 0) {
    const timestamp = { hlc: readHlc(r), actor: r.id() as ActorId };
    timestamps.push(timestamp);
    return timestamp;
  }
  const known = timestamps[timestamps.length - back];
  if (known === undefined) throw new WireError("reference to a timestamp that was not given");
  return known;
}

/** The slots of a row, sorted by inserter. @throws WireError */
export function decodeSlots(state: Pick<RowState, "causalLength" | "cells">): SlotState[] {
  const { causalLength, cells: bytes } = state;
  if (bytes[0] !== slotsMark) return [{ causalLength, ...decodeRowCells(bytes) }];
  const r = new Reader(bytes);
  r.u8();
  const timestamps: Timestamp[] = [];
  const slots: SlotState[] = [];
  // Each slot takes at least four bytes: two flags, a causal length and a number of cells.
  for (let left = r.count(4, maxCounterActors); left > 0; left--) {
    const inserter = readFlag(r) ? (r.id() as ActorId) : undefined;
    const before = slots.at(-1);
    if (before !== undefined && (before.inserter ?? "") >= (inserter ?? ""))
      throw new WireError("slots are not sorted by inserter");
    slots.push({ inserter, causalLength: r.varint(), ...readRowCells(r, timestamps) });
  }
  if (r.remaining > 0) throw new WireError("bytes after the last cell");
  return slots;
}

/** Like `decodeSlots`, for a row that has only its common slot. @throws WireError */
export function decodeRowCells(bytes: Uint8Array): RowCells {
  const r = new Reader(bytes);
  const cells = readRowCells(r, []);
  if (r.remaining > 0) throw new WireError("bytes after the last cell");
  return cells;
}

/** The timestamps that a slot refers to. */
export function timestampsOf({ sentinel, cells }: RowCells): Timestamp[] {
  const timestamps = cells.flatMap(({ base, totals }) =>
    [base, ...totals].map((one) => one?.timestamp),
  );
  return [sentinel, ...timestamps].filter((timestamp) => timestamp != null);
}

function readRowCells(r: Reader, timestamps: Timestamp[]): RowCells {
  const sentinel = readFlag(r) ? readTimestamp(r, timestamps) : null;
  // Each cell takes at least three bytes: a name length, a flag and a number of totals.
  const count = r.count(3, maxColumns);
  const cells: CellState[] = [];
  const names = new Set<string>();
  let budget = maxValuesPerPayload;
  for (let i = 0; i < count; i++) {
    const column = r.string(maxNameBytes);
    if (names.has(column)) throw new WireError("duplicate column in a row");
    names.add(column);
    const base = readFlag(r)
      ? { timestamp: readTimestamp(r, timestamps), value: readValue(r) }
      : null;
    const totals = readTotals(r, timestamps);
    budget -= 1 + totals.length;
    if (budget < 0) throw new WireError("too many values in a row");
    cells.push({ column, base, totals });
  }
  return { sentinel, cells };
}

function readTotals(r: Reader, timestamps: Timestamp[]): CounterTotal[] {
  // Each total takes at least two bytes: a timestamp reference and a tag.
  const count = r.count(2, maxCounterActors);
  const totals: CounterTotal[] = [];
  for (let i = 0; i < count; i++) {
    const timestamp = readTimestamp(r, timestamps);
    const before = totals[i - 1];
    // After a rebuild, one actor may have several siblings in a cell.
    if (before !== undefined && before.timestamp.actor > timestamp.actor) {
      throw new WireError("totals are not sorted by actor");
    }
    totals.push({ timestamp, total: readValue(r) });
  }
  return totals;
}

function readFlag(r: Reader): boolean {
  const flag = r.u8();
  if (flag > 1) throw new WireError("flag is not 0 or 1");
  return flag === 1;
}

export function writeRowState(w: Writer, row: RowState): void {
  assert(row.causalLength >= 1, "a row that was never inserted has no state");
  w.string(row.table);
  w.bytes(row.key);
  w.varint(row.causalLength);
  w.bytes(row.cells);
}

/** `key` and `cells` are views of the bytes read. @throws WireError */
export function readRowState(r: Reader): RowState {
  const table = r.string(maxNameBytes);
  const key = r.bytes(maxKeyBytes);
  const causalLength = r.varint();
  if (causalLength === 0) throw new WireError("causal length 0");
  return { table, key, causalLength, cells: r.bytes(maxPayloadBytes) };
}
