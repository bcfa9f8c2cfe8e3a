/**
 * A digest of the rows sent to a client so far. A reader that takes over from a dead one runs the query again, and may
 * continue only if it gets the same rows.
 */
import { hash } from "node:crypto";
import { serialize } from "node:v8";
import type { Row } from "./messages.ts";

export interface SentRows {
  readonly batches: number;
  /** A hash of the column names and all rows of these batches. */
  readonly digest: string;
}

export function nothingSent(columns: readonly string[]): SentRows {
  return { batches: 0, digest: JSON.stringify(columns) };
}

export function withSent({ batches, digest }: SentRows, rows: readonly Row[]): SentRows {
  // JSON takes half the time, so use it if it can distinguish all the values.
  const bytes = rows.every((row) => row.every(isPlain)) ? JSON.stringify(rows) : serialize(rows);
  return { batches: batches + 1, digest: hash("sha1", digest + hash("sha1", bytes)) };
}

function isPlain(value: Row[0]): boolean {
  return typeof value === "string" || typeof value === "number" || value === null;
}
