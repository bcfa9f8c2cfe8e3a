/** Encodes and decodes changed rows and statement parameters for the files of a node's history of writes (`format.ts`). */
import {
  integerValue,
  isInt64,
  realValue,
  type Value,
  valuesEqual,
} from "../../../../core/crdt/value.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Reset } from "../../../../core/revert/row-writes.ts";
import { maxPayloadBytes } from "../../../../core/wire/limits.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { readValue, writeValue } from "../../../../core/wire/values.ts";
import type { Writer } from "../../../../core/wire/writer.ts";
import type { HistoryStatement } from "../../../client/wire/history.ts";
import type { RowChange } from "../capture/row-changes.ts";
import { rowTypes } from "./format.ts";
import type { RecordedRow, RecordedTable, StatementText } from "./records.ts";

export const maxSqlLength = 4000;
/** Parameters mostly repeat the new values, so only enough is kept to tell what a statement was about. */
const maxParameters = 32;
const maxParameterLength = 100;

/** A row's key, and its data columns before and after the transaction. A value is undefined if its column was not touched. */
export interface ChangedRow extends Partial<Pick<RecordedRow, "resets" | "counted">> {
  readonly key: readonly Value[];
  readonly before: readonly (Value | undefined)[];
  readonly values: readonly (Value | undefined)[];
  readonly assigned?: RowChange["assigned"];
  readonly whole?: boolean;
}

/** Added to the type of a row that begins with `counted`. */
const hasCounted = 0x80;

/** Whether an update writes data column `i`. An assignment is a write even if the value stays. */
export function writesColumn(
  { values, before, assigned, whole }: Omit<ChangedRow, "resets">,
  i: number,
): boolean {
  const [old, value] = [before[i], values[i]];
  if (old === undefined || value === undefined) return false;
  return assigned?.[i] === true || whole === true || !valuesEqual(old, value);
}

export function writeRow(w: Writer, type: RecordedRow["type"], row: ChangedRow): void {
  const { key, before, values, resets, counted } = row;
  w.u8(rowTypes.indexOf(type) + (counted === undefined ? 0 : hasCounted));
  if (counted !== undefined) writeCounted(w, counted);
  writeValues(w, key);
  if (type === "delete" || type === "replace") writeValues(w, before);
  if (type === "insert" || type === "replace") writeValues(w, values);
  if (type !== "update") return;
  for (let i = 0; i < values.length; i++) {
    if (!writesColumn(row, i)) continue;
    const reset = resets?.[i];
    // The column counts from 1, since 0 ends the list. The lowest bit tells whether a reset follows.
    w.varint(2 * (i + 1) + Number(reset !== undefined));
    writeValue(w, before[i] as Value);
    writeValue(w, values[i] as Value);
    if (reset !== undefined) writeValues(w, [reset.value, reset.formerBase]);
  }
  w.u8(0);
}

/** Encodes a row that was read from the history. */
export function writeRecorded(w: Writer, { type, before, after, ...row }: RecordedRow): void {
  writeRow(w, type, {
    ...row,
    before: before ?? [],
    values: after ?? [],
    whole: true,
  });
}

function writeCounted(w: Writer, counted: ReadonlyMap<ActorId, number>): void {
  w.varint(counted.size);
  for (const [actor, version] of counted) {
    w.id(actor);
    w.varint(version);
  }
}

function readCounted(r: Reader): Map<ActorId, number> {
  return new Map(Array.from({ length: r.varint() }, () => [r.id() as ActorId, r.varint()]));
}

function writeValues(w: Writer, values: ChangedRow["values"]): void {
  for (let i = 0; i < values.length; i++) writeValue(w, values[i] as Value);
}

export function* rowsIn(table: RecordedTable, bytes: Uint8Array): Generator<RecordedRow> {
  for (const r = new Reader(bytes); r.remaining > 0; ) yield readRow(r, table);
}

export function readRow(r: Reader, table: RecordedTable): RecordedRow {
  const tag = r.u8();
  const type = rowTypes[tag % hasCounted] as RecordedRow["type"];
  const counted = tag >= hasCounted ? { counted: readCounted(r) } : null;
  const key = table.keys.map(() => readValue(r));
  if (type !== "update") {
    const before = type === "insert" ? null : table.columns.map(() => readValue(r));
    const after = type === "delete" ? null : table.columns.map(() => readValue(r));
    return { table, type, key, before, after, resets: null, ...counted };
  }
  const unwritten = (): (Value | undefined)[] => table.columns.map(() => undefined);
  const [before, after] = [unwritten(), unwritten()];
  let resets: (Reset | undefined)[] | null = null;
  for (let mark = r.varint(); mark > 0; mark = r.varint()) {
    const i = (mark >> 1) - 1;
    before[i] = readValue(r);
    after[i] = readValue(r);
    if (mark % 2 === 1) (resets ??= [])[i] = { value: readValue(r), formerBase: readValue(r) };
  }
  return { table, type, key, before, after, resets };
}

type Parameters = HistoryStatement["parameters"];

/** As much of a statement as is recorded. */
export function recordedPart(sql: string, parameters: readonly Value[]): StatementText {
  return {
    sql: cut(sql, maxSqlLength),
    parameters: parameters.slice(0, maxParameters).map(shortened),
  };
}

export function writeParameters(w: Writer, parameters: Parameters): void {
  const names = Array.isArray(parameters) ? null : Object.keys(parameters);
  const values = (names === null ? parameters : Object.values(parameters)) as readonly Value[];
  const count = Math.min(values.length, maxParameters);
  w.varint(2 * count + Number(names !== null));
  for (let i = 0; i < count; i++) {
    if (names !== null) w.string(cut(names[i] as string, maxParameterLength));
    writeValue(w, shortened(values[i] as Value));
  }
}

export function readParameters(r: Reader): Parameters {
  const mark = r.varint();
  const length = mark >> 1;
  if (mark % 2 === 0) return Array.from({ length }, () => readValue(r));
  return Object.fromEntries(
    Array.from({ length }, () => [r.string(maxPayloadBytes), readValue(r)]),
  );
}

/** Also gives a number its one stored form: unlike a row's values, a parameter has not passed through SQLite. */
function shortened(value: Value): Value {
  if (typeof value === "string") return cut(value, maxParameterLength);
  if (value instanceof Uint8Array) return value.length > maxParameterLength ? "…" : value;
  if (typeof value === "bigint") return isInt64(value) ? integerValue(value) : String(value);
  if (typeof value === "number") return Number.isSafeInteger(value) ? value + 0 : realValue(value);
  return value === null ? null : realValue(value.real);
}

export function cut(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}…` : text;
}
