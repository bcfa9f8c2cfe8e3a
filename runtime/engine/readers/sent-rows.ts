/**
 * The rows that a reader sends, and a digest of those sent so far. A reader that takes over from a dead one runs the
 * query again, and may continue only if it gets the same rows.
 */
import { hash } from "node:crypto";
import { serialize } from "node:v8";
import { isReal } from "../../../core/crdt/value.ts";
import { isJsonValue } from "../../client/wire/value-text.ts";
import type { Row } from "./messages.ts";

export interface SentRows {
  readonly batches: number;
  /** A hash of the column names and all rows of these batches. */
  readonly digest: string;
}

export function nothingSent(columns: readonly string[]): SentRows {
  return { batches: 0, digest: JSON.stringify(columns) };
}

/** A batch as it travels. JSON takes half the time of V8's format, so it is used if it can distinguish all the values. */
export type PackedRows = string | readonly Row[];

export function packed(rows: readonly Row[]): PackedRows {
  return rows.every((row) => row.every(suitsJson)) ? JSON.stringify(rows) : rows;
}

/** A long text gains nothing, and its escapes could take six times its memory. */
function suitsJson(value: Row[0]): boolean {
  if (typeof value === "string") return value.length < 65_536;
  return isJsonValue(value) || (isReal(value) && Number.isFinite(value.real));
}

export function unpacked(rows: PackedRows): readonly Row[] {
  return typeof rows === "string" ? (JSON.parse(rows) as Row[]) : rows;
}

export function withSent({ batches, digest }: SentRows, rows: PackedRows): SentRows {
  const bytes = typeof rows === "string" ? rows : serialize(rows);
  return { batches: batches + 1, digest: hash("sha1", digest + hash("sha1", bytes)) };
}
