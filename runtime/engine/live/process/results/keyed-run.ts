/**
 * A re-run of a keyed query for the rows that were written. Many keys take several turns, each in a newer snapshot.
 * That is sound, because a row that is written meanwhile is queried again: when no key is left, all rows found
 * are valid in the last snapshot.
 */
import type { Value } from "../../../../../core/crdt/value.ts";
import type { KeyedSource } from "../queries/keyed-query.ts";
import type { FreshRow, WrittenKeys } from "./keyed-rows.ts";
import { bytesOfRow } from "../../../../client/wire/row-bytes.ts";

/** By table, the keys of written rows: as `encodeKeyText` encodes them, and as values. */
export type WrittenRows = Map<string, Map<string, readonly Value[]>>;

export class KeyedRun {
  readonly #sources: readonly KeyedSource[];
  readonly #asked: readonly Set<string>[];
  /**
   * The result rows found, keyed by all their source keys, because each written source row finds the same result row.
   */
  readonly #found = new Map<string, FreshRow>();
  /** The estimated memory of all rows found, those found twice included. */
  bytes = 0;

  constructor(sources: readonly KeyedSource[]) {
    this.#sources = sources;
    this.#asked = sources.map(() => new Set());
  }

  /** The keys queried so far. */
  get asked(): WrittenKeys {
    return this.#asked;
  }

  /** The result rows that come from the queried keys. */
  get found(): readonly FreshRow[] {
    return [...this.#found.values()];
  }

  /**
   * Queries the written rows, and removes them from `written`.
   * @param max stops after this many keys or result rows.
   * @param rowsOf the result rows that come from one row of the source with this index.
   * @returns whether no key is left.
   */
  advance(
    written: WrittenRows,
    max: number,
    rowsOf: (source: number, key: readonly Value[]) => readonly FreshRow[],
  ): boolean {
    const asked = this.#sources.map(() => new Set<string>());
    const found: FreshRow[] = [];
    let keys = 0;
    for (const [i, { table }] of this.#sources.entries()) {
      const left = written.get(table);
      for (const [text, key] of left ?? []) {
        if (Math.max(keys++, found.length) >= max) break;
        left?.delete(text);
        asked[i]?.add(text);
        this.#asked[i]?.add(text);
        for (const row of rowsOf(i, key)) found.push(row);
      }
      if (left?.size === 0) written.delete(table);
    }
    for (const [identity, row] of this.#found) {
      if (row.keys.some((key, i) => asked[i]?.has(key) === true)) this.#found.delete(identity);
    }
    for (const row of found) {
      this.#found.set(JSON.stringify(row.keys), row);
      this.bytes += bytesOfRow(row);
    }
    return written.size === 0;
  }
}
