/** Tells whether tables are small, at a cost that does not grow with a large one. */
import type { Statement } from "../../../store/file/db.ts";
import { quoteName } from "../../../store/sql/quoting.ts";
import type { LiveTable } from "./live-schema.ts";
import { columnBytes } from "./value-sizes.ts";

/** No query is quick on more rows, so they are not counted. */
const largeRows = 100_000;
/** A table is measured again after this long, or when the database has grown by so many pages. */
const measuredMs = 10_000;
const grownPages = 500;

interface Measure {
  readonly untilMs: number;
  readonly pages: number;
  /** Of all its values; Infinity for a large table. */
  readonly bytes: number;
}

export class TableSizes {
  readonly #db: { prepare(sql: string): Statement };
  /** Sizes in the current snapshot. */
  readonly #sizes = new Map<string, number>();
  readonly #measures = new Map<string, Measure>();

  constructor(db: { prepare(sql: string): Statement }) {
    this.#db = db;
  }

  /** Call when a snapshot ends. */
  forget(): void {
    if (this.#sizes.size > 0) this.#sizes.clear();
  }

  /** Its rows, with wide ones counted several times. Infinity for a large table. Call within a snapshot. */
  of(table: LiveTable): number {
    let size = this.#sizes.get(table.name);
    if (size !== undefined) return size;
    size = this.#bytesOf(table) / columnBytes;
    // This reads only the pages of an index, and is many times faster than measuring.
    if (size < Infinity) size += this.#number(`count(*) FROM ${quoteName(table.name)}`);
    this.#sizes.set(table.name, size);
    return size;
  }

  #bytesOf({ name, columns }: LiveTable): number {
    const known = this.#measures.get(name);
    const nowMs = performance.now();
    const isFresh = known !== undefined && nowMs < known.untilMs;
    if (isFresh && known.bytes === Infinity) return Infinity;
    const pages = this.#pragma("page_count") - this.#pragma("freelist_count");
    if (isFresh && pages - known.pages < grownPages) return known.bytes;
    const from = quoteName(name);
    // SQLite knows the length of a value without reading it.
    const lengths = columns
      .filter(({ isStored }) => isStored)
      .map((column) => `total(octet_length(${quoteName(column.name)}))`);
    const isLarge =
      this.#number(`EXISTS (SELECT 1 FROM ${from} LIMIT 1 OFFSET ${largeRows})`) === 1;
    const bytes = isLarge ? Infinity : this.#number(`${lengths.join(" + ")} FROM ${from}`);
    this.#measures.set(name, { untilMs: nowMs + measuredMs, pages, bytes });
    return bytes;
  }

  /** The comment keeps the statement apart from a client's in the cache, since `pluck` changes it. */
  #number(select: string): number {
    return this.#db.prepare(`SELECT /* size */ ${select}`).pluck().get() as number;
  }

  #pragma(name: string): number {
    return this.#db.prepare(`PRAGMA /* size */ ${name}`).pluck().get() as number;
  }
}
