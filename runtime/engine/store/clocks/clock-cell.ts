/**
 * Encodes and decodes a row's clock: the merge metadata that says which version wrote each column. Versions are identified by
 * their row in `patina_log` (a "log row"). A clock has one slot for each actor that has inserted the row (CR36), which holds a
 * generation or its tombstone. The clock is packed into the single column `c` of the clock table, as one of:
 * - an integer n > 0: log row n inserted the row, and wrote every column that the table had then (or the row itself, if the table
 *   has only key columns). `generation-names.ts` says which generation that is;
 * - an integer −n: log row n deleted such a row;
 * - a text for any other row with one slot and no counters (`clock-text.ts`);
 * - a blob for the rest (`clock-blob.ts`).
 */
import { assert } from "../../../../core/base/assert.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { mainGenerationOf } from "../../../../core/crdt/main-generation.ts";
import { type Counter, counterValue } from "../../../../core/crdt/policies.ts";
import { Row } from "../../../../core/crdt/row.ts";
import { generationsOf, setSlots, slotsOf } from "../../../../core/crdt/slots.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Generation } from "../../../../core/wire/changes.ts";
import type { LogOrigin, Origins } from "../log/log-origin.ts";
import {
  clockBlob,
  countSlots,
  inTable,
  isAliveSlot,
  type MainGeneration,
  readClockBlob,
  readMainGeneration,
  type StoredCounter,
  type StoredSlot,
} from "./clock-blob.ts";
import {
  clockText,
  type ColumnShape,
  isAliveText,
  logIdOf,
  mainWriterOf,
  mayBeDeadSql,
  type PlainClock,
  readClockText,
  sentinelOfDead,
} from "./clock-text.ts";

export type ClockCell = number | string | Uint8Array;

export interface ClockShape extends ColumnShape {
  readonly rules: TableRules;
}

export function isAlive(cell: ClockCell | null): boolean {
  if (cell === null) return false;
  if (typeof cell === "number") return cell > 0;
  return typeof cell === "string" ? isAliveText(cell) : countSlots(cell).alive > 0;
}

/** The log row that deleted the row; 0 if the row is live, has several slots, or that is unknown. */
export function tombstoneOf(cell: ClockCell): number {
  if (typeof cell === "number") return cell < 0 ? logIdOf(cell) : 0;
  return typeof cell === "string" ? sentinelOfDead(cell) : 0;
}

/** Whether the row is deleted, or has a tombstone in one of several slots. */
export function hasTombstone(cell: ClockCell | null): boolean {
  if (cell === null) return false;
  return cell instanceof Uint8Array ? countSlots(cell).dead > 0 : !isAlive(cell);
}

export function hasSeveralGenerations(cell: ClockCell): boolean {
  return cell instanceof Uint8Array && countSlots(cell).alive > 1;
}

/**
 * An SQL condition on a clock `c` that holds wherever `hasTombstone` or `hasSeveralGenerations` does, and passes over the usual live rows. Numbers sort
 * before texts, and those before blobs. A list of slots begins with a 0.
 */
export const mayHaveTombstoneSql = `(c < 0 OR (c >= ${mayBeDeadSql} AND c < x'01'))`;

/** How many tombstones the clock has besides the one that a deleted row counts as. */
export function countBuried(cell: ClockCell | null): number {
  if (!(cell instanceof Uint8Array)) return 0;
  const { alive, dead } = countSlots(cell);
  return alive > 0 ? dead : dead - 1;
}

/** Whether the row is alive and nobody has written data column `i`, which therefore shows its default. */
export function isUnwritten(shape: ColumnShape, cell: ClockCell, i: number): boolean {
  if (typeof cell === "number") return cell > 0 && logIdOf(cell) <= (shape.since[i] as number);
  const shown = mainGenerationIn(cell)?.shown ?? slotsIn(shape, cell).find(isAliveSlot)?.ids;
  return shown !== undefined && (shown[shape.slots[i] as number] ?? 0) === 0;
}

/** Null unless the row has several generations. */
export function mainGenerationIn(cell: ClockCell | null): MainGeneration | null {
  return cell instanceof Uint8Array ? readMainGeneration(cell) : null;
}

/** Whether the common slot, which holds the generations that are not named after an insert (CR36), was inserted again. */
export function wasReinserted(shape: ColumnShape, cell: ClockCell): boolean {
  if (typeof cell === "number") return false;
  return slotsIn(shape, cell).some(
    ({ inserter, causalLength }) => inserter === 0 && causalLength > 2,
  );
}

function slotsIn(shape: ColumnShape, cell: string | Uint8Array): readonly PlainClock[] {
  return typeof cell === "string" ? [readClockText(shape, cell)] : readClockBlob(cell);
}

export function generationIn(
  { whole, inserter, causalLength }: PlainClock,
  origins: Origins,
): Generation {
  if (whole !== 0) return origins.names.generationOf(whole, origins.get(logIdOf(whole)));
  return { inserter: origins.names.inserterOf(inserter), causalLength };
}

/** What the row has in this inserter's slot, and the log row that deleted it, if any. Null if it lacks the slot. */
export function findSlot(
  shape: ColumnShape,
  cell: ClockCell,
  inserter: ActorId | undefined,
  origins: Origins,
): { readonly causalLength: number; readonly deletedBy: number } | null {
  if (typeof cell === "number") {
    const generation = origins.names.generationOf(cell, origins.get(logIdOf(cell)));
    const { causalLength } = generation;
    return generation.inserter === inserter ? { causalLength, deletedBy: tombstoneOf(cell) } : null;
  }
  const main = mainGenerationIn(cell)?.slot;
  const isMain = main !== undefined && origins.names.inserterOf(main.inserter) === inserter;
  for (const slot of isMain ? [main] : slotsIn(shape, cell)) {
    const generation = generationIn(slot, origins);
    if (generation.inserter !== inserter) continue;
    return {
      causalLength: generation.causalLength,
      deletedBy: isAliveSlot(slot) ? 0 : slot.sentinel,
    };
  }
  return null;
}

/**
 * Unpacks `cell` into `row`. The caller must read the values of a live row from the table, and call `takeValues`. For a counter
 * with tallies (per-actor totals), its base value is unpacked, since the table holds only the sum.
 */
export function unpackCell(shape: ClockShape, cell: ClockCell, row: Row, origins: Origins): void {
  if (typeof cell === "number") return unpackNumber(shape, cell, row, origins);
  if (typeof cell === "string") return unpackPlain(shape, readClockText(shape, cell), row, origins);
  const stored = readClockBlob(cell);
  if (stored.length === 1) return unpackStored(shape, stored[0] as StoredSlot, row, origins);
  const slots = stored.map((one) => {
    const slot = new Row(shape.rules, row.keyText, row.key);
    unpackStored(shape, one, slot, origins);
    return slot;
  });
  setSlots(shape.rules, row, slots);
}

function unpackNumber(shape: ClockShape, cell: number, row: Row, origins: Origins): void {
  const { rules } = shape;
  const origin = origins.get(logIdOf(cell));
  const generation = origins.names.generationOf(cell, origin);
  row.inserter = generation.inserter;
  row.causalLength = generation.causalLength;
  if (cell < 0) {
    row.sentinel = origin;
    return;
  }
  row.counters = rules.hasCounters ? rules.dataColumns.map(() => null) : null;
  const cells = rules.noOrigins.slice();
  let covered = 0;
  for (let i = 0; i < cells.length; i++) {
    if ((shape.since[i] as number) >= origin.id) continue;
    cells[i] = origin;
    covered++;
  }
  row.origins = cells;
  if (covered === 0) row.sentinel = origin;
}

function unpackPlain(shape: ClockShape, clock: PlainClock, row: Row, origins: Origins): void {
  const { sentinel, ids } = clock;
  const generation = generationIn(clock, origins);
  row.inserter = generation.inserter;
  row.causalLength = generation.causalLength;
  if (sentinel !== 0) row.sentinel = origins.get(sentinel);
  if (!row.alive) return;
  row.origins = shape.slots.map((rank) => {
    const id = ids[rank] ?? 0;
    return id === 0 ? null : origins.get(id);
  });
  row.counters = shape.rules.hasCounters ? shape.rules.dataColumns.map(() => null) : null;
}

/** Unpacks one slot of a blob clock into `row`, with the slot's values if the blob stores them. */
export function unpackStored(
  shape: ClockShape,
  stored: StoredSlot,
  row: Row,
  origins: Origins,
): void {
  unpackPlain(shape, stored, row, origins);
  for (const { rank, base, tallies: all } of stored.counters) {
    const i = shape.slots.indexOf(rank);
    assert(i >= 0, "a counter belongs to an existing column");
    const tallies = all.map(({ id, total }) => ({ origin: origins.get(id), total }));
    row.counters ??= shape.slots.map(() => null);
    row.counters[i] = shape.rules.joined.includes(i)
      ? { base, tallies, isJoined: true }
      : { base, tallies };
  }
  if (!row.alive || stored.values === null) return;
  const values = shape.slots.map((rank, i) => {
    const value = stored.values?.[rank];
    return value === undefined ? (shape.rules.defaults[i] as Value) : value;
  });
  takeValues(row, values);
}

/**
 * Fills in the values read from the table. Counters with tallies are computed from their unpacked base instead, and a row
 * with several generations has its values in its clock, except those that a purge has left to the table.
 */
export function takeValues(row: Row, values: Value[]): void {
  if (row.slots !== null) {
    const generations = generationsOf(row);
    if (generations.length > 1) {
      for (const one of [row, ...generations])
        for (let i = 0; i < one.values.length; i++)
          if (one.values[i] === inTable) one.values[i] = values[i] as Value;
      return;
    }
    for (const generation of generations) generation.values = values;
  }
  row.values = values;
  for (let i = 0; i < (row.counters?.length ?? 0); i++) {
    const counter = row.counters?.[i] ?? null;
    if (counter?.isJoined) counter.base = values[i] as Value;
    else if (counter !== null) values[i] = counterValue(counter);
  }
}

export function packCell(shape: ClockShape, row: Row, origins: Origins): ClockCell {
  assert(row.causalLength >= 1, "a row that was never inserted has no clock");
  if (row.slots !== null || row.counters?.some((counter) => counter !== null) === true) {
    const [slots, generations] = [slotsOf(row), generationsOf(row)];
    const stored = slots.map((slot) => storedOf(shape, slot, generations.length > 1, origins));
    if (generations.length < 2) return clockBlob(stored, null);
    const at = slots.indexOf(mainGenerationOf(generations) as Row);
    return clockBlob(stored, { shown: idsByRank(shape, row), at });
  }
  const sentinel = row.sentinel as LogOrigin | null;
  const writer = row.alive ? onlyWriterOf(shape, row) : sentinel;
  const number = writer === null ? 0 : origins.names.numberOf(row, writer);
  if (number !== 0) return number;
  return packPlain(shape, row, sentinel?.id ?? 0, row.alive ? idsByRank(shape, row) : [], origins);
}

/** The text for a row with one slot. @param ids the log row of each column, by rank */
export function packPlain(
  shape: ColumnShape,
  generation: Generation,
  sentinel: number,
  ids: number[],
  origins: Origins,
): string {
  const { names } = origins;
  const id = ids.length > 1 ? mainWriterOf(ids) : 0;
  const whole = id === 0 ? 0 : names.numberOf(generation, origins.get(id));
  const { causalLength } = generation;
  return clockText(shape, {
    whole,
    inserter: names.codeOf(generation.inserter),
    causalLength,
    sentinel,
    ids,
  });
}

/** The clock of a row whose only slot is this tombstone. */
export function packTombstone(
  shape: ColumnShape,
  end: Generation,
  by: LogOrigin,
  origins: Origins,
): ClockCell {
  return origins.names.numberOf(end, by) || packPlain(shape, end, by.id, [], origins);
}

/** The clock of a row with one slot, after `by` updated these data columns. @param ids as for `packPlain`; they are changed */
export function packUpdated(
  shape: ColumnShape,
  generation: Generation,
  ids: number[],
  columns: readonly number[],
  by: LogOrigin,
  origins: Origins,
): ClockCell {
  for (const i of columns) ids[shape.slots[i] as number] = by.id;
  const isWhole = ids.length === columns.length && shape.lastSince < by.id;
  const number = isWhole ? origins.names.numberOf(generation, by) : 0;
  return number || packPlain(shape, generation, 0, ids, origins);
}

/** The log row of each column, for a row that log row `id` wrote in full. */
export function wholeIds({ slots }: ColumnShape, id: number): number[] {
  return slots.map(() => id);
}

export function storedOf(
  shape: ClockShape,
  slot: Row,
  hasValues: boolean,
  origins: Origins,
): StoredSlot {
  const counters: StoredCounter[] = [];
  slot.counters?.forEach((counter: Counter | null, i) => {
    if (counter === null) return;
    const tallies = counter.tallies.map(({ origin, total }) => ({
      id: (origin as LogOrigin).id,
      total,
    }));
    counters.push({
      rank: shape.slots[i] as number,
      base: counter.isJoined ? null : counter.base,
      tallies,
    });
  });
  const values: (Value | undefined)[] = [];
  if (hasValues) {
    slot.origins.forEach((origin, i) => {
      if (origin !== null) values[shape.slots[i] as number] = slot.values[i];
    });
  }
  return {
    whole: 0,
    inserter: origins.names.codeOf(slot.inserter),
    causalLength: slot.causalLength,
    sentinel: (slot.sentinel as LogOrigin | null)?.id ?? 0,
    ids: slot.alive ? idsByRank(shape, slot) : [],
    counters,
    values: hasValues ? values : null,
  };
}

function idsByRank({ slots }: ClockShape, row: Row): number[] {
  const ids = slots.map(() => 0);
  for (let i = 0; i < slots.length; i++) {
    ids[slots[i] as number] = (row.origins[i] as LogOrigin | null)?.id ?? 0;
  }
  return ids;
}

/** Whether all current columns already existed when log row `id` was written. */
export function coversAll({ lastSince }: ClockShape, id: number): boolean {
  return lastSince < id;
}

/** The log row that wrote all columns of this generation (those that existed then); null if no single one did. */
function onlyWriterOf({ since, lastSince }: ClockShape, row: Row): LogOrigin | null {
  const sentinel = row.sentinel as LogOrigin | null;
  const origins = row.origins as (LogOrigin | null)[];
  if (sentinel !== null) {
    const isBare = origins.every(
      (origin, i) => origin === null && (since[i] as number) >= sentinel.id,
    );
    return isBare ? sentinel : null;
  }
  const first = origins[0] ?? origins.find((origin) => origin !== null) ?? null;
  if (first === null) return null;
  for (let i = 0; i < origins.length; i++) {
    const covered = lastSince < first.id || (since[i] as number) < first.id;
    if ((origins[i] ?? null) !== (covered ? first : null)) return null;
  }
  return first;
}
