/**
 * A fast path for merging updates into a row that many hosts have inserted, and which therefore has one generation per insert.
 * Updates go to just one, the main generation (CR38), so the others are not decoded. The result equals that of `mergeChange` on
 * the whole row.
 */
import { isSameGeneration } from "../../../../core/crdt/generation.ts";
import { isOlder, oldestWriteOf } from "../../../../core/crdt/main-generation.ts";
import { mergeChange, type PreparedChange } from "../../../../core/crdt/merge.ts";
import { compareOrigins, type Origin } from "../../../../core/crdt/origin.ts";
import { counterValue, wins } from "../../../../core/crdt/policies.ts";
import { Row, tallyOf } from "../../../../core/crdt/row.ts";
import type { StateSum } from "../../../../core/crdt/state-hash.ts";
import { integerValue, type Value } from "../../../../core/crdt/value.ts";
import type { LogOrigin, Origins } from "../log/log-origin.ts";
import { blobOfMainGeneration, inTable, type MainGeneration } from "./clock-blob.ts";
import {
  type ClockCell,
  type ClockShape,
  mainGenerationIn,
  packCell,
  storedOf,
  unpackCell,
  unpackStored,
} from "./clock-cell.ts";

export class MainGenerationRow {
  /** What the row shows. A local transaction leaves the columns that it did not read undefined. */
  readonly values: Value[];
  readonly #shape: ClockShape;
  readonly #origins: Origins;
  readonly #stored: MainGeneration;
  readonly #generation: Row;
  readonly #oldestWrite: Origin | null;

  /** Null if the row has only one generation, or values that are not simply the winning write or a small sum. */
  static of(
    shape: ClockShape,
    cell: ClockCell | null,
    row: Pick<Row, "key" | "keyText">,
    values: readonly Value[],
    origins: Origins,
  ): MainGenerationRow | null {
    const { rules } = shape;
    const stored =
      rules.joined.length === 0 && rules.gone.size === 0 ? mainGenerationIn(cell) : null;
    // The other generations refer to the table's values too, so an update must first give them their own.
    if (stored === null || stored.slot.values?.includes(inTable) === true) return null;
    if (values.some((value, i) => typeof value === "bigint" && rules.policies[i] === "counter"))
      return null;
    const generation = new Row(rules, row.keyText, row.key);
    unpackStored(shape, stored.slot, generation, origins);
    return new MainGenerationRow(shape, stored, generation, values, origins);
  }

  private constructor(
    shape: ClockShape,
    stored: MainGeneration,
    generation: Row,
    values: readonly Value[],
    origins: Origins,
  ) {
    this.values = values.slice();
    this.#shape = shape;
    this.#stored = stored;
    this.#generation = generation;
    this.#oldestWrite = oldestWriteOf(generation);
    this.#origins = origins;
  }

  /** The main generation with the values that the row shows, for `netChange` of an update without a reset. */
  asShown(): Row {
    const { keyText, key, inserter, causalLength, counters } = this.#generation;
    const row = new Row(this.#shape.rules, keyText, key);
    const origins = this.#shape.slots.map((_, i) => this.#shownOrigin(i));
    return Object.assign(row, { inserter, causalLength, counters, origins, values: this.values });
  }

  #shownOrigin(i: number): LogOrigin | null {
    const id = this.#stored.shown[this.#shape.slots[i] as number] ?? 0;
    return id === 0 ? null : this.#origins.get(id);
  }

  /** Whether the change is an update of the main generation that sets no counter. */
  takes(change: PreparedChange): boolean {
    const { columns, totals, rules } = change;
    if (!isSameGeneration(change, this.#generation) || columns.length === 0) return false;
    return columns.every((i, k) => rules.policies[i] !== "counter" || totals?.[k] === true);
  }

  /** @returns how many cells of the change won in the main generation */
  merge(change: PreparedChange, origin: LogOrigin, sum: StateSum): number {
    change.columns.forEach((i, k) => {
      const value = change.values[k] as Value;
      if (change.totals?.[k] === true) this.#showTotal(i, value, origin);
      else this.#showCell(i, value, origin);
    });
    return mergeChange(this.#generation, change, origin, sum);
  }

  #showTotal(i: number, total: Value, origin: LogOrigin): void {
    const held = tallyOf(this.#generation, i, origin.actor);
    if (held !== null && compareOrigins(origin, held.origin) <= 0) return;
    const replaced = integerValue(-BigInt((held?.total ?? 0) as number | bigint));
    this.values[i] = counterValue({
      base: this.values[i] as Value,
      tallies: [{ total }, { total: replaced }],
    });
  }

  #showCell(i: number, value: Value, origin: LogOrigin): void {
    const [held, policy] = [this.#shownOrigin(i), this.#shape.rules.policies[i] ?? "lww"];
    if (held !== null && !wins(policy, value, origin, this.values[i] as Value, held)) return;
    const { shown } = this.#stored;
    while (shown.length < this.#shape.slots.length) shown.push(0);
    shown[this.#shape.slots[i] as number] = origin.id;
    this.values[i] = value;
  }

  get cell(): ClockCell {
    const [shape, generation, origins] = [this.#shape, this.#generation, this.#origins];
    const blob = blobOfMainGeneration({
      ...this.#stored,
      slot: storedOf(shape, generation, true, origins),
    });
    if (!isOlder(oldestWriteOf(generation), this.#oldestWrite)) return blob;
    // A late write has shown that the generation is older than it seemed, so another may be the main one.
    const row = new Row(shape.rules, generation.keyText, generation.key);
    unpackCell(shape, blob, row, origins);
    return packCell(shape, row, origins);
  }
}
