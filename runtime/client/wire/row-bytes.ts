/** Estimates the memory of result rows. The constants are V8's overhead for their objects and index entries. */

/** A row's text, with the key and sort values that a keyed query stores beside it. */
interface Weighed {
  readonly cells: string;
  readonly keys?: readonly string[];
  readonly sort?: readonly string[];
}

const rowBytes = 100;
const keyBytes = 250;
const sortBytes = 40;

export function bytesOfRow({ cells, keys, sort }: Weighed): number {
  let bytes = rowBytes + cells.length;
  if (keys !== undefined) for (const key of keys) bytes += keyBytes + key.length;
  if (sort !== undefined) for (const value of sort) bytes += sortBytes + value.length;
  return bytes;
}

export function bytesOfRows(rows: readonly Weighed[]): number {
  let bytes = 0;
  for (const row of rows) bytes += bytesOfRow(row);
  return bytes;
}
