/**
 * Finds, changes and removes the slots of a row, and keeps the row's visible values up to date (CR36). A row has a slot for each
 * actor that has inserted its key. The *common slot* takes the inserts that name no actor.
 */
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import { beginGeneration, Row } from "./row.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import { showGenerations } from "./visible-row.ts";

/** The row's slots, living or dead, sorted by inserter. The common slot is first. */
export function slotsOf(row: Row): readonly Row[] {
  return row.slots ?? (row.causalLength === 0 ? [] : [row]);
}

/** The living slots, sorted by inserter. */
export function generationsOf(row: Row): Row[] {
  return slotsOf(row).filter((slot) => slot.alive);
}

/** @param inserter undefined for the common slot */
export function slotOf(row: Row, inserter: ActorId | undefined): Row | undefined {
  if (row.slots !== null) return row.slots.find((slot) => slot.inserter === inserter);
  return row.causalLength > 0 && row.inserter === inserter ? row : undefined;
}

/** Runs `change` on the row's slot of this inserter, which is created if the row lacks it. */
export function changeSlot<Result>(
  rules: TableRules,
  row: Row,
  inserter: ActorId | undefined,
  sum: StateSum,
  change: (slot: Row) => Result,
): Result {
  if (row.causalLength === 0) row.inserter = inserter;
  if (row.slots === null && row.inserter === inserter) return change(row);
  const slots = row.slots ?? [copyState(row, new Row(rules, row.keyText, row.key))];
  let at = slots.findIndex((slot) => (slot.inserter ?? "") >= (inserter ?? ""));
  if (at < 0) at = slots.length;
  if (at === slots.length || slots[at]?.inserter !== inserter) {
    const added = new Row(rules, row.keyText, row.key);
    added.inserter = inserter;
    slots.splice(at, 0, added);
  }
  const otherRows = sum.rows - Number(row.alive);
  try {
    return change(slots[at] as Row);
  } finally {
    setSlots(rules, row, slots);
    sum.rows = otherRows + Number(row.alive);
  }
}

/** Removes the slots that pass the test, without a tombstone. @returns whether there were any */
export function dropSlots(
  rules: TableRules,
  row: Row,
  sum: StateSum,
  isDropped: (slot: Row) => boolean,
): boolean {
  const dropped = slotsOf(row).filter(isDropped);
  if (dropped.length === 0) return false;
  const otherRows = sum.rows - Number(row.alive);
  for (const slot of dropped) beginGeneration(rules, slot, 0, sum);
  if (row.slots !== null) setSlots(rules, row, row.slots);
  sum.rows = otherRows + Number(row.alive);
  return true;
}

/** Makes these the slots of the row. It leaves hashes and reference counts to the caller. */
export function setSlots(rules: TableRules, row: Row, all: readonly Row[]): void {
  assert(!all.includes(row), "a row with several slots is not one of them");
  const slots = all.filter((slot) => slot.causalLength > 0);
  const generations = slots.filter((slot) => slot.alive);
  copyState(generations.at(-1) ?? slots.at(-1) ?? new Row(rules, row.keyText, row.key), row);
  row.slots = slots.length > 1 ? slots : null;
  if (generations.length > 1) showGenerations(rules, generations, row);
}

function copyState(from: Row, to: Row): Row {
  to.inserter = from.inserter;
  to.causalLength = from.causalLength;
  to.sentinel = from.sentinel;
  to.values = from.values;
  to.origins = from.origins;
  to.counters = from.counters;
  return to;
}
