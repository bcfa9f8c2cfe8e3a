/**
 * Exports and imports rows with their merge metadata, for repair by key range and for snapshots. Merging a row's state
 * equals merging all the changes that produced it.
 */
import type { RowState } from "../node/store.ts";
import {
  type CellState,
  decodeSlots,
  encodeSlots,
  type SlotState,
  type Timestamp,
} from "../wire/row-state.ts";
import { WireError } from "../wire/wire-error.ts";
import { normalise } from "./affinity.ts";
import { decodeKey, encodeKeyText, keyBytes, keyText } from "./key.ts";
import {
  decideGeneration,
  discardSentinel,
  isWritten,
  mergeCell,
  mergeSentinel,
  mergeTotal,
} from "./merge.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import { countOf, isCount } from "./policies.ts";
import { maxCausalLength } from "./prepare.ts";
import type { Purged } from "./purged.ts";
import {
  beginGeneration,
  counterBase,
  type Row,
  setCell,
  setTally,
  tallyOf,
  siblingsOf,
} from "./row.ts";
import { idOf, type ColumnSchema } from "./schema.ts";
import { changeSlot, slotsOf } from "./slots.ts";
import type { StateSum } from "./state-hash.ts";
import { whyNotStored } from "./store-class.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";
import { compareValues } from "./value-order.ts";
import { compareIds } from "../base/ids.ts";
import { PolicyError, joinValues } from "./custom-policy.ts";

/** Returns this store's `Origin` (the shared record of the version that made a write) for a timestamp. */
export type OriginOf = (timestamp: Timestamp) => Origin;

/** @param slots the slots (the row's states, one for each inserting actor) to export, at least one */
export function exportRow(rules: TableRules, row: Row, slots = slotsOf(row)): RowState {
  const main = slots.findLast((slot) => slot.alive) ?? slots.at(-1) ?? row;
  return {
    table: rules.id,
    key: keyBytes(row.keyText),
    causalLength: main.causalLength,
    cells: encodeSlots(slots.map((slot) => exportSlot(rules, slot))),
  };
}

/**
 * The row's slots, reduced to what the versions that pass `isTaken` wrote, and without tombstones that may be purged. Each
 * timestamp in the result is the `Origin` of its write.
 */
export function slotsWrittenBy(
  rules: TableRules,
  row: Row,
  isTaken: (origin: Origin) => boolean,
  purged: Purged,
): SlotState[] {
  return slotsOf(row)
    .filter((slot) => !purged.isPurgeable(slot))
    .map((slot) => exportSlot(rules, slot, isTaken))
    .filter(({ sentinel, cells }) => sentinel !== null || cells.length > 0);
}

function exportSlot(
  rules: TableRules,
  row: Row,
  isTaken: (origin: Origin) => boolean = () => true,
): SlotState {
  const taken = (origin: Origin | null) => (origin !== null && isTaken(origin) ? origin : null);
  const cells: CellState[] = [];
  for (let i = 0; i < row.origins.length; i++) {
    const origin = taken(row.origins[i] ?? null);
    // Even a single sibling (concurrent write) is listed, so that a node whose column has another policy skips the row.
    const all = rules.joined.includes(i)
      ? siblingsOf(row, i).toSorted((a, b) => compareIds(a.origin.actor, b.origin.actor))
      : (row.counters?.[i]?.tallies ?? []);
    const tallies = all.filter((tally) => isTaken(tally.origin));
    if (origin === null && tallies.length === 0) continue;
    cells.push({
      column: idOf(rules.dataColumns[i] as TableRules["dataColumns"][number]),
      base: origin === null ? null : { value: counterBase(row, i), timestamp: origin },
      totals: tallies.map((tally) => ({ timestamp: tally.origin, total: tally.total })),
    });
  }
  const sentinel = taken(row.sentinel);
  return { inserter: row.inserter, causalLength: row.causalLength, sentinel, cells };
}

interface KnownCell {
  readonly i: number;
  readonly cell: CellState;
}

/**
 * Merges a row's state into the row of its key.
 * @param find returns that row, creating it if needed.
 * @param admits is asked before each slot is merged, and may refuse it.
 * @returns whether the row changed; a row with unknown columns is skipped.
 * @throws WireError if the state is invalid.
 */
export function mergeRowState(
  rules: TableRules,
  state: RowState,
  find: (keyText: string, key: readonly Value[]) => Row,
  originOf: OriginOf,
  sum: StateSum,
  admits?: (row: Row, slot: SlotState) => boolean,
): boolean {
  return mergeSlots(rules, state.key, decodeSlots(state), find, originOf, sum, admits) === true;
}

/** Like `mergeRowState`, for decoded slots. @returns null if the row was skipped */
export function mergeSlots(
  rules: TableRules,
  encodedKey: Uint8Array,
  slots: readonly SlotState[],
  find: (keyText: string, key: readonly Value[]) => Row,
  originOf: OriginOf,
  sum: StateSum,
  admits: (row: Row, slot: SlotState) => boolean = () => true,
): boolean | null {
  const text = keyText(encodedKey);
  const key = decodeKey(encodedKey, rules.keyAffinities);
  if (key === null || encodeKeyText(key) !== text) throw new WireError("invalid key for the table");
  const resolved = slots.map((slot) => resolveSlot(rules, slot));
  if (resolved.includes(null)) return null;
  const row = find(text, key);
  let changed = false;
  slots.forEach((slot, at) => {
    if (!admits(row, slot)) return;
    const known = resolved[at] as KnownCell[];
    const merge = (into: Row) => mergeSlotState(rules, into, slot, known, originOf, sum);
    if (changeSlot(rules, row, slot.inserter, sum, merge)) changed = true;
  });
  return changed;
}

/** Null if a column is unknown here or cannot hold its value. @throws WireError */
function resolveSlot(rules: TableRules, { causalLength, cells }: SlotState): KnownCell[] | null {
  if (causalLength < 1 || causalLength > maxCausalLength) {
    throw new WireError("causal length out of range");
  }
  if (causalLength % 2 === 0 && cells.length > 0) throw new WireError("a deleted row with cells");
  return resolveCells(
    rules,
    rules.gone.size === 0 ? cells : cells.filter(({ column }) => !rules.gone.has(column)),
  );
}

function mergeSlotState(
  rules: TableRules,
  row: Row,
  { causalLength, sentinel }: SlotState,
  known: readonly KnownCell[],
  originOf: OriginOf,
  sum: StateSum,
): boolean {
  const decision = decideGeneration(row.causalLength, causalLength);
  if (decision === "stale") return false;
  let changed = decision !== "same";
  if (changed) beginGeneration(rules, row, causalLength, sum);
  if (sentinel !== null && mergeSentinel(row, originOf(sentinel), sum)) changed = true;
  for (const { i, cell } of known) {
    if (mergeCellState(rules, row, i, cell, originOf, sum)) changed = true;
  }
  if (rules.gone.size > 0 && row.alive && isWritten(row)) discardSentinel(row);
  return changed;
}

function mergeCellState(
  rules: TableRules,
  row: Row,
  i: number,
  { base, totals }: CellState,
  originOf: OriginOf,
  sum: StateSum,
): boolean {
  const { affinity, policy } = rules.dataColumns[i] as TableRules["dataColumns"][number];
  let changed = false;
  if (rules.joined.includes(i)) {
    try {
      for (const { timestamp, total } of totals)
        if (mergeCell(rules, row, i, normalise(total, affinity), originOf(timestamp), sum))
          changed = true;
    } catch (error) {
      // The cell still differs afterwards, which the next comparison of digests reports.
      if (!(error instanceof PolicyError)) throw error;
    }
    return changed;
  }
  if (base !== null) {
    const stored = normalise(base.value, affinity);
    const value = policy === "counter" ? countOf(stored) : stored;
    const origin = originOf(base.timestamp);
    changed =
      mergeCell(rules, row, i, value, origin, sum) ||
      settleContradiction(rules, row, i, value, origin, sum);
  }
  for (const { timestamp, total } of totals) {
    const origin = originOf(timestamp);
    if (mergeTotal(rules, row, i, total, origin, sum)) changed = true;
    else if (settleTotals(rules, row, i, total, origin, sum)) changed = true;
  }
  return changed;
}

/** Like `settleContradiction`, for two different totals with the same origin. */
function settleTotals(
  rules: TableRules,
  row: Row,
  i: number,
  total: Value,
  origin: Origin,
  sum: StateSum,
): boolean {
  const held = tallyOf(row, i, origin.actor);
  if (held === null || compareOrigins(origin, held.origin) !== 0) return false;
  if (compareValues(total, held.total) <= 0) return false;
  setTally(rules, row, i, total, origin, sum);
  return true;
}

/**
 * Two values with the same origin mean that a store is damaged, but not which one. The larger value wins, so that all
 * nodes agree again. Max and min columns settle this by their policy.
 */
function settleContradiction(
  rules: TableRules,
  row: Row,
  i: number,
  value: Value,
  origin: Origin,
  sum: StateSum,
): boolean {
  const held = row.origins[i] as Origin;
  const policy = rules.policies[i];
  if (compareOrigins(origin, held) !== 0 || policy === "max" || policy === "min") return false;
  if (compareValues(value, counterBase(row, i)) <= 0) return false;
  setCell(rules, row, i, value, origin, sum);
  return true;
}

/** Resolves the cells against the table. Null if a column is unknown here or cannot hold its value. */
function resolveCells(rules: TableRules, cells: readonly CellState[]): KnownCell[] | null {
  const known: KnownCell[] = [];
  for (const cell of cells) {
    const i = rules.position(cell.column);
    if (i === undefined) return null;
    const column = rules.dataColumns[i] as TableRules["dataColumns"][number];
    const counts = column.policy === "counter";
    const isJoined = column.customPolicy !== undefined;
    if (!counts && cell.totals.length > 0 !== isJoined) return null;
    if (counts && cell.totals.some(({ total }) => !isCount(total)))
      throw new WireError("a counter total is not an integer");
    if (cell.base !== null && !counts && !rules.isCommon) {
      const value = normalise(cell.base.value, column.affinity);
      if (whyNotStored(rules.schema, column, value) !== null) return null;
    }
    if (isJoined) checkSiblings(column, cell);
    known.push({ i, cell });
  }
  return known;
}

/** @throws WireError if the column's policy is missing or rejects a sibling */
function checkSiblings(column: ColumnSchema, { totals }: CellState): void {
  try {
    for (const { total } of totals) joinValues(column, total, total);
  } catch (error) {
    throw error instanceof PolicyError ? new WireError(error.message) : error;
  }
}
