/** Encodes the records of one file (segment) of the history of writes (`format.ts`). `segment-reader.ts` is its counterpart. */
import { crc32 } from "node:zlib";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { type ColumnSchema, idOf } from "../../../../core/crdt/schema.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { frameHeadBytes, recordKinds } from "./format.ts";
import type { HistoryGap, RecordedActor, RowCounts, WriteSource } from "./records.ts";
import { cut, maxSqlLength, writeParameters } from "./row-codec.ts";

/** The most statements recorded for a transaction. Consecutive repeats of one statement count once. */
const maxStatements = 100;

/** A transaction that is about to commit. */
export interface PendingTransaction {
  readonly actor: RecordedActor;
  readonly version: number;
  readonly ms: number;
  readonly hlc: Hlc;
  readonly source: WriteSource;
  readonly tables: readonly PendingTable[];
}

export interface PendingTable extends RowCounts {
  readonly plan: TablePlan;
  /** Its encoded rows, a frame each. */
  readonly pieces: Uint8Array[];
}

export class SegmentEncoder {
  /** The frames that are not written yet. */
  readonly out = new Writer(4096);
  readonly #texts = new Map<string, number>();
  readonly #tables = new Map<TablePlan, number>();
  readonly #actors = new Map<ActorId, number>();

  /** Encodes a transaction except for its rows, which must follow. */
  transaction({ actor, version, ms, hlc, source, tables }: PendingTransaction): void {
    const w = this.out;
    // Definitions come before the frame that uses them.
    const by = this.#actor(actor);
    const token = source.token === null ? 0 : this.#text(source.token) + 1;
    const runs = this.#runsOf(source.statements);
    for (const { plan } of tables) this.#table(plan);
    const start = this.#begin(recordKinds.transaction);
    w.varint(by);
    w.varint(version);
    w.varint(ms);
    w.varint(hlc.ms);
    w.varint(hlc.counter);
    w.varint(token);
    w.string(source.reverts ?? "");
    w.varint(tables.length);
    for (const { plan, inserted, updated, deleted, isRecorded, pieces } of tables) {
      w.varint(this.#table(plan));
      w.varint(inserted);
      w.varint(updated);
      w.varint(deleted);
      w.u8(Number(isRecorded));
      w.varint(pieces.length);
    }
    for (const { text, times, parameters } of runs) {
      w.varint(text);
      w.varint(times);
      writeParameters(w, parameters);
    }
    this.#end(start);
  }

  rows(piece: Uint8Array): void {
    const start = this.#begin(recordKinds.rows);
    this.out.raw(piece);
    this.#end(start);
  }

  head(actor: ActorId, version: number): void {
    const start = this.#begin(recordKinds.head);
    this.out.id(actor);
    this.out.varint(version);
    this.#end(start);
  }

  gap({ fromMs, toMs }: HistoryGap): void {
    const start = this.#begin(recordKinds.gap);
    this.out.varint(fromMs);
    this.out.varint(toMs);
    this.#end(start);
  }

  #runsOf(given: WriteSource["statements"]) {
    const statements = given.map((one) => one.asSent ?? one);
    const runs = [];
    for (let i = 0; i < statements.length; ) {
      const first = i;
      const { sql, parameters } = statements[first] as (typeof statements)[number];
      if (runs.length === maxStatements) {
        runs.push({ text: this.#text("…"), times: statements.length - first, parameters: [] });
        break;
      }
      while (statements[i]?.sql === sql) i++;
      runs.push({ text: this.#text(cut(sql, maxSqlLength)), times: i - first, parameters });
    }
    return runs;
  }

  #text(text: string): number {
    const known = this.#texts.get(text);
    if (known !== undefined) return known;
    const start = this.#begin(recordKinds.text);
    this.out.string(text);
    this.#end(start);
    return numbered(this.#texts, text);
  }

  #actor({ actor, node, region }: RecordedActor): number {
    const known = this.#actors.get(actor);
    if (known !== undefined) return known;
    const start = this.#begin(recordKinds.actor);
    this.out.id(actor);
    this.out.string(node);
    if (region !== null) this.out.string(region);
    this.#end(start);
    return numbered(this.#actors, actor);
  }

  #table(plan: TablePlan): number {
    const known = this.#tables.get(plan);
    if (known !== undefined) return known;
    const start = this.#begin(recordKinds.table);
    this.out.string(plan.id);
    this.out.string(plan.schema.name);
    this.#columns(plan.rules.keyColumns);
    this.#columns(plan.rules.dataColumns);
    this.#end(start);
    return numbered(this.#tables, plan);
  }

  #columns(columns: readonly ColumnSchema[]): void {
    this.out.varint(columns.length);
    for (const column of columns) {
      this.out.string(idOf(column));
      this.out.string(column.name);
      this.out.string(column.affinity);
    }
  }

  #begin(kind: number): number {
    const start = this.out.length;
    this.out.u32(0);
    this.out.u32(0);
    this.out.u8(kind);
    return start;
  }

  /** Fills in the frame's length and checksum. */
  #end(start: number): void {
    const bytes = this.out.view();
    const record = bytes.subarray(start + frameHeadBytes);
    putU32(bytes, start, record.length);
    putU32(bytes, start + 4, crc32(record));
  }
}

function numbered<K>(numbers: Map<K, number>, key: K): number {
  numbers.set(key, numbers.size);
  return numbers.size - 1;
}

function putU32(bytes: Uint8Array, at: number, n: number): void {
  for (let i = 0; i < 4; i++) bytes[at + i] = n >>> (24 - 8 * i);
}
