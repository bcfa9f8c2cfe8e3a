/** A live query's rows as a sorted list in chunks, so that inserting or removing a row does not move all later rows. */
import { assert } from "../../../../../core/base/assert.ts";
import { countBefore } from "../../../../../core/base/bisect.ts";
import type { LiveRow } from "../../../../client/wire/live-row.ts";

/** Whether a row sorts before the one that is looked for. */
export type IsBefore = (row: LiveRow) => boolean;

export class SortedRows {
  readonly #maxChunk: number;
  /** No chunk is empty. */
  readonly #chunks: LiveRow[][] = [];
  size: number;

  /** @param rows in order. @param maxChunk a longer chunk is split. */
  constructor(rows: readonly LiveRow[] = [], maxChunk = 1024) {
    this.#maxChunk = maxChunk;
    this.size = rows.length;
    for (let from = 0; from < rows.length; from += maxChunk)
      this.#chunks.push(rows.slice(from, from + maxChunk));
  }

  all(): LiveRow[] {
    return ([] as LiveRow[]).concat(...this.#chunks);
  }

  /** The first row for which `isBefore` is false. There must be one. */
  get(isBefore: IsBefore): LiveRow {
    const [chunk, at] = this.#find(isBefore);
    const row = this.#chunks[chunk]?.[at];
    assert(row !== undefined, "a row that is looked for is in the list");
    return row;
  }

  /** Replaces the row that `get` finds. @returns its position. */
  set(isBefore: IsBefore, row: LiveRow): number {
    const [chunk, at] = this.#find(isBefore);
    (this.#chunks[chunk] as LiveRow[])[at] = row;
    return this.#position(chunk, at);
  }

  /** Removes the row that `get` finds. @returns the position that it had. */
  remove(isBefore: IsBefore): number {
    const [chunk, at] = this.#find(isBefore);
    const rows = this.#chunks[chunk] as LiveRow[];
    rows.splice(at, 1);
    if (rows.length === 0) this.#chunks.splice(chunk, 1);
    this.size--;
    return this.#position(chunk, at);
  }

  /** @returns its position. */
  insert(isBefore: IsBefore, row: LiveRow): number {
    const [chunk, at] = this.#find(isBefore);
    const rows = (this.#chunks[chunk] ??= []);
    rows.splice(at, 0, row);
    if (rows.length > this.#maxChunk)
      this.#chunks.splice(chunk + 1, 0, rows.splice(rows.length >> 1));
    this.size++;
    return this.#position(chunk, at);
  }

  /** Locates the first row for which `isBefore` is false, or the place after the last row if there is none. */
  #find(isBefore: IsBefore): [chunk: number, at: number] {
    const chunks = this.#chunks;
    const earlier = countBefore(chunks, (rows) => isBefore(rows.at(-1) as LiveRow));
    const chunk = Math.max(0, Math.min(earlier, chunks.length - 1));
    return [chunk, countBefore(chunks[chunk] ?? [], isBefore)];
  }

  #position(chunk: number, at: number): number {
    let position = at;
    for (let i = 0; i < chunk; i++) position += (this.#chunks[i] as LiveRow[]).length;
    return position;
  }
}
