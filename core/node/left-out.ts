/** Lists the writes that a node could not safely merge after a rebuild, so that an operator can apply or discard them (CT13). */
import { formatHlc } from "../clock/hlc.ts";
import { counterValue } from "../crdt/policies.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import { integerValue, type Value } from "../crdt/value.ts";
import type { CellWrite, Generation, RowChange } from "../wire/changes.ts";
import type { CellState, SlotState, Timestamp } from "../wire/row-state.ts";
import type { UnseenVersion } from "../rejoin/unseen-versions.ts";

export type LeftOutReason =
  | "deleted"
  | "maybe deleted"
  | "newer row"
  | "counter"
  | "schema changed"
  | "not converted"
  | "earlier write lost";

/** The values of such an entry are in the form that they had before a migration. */
export const notConverted: LeftOutReason = "not converted";

/** The table or column of such an entry was dropped or recreated. */
export const schemaChanged: LeftOutReason = "schema changed";

/** Values by column name. */
export type NamedValues = Map<string, Value>;

/** Everything that was left out for one row and one action. */
export interface LeftOut {
  readonly table: string;
  readonly key: NamedValues;
  readonly action: "write" | "delete" | "add" | "schema";
  /** The values that were written; for `add`, the increments. */
  readonly values: NamedValues;
  /** The row as the node had it, without the key. Null if the node did not have the row. */
  readonly row: NamedValues | null;
  readonly reason: LeftOutReason;
  /** The timestamp of the latest write. */
  writtenMs: number;
  /** Absent if the entry cannot be applied to the table that it was written to. */
  readonly source?: LeftOutSource;
}

/** Identifies the writes of an entry, on whichever node it is listed. Timestamps are in the form of `formatHlc`. */
export interface LeftOutSource {
  /** The table's id. */
  readonly table: string;
  /** The id of each column that the entry names. */
  readonly columns: (readonly [name: string, id: string])[];
  /** The timestamp of the latest write. */
  stamp: string;
  /** By column id, the timestamp of its latest write, if that may be earlier than `stamp`. */
  readonly cells: (readonly [id: string, timestamp: string])[];
  readonly increments: Increments[];
  /** Only for writes to a dropped table or column, which an undo may restore: the last of each actor to each column. */
  versions?: WrittenBy[];
}

/** The column is "" for the row as a whole. */
export type WrittenBy = readonly [column: string, actor: string, version: number];

/** The id of a column that an entry names. A column that the node did not know is listed under its id. */
export function idIn({ columns }: Pick<LeftOutSource, "columns">, name: string): string {
  return columns.find(([one]) => one === name)?.[1] ?? name;
}

/** What one actor has added to a counter. The numbers are decimal, since they may exceed 2^53. */
export interface Increments {
  readonly column: string;
  readonly actor: string;
  /** The row's generation, to which the actor's running total belongs. */
  readonly life: string;
  /** The timestamp of the last increment that the cluster had: "" if it had none, null if this is one increment by itself. */
  readonly after: string | null;
  readonly upTo: string;
  readonly amount: string;
  /** The actor's running total at `upTo`. */
  readonly total: string;
}

export function generationOf({ inserter, causalLength }: Generation): string {
  return `${inserter ?? ""}/${causalLength}`;
}

/** Replaces the item that `isSame` finds, or adds one. */
function put<T>(list: T[], item: T, isSame: (other: T) => boolean): void {
  const at = list.findIndex(isSame);
  list[at < 0 ? list.length : at] = item;
}

/** One slot of a row (its state for one inserting actor) in the snapshot and on this node, before any of it is written again. */
export interface RowSides {
  /** The table's definition in the snapshot, then on this node, for those that have it. */
  readonly tables: readonly TableSchema[];
  readonly ours: SlotState | null;
  readonly theirs: SlotState | null;
}

/** The version of a write. Its number is 0 or absent if it is unknown. */
type Writer = Timestamp & { readonly version?: number };

/** Increments of a dropped counter have an entry of their own, so that those of the row's other counters can be applied. */
function entryName(action: LeftOut["action"], reason: LeftOutReason, rowName: string): string {
  return `${action} ${action === "add" ? reason : ""} ${rowName}`;
}

export class LeftOutList {
  readonly #entries = new Map<string, LeftOut>();
  /** By entry, column and actor: the part of the actor's total that is counted already. */
  readonly #totals = new Map<string, bigint>();

  get entries(): LeftOut[] {
    return [...this.#entries.values()].filter((one) => one.action !== "add" || one.values.size > 0);
  }

  /**
   * Records a write that was left out. Call in timestamp order.
   * @param change only the part of the write that is left out
   */
  add(
    rowName: string,
    sides: RowSides,
    by: Writer,
    change: RowChange,
    reason: LeftOutReason,
  ): void {
    const list = (action: LeftOut["action"], cells: readonly CellWrite[]): LeftOut =>
      this.#add(rowName, sides, by, { ...change, cells }, reason, action);
    if (change.causalLength % 2 === 0) list("delete", change.cells);
    else if (reason !== schemaChanged) list(reason === "counter" ? "add" : "write", change.cells);
    else {
      // An assigned counter is listed with its last value, which includes all increments.
      const earlier = this.#entries.get(entryName("write", reason, rowName))?.source?.cells ?? [];
      const added = change.cells.filter(
        (cell) => "add" in cell && !earlier.some(([id]) => id === cell.column),
      );
      const assigned = change.cells.filter((cell) => !added.includes(cell));
      if (assigned.length > 0 || added.length === 0 || change.isInsert === true) {
        const increments = this.#entries.get(entryName("add", reason, rowName));
        for (const name of list("write", assigned).values.keys()) increments?.values.delete(name);
      }
      if (added.length > 0) list("add", added);
    }
  }

  #add(
    rowName: string,
    { tables, ours, theirs }: RowSides,
    { actor, hlc, version = 0 }: Writer,
    change: RowChange,
    reason: LeftOutReason,
    action: LeftOut["action"],
  ): LeftOut {
    const isDelete = action === "delete";
    const name = entryName(action, reason, rowName);
    const columnOf = (id: string) =>
      tables.flatMap(({ columns }) => columns).find((one) => idOf(one) === id);
    const nameOf = (id: string): string => columnOf(id)?.name ?? id;
    const shownValue = ({ column, base, totals }: CellState): Value => {
      const value = base?.value ?? null;
      const isSum = totals.length > 0 && columnOf(column)?.customPolicy === undefined;
      return isSum ? counterValue({ base: value, tallies: totals }) : value;
    };
    const timestamp = formatHlc(hlc);
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      const [table] = tables;
      const keyName = (i: number): string =>
        table?.columns[table.keyColumns[i] ?? -1]?.name ?? String(i + 1);
      const row = ours?.cells.map((cell) => [nameOf(cell.column), shownValue(cell)] as const);
      entry = {
        table: table?.name ?? change.table,
        key: new Map(change.key.map((value, i) => [keyName(i), value])),
        action,
        values: new Map(),
        row: isDelete ? null : new Map(row),
        reason,
        writtenMs: hlc.ms,
        source: {
          table: change.table,
          columns: [
            ...(table?.keyColumns ?? []).flatMap((at) => table?.columns[at] ?? []).map(idOf),
            ...(ours?.cells ?? []).map(({ column }) => column),
          ].map((id) => [nameOf(id), id]),
          stamp: timestamp,
          cells: [],
          increments: [],
        },
      };
      this.#entries.set(name, entry);
    }
    entry.writtenMs = hlc.ms;
    const source = entry.source as LeftOutSource;
    source.stamp = timestamp;
    if (reason === schemaChanged) {
      const versions = (source.versions ??= []);
      for (const id of ["", ...change.cells.map(({ column }) => column)]) {
        // An unknown version number counts as the highest, so that no undo of the drop is taken to include it.
        const write = [id, actor, version === 0 ? Number.MAX_SAFE_INTEGER : version] as const;
        put(versions, write, ([column, by]) => column === id && by === actor);
      }
    }
    for (const cell of change.cells) {
      const column = nameOf(cell.column);
      put(source.columns, [column, cell.column], ([other]) => other === column);
      const sum = BigInt(action === "add" ? ((entry.values.get(column) ?? 0) as number) : 0);
      if (action === "add" && "add" in cell) {
        // Use running totals, since the versions of earlier increments may have lost their content.
        const tally = `${name} ${cell.column} ${actor}`;
        const held =
          theirs?.causalLength === change.causalLength ? cellOf(theirs, cell) : undefined;
        const counted = held?.totals.find((one) => one.timestamp.actor === actor);
        const known = BigInt((counted?.total ?? 0) as number | bigint);
        const total = BigInt(cell.total as number | bigint);
        const added = total - (this.#totals.get(tally) ?? known);
        const increments = {
          column: cell.column,
          actor,
          life: generationOf(change),
          after: counted === undefined ? "" : formatHlc(counted.timestamp.hlc),
          upTo: timestamp,
          amount: String(total - known),
          total: String(total),
        };
        put(
          source.increments,
          increments,
          (one) => one.column === cell.column && one.actor === actor,
        );
        this.#totals.set(tally, total);
        entry.values.set(column, integerValue(sum + added));
        continue;
      }
      put(source.cells, [cell.column, timestamp], ([id]) => id === cell.column);
      // Report the cell's last value on the node, which may come from another write.
      const last = ours?.causalLength === change.causalLength ? cellOf(ours, cell) : undefined;
      const sent = "add" in cell ? cell.total : cell.value;
      const value = last === undefined ? sent : shownValue(last);
      entry.values.set(column, value);
      entry.row?.set(column, value);
    }
    return entry;
  }

  /** Adds a row of the cluster's schema to the entry of its version. */
  addSchema(
    { actor, hlc, version }: Pick<UnseenVersion, "actor" | "hlc" | "version">,
    { table, key, cells }: RowChange,
  ): void {
    const name = `schema ${actor} ${version}`;
    const entry = this.#entries.get(name) ?? {
      table,
      key: new Map(),
      action: "schema",
      values: new Map(),
      row: null,
      reason: "schema changed",
      writtenMs: hlc.ms,
    };
    this.#entries.set(name, entry);
    const object = key.filter((part) => typeof part === "string" && part !== "") as string[];
    for (const cell of cells)
      if ("value" in cell) entry.values.set([...object, cell.column].join(" "), cell.value);
  }
}

function cellOf({ cells }: SlotState, { column }: CellWrite): CellState | undefined {
  return cells.find((cell) => cell.column === column);
}
