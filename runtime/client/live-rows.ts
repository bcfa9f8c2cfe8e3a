/**
 * The ordered rows of a live query, and the changes since the caller last took them. A caller that falls too far behind
 * gets a diff instead of every change, so it blocks nothing and loses nothing.
 */
import { ResultList } from "./wire/result-list.ts";
import type { LiveRow } from "./wire/live-row.ts";
import type { ChangeLine } from "./live-lines.ts";

/**
 * A change to one row of a live query. `at` is the row's 0-based index after the change. For a delete, it is the index
 * the row had.
 */
export type RowChange<Row> =
  | { readonly type: "insert"; readonly row: Row; readonly at: number }
  | {
      readonly type: "update";
      readonly row: Row;
      /** The row before the update. */
      readonly old: Row;
      /** The row's index before the update. */
      readonly from: number;
      readonly at: number;
    }
  | { readonly type: "delete"; readonly row: Row; readonly at: number };

/** What a `LiveQuery` yields: its current rows, and how they changed. */
export interface LiveResult<Row> {
  readonly columns: readonly string[];
  /** All rows, in ORDER BY order. An unchanged row is the same object as in the previous result. */
  readonly rows: readonly Row[];
  /** The changes that, applied in order, turn the previous rows into these. */
  readonly changes: readonly RowChange<Row>[];
}

interface Entry<Row> extends LiveRow {
  /** The node's id for the row. `row` is this list's own id, which stays the same after a failover. */
  readonly id: number;
  readonly value: Row;
}

/** Changes buffered for a slow caller (or one per row, if that is more). Beyond that, a diff is computed instead. */
const maxKept = 1000;

/** The stream does not match the client's rows, for example it names an unknown row: a change was missed. */
export class OutOfStepError extends Error {
  override name = "OutOfStepError";
}

export class LiveRows<Row> {
  readonly #makerOf: (columns: readonly string[]) => (cells: string) => Row;
  #make: ((cells: string) => Row) | null = null;
  #columns: readonly string[] = [];
  #entries: Entry<Row>[] = [];
  /** The values of `#entries`, kept separately so that `take` needs only one array copy. */
  #values: Row[] = [];
  #lastRow = 0;
  /** Collects the rows while the node sends a full result. */
  #incoming: { readonly columns: readonly string[]; readonly rows: LiveRow[] } | null = null;
  /** The rows at the last `take`; null before the first. */
  #seen: readonly Entry<Row>[] | null = null;
  /** The changes since the last `take`; null if there were too many to buffer. */
  #changes: RowChange<Row>[] | null = [];

  /** @param makerOf returns the function that builds a row from its cells, for the given columns. */
  constructor(makerOf: (columns: readonly string[]) => (cells: string) => Row) {
    this.#makerOf = makerOf;
  }

  /** Starts a full result. */
  begin(columns: readonly string[]): void {
    this.#incoming = { columns, rows: [] };
  }

  row(id: number, cells: string): void {
    this.#incoming?.rows.push({ row: id, cells });
  }

  /** Ends a full result. Only its differences from the previous rows count as changes. */
  ready(): void {
    const { columns, rows } = this.#incoming ?? { columns: [], rows: [] };
    this.#incoming = null;
    if (this.#make === null || columns.join("\n") !== this.#columns.join("\n")) {
      this.#make = this.#makerOf(columns);
      this.#columns = columns;
      // The columns changed, so none of the old rows carries over.
      this.#bufferChanges(
        this.#entries.map(({ value }) => ({ type: "delete", row: value, at: 0 })),
      );
      this.#entries = [];
    }
    const make = this.#make;
    const { changes, entries } = this.#diff(
      this.#entries,
      rows.map(({ cells }) => cells),
      (row) => ("value" in row ? (row as Entry<Row>) : { ...row, id: 0, value: make(row.cells) }),
    );
    this.#entries = entries.map(({ row, cells, value }, i) => {
      return { row, id: rows[i]?.row ?? 0, cells, value };
    });
    this.#values = entries.map(({ value }) => value);
    this.#bufferChanges(changes);
  }

  /** @throws OutOfStepError */
  change({ type, row: id, cells, place }: Omit<ChangeLine, "change">): void {
    const list = this.#entries;
    const from = type === "insert" ? -1 : indexOf(list, place, (entry) => entry.id === id);
    const old = list[from];
    if (type !== "insert" && old === undefined) throw new OutOfStepError(`row ${id} is unknown`);
    const value = old?.cells === cells ? old.value : (this.#make as (cells: string) => Row)(cells);
    const entry = { row: old?.row ?? ++this.#lastRow, id, cells, value };
    const applied = applyChange(list, type, entry, from, place);
    if (applied.type === "update" && applied.from === applied.at) this.#values[applied.at] = value;
    else {
      if (applied.type !== "insert") this.#values.splice(from, 1);
      if (applied.type !== "delete") this.#values.splice(applied.at, 0, value);
    }
    this.#bufferChanges([applied]);
  }

  /** Returns the rows and the changes since the last call, or null if nothing changed. */
  take(): LiveResult<Row> | null {
    if (this.#make === null) return null;
    const changes = this.#unseen();
    if (changes.length === 0 && this.#seen !== null) return null;
    this.#changes = [];
    this.#seen = this.#entries.slice();
    return { columns: this.#columns, rows: this.#values.slice(), changes };
  }

  #unseen(): readonly RowChange<Row>[] {
    if (this.#seen === null) return insertsOf(this.#entries);
    if (this.#changes !== null) return this.#changes;
    const now = this.#entries;
    const cells = now.map((entry) => entry.cells);
    const entryOf = ({ row }: LiveRow, i: number): Entry<Row> => ({
      ...(now[i] as Entry<Row>),
      row,
    });
    return this.#diff(this.#seen, cells, entryOf, now).changes;
  }

  #bufferChanges(changes: readonly RowChange<Row>[]): void {
    // The first `take` reports all rows as inserts anyway.
    if (this.#changes === null || this.#seen === null) return;
    const most = Math.max(maxKept, this.#entries.length);
    if (this.#changes.length + changes.length > most) this.#changes = null;
    else for (const change of changes) this.#changes.push(change);
  }

  /** @param known the identities of the new rows; if null, rows are matched by their cells. */
  #diff(
    before: readonly Entry<Row>[],
    cells: readonly string[],
    entryOf: (row: LiveRow, i: number) => Entry<Row>,
    known: readonly Entry<Row>[] | null = null,
  ): { readonly changes: readonly RowChange<Row>[]; readonly entries: readonly Entry<Row>[] } {
    if (before.length === 0) {
      const entries = cells.map((text, i) => entryOf({ row: ++this.#lastRow, cells: text }, i));
      return { changes: insertsOf(entries), entries };
    }
    const list = new ResultList(before, this.#lastRow);
    const names = (all: readonly Entry<Row>[]): string[] => all.map(({ row }) => String(row));
    const identities = known === null ? null : { before: names(before), now: names(known) };
    const found = list.replace(cells, true, identities);
    this.#lastRow = list.lastRow;
    const entries = list.rows.map(entryOf);
    const byRow = new Map(found.length === 0 ? [] : entries.map((entry) => [entry.row, entry]));
    const working = [...before];
    const changes = found.map(({ type, row, place }) => {
      const from = type === "insert" ? -1 : indexOf(working, place, (entry) => entry.row === row);
      return applyChange(
        working,
        type,
        byRow.get(row) ?? (working[from] as Entry<Row>),
        from,
        place,
      );
    });
    return { changes, entries };
  }
}

function insertsOf<Row>(entries: readonly Entry<Row>[]): RowChange<Row>[] {
  return entries.map(({ value }, at) => ({ type: "insert", row: value, at }));
}

/** Checks `place` first, which is usually right, and searches otherwise. */
function indexOf<Row>(
  list: readonly Entry<Row>[],
  place: number | null,
  isIt: (entry: Entry<Row>) => boolean,
): number {
  const there = place === null ? undefined : list[place];
  return there !== undefined && isIt(there) ? (place as number) : list.findIndex(isIt);
}

/** Applies a change to the list. @param place null if the node does not send positions. */
function applyChange<Row>(
  list: Entry<Row>[],
  type: RowChange<Row>["type"],
  entry: Entry<Row>,
  from: number,
  place: number | null,
): RowChange<Row> {
  if (from >= 0 && type === "update" && (place ?? from) === from) {
    const old = list[from] as Entry<Row>;
    list[from] = entry;
    return { type, row: entry.value, old: old.value, from, at: from };
  }
  const old = from < 0 ? undefined : list.splice(from, 1)[0];
  if (type === "delete") return { type, row: (old ?? entry).value, at: from };
  const at = Math.min(place ?? (from < 0 ? list.length : from), list.length);
  list.splice(at, 0, entry);
  if (old === undefined) return { type: "insert", row: entry.value, at };
  return { type: "update", row: entry.value, old: old.value, from, at };
}
