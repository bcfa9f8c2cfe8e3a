/**
 * A reference model of the merge rules, as simple as possible: a row's state is a function of the set of versions that
 * wrote it. Slow, and shares no code with the stores, so a bug in their merge cannot hide here too.
 */
import { normalise } from "../../core/crdt/affinity.ts";
import { idOf, type TableSchema, declaredPolicy } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";
import { compareValues } from "../../core/crdt/value-order.ts";
import { tagValue } from "../../core/trace/tagged-value.ts";
import type { CellWrite } from "../../core/wire/changes.ts";
import {
  laterThan,
  rowName,
  type VersionRecord,
  type Write,
  type WrittenRow,
} from "../host/history.ts";
import { joinValues } from "../../core/crdt/custom-policy.ts";

/** Rows that exist, by row name, with their values in column order. */
export type Rows = ReadonlyMap<string, readonly Value[]>;

/** The rows that result from merging the versions for which `isHeld` is true. */
export function modelRows(
  tables: readonly TableSchema[],
  written: Iterable<WrittenRow>,
  isHeld: (version: VersionRecord) => boolean,
): Rows {
  const byId = new Map(tables.map((table) => [idOf(table), table]));
  const rows = new Map<string, readonly Value[]>();
  for (const { name, table: tableName, writes } of written) {
    const table = byId.get(tableName);
    if (table === undefined) continue;
    const values = modelRow(table, writes, isHeld);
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

function modelRow(
  table: TableSchema,
  writes: readonly Write[],
  isHeld: (version: VersionRecord) => boolean,
): Value[] | null {
  let causalLength = 0;
  const life: Write[] = [];
  const plain = table.columns.every((column) => declaredPolicy(column) === "lww");
  for (let i = writes.length - 1; i >= 0; i--) {
    const write = writes[i] as Write;
    // All earlier writes have a smaller causal length.
    if (write.longest < causalLength) break;
    if (write.row.causalLength < causalLength || !isHeld(write.version)) continue;
    // A larger causal length discards the writes collected so far.
    if (write.row.causalLength > causalLength) life.length = 0;
    causalLength = write.row.causalLength;
    life.push(write);
    // This write set every column, and all earlier writes have lower stamps.
    if (plain && write.onTop && hasAll(table, write)) break;
  }
  if (causalLength % 2 === 0) return null;
  const key = life[0]?.row.key ?? [];
  const values: Value[] = [];
  table.columns.forEach((column, i) => {
    const keyAt = table.keyColumns.indexOf(i);
    values.push(keyAt >= 0 ? (key[keyAt] as Value) : modelCell(table, i, idOf(column), life));
  });
  return values;
}

/** Whether a write sets every data column. The current schema may differ from the one it was written under. */
function hasAll({ dataColumns, columns }: TableSchema, { row: { cells } }: Write): boolean {
  if (cells.length !== dataColumns.length) return false;
  return dataColumns.every((i, at) => {
    const id = idOf(columns[i] as TableSchema["columns"][number]);
    return cells[at]?.column === id || cells.some(({ column }) => column === id);
  });
}

function modelCell(
  table: TableSchema,
  column: number,
  name: string,
  life: readonly Write[],
): Value {
  const schema = table.columns[column] as TableSchema["columns"][number];
  let best: { version: VersionRecord; value: Value } | null = null;
  let totals: Map<string, { version: VersionRecord; total: Value }> | null = null;
  for (const { version, row } of life) {
    const cell = row.cells.find((c: CellWrite) => c.column === name);
    if (cell === undefined) continue;
    if ("add" in cell) {
      totals ??= new Map();
      const held = totals.get(version.actor);
      if (held === undefined || laterThan(version, held.version)) {
        totals.set(version.actor, { version, total: cell.total });
      }
    } else if (schema.customPolicy !== undefined) {
      const all: Value = best === null ? cell.value : best.value;
      best = { version, value: joinValues(schema, all, cell.value) };
    } else if (best === null || replaces(schema.policy, version, cell.value, best)) {
      best = { version, value: cell.value };
    }
  }
  // Concurrent schema changes may have given the column different types.
  const base = best === null ? schema.defaultValue : normalise(best.value, schema.affinity);
  if (totals === null) return base;
  let sum = BigInt(base as number | bigint);
  for (const { total } of totals.values()) sum += BigInt(total as number | bigint);
  if (sum > 2n ** 63n - 1n) sum = 2n ** 63n - 1n;
  if (sum < -(2n ** 63n)) sum = -(2n ** 63n);
  const number = Number(sum);
  return Number.isSafeInteger(number) ? number : sum;
}

function replaces(
  policy: string,
  version: VersionRecord,
  value: Value,
  held: { version: VersionRecord; value: Value },
): boolean {
  if (policy === "max" || policy === "min") {
    if (value === null || held.value === null) {
      if ((value === null) !== (held.value === null)) return value !== null;
    } else {
      const order = compareValues(value, held.value);
      if (order !== 0) return policy === "max" ? order > 0 : order < 0;
    }
  }
  return laterThan(version, held.version);
}
