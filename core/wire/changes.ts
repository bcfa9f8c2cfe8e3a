/**
 * The payload of chunks: the row changes of one version, split by its actor. Layout: a format byte, then rows; a row begins with a
 * flag that says whether a new table begins (its name and the number of key columns follow). Columns are named once per table and
 * payload and then referred to by number. Each payload is readable by itself, given the actor and number of its version.
 *
 * A generation (a row from its insert to its delete) is *named* by the actor and version of its insert, and a row has one *slot*
 * for each inserter (CR36). In format 2, the flag also says whose slot the row changes, and whether it is an insert. Another
 * inserter than the version's actor is named once per payload. A generation without a name can only begin in format 1 (CR39).
 */
import { assert } from "../base/assert.ts";
import { filledArray } from "../base/arrays.ts";
import type { ActorId } from "../base/ids.ts";
import type { Value } from "../crdt/value.ts";
import { ColumnNumbers } from "./column-numbers.ts";
import {
  maxColumns,
  maxKeyColumns,
  maxNameBytes,
  maxPayloadBytes,
  maxRowsPerPayload,
  maxValuesPerPayload,
} from "./limits.ts";
import { Reader } from "./reader.ts";
import { readTagged, readValue, valueTags, writeValue } from "./values.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";

/** `value`: the cell is set. `add`, `total`: the cell is incremented; see `CellAdd`. */
export type CellWrite = CellSet | CellAdd;

export interface CellSet {
  readonly column: string;
  readonly value: Value;
  /** The label of the custom merge policy under which it was written (CR33). */
  readonly policy?: string;
}

/**
 * A value of a custom merge policy is encoded as an increment, whose amount is this prefix and the policy's label. Releases
 * without custom policies find that the column is no counter, and quarantine the version.
 */
const labelPrefix = "merge ";

/** Stands for an amount that equals the total, in an increment with `isUpdate`. */
const updateAmount = "update";

/** An increment of a `counter` column. */
export interface CellAdd {
  readonly column: string;
  /** What this transaction added. */
  readonly add: Value;
  /**
   * The total that this actor has added since the row was inserted, this transaction included: a newer total replaces
   * an older one.
   */
  readonly total: Value;
  /**
   * Set where an update would otherwise look like the insert of an upsert (OR02). A word then travels in place of the
   * amount, which a merge does not need.
   */
  readonly isUpdate?: true;
}

/** Which generation of a key a change writes or ends. */
export interface Generation {
  /** The actor that inserted the row. Absent for a generation without a name; all of those share one slot, the common slot. */
  readonly inserter?: ActorId | undefined;
  /** Odd: alive; even: deleted. At least 1. For a named generation, twice the number of the insert's version, less 1. */
  readonly causalLength: number;
  /** Whether the change begins a named generation. */
  readonly isInsert?: boolean | undefined;
}

/** A version's actor and number. */
export interface VersionName {
  readonly actor: ActorId;
  readonly version: number;
}

export interface RowChange extends Generation {
  readonly table: string;
  /** Values of the primary key, in the order of the PRIMARY KEY clause. */
  readonly key: readonly Value[];
  /** Cells written, in declared column order. None for a delete. */
  readonly cells: readonly CellWrite[];
}

/**
 * The first byte of a payload. A census (`census.ts`) has no row changes. An abridged payload is read like a named one, but
 * has only those changes of its version that some node's rows still showed (CT24).
 */
export const payloadFormats = { common: 1, named: 2, census: 3, abridged: 4 } as const;
/** The payload of a version without changes. */
export const emptyPayload = Uint8Array.of(payloadFormats.common);
/** The bits of a row's flag. */
const nextTable = 1;
/** The generation is the actor's own. Its causal length is given as the distance below twice the version's number. */
const ownGeneration = 2;
const otherGeneration = 4;
const insertsGeneration = 8;
/** The tag of an incremented cell. It follows the tags of `values.ts`. */
const addTag = 7;

/** One buffer for all encoding: an encoder is finished before the next one begins. */
const writer = new Writer(64 * 1024);
/** Counts the payloads begun in `writer`, so that an encoder can check that the buffer is still its own. */
let begun = 0;
/** The columns named so far for the current table in `writer`. */
const columns = new ColumnNumbers();

/**
 * Splits `rows` (in table order) into payloads of about `targetBytes`. The same rows and target give the same bytes.
 * Without rows there are no payloads.
 * @param by the version that will carry them. Its actor's generations then take no bytes to name.
 */
export function encodeChunks(
  rows: readonly RowChange[],
  targetBytes: number,
  by?: VersionName,
): Uint8Array[] {
  const encoder = new ChunkEncoder(targetBytes, by);
  for (let i = 0; i < rows.length; i++) encoder.add(rows[i] as RowChange);
  return encoder.finish();
}

/** `encodeChunks` for rows that come one by one. */
export class ChunkEncoder {
  /** How many rows of which table were added, in order. */
  readonly runs: { readonly table: string; rows: number }[] = [];
  readonly #targetBytes: number;
  #payloads: Uint8Array[] = [];
  #table: string | null = null;
  #rowsInChunk = 0;
  #valuesInChunk = 0;
  #begun = 0;
  readonly #by: VersionName | undefined;
  #hasNamed = false;
  /** The other inserters that the current payload has named, numbered from 1. */
  #inserters: Map<ActorId, number> | null = null;

  constructor(targetBytes: number, by?: VersionName) {
    this.#targetBytes = targetBytes;
    this.#by = by;
  }

  add(row: RowChange): void {
    this.#writeHead(row.table, row.key, row, row.cells.length);
    for (let i = 0; i < row.cells.length; i++) {
      const cell = row.cells[i] as CellWrite;
      writeColumn(cell.column);
      if ("add" in cell) {
        writer.u8(addTag);
        writeValue(writer, cell.isUpdate === true ? updateAmount : cell.add);
        writeValue(writer, cell.total);
      } else {
        if (cell.policy !== undefined) {
          writer.u8(addTag);
          writeValue(writer, labelPrefix + cell.policy);
        }
        writeValue(writer, cell.value);
      }
    }
  }

  /** Like `add` for cells that are set, without intermediate objects: `values[i]` goes to column `names[i]`. */
  addSet(
    table: string,
    key: readonly Value[],
    generation: Generation,
    names: readonly string[],
    values: readonly Value[],
  ): void {
    assert(names.length === values.length, "each column has its value");
    this.#writeHead(table, key, generation, names.length);
    for (let i = 0; i < names.length; i++) {
      writeColumn(names[i] as string);
      writeValue(writer, values[i] as Value);
    }
  }

  #writeHead(table: string, key: readonly Value[], generation: Generation, cells: number): void {
    const { inserter, causalLength } = generation;
    assert(causalLength >= 1, "a change inserts, updates or deletes a row");
    assert(causalLength % 2 === 1 || cells === 0, "a deleted row has no cells");
    const by = this.#by;
    const below = by !== undefined && by.actor === inserter ? 2 * by.version - causalLength : 0;
    const slot = inserter === undefined ? 0 : below > 0 ? ownGeneration : otherGeneration;
    const flag = slot !== 0 && generation.isInsert === true ? slot | insertsGeneration : slot;
    this.#begin(table, key.length, cells, flag);
    if (inserter !== undefined) this.#hasNamed = true;
    if (slot === otherGeneration) this.#writeInserter(inserter as ActorId);
    for (let i = 0; i < key.length; i++) writeValue(writer, key[i] as Value);
    writer.varint(slot === ownGeneration ? below : causalLength);
    writer.varint(cells);
  }

  #writeInserter(inserter: ActorId): void {
    this.#inserters ??= new Map();
    const number = this.#inserters.get(inserter);
    writer.varint(number ?? 0);
    if (number !== undefined) return;
    writer.id(inserter);
    this.#inserters.set(inserter, this.#inserters.size + 1);
  }

  #begin(table: string, keyColumns: number, cells: number, flag: number): void {
    const values = keyColumns + cells;
    const full =
      this.#rowsInChunk >= maxRowsPerPayload ||
      this.#valuesInChunk + values > maxValuesPerPayload ||
      (this.#rowsInChunk > 0 && writer.length >= this.#targetBytes);
    if (full) this.#cut();
    if (this.#rowsInChunk === 0) {
      this.#begun = ++begun;
      writer.reset();
      writer.u8(payloadFormats.common);
      this.#valuesInChunk = 0;
      this.#table = null;
    }
    assert(begun === this.#begun, "one encoder at a time");
    const run = this.runs.at(-1);
    if (run?.table === table) run.rows++;
    else this.runs.push({ table, rows: 1 });
    this.#rowsInChunk++;
    this.#valuesInChunk += values;
    if (table === this.#table) {
      writer.u8(flag);
      return;
    }
    this.#table = table;
    columns.clear();
    writer.u8(flag | nextTable);
    writer.string(table);
    writer.varint(keyColumns);
  }

  /** The payloads of all rows added. */
  finish(): Uint8Array[] {
    this.#cut();
    return this.#payloads;
  }

  #cut(): void {
    if (this.#rowsInChunk === 0) return;
    assert(begun === this.#begun, "one encoder at a time");
    const payload = writer.finish();
    if (this.#hasNamed || this.#by !== undefined) payload[0] = payloadFormats.named;
    // Usually there is just one, and an array literal takes a third of the memory that `push` allocates.
    if (this.#payloads.length === 0) this.#payloads = [payload];
    else this.#payloads.push(payload);
    this.#rowsInChunk = 0;
    this.#hasNamed = false;
    this.#inserters = null;
  }
}

function writeColumn(name: string): void {
  const number = columns.numberOf(name);
  writer.varint(number);
  if (number > 0) return;
  writer.string(name);
  columns.add(name);
}

/**
 * The rows of one payload.
 * @param by the version that carries it. Needed if `encodeChunks` was given one.
 * @throws WireError
 */
export function decodeChanges(payload: Uint8Array, by?: VersionName): RowChange[] {
  return readRows(payload, by, true);
}

/** As `decodeChanges`, but a cell that is set to a text has null instead. Texts are most of the work. @throws WireError */
export function outlineChanges(payload: Uint8Array, by?: VersionName): RowChange[] {
  return readRows(payload, by, false);
}

/** Whether all inserts in this payload are named. */
export function namesGenerations(payload: Uint8Array): boolean {
  const format = payload[0] ?? 0;
  return format >= payloadFormats.named && format <= payloadFormats.abridged;
}

export function isAbridged(payload: Uint8Array): boolean {
  return payload[0] === payloadFormats.abridged;
}

function readRows(
  payload: Uint8Array,
  by: VersionName | undefined,
  hasTexts: boolean,
): RowChange[] {
  if (payload.length > maxPayloadBytes) throw new WireError("payload is too long");
  const r = new Reader(payload);
  const format = r.u8();
  if (format === payloadFormats.census) return [];
  if (format !== payloadFormats.common && !namesGenerations(payload))
    throw new WireError("unknown payload format");
  group.inserters.length = 0;
  let rows: RowChange[] = [];
  group.begun = false;
  group.hasTexts = hasTexts;
  group.valuesLeft = maxValuesPerPayload;
  while (r.remaining > 0) {
    if (rows.length >= maxRowsPerPayload) throw new WireError("too many rows in a payload");
    const flag = r.u8();
    const slot = flag & ~nextTable;
    if (slot !== 0 && (format === payloadFormats.common || !isNamedFlag(slot)))
      throw new WireError(`unknown row flag ${flag}`);
    if (flag !== slot) beginGroup(r);
    if (!group.begun) throw new WireError("row has no table");
    const row = slot === 0 ? readRow(r, 0) : readNamedRow(r, slot, by);
    // Usually there is just one row, and an array literal is smaller.
    if (rows.length === 0) rows = [row];
    else rows.push(row);
  }
  return rows;
}

/** The decoder's position in a payload. Shared, since payloads are decoded one at a time. */
const group = {
  begun: false,
  hasTexts: true,
  table: "",
  keyColumns: 0,
  names: new ColumnNumbers(),
  /** By column, the row that last wrote it, to detect duplicates. */
  lastRow: [] as number[],
  row: 0,
  /** How many more values the payload may hold. */
  valuesLeft: 0,
  inserters: [] as ActorId[],
};

function isNamedFlag(flag: number): boolean {
  const slot = flag & ~insertsGeneration;
  return slot === ownGeneration || slot === otherGeneration;
}

function beginGroup(r: Reader): void {
  group.table = r.string(maxNameBytes);
  group.keyColumns = r.varint();
  if (group.keyColumns < 1 || group.keyColumns > maxKeyColumns) {
    throw new WireError("invalid number of key columns");
  }
  group.begun = true;
  group.names.clear();
  while (group.lastRow.length > 0) group.lastRow.pop();
  group.row = 0;
}

function readNamedRow(r: Reader, flag: number, by: VersionName | undefined): RowChange {
  const isOwn = (flag & ownGeneration) !== 0;
  if (isOwn && by === undefined) throw new WireError("payload refers to an unknown version");
  const own = isOwn ? by : undefined;
  const inserter = own?.actor ?? readInserter(r);
  const { table, key, causalLength, cells } = readRow(r, 2 * (own?.version ?? 0));
  if ((flag & insertsGeneration) === 0) return { table, key, causalLength, cells, inserter };
  if (causalLength % 2 === 0) throw new WireError("an insert of a deleted row");
  return { table, key, causalLength, cells, inserter, isInsert: true };
}

function readInserter(r: Reader): ActorId {
  const number = r.varint();
  if (number === 0) group.inserters.push(r.id() as ActorId);
  const inserter = group.inserters.at(number - 1);
  if (inserter === undefined) throw new WireError("reference to an inserter that was not named");
  return inserter;
}

/** @param ceiling if not 0, the causal length is given as the distance below it */
function readRow(r: Reader, ceiling: number): RowChange {
  group.row++;
  const key = readKey(r, group.keyColumns);
  const given = r.varint();
  const causalLength = ceiling === 0 ? given : ceiling - given;
  if (given === 0 || causalLength < 1) throw new WireError("causal length 0");
  // Each cell takes at least two bytes: a column reference and a tag.
  const count = r.count(2, maxColumns);
  if (count > 0 && causalLength % 2 === 0) throw new WireError("a deleted row with cells");
  group.valuesLeft -= key.length + count;
  if (group.valuesLeft < 0) throw new WireError("too many values in a payload");
  const cells = count === 0 ? noCells : filledArray(count, noCell);
  for (let i = 0; i < count; i++) cells[i] = readCell(r);
  return { table: group.table, key, causalLength, cells };
}

const noCell: CellWrite = { column: "", value: null };
const noCells: never[] = [];

function readKey(r: Reader, columns: number): Value[] {
  const key: Value[] = filledArray<Value>(columns, null);
  for (let i = 0; i < columns; i++) key[i] = readValue(r);
  return key;
}

function readCell(r: Reader): CellWrite {
  const { names, lastRow } = group;
  let reference = r.varint();
  if (reference === 0) {
    const name = r.string(maxNameBytes);
    if (names.numberOf(name) > 0) throw new WireError("column named twice");
    if (names.size >= maxColumns) throw new WireError("too many columns");
    reference = names.add(name);
    lastRow.push(0);
  }
  const column = names.nameOf(reference);
  if (column === undefined) throw new WireError("reference to a column that was not named");
  if (lastRow[reference - 1] === group.row) throw new WireError("column written twice");
  lastRow[reference - 1] = group.row;
  const tag = r.u8();
  if (tag === valueTags.text && !group.hasTexts) {
    r.skipString(maxPayloadBytes);
    return { column, value: null };
  }
  if (tag !== addTag) return { column, value: readTagged(r, tag) };
  const [add, total] = [readValue(r), readValue(r)];
  if (add === updateAmount) return { column, add: total, total, isUpdate: true };
  if (typeof add !== "string" || !add.startsWith(labelPrefix)) return { column, add, total };
  return { column, value: total, policy: add.slice(labelPrefix.length, maxNameBytes) };
}
