/**
 * Encodes the redo record, which holds a transaction's changes to metadata: row clocks, table digests, reference counts of older
 * versions, and the node's clock. The record is written once, with the version in `patina_log`, and flushed into the proper tables
 * many transactions at a time; otherwise every small transaction would rewrite their pages. After a crash it is replayed from the
 * log.
 */
import { type ClockEntry } from "../clocks/clock-index.ts";
import type { ClockState } from "../../../../core/clock/hybrid-clock.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { readValue, writeValue } from "../../../../core/wire/values.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { ClockCell } from "../clocks/clock-cell.ts";
import type { ClockRange } from "../clocks/clock-ranges.ts";
import type { RefChanges } from "../log/log-origin.ts";
import type { TablePlan } from "../tables/table-plan.ts";

export interface TableRedo {
  /** The table's number in `patina_object`. */
  readonly n: number;
  /** `a` and `b` are the two halves of the table's digest after the transaction. */
  readonly a: number;
  readonly b: number;
  readonly rows: number;
  readonly dead: number;
  readonly clocks: readonly ClockEntry[];
  /** Clocks of consecutive new rows. */
  readonly spans: readonly ClockRange[];
}

export interface RedoRecord {
  readonly clock: ClockState;
  /** Whether a far-future timestamp has been received, in this transaction or earlier. */
  readonly farSeen: boolean;
  readonly tables: readonly TableRedo[];
  /** Reference count changes of older versions; excludes the transaction's own. */
  readonly live: RefChanges;
}

/** The clocks that a transaction changed, by table. */
export interface ChangedClocks {
  changedOf(plan: TablePlan): readonly ClockEntry[];
  spansOf(plan: TablePlan): readonly ClockRange[];
}

/** A flag added to the key column count: each clock is followed by its rowids. */
const withRowids = 1024;
/** A flag added to the key column count: spans follow the clocks. */
const withRanges = 2048;

const writer = new Writer(1024);

/**
 * @param plans the tables that the transaction may have changed.
 * @param changed the clocks that it changed.
 * @returns bytes that are valid until the next call.
 */
export function encodeRedoRecord(
  clock: ClockState,
  farSeen: boolean,
  plans: readonly TablePlan[],
  changed: ChangedClocks,
  live: RefChanges,
): Uint8Array {
  writer.reset();
  writer.varint(clock.ms);
  writer.varint(clock.counter);
  writer.varint(clock.farMs);
  writer.varint(clock.farCounter);
  writer.u8(farSeen ? 1 : 0);
  let tables = 0;
  for (const plan of plans) if (isTouched(plan, changed.changedOf(plan))) tables++;
  writer.varint(tables);
  for (const plan of plans) {
    const clocks = changed.changedOf(plan);
    if (isTouched(plan, clocks)) writeTable(plan, clocks, changed.spansOf(plan));
  }
  writer.varint(live.length / 2);
  for (let i = 0; i < live.length; i += 2) {
    writer.varint(live[i] as number);
    writeValue(writer, live[i + 1] as number);
  }
  return writer.view();
}

/** Spans need no check of their own: they mean new rows, which change the digest. */
function isTouched(plan: TablePlan, clocks: readonly ClockEntry[]): boolean {
  return clocks.length > 0 || plan.digestChanged();
}

function writeTable(
  plan: TablePlan,
  clocks: readonly ClockEntry[],
  spans: readonly ClockRange[],
): void {
  const { n, sum, dead, keyNames, rowids } = plan;
  writer.varint(n);
  writer.u32(sum.a >>> 0);
  writer.u32(sum.b >>> 0);
  writer.varint(sum.rows);
  writer.varint(dead);
  const hasSpans = spans.length > 0;
  writer.varint(keyNames.length + (rowids === null ? 0 : withRowids) + (hasSpans ? withRanges : 0));
  writer.varint(clocks.length);
  for (const { key, cell, rowid, discards } of clocks) {
    for (let i = 0; i < key.length; i++) writeValue(writer, key[i] as Value);
    writeValue(writer, cell);
    if (rowids === null) continue;
    writer.varint(rowid);
    writer.varint(discards);
  }
  if (!hasSpans) return;
  writer.varint(spans.length);
  for (const { first, last, cell, step } of spans) {
    writeValue(writer, first);
    writer.varint(last - first);
    writeValue(writer, cell);
    writeValue(writer, step);
  }
}

export function decodeRedoRecord(bytes: Uint8Array): RedoRecord {
  const r = new Reader(bytes);
  const clock = {
    ms: r.varint(),
    counter: r.varint(),
    farMs: r.varint(),
    farCounter: r.varint(),
  };
  const farSeen = r.u8() === 1;
  const tables: TableRedo[] = [];
  for (let count = r.varint(); count > 0; count--) tables.push(readTable(r));
  const live: number[] = [];
  for (let count = r.varint(); count > 0; count--) live.push(r.varint(), readValue(r) as number);
  // In records of releases up to 0.6.0, fingerprints of rows may follow.
  return { clock, farSeen, tables, live };
}

function readTable(r: Reader): TableRedo {
  const n = r.varint();
  const a = r.u32() | 0;
  const b = r.u32() | 0;
  const rows = r.varint();
  const dead = r.varint();
  const told = r.varint();
  const hasRowids = (told & withRowids) !== 0;
  const keyColumns = told % withRowids;
  const clocks: ClockEntry[] = [];
  for (let count = r.varint(); count > 0; count--) {
    const key: Value[] = [];
    for (let i = 0; i < keyColumns; i++) key.push(readValue(r));
    const cell = readValue(r) as ClockCell;
    const rowid = hasRowids ? r.varint() : 0;
    clocks.push({ key, cell, rowid, discards: hasRowids ? r.varint() : 0 });
  }
  const spans = (told & withRanges) === 0 ? [] : readRanges(r);
  return { n, a, b, rows, dead, clocks, spans };
}

function readRanges(r: Reader): ClockRange[] {
  const spans: ClockRange[] = [];
  for (let count = r.varint(); count > 0; count--) {
    const first = readValue(r) as number;
    const last = first + r.varint();
    spans.push({ first, last, cell: readValue(r) as number, step: readValue(r) as number });
  }
  return spans;
}
