/**
 * Assigns Consul's `CreateIndex` and `ModifyIndex`, on which blocking queries wait, to the catalog's rows. The file does not have
 * them, so they are remembered for the rows that were changed or read last. All other rows share one index, which is at least that
 * of their last change.
 */
import { crc32 } from "node:zlib";
import type { Indexed } from "../records.ts";

/** The cache has a young and an old generation of this many rows each, which take about 8 MB together. */
export const defaultGenerationRows = 25_000;

interface Stamp {
  readonly createIndex: number;
  modifyIndex: number;
  /**
   * The index at which the store last reported a change of the row. A reported row may be unchanged, which shows only when it is
   * read.
   */
  reportedIndex: number;
  /** The checksum of the values that `modifyIndex` belongs to; null if they are not known. */
  checksum: number | null;
}

export class RowIndexes {
  readonly #generationRows: number;
  #young = new Map<string, Stamp>();
  #old = new Map<string, Stamp>();
  /** The index of the rows that are not remembered. */
  #floor: number;

  constructor(index: number, generationRows: number) {
    this.#floor = index;
    this.#generationRows = generationRows;
  }

  /** Records that the store has reported a change of the row. @param index the index at which clients will see the change */
  reported(key: string, index: number, isNew: boolean): void {
    const stamp = (isNew ? undefined : this.#find(key)) ?? {
      createIndex: isNew ? index : this.#floor,
      modifyIndex: index,
      reportedIndex: index,
      checksum: null,
    };
    stamp.reportedIndex = index;
    this.#old.delete(key);
    this.#young.set(key, stamp);
    if (this.#young.size >= this.#generationRows) this.#age();
  }

  /** Records that any row may have changed. */
  reportedAll(index: number): void {
    this.#floor = index;
  }

  /** Whether the row is known to be as it was last read. */
  isUnchanged(key: string, row: object): boolean {
    return this.#find(key)?.checksum === checksumOf(row);
  }

  discard(key: string): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }

  /**
   * Adds the indexes to the row itself.
   * @param isReported whether all changes of the state that it was read from have been reported
   */
  stamp<Row extends object>(key: string, row: Row, isReported: boolean): Indexed<Row> {
    const stamp = this.#find(key);
    const floor = this.#floor;
    if (stamp === undefined) {
      const indexes = { createIndex: floor, modifyIndex: floor };
      // A mere read evicts no entry. Eviction raises the shared index, so one large answer would make all other rows look changed.
      if (isReported && this.#old.size < this.#generationRows)
        this.#old.set(key, { ...indexes, reportedIndex: floor, checksum: checksumOf(row) });
      return Object.assign(row, indexes);
    }
    const checksum = checksumOf(row);
    if (checksum !== stamp.checksum) {
      stamp.modifyIndex = Math.max(stamp.modifyIndex, stamp.reportedIndex, floor);
      stamp.checksum = isReported ? checksum : null;
    }
    return Object.assign(row, { createIndex: stamp.createIndex, modifyIndex: stamp.modifyIndex });
  }

  #find(key: string): Stamp | undefined {
    return this.#young.get(key) ?? this.#old.get(key);
  }

  #age(): void {
    for (const { modifyIndex, reportedIndex } of this.#old.values())
      this.#floor = Math.max(this.#floor, modifyIndex, reportedIndex);
    this.#old = this.#young;
    this.#young = new Map();
  }
}

/** No answer shows the registration, so registering the same again wakes no client. */
function checksumOf(row: object): number {
  if ("flags" in row && "value" in row) return crc32(row.value as Buffer, crc32(String(row.flags)));
  // A row from a note (a change announced but not yet stored) has the same columns as the file's row, in another order.
  const columns = Object.keys(row).filter((column) => column !== "registration");
  return crc32(JSON.stringify(columns.sort().map((column) => Reflect.get(row, column))));
}
