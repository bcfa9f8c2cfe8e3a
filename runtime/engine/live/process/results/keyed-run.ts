/**
 * Re-runs a live query for only the keys that writes have affected. Many keys take several batches, each in a newer snapshot. That
 * is sound, because a key that is affected meanwhile is queried again: when no key is left, all rows found are valid in the last
 * snapshot. If writes keep it from ending, a full run replaces it (`../scheduling/run-costs.ts`).
 */
import type { Value } from "../../../../../core/crdt/value.ts";
import type { FreshRow } from "./keyed-rows.ts";
import { bytesOfRow } from "../../../../client/wire/row-bytes.ts";

/** By the index of a source, the keys to re-run: as `encodeNullableKey` encodes them, and as values. */
export type WrittenRows = Map<number, Map<string, readonly Value[]>>;

export function countKeys(written: WrittenRows): number {
  let count = 0;
  for (const keys of written.values()) count += keys.size;
  return count;
}

export class KeyedRun {
  readonly #found = new Set<FreshRow>();
  /** For each source, the keys queried so far. */
  readonly asked: readonly Set<string>[];
  /** For each source, the rows found by their keys. A row that was replaced may still be listed. */
  readonly #foundByKey: readonly Map<string, FreshRow[]>[];
  /** The estimated memory of all rows found, those found twice included. */
  bytes = 0;

  constructor(sources: number) {
    this.asked = Array.from({ length: sources }, () => new Set());
    this.#foundByKey = Array.from({ length: sources }, () => new Map());
  }

  /** The result rows that come from the queried keys. */
  get found(): readonly FreshRow[] {
    return [...this.#found];
  }

  /**
   * Queries the keys, and removes them from `written`.
   * @param isEnough asked after each key, with the number of keys or of rows so far, whichever is higher.
   * @param rowsOf the result rows that come from one key of the source with this index.
   */
  advance(
    written: WrittenRows,
    isEnough: (count: number) => boolean,
    rowsOf: (source: number, key: readonly Value[]) => readonly FreshRow[],
  ): void {
    let [keys, rows] = [0, 0];
    for (const [source, left] of written) {
      for (const [text, key] of left) {
        if (keys > 0 && isEnough(Math.max(keys, rows))) return;
        left.delete(text);
        const found = rowsOf(source, key);
        this.#replace(source, text, found);
        keys++;
        rows += found.length;
      }
      written.delete(source);
    }
  }

  #replace(source: number, text: string, rows: readonly FreshRow[]): void {
    // With a collation, the rows may have another text as their key.
    for (const key of new Set([text, ...rows.map(({ keys }) => keys[source] as string)])) {
      this.asked[source]?.add(key);
      for (const row of this.#foundByKey[source]?.get(key) ?? []) this.#found.delete(row);
      this.#foundByKey[source]?.delete(key);
    }
    for (const row of rows) {
      this.#found.add(row);
      this.bytes += bytesOfRow(row);
      for (const [i, byKey] of this.#foundByKey.entries()) {
        const key = row.keys[i] as string;
        const known = byKey.get(key);
        if (known === undefined) byKey.set(key, [row]);
        else known.push(row);
      }
    }
  }
}
