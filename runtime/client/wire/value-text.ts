/** Values as JSON, exactly: an INTEGER is a bare number, a REAL has a fraction or an exponent, a BLOB is a list of bytes. */
import { isReal, type Value } from "../../../core/crdt/value.ts";

export function valueText(value: Value): string {
  switch (typeof value) {
    case "number":
      // A REAL without a fraction is never a plain number here, so no ".0" is needed.
      return String(value);
    case "string":
      return JSON.stringify(value);
    case "bigint":
      return value.toString();
    default:
      if (value === null) return "null";
      return value instanceof Uint8Array ? blobText(value) : realText(value.real);
  }
}

/** Also writes an infinity: a number too large for a double is read as one, in JSON and in SQL. */
export function exactText(value: Value): string {
  if (!isReal(value) || Number.isFinite(value.real)) return valueText(value);
  return value.real > 0 ? "1e999" : "-1e999";
}

const [comma, zero] = [0x2c, 0x30];

/** Writes the digits into a buffer, because `join` takes ten times as long and blocks the event loop meanwhile. */
function blobText(blob: Uint8Array): string {
  // The client sends blobs from browsers too.
  if (typeof Buffer === "undefined") return `[${blob.join(",")}]`;
  const text = Buffer.allocUnsafe(4 * blob.length);
  let at = 0;
  for (let i = 0; i < blob.length; i++) {
    const byte = blob[i] as number;
    if (i > 0) text[at++] = comma;
    if (byte >= 100) text[at++] = zero + Math.trunc(byte / 100);
    if (byte >= 10) text[at++] = zero + (Math.trunc(byte / 10) % 10);
    text[at++] = zero + (byte % 10);
  }
  return `[${text.toString("latin1", 0, at)}]`;
}

/** A double as a JSON number that reads as REAL. JSON has no infinity: it is written as null. */
export function realText(real: number): string {
  if (!Number.isFinite(real)) return "null";
  const text = String(real);
  return Number.isInteger(real) && !text.includes("e") ? `${text}.0` : text;
}

/** One line of an answer; `id` counts from 1. */
export function rowLine(id: number, row: readonly Value[], infinity = false): string {
  return `{"row":[${id},${infinity ? exactRowText(row) : rowText(row)}]}\n`;
}

export function exactRowText(row: readonly Value[]): string {
  return row.some(isReal) ? `[${row.map(exactText).join(",")}]` : rowText(row);
}

/** Whether `JSON.stringify` writes the value as `valueText` does, and `JSON.parse` gives it back. */
export function isJsonValue(value: Value): boolean {
  return typeof value === "string" || typeof value === "number" || value === null;
}

export function rowText(row: readonly Value[]): string {
  // One call takes half the time of one for each value.
  if (row.every(isJsonValue)) return JSON.stringify(row);
  let text = "[";
  for (let i = 0; i < row.length; i++) {
    if (i > 0) text += ",";
    text += valueText(row[i] as Value);
  }
  return `${text}]`;
}

/** Whether this decimal number survives storage as a REAL. Any 15 digits do, and so do more if they were printed from a double. */
export function isExact(digits: string): boolean {
  if ((digits.length < 16 && !/e/i.test(digits)) || /^-?1e999$/.test(digits)) return true;
  const [real, wanted] = [Number(digits), significant(digits)];
  if (significant(String(real)) === wanted) return true;
  return wanted.length <= 100 && significant(real.toPrecision(wanted.length)) === wanted;
}

export function significant(digits: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(digits.replace(/e.*|\D/gi, ""))?.[0] ?? "";
}
