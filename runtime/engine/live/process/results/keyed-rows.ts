/**
 * A live query's result rows, indexed by their keys in the tables that they come from (the sources, `../keys/sources.ts`), so that
 * a write replaces only the rows that it affects. They are kept in the query's order. Among rows that sort equal, existing rows
 * keep their position and new ones come last.
 */
import { assert } from "../../../../../core/base/assert.ts";
import type { LiveRow } from "../../../../client/wire/live-row.ts";
import { placedChanges } from "../../../../client/wire/list-diff.ts";
import { matchRows, plainChanges, type ResultChange } from "../../../../client/wire/result-list.ts";
import { bytesOfRow } from "../../../../client/wire/row-bytes.ts";
import { mapped, type Steps } from "../../../../client/wire/steps.ts";
import { type IsBefore, SortedRows } from "./sorted-rows.ts";

/** A result row from the latest run. */
export interface FreshRow {
  readonly cells: string;
  /** Its key in each of the query's sources. An extra last entry may distinguish rows that have the same keys. */
  readonly keys: readonly string[];
  /** The sort values, encoded as strings that compare in the same order. */
  readonly sort: readonly string[];
}

/** For each source of the query, the keys that were re-run. */
export type WrittenKeys = readonly ReadonlySet<string>[];

export interface KeyedRowsOptions {
  readonly sources: number;
  /** The direction of each sort value. */
  readonly descending: readonly boolean[];
  /** Whether changes include row positions. */
  readonly ordered: boolean;
  /** The highest row number assigned so far. */
  readonly lastRow: number;
}

type Known = Pick<FreshRow, "keys" | "sort">;
type Indexed = Known & { readonly bytes: number };

export class KeyedRows {
  readonly #options: KeyedRowsOptions;
  #rows = new SortedRows();
  #lastRow: number;
  readonly #known = new Map<number, Indexed>();
  #bytes = 0;
  /** For each source, the rows by key. Most keys have one row, and a set for it would take more memory than the row. */
  readonly #byKey: readonly Map<string, number | Set<number>>[];
  #snapshot: readonly LiveRow[] | null = null;

  constructor(options: KeyedRowsOptions) {
    this.#options = options;
    this.#byKey = Array.from({ length: options.sources }, () => new Map());
    this.#lastRow = options.lastRow;
  }

  get size(): number {
    return this.#known.size;
  }

  /** An immutable snapshot. Do not ask for it while one of the generators below is unfinished. */
  get rows(): readonly LiveRow[] {
    this.#snapshot ??= this.#rows.all();
    return this.#snapshot;
  }

  get lastRow(): number {
    return this.#lastRow;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether any result row comes from one of the written rows. */
  hasAny(written: WrittenKeys): boolean {
    return written.some((keys, table) => {
      for (const key of keys) if (this.#byKey[table]?.has(key) === true) return true;
      return false;
    });
  }

  /** Only indexes the keys, for a result whose rows are kept elsewhere. @param fresh the same rows, with their keys. */
  *note(rows: readonly LiveRow[], fresh: readonly FreshRow[]): Steps {
    yield* this.clear();
    yield* mapped(rows, (row, i) => this.#remember(row.row, fresh[i] as FreshRow));
  }

  /** Loads the first result. @param before the rows sent so far, without keys. @returns the changes that turn them into `fresh`. */
  *begin(before: readonly LiveRow[], fresh: readonly FreshRow[]): Steps<readonly ResultChange[]> {
    const match = yield* matchRows(
      before,
      fresh.map(({ cells }) => cells),
      null,
    );
    const all = yield* mapped(fresh, (one, i) => {
      const from = match === null ? i : (match[i] as number);
      const was = before[from];
      const row = was?.row ?? ++this.#lastRow;
      return { from, one, row: was?.cells === one.cells ? was : { row, cells: one.cells } };
    });
    // SQLite has already sorted the rows except for ties, so this sort takes about one pass.
    all.sort((a, b) => this.#compare(a.one, a.row.row, b.one, b.row.row));
    const from = new Int32Array(all.length);
    const rows = yield* mapped(all, ({ from: was, one, row }, i) => {
      from[i] = was;
      this.#remember(row.row, one);
      return row;
    });
    this.#rows = new SortedRows(rows);
    this.#snapshot = null;
    return yield* (this.#options.ordered ? placedChanges : plainChanges)(before, this.rows, from);
  }

  *clear(): Steps {
    this.#rows = new SortedRows();
    this.#snapshot = null;
    for (const row of this.#known.keys()) {
      this.#discard(row);
      yield;
    }
  }

  /** @param fresh the whole current result. */
  replaceAll(fresh: readonly FreshRow[]): Steps<readonly ResultChange[]> {
    return this.#replace(this.rows, fresh);
  }

  /** Replaces the rows of the keys that were re-run, and returns the changes. @param fresh all current rows for those keys. */
  *replace(written: WrittenKeys, fresh: readonly FreshRow[]): Steps<readonly ResultChange[]> {
    const before = new Map<number, LiveRow>();
    for (const [table, keys] of written.entries()) {
      for (const key of keys) {
        const rows = this.#byKey[table]?.get(key) ?? [];
        for (const row of typeof rows === "number" ? [rows] : rows) {
          before.set(row, this.#rows.get(this.#isBefore(row)));
          yield;
        }
      }
    }
    return yield* this.#replace([...before.values()], fresh);
  }

  *#replace(
    before: readonly LiveRow[],
    fresh: readonly FreshRow[],
  ): Steps<readonly ResultChange[]> {
    const { ordered } = this.#options;
    const known = yield* mapped(before, ({ row }) => this.#known.get(row) as Known);
    const identity = ({ keys }: Known): string => keys.join("\0,");
    // Rows with equal cells are distinguished by their keys.
    const mark = (cells: string, one: Known): string =>
      [cells, identity(one), ...one.sort].join("\n");
    const from = yield* matchRows(
      yield* mapped(before, ({ row, cells }, i) => ({
        row,
        cells: mark(cells, known[i] as Known),
      })),
      yield* mapped(fresh, (one) => mark(one.cells, one)),
      { before: yield* mapped(known, identity), now: yield* mapped(fresh, identity) },
    );
    if (from === null) return [];
    this.#snapshot = null;
    const stays = new Uint8Array(before.length);
    for (const place of from) if (place >= 0) stays[place] = 1;
    const changes: ResultChange[] = [];
    const record = (type: ResultChange["type"], row: LiveRow, place: number): void => {
      changes.push({ type, ...row, place: ordered ? place : null });
    };
    yield* mapped(before, (gone, i) => {
      if (stays[i] === 1) return;
      const place = this.#rows.remove(this.#isBefore(gone.row));
      this.#discard(gone.row);
      record("delete", gone, place);
    });
    yield* mapped(fresh, (one, i) => {
      const was = before[from[i] as number];
      if (was === undefined) {
        const row = { row: ++this.#lastRow, cells: one.cells };
        record("insert", row, this.#insert(row, one));
        return;
      }
      const { sort } = this.#known.get(was.row) as Known;
      const isSame = was.cells === one.cells;
      const keepsPlace = sort.every((value, n) => value === one.sort[n]);
      if (isSame && keepsPlace) return;
      const row = isSame ? was : { row: was.row, cells: one.cells };
      if (keepsPlace) {
        this.#remember(row.row, one);
        record("update", row, this.#rows.set(this.#isBefore(row.row), row));
        return;
      }
      const old = this.#rows.remove(this.#isBefore(was.row));
      const place = this.#insert(row, one);
      if (!isSame || (ordered && place !== old)) record("update", row, place);
    });
    assert(this.#rows.size === this.#known.size, "every result row is indexed once");
    return changes;
  }

  /** Inserts the row in sort order. @returns its position. */
  #insert(row: LiveRow, one: FreshRow): number {
    this.#remember(row.row, one);
    return this.#rows.insert(this.#isBefore(row.row), row);
  }

  /** Finds the position that a row has, or should be inserted at. */
  #isBefore(row: number): IsBefore {
    const one = this.#known.get(row) as Known;
    return ({ row: other }) => this.#compare(this.#known.get(other) as Known, other, one, row) < 0;
  }

  #compare(a: Known, rowOfA: number, b: Known, rowOfB: number): number {
    const { descending } = this.#options;
    for (let i = 0; i < descending.length; i++) {
      const [one, other] = [a.sort[i] as string, b.sort[i] as string];
      if (one !== other) return one < other === descending[i] ? 1 : -1;
    }
    return rowOfA - rowOfB;
  }

  #remember(row: number, one: FreshRow): void {
    const before = this.#known.get(row);
    const bytes = bytesOfRow(one);
    this.#bytes += bytes - (before?.bytes ?? 0);
    this.#known.set(row, { keys: one.keys, sort: one.sort, bytes });
    if (before !== undefined) return;
    for (const [source, byKey] of this.#byKey.entries()) {
      const key = one.keys[source] as string;
      const rows = byKey.get(key);
      if (typeof rows === "object") rows.add(row);
      else byKey.set(key, rows === undefined ? row : new Set([rows, row]));
    }
  }

  #discard(row: number): void {
    const { keys, bytes } = this.#known.get(row) as Indexed;
    this.#bytes -= bytes;
    this.#known.delete(row);
    for (const [source, byKey] of this.#byKey.entries()) {
      const key = keys[source] as string;
      const rows = byKey.get(key);
      if (typeof rows === "object" && rows.size > 1) rows.delete(row);
      else byKey.delete(key);
    }
  }
}
