/** The rows of a live query, as a plain list or, if the query is "keyed" (re-run only for the keys that writes affect), by key. */
import { encodeKeyText } from "../../../../../core/crdt/key.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import { encodeNullableKey } from "../../../../base/sqlite/nullable-key.ts";
import type { LiveRow } from "../../../../client/wire/live-row.ts";
import { rowText } from "../../../../client/wire/value-text.ts";
import type { KeyedQuery } from "../keys/keyed-query.ts";
import { type FreshRow, KeyedRows } from "./keyed-rows.ts";
import { ResultList, type ResultChange } from "../../../../client/wire/result-list.ts";
import type { Steps } from "../../../../client/wire/steps.ts";

/** Adopts the rows of a run, and returns the changes. */
export type Replacing = Steps<readonly ResultChange[]>;

export class CurrentRows {
  readonly #ordered: boolean;
  /** Holds the rows if the query is not keyed, or if only SQLite can order them. */
  #list: ResultList;
  /** Holds the rows if `#list` does not. For any keyed query it also tracks which table rows contribute. */
  #byKey: KeyedRows | null = null;
  /** The query for which `#byKey` was built. */
  #keyed: KeyedQuery | null = null;

  /** @param ordered whether changes include positions. @param list the result of the last run. */
  constructor(ordered: boolean, list: ResultList) {
    this.#ordered = ordered;
    this.#list = list;
  }

  /** The rows indexed by key; null until a keyed query has run in full. */
  get byKey(): KeyedRows | null {
    return this.#byKey;
  }

  get #holder(): KeyedRows | ResultList {
    return this.#keyed?.sort == null ? this.#list : (this.#byKey as KeyedRows);
  }

  /** The current rows. The array is never modified: the next run creates a new one. */
  get rows(): readonly LiveRow[] {
    return this.#holder.rows;
  }

  get size(): number {
    return this.#holder.size;
  }

  /** The highest row number assigned so far. */
  get lastRow(): number {
    return this.#holder.lastRow;
  }

  /** The estimated memory of the rows, in bytes. */
  get bytes(): number {
    return this.#byKey?.bytes ?? this.#list.bytes;
  }

  /** Keeps the rows without their keys, which a new schema may change. */
  discardKeys(): void {
    const { rows, lastRow } = this;
    this.#byKey = this.#keyed = null;
    this.#list = new ResultList(rows, lastRow);
  }

  /** @param fresh the whole current result. */
  *replaceAll(keyed: KeyedQuery | null, fresh: readonly FreshRow[]): Replacing {
    if (keyed?.sort == null) {
      const texts = fresh.map(({ cells }) => cells);
      const changes = yield* this.#list.replacing(texts, this.#ordered);
      if (keyed !== null && keyed.keyWidths.length > 0)
        yield* (this.#byKey ?? this.#index(keyed)).note(this.#list.rows, fresh);
      return changes;
    }
    if (this.#byKey !== null) return yield* this.#byKey.replaceAll(fresh);
    const before = this.#list.rows;
    const byKey = this.#index(keyed);
    // Otherwise the list would hold on to these rows after they have left the result.
    this.#list = new ResultList();
    return yield* byKey.begin(before, fresh);
  }

  #index(keyed: KeyedQuery): KeyedRows {
    const { keyWidths, sort } = keyed;
    this.#keyed = keyed;
    this.#byKey = new KeyedRows({
      sources: keyWidths.length,
      descending: (sort ?? []).map(({ isDescending }) => isDescending),
      ordered: this.#ordered,
      lastRow: this.#list.lastRow,
    });
    return this.#byKey;
  }
}

/** Marks a text that may not have been valid UTF-8. SQLite sorts by its bytes, which decoding has lost. */
const unknownOrder = "\uFFFD";
/** Sorts after every encoded value, since the characters of those are all below 256. */
const afterAll = "\u0100";

/** Whether these rows can be sorted without SQLite. */
export function areSortable(rows: readonly FreshRow[]): boolean {
  return !rows.some(({ sort }) => sort.includes(unknownOrder));
}

/** Splits the values into the query's own cells, the sort values and the keys. */
export function freshRow(keyed: KeyedQuery | null, values: readonly Value[]): FreshRow {
  if (keyed === null) return { cells: rowText(values), keys: [], sort: [] };
  const { columns, more, keyWidths } = keyed;
  const width = columns.length;
  let at = width + more;
  const keys = keyWidths.map((keyWidth) => encodeNullableKey(values.slice(at, (at += keyWidth))));
  if (at < values.length) keys.push(encodeNullableKey(values.slice(at)));
  const sort = (keyed.sort ?? []).map(({ column, isNullLargest }) => {
    const value = values[column] ?? null;
    if (value === null) return isNullLargest ? afterAll : "";
    return typeof value === "string" && value.includes("\uFFFD")
      ? unknownOrder
      : encodeKeyText([value]);
  });
  return { cells: rowText(values.slice(0, width)), keys, sort };
}
