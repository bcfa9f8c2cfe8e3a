/**
 * Encodes the batches of rows that a reader process sends, and keeps a digest of those sent so far. A reader that takes over from
 * a dead one runs the query again, and may continue only if it gets the same rows.
 */
import { hash } from "node:crypto";
import { serialize } from "node:v8";
import { isReal, type Value } from "../../../core/crdt/value.ts";
import { Reader } from "../../../core/wire/reader.ts";
import { readValue, writeValue } from "../../../core/wire/values.ts";
import { Writer } from "../../../core/wire/writer.ts";
import { isJsonValue, rowLine } from "../../client/wire/value-text.ts";
import type { LineForm, RowLines } from "../service/node-service.ts";
import { sizeOfRow } from "../service/query-rules.ts";
import type { Row } from "./messages.ts";

export interface SentRows {
  readonly batches: number;
  /** A hash of the column names and all rows of these batches. */
  readonly digest: string;
}

export function nothingSent(columns: readonly string[]): SentRows {
  return { batches: 0, digest: JSON.stringify(columns) };
}

/** Rows of one width, with their values in the binary encoding that is used between nodes. */
interface WrittenRows {
  readonly width: number;
  readonly values: Uint8Array;
}

/** A batch as it travels. JSON is the fastest, but lacks blobs, infinities and the largest integers. */
export type PackedRows = string | WrittenRows | RowLines | readonly Row[];

/** A batch with a longer row is not encoded: that would gain nothing, and as text the row could take six times its memory. */
const longBytes = 65_536;
/** A client that stops reading holds two batches, which must fit into the memory that is counted for its answer. */
const maxLinesBytes = 384 * 1024;

export function packed(rows: readonly Row[]): PackedRows {
  if (rows.some((row) => sizeOfRow(row) > longBytes)) return rows;
  if (rows.every((row) => row.every(suitsJson))) return JSON.stringify(rows);
  const writer = new Writer(longBytes);
  for (const row of rows) for (const value of row) writeValue(writer, value);
  return { width: (rows[0] as Row).length, values: writer.view() };
}

/**
 * Like `packed`, for a caller that wants the lines of an HTTP answer.
 * @param before how many rows of the result come before these
 */
export function packedAsLines(rows: readonly Row[], before: number, form: LineForm): PackedRows {
  const longest = Math.min(longBytes, form.maxRowBytes);
  let text = "";
  for (let i = 0; i < rows.length; i++) {
    const row = rows[i] as Row;
    if (sizeOfRow(row) > longest) return rows;
    text += rowLine(before + i + 1, row, form.infinity);
  }
  const lines = Buffer.from(text);
  return lines.length > maxLinesBytes ? rows : { length: rows.length, lines };
}

function suitsJson(value: Row[0]): boolean {
  return isJsonValue(value) || (isReal(value) && Number.isFinite(value.real));
}

export function unpacked(batch: PackedRows): readonly Row[] | RowLines {
  if (typeof batch === "string") return JSON.parse(batch) as Row[];
  if (!("width" in batch)) return batch;
  const rows: Row[] = [];
  for (const reader = new Reader(batch.values); reader.remaining > 0; ) {
    const row: Value[] = [];
    for (let i = 0; i < batch.width; i++) row.push(readValue(reader));
    rows.push(row);
  }
  return rows;
}

export function withSent({ batches, digest }: SentRows, batch: PackedRows): SentRows {
  return { batches: batches + 1, digest: hash("sha1", digest + hash("sha1", bytesOf(batch))) };
}

function bytesOf(batch: PackedRows): string | Uint8Array {
  if (typeof batch === "string") return batch;
  if ("width" in batch) return batch.values;
  return "lines" in batch ? batch.lines : serialize(batch);
}
