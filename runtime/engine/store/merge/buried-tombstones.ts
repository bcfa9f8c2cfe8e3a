/**
 * Purges the tombstones of rows that have several slots, as after a REPLACE of another node's row. Only clocks change. A
 * deleted row keeps one tombstone, which `forget-dead.ts` then drops like any other.
 */
import { Row } from "../../../../core/crdt/row.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import { mark } from "../../../base/process/marks.ts";
import {
  clockBlob,
  isAliveSlot,
  readClockBlob,
  readMainLife,
  type StoredSlot,
} from "../clocks/clock-blob.ts";
import { type ClockCell, packCell, unpackCell } from "../clocks/clock-cell.ts";
import type { ClockTable } from "../clocks/clock-ranges.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** Most clocks are passed over inside SQLite, which is this much faster than dropping them. */
const skippedPerRow = 16;

export class BuriedTombstones {
  readonly #engine: Engine;
  readonly #isStable: (id: number) => boolean;
  /** How many of the table's clock tables are done. */
  #done = 0;
  /** The last key scanned in the next of them. */
  #after: readonly SqlValue[] = [];

  /** @param isStable whether the tombstones of this log row may be dropped */
  constructor(engine: Engine, isStable: (id: number) => boolean) {
    this.#engine = engine;
    this.#isStable = isStable;
  }

  /** Call in a transaction, with all clocks folded. @returns false if the table was done already */
  dropSome(plan: TablePlan, maxRows: number): boolean {
    const place = [plan, plan.rowids][this.#done] ?? null;
    if (place === null) return false;
    const last = this.#dropIn(plan, place, maxRows * skippedPerRow);
    this.#after = last ?? [];
    if (last === undefined) this.#done++;
    plan.buried = 0;
    return true;
  }

  /** @returns the last key scanned; undefined at the end */
  #dropIn(
    plan: TablePlan,
    { clock, clockKeys }: ClockTable,
    count: number,
  ): SqlValue[] | undefined {
    const { statements } = this.#engine;
    const list = clockKeys.join(", ");
    const values = `(${clockKeys.map(() => "?").join(", ")})`;
    const after = this.#after;
    const beyond = after.length === 0 ? "true" : `(${list}) > ${values}`;
    const last = statements
      .get(`SELECT ${list} FROM ${clock} WHERE ${beyond} ORDER BY ${list} LIMIT 1 OFFSET ?`)
      .raw()
      .safeIntegers()
      .get(...after, count - 1) as SqlValue[] | undefined;
    const upTo = last === undefined ? "true" : `(${list}) <= ${values}`;
    // Blobs sort after numbers and texts, and a list of slots begins with a 0.
    const found = statements
      .get(
        `SELECT c, ${list} FROM ${clock} WHERE ${beyond} AND ${upTo} AND c >= x'00' AND c < x'01'`,
      )
      .raw()
      .safeIntegers()
      .all(...after, ...(last ?? [])) as [Uint8Array, ...SqlValue[]][];
    const update = statements.get(`UPDATE ${clock} SET c = ? WHERE (${list}) = ${values}`);
    for (const [blob, ...key] of found) {
      const cell = this.#withoutStable(plan, blob);
      if (cell !== null) update.run(cell, ...key);
    }
    return last;
  }

  /** Null if the clock stays as it is. */
  #withoutStable(plan: TablePlan, blob: Uint8Array): ClockCell | null {
    const { live, origins } = this.#engine;
    const slots = readClockBlob(blob);
    const dropped = new Set(
      slots.filter((slot) => !isAliveSlot(slot) && this.#isStable(slot.sentinel)),
    );
    if (dropped.size === slots.length) dropped.delete(slots[0] as StoredSlot);
    if (dropped.size === 0) return null;
    mark("collection: slot dropped");
    for (const { sentinel } of dropped) live.add(sentinel, -1);
    const left = slots.filter((slot) => !dropped.has(slot));
    const main = readMainLife(blob);
    if (main !== null)
      return clockBlob(left, { ...main, at: left.indexOf(slots[main.at] as StoredSlot) });
    if (left.length > 1) return clockBlob(left, null);
    const row = new Row(plan.rules, "", []);
    unpackCell(plan, clockBlob(left, null), row, origins);
    const cell = packCell(plan, row, origins);
    origins.trim();
    return cell;
  }
}
