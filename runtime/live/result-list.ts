/**
 * A query's result as ordered, numbered rows, and its diff against the next run. Rows are compared only by their text.
 * A removed row and an added row that are clearly the same row are reported as an update.
 */
import type { LiveChange, LiveRow } from "../service/live.ts";
import { placedChanges } from "./places.ts";
import { bytesOfRows } from "./row-bytes.ts";

/** A change before it has its number. */
export type RowChange = Omit<LiveChange, "change">;

/** With more rows than this, no attempt is made to guess key columns. */
const maxLookedThrough = 20_000;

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

  /** Immutable: the next run creates a new array. */
  get rows(): readonly LiveRow[] {
    return this.#rows;
  }

  get lastRow(): number {
    return this.#lastRow;
  }

  /** @param fresh the cells of every current row. @param ordered whether to report positions too. */
  replace(
    fresh: readonly string[],
    ordered: boolean,
    identities: Identities | null = null,
  ): RowChange[] {
    const before = this.#rows;
    const from = matchRows(before, fresh, identities);
    if (from === null) return [];
    const now: LiveRow[] = fresh.map((cells, i) => {
      const was = before[from[i] as number];
      if (was === undefined) return { row: ++this.#lastRow, cells };
      return was.cells === cells ? was : { row: was.row, cells };
    });
    this.#rows = now;
    this.#bytes = bytesOfRows(now);
    return ordered ? placedChanges(before, now, from) : plainChanges(before, now, from);
  }
}

/**
 * Matches new rows to old ones.
 * @returns each new row's previous index, or -1 if it has none; null if nothing changed.
 */
export function matchRows(
  before: readonly LiveRow[],
  fresh: readonly string[],
  identities: Identities | null,
): Int32Array | null {
  const least = Math.min(before.length, fresh.length);
  let head = 0;
  while (head < least && before[head]?.cells === fresh[head]) head++;
  if (head === before.length && head === fresh.length) return null;
  let tail = 0;
  const rest = least - head;
  while (tail < rest && before.at(-1 - tail)?.cells === fresh.at(-1 - tail)) tail++;
  const from = new Int32Array(fresh.length).fill(-1);
  for (let i = 0; i < head; i++) from[i] = i;
  for (let i = 1; i <= tail; i++) from[fresh.length - i] = before.length - i;
  const known = new Map<string, number[]>();
  for (let i = before.length - tail - 1; i >= head; i--) {
    const { cells } = before[i] as LiveRow;
    const places = known.get(cells);
    if (places === undefined) known.set(cells, [i]);
    else places.push(i);
  }
  const added: number[] = [];
  for (let i = head; i < fresh.length - tail; i++) {
    const place = known.get(fresh[i] as string)?.pop();
    if (place === undefined) added.push(i);
    else from[i] = place;
  }
  const gone = [...known.values()].flat();
  if (added.length === 0 || gone.length === 0) return from;
  for (const [was, is] of pairs(before, fresh, gone, added, identities)) from[is] = was;
  return from;
}

type Pair = readonly [was: number, is: number];

/** Pairs removed and added rows that are the same row with changed cells. */
function pairs(
  before: readonly LiveRow[],
  fresh: readonly string[],
  gone: readonly number[],
  added: readonly number[],
  identities: Identities | null,
): readonly Pair[] {
  if (identities !== null) {
    const known = new Map(gone.map((i) => [identities.before[i] as string, i]));
    return added.flatMap((is) => {
      const key = identities.now[is] as string;
      const was = known.get(key);
      known.delete(key);
      return was === undefined ? [] : [[was, is] as const];
    });
  }
  const width = widthOf(fresh[0] as string);
  // A single value, as from SELECT count(*).
  if (before.length === 1 && fresh.length === 1 && width === 1) return [[0, 0]];
  if (before.length + fresh.length > maxLookedThrough) return [];
  const was = before.map(({ cells }) => cells);
  const byFirst = pairsBy(was, fresh, gone, added, 1);
  if (byFirst !== null || width < 3) return byFirst ?? [];
  return pairsBy(was, fresh, gone, added, width - 1) ?? [];
}

/** Pairs rows by their first `count` columns. Returns null if those are not unique, and so not a key. */
function pairsBy(
  before: readonly string[],
  fresh: readonly string[],
  gone: readonly number[],
  added: readonly number[],
  count: number,
): readonly Pair[] | null {
  if (count >= widthOf(fresh[0] as string)) return null;
  const [were, are] = [placesBy(before, count), placesBy(fresh, count)];
  if (were === null || are === null) return null;
  const left = new Set(gone);
  return added.flatMap((is) => {
    const was = were.get(leading(fresh[is] as string, count));
    return was !== undefined && left.has(was) ? [[was, is] as const] : [];
  });
}

function placesBy(rows: readonly string[], count: number): ReadonlyMap<string, number> | null {
  const places = new Map(rows.map((cells, i) => [leading(cells, count), i]));
  return places.size === rows.length ? places : null;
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
export function plainChanges(
  before: readonly LiveRow[],
  now: readonly LiveRow[],
  from: Int32Array,
): RowChange[] {
  const changes: RowChange[] = [];
  const stays = new Uint8Array(before.length);
  for (const place of from) if (place >= 0) stays[place] = 1;
  before.forEach((row, i) => {
    if (stays[i] === 0) changes.push({ type: "delete", ...row, place: null });
  });
  now.forEach((row, i) => {
    const was = before[from[i] as number];
    if (was === row) return;
    changes.push({ type: was === undefined ? "insert" : "update", ...row, place: null });
  });
  return changes;
}
