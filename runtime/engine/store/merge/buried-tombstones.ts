/**
 * Purges the tombstones of rows that several actors have inserted, as after a REPLACE of another node's row. Only the rows' clocks
 * (merge metadata) change. A deleted row keeps one tombstone, which `drop-tombstones.ts` then drops like any other.
 */
import { Row } from "../../../../core/crdt/row.ts";
import { mark } from "../../../base/process/marks.ts";
import {
  clockBlob,
  countSlots,
  isAliveSlot,
  readClockBlob,
  readMainGeneration,
  type StoredSlot,
} from "../clocks/clock-blob.ts";
import { type ClockCell, packCell, unpackCell } from "../clocks/clock-cell.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/**
 * Returns the clock without the tombstones that may be purged, or null if it stays as it is. `isStable` tells whether all members
 * hold the version with a given log id.
 */
export function withoutBuried(
  { live, origins }: Engine,
  plan: TablePlan,
  blob: Uint8Array,
  isStable: (id: number) => boolean,
): ClockCell | null {
  if (countSlots(blob).dead === 0) return null;
  const slots = readClockBlob(blob);
  const dropped = new Set(slots.filter((slot) => !isAliveSlot(slot) && isStable(slot.sentinel)));
  if (dropped.size === slots.length) dropped.delete(slots[0] as StoredSlot);
  if (dropped.size === 0) return null;
  mark("purge: slot dropped");
  for (const { sentinel } of dropped) live.add(sentinel, -1);
  const left = slots.filter((slot) => !dropped.has(slot));
  const main = readMainGeneration(blob);
  if (main !== null)
    return clockBlob(left, { ...main, at: left.indexOf(slots[main.at] as StoredSlot) });
  if (left.length > 1) return clockBlob(left, null);
  const row = new Row(plan.rules, "", []);
  unpackCell(plan, clockBlob(left, null), row, origins);
  return packCell(plan, row, origins);
}
