/**
 * A query's result as ordered, numbered rows, and its diff against the next run. Rows are compared only by their text.
 * A removed row and an added row that are clearly the same row are reported as an update.
 */
import type { LiveChange, LiveRow } from "./live-row.ts";
import { placedChanges } from "./list-diff.ts";
import { bytesOfRow, bytesOfRows } from "./row-bytes.ts";
import { finish, type Steps } from "./steps.ts";

/** A change before it has its number. */
export type ResultChange = Omit<LiveChange, "change">;

/** With more rows than this, no attempt is made to guess key columns. */
const maxRowsForKeyGuess = 20_000;

/** Row identities before and after a run, if known: equal strings mean the same row. */
export interface Identities {
  readonly before: readonly string[];
  readonly now: readonly string[];
}

export class ResultList {
  #rows: readonly LiveRow[];
  #lastRow: number;
  #bytes: number;

  /** @param lastRow the highest row number assigned so far. */
  constructor(rows: readonly LiveRow[] = [], lastRow = 0) {
    this.#rows = rows;
    this.#lastRow = lastRow;
    this.#bytes = bytesOfRows(rows);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The current rows. The array is never modified: the next run creates a new one. */
  get rows(): readonly LiveRow[] {
    return this.#rows;
  }

  get size(): number {
    return this.#rows.length;
  }

  get lastRow(): number {
    return this.#lastRow;
  }

  /** @param fresh the cells of every current row. @param ordered whether to report positions too. */
  replace(
    fresh: readonly string[],
    ordered: boolean,
    identities: Identities | null = null,
  ): ResultChange[] {
    return finish(this.replacing(fresh, ordered, identities));
  }

  /** Like `replace`, but in steps that can be paused. */
  *replacing(
    fresh: readonly string[],
    ordered: boolean,
    identities: Identities | null = null,
  ): Steps<ResultChange[]> {
    const before = this.#rows;
    const from = yield* matchRows(before, fresh, identities);
    if (from === null) return [];
    const now: LiveRow[] = [];
    let bytes = 0;
    for (const [i, cells] of fresh.entries()) {
      const was = before[from[i] as number];
      const row = was?.cells === cells ? was : { row: was?.row ?? ++this.#lastRow, cells };
      now.push(row);
      bytes += bytesOfRow(row);
      yield;
    }
    this.#rows = now;
    this.#bytes = bytes;
    return yield* (ordered ? placedChanges : plainChanges)(before, now, from);
  }
}

/**
 * Matches new rows to old ones.
 * @returns each new row's previous index, or -1 if it has none; null if nothing changed.
 */
export function* matchRows(
  before: readonly LiveRow[],
  fresh: readonly string[],
  identities: Identities | null,
): Steps<Int32Array | null> {
  const min = Math.min(before.length, fresh.length);
  let head = 0;
  for (; head < min && before[head]?.cells === fresh[head]; head++) yield;
  if (head === before.length && head === fresh.length) return null;
  let tail = 0;
  const rest = min - head;
  for (; tail < rest && before.at(-1 - tail)?.cells === fresh.at(-1 - tail); tail++) yield;
  const from = new Int32Array(fresh.length).fill(-1);
  for (let i = 0; i < head; i++) from[i] = i;
  for (let i = 1; i <= tail; i++) from[fresh.length - i] = before.length - i;
  const known = new Map<string, number[]>();
  for (let i = before.length - tail - 1; i >= head; i--) {
    const { cells } = before[i] as LiveRow;
    const places = known.get(cells);
    if (places === undefined) known.set(cells, [i]);
    else places.push(i);
    yield;
  }
  const added: number[] = [];
  for (let i = head; i < fresh.length - tail; i++) {
    const place = known.get(fresh[i] as string)?.pop();
    if (place === undefined) added.push(i);
    else from[i] = place;
    yield;
  }
  const gone: number[] = [];
  for (const places of known.values()) for (const place of places) gone.push(place);
  if (added.length === 0 || gone.length === 0) return from;
  for (const [was, is] of yield* pairs(before, fresh, gone, added, identities)) from[is] = was;
  return from;
}

type Pair = readonly [was: number, is: number];

/** Pairs removed and added rows that are the same row with changed cells. */
function* pairs(
  before: readonly LiveRow[],
  fresh: readonly string[],
  gone: readonly number[],
  added: readonly number[],
  identities: Identities | null,
): Steps<readonly Pair[]> {
  if (identities !== null) {
    const known = new Map<string, number>();
    for (const was of gone) {
      known.set(identities.before[was] as string, was);
      yield;
    }
    const found: Pair[] = [];
    for (const is of added) {
      const key = identities.now[is] as string;
      const was = known.get(key);
      if (was !== undefined) found.push([was, is]);
      known.delete(key);
      yield;
    }
    return found;
  }
  const width = widthOf(fresh[0] as string);
  // A single value, as from SELECT count(*).
  if (before.length === 1 && fresh.length === 1 && width === 1) return [[0, 0]];
  if (before.length + fresh.length > maxRowsForKeyGuess) return [];
  const was = before.map(({ cells }) => cells);
  const byFirst = yield* pairsBy(was, fresh, gone, added, 1);
  if (byFirst !== null || width < 3) return byFirst ?? [];
  return (yield* pairsBy(was, fresh, gone, added, width - 1)) ?? [];
}

/** Pairs rows by their first `count` columns. Returns null if those are not unique, and so not a key. */
function* pairsBy(
  before: readonly string[],
  fresh: readonly string[],
  gone: readonly number[],
  added: readonly number[],
  count: number,
): Steps<readonly Pair[] | null> {
  if (count >= widthOf(fresh[0] as string)) return null;
  const [were, are] = [yield* placesBy(before, count), yield* placesBy(fresh, count)];
  if (were === null || are === null) return null;
  const left = new Set(gone);
  return added.flatMap((is) => {
    const was = were.get(leading(fresh[is] as string, count));
    return was !== undefined && left.has(was) ? [[was, is] as const] : [];
  });
}

function* placesBy(
  rows: readonly string[],
  count: number,
): Steps<ReadonlyMap<string, number> | null> {
  const places = new Map<string, number>();
  for (const [i, cells] of rows.entries()) {
    if (places.set(leading(cells, count), i).size <= i) return null;
    yield;
  }
  return places;
}

function widthOf(cells: string): number {
  let width = 0;
  for (let at = 1; at < cells.length; at = endOfCell(cells, at) + 1) width++;
  return width;
}

/** The text of the first `count` cells. */
function leading(cells: string, count: number): string {
  let at = 0;
  for (let i = 0; i < count; i++) at = endOfCell(cells, at + 1);
  return cells.slice(1, at);
}

/** The index of the comma or bracket that ends the cell starting at `at`. */
function endOfCell(cells: string, at: number): number {
  const first = cells.charAt(at);
  if (first === "[") return cells.indexOf("]", at) + 1;
  if (first === '"') {
    for (let i = at + 1; ; i++) {
      const letter = cells.charAt(i);
      if (letter === "\\") i++;
      else if (letter === '"' || letter === "") return i + 1;
    }
  }
  const comma = cells.indexOf(",", at);
  return comma < 0 ? cells.length - 1 : comma;
}

/** Changes without positions: deletes first, then inserts and updates in row order. */
export function* plainChanges(
  before: readonly LiveRow[],
  now: readonly LiveRow[],
  from: Int32Array,
): Steps<ResultChange[]> {
  const changes: ResultChange[] = [];
  const stays = new Uint8Array(before.length);
  for (const place of from) if (place >= 0) stays[place] = 1;
  for (const [i, row] of before.entries()) {
    if (stays[i] === 1) continue;
    changes.push({ type: "delete", ...row, place: null });
    yield;
  }
  for (const [i, row] of now.entries()) {
    const was = before[from[i] as number];
    if (was === row) continue;
    changes.push({ type: was === undefined ? "insert" : "update", ...row, place: null });
    yield;
  }
  return changes;
}
