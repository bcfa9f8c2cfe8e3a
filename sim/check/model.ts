/**
 * Computes the rows that a set of versions should produce, for the checks to compare with a store. It trusts the slots (the
 * generations of a row that one actor has inserted) and causal lengths in the payloads, and so can judge any version at any time,
 * even one that no client wrote. `final-rows.ts` trusts neither.
 */
import { declaredPolicy, idOf, type TableSchema } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";
import { tagValue } from "../../core/trace/tagged-value.ts";
import {
  laterThan,
  rowName,
  type Slot,
  type VersionRecord,
  type Write,
  type WrittenRow,
} from "../host/history.ts";
import { type Entry, visibleRow } from "./meaning.ts";

type IsHeld = (version: VersionRecord) => boolean;

/** Rows that exist, by row name, with their values in column order. */
export type Rows = ReadonlyMap<string, readonly Value[]>;

/** The rows that result from merging the versions for which `isHeld` is true. */
export function modelRows(
  tables: readonly TableSchema[],
  written: Iterable<WrittenRow>,
  isHeld: IsHeld,
): Rows {
  const byId = new Map(tables.map((table) => [idOf(table), table]));
  const rows = new Map<string, readonly Value[]>();
  for (const { name, table: tableName, key, slots } of written) {
    const table = byId.get(tableName);
    if (table === undefined) continue;
    const generations = [...slots.values()].flatMap((slot) => generationIn(table, slot, isHeld));
    const values = visibleRow(table, key, generations);
    if (values !== null) rows.set(name, values);
  }
  return rows;
}

/** A store's rows, in the same form as the model's. */
export function storedRows(
  tables: readonly TableSchema[],
  rowsOf: (table: string) => Iterable<readonly Value[]>,
): Rows {
  const rows = new Map<string, readonly Value[]>();
  for (const table of tables) {
    for (const values of rowsOf(table.name)) {
      const key = table.keyColumns.map((i) => values[i] as Value);
      rows.set(rowName(idOf(table), key), values);
    }
  }
  return rows;
}

/** Whether two rows are exactly equal, judged by their values' tagged JSON. */
export function sameRow(a: readonly Value[], b: readonly Value[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) {
    // Most values are identical, which saves serializing them.
    if (a[i] !== b[i] && valueText(a[i] as Value) !== valueText(b[i] as Value)) return false;
  }
  return true;
}

export function rowText(values: readonly Value[]): string {
  return JSON.stringify(values.map(tagValue));
}

function valueText(value: Value): string {
  return JSON.stringify(tagValue(value));
}

/** The cells of the current generation in a slot; none if that generation is deleted. */
function generationIn(table: TableSchema, slot: Slot | undefined, isHeld: IsHeld): Entry[][] {
  const writes = slot?.writes ?? [];
  let causalLength = 0;
  const generation: Write[] = [];
  const plain = table.columns.every((column) => declaredPolicy(column) === "lww");
  for (let i = writes.length - 1; i >= 0; i--) {
    const write = writes[i] as Write;
    // All earlier writes have a smaller causal length.
    if (write.longest < causalLength) break;
    if (write.row.causalLength < causalLength || !isHeld(write.version)) continue;
    if (write.insert !== undefined && !isHeld(write.insert)) continue;
    // A larger causal length discards the writes collected so far.
    if (write.row.causalLength > causalLength) generation.length = 0;
    causalLength = write.row.causalLength;
    generation.push(write);
    // This write set every column, and all earlier writes have lower timestamps.
    if (plain && write.onTop && hasAll(table, write)) break;
  }
  return causalLength % 2 === 0 ? [] : [entriesOf(generation)];
}

/** Whether a write sets every data column. The current schema may differ from the one it was written under. */
function hasAll({ dataColumns, columns }: TableSchema, { row: { cells } }: Write): boolean {
  if (cells.length !== dataColumns.length) return false;
  return dataColumns.every((i, at) => {
    const id = idOf(columns[i] as TableSchema["columns"][number]);
    return cells[at]?.column === id || cells.some(({ column }) => column === id);
  });
}

/** Of each actor's running totals of a counter, only the latest counts. */
function entriesOf(generation: readonly Write[]): Entry[] {
  const entries: Entry[] = [];
  const totals = new Map<string, Entry & { readonly by: VersionRecord }>();
  for (const { version: by, row } of generation)
    for (const cell of row.cells) {
      const { column } = cell;
      if (!("add" in cell)) {
        entries.push({ column, how: "set", value: cell.value, by });
        continue;
      }
      const held = totals.get(by.actor + column);
      if (held === undefined || laterThan(by, held.by))
        totals.set(by.actor + column, { column, how: "add", value: cell.total, by });
    }
  return [...entries, ...totals.values()];
}
