/**
 * Computes the new clock (merge metadata) of a row with one generation after an update of some columns. The rows of a large update
 * have few different clocks, so the results are cached.
 */
import { nameOfGeneration } from "../../../../core/crdt/generation.ts";
import type { Generation } from "../../../../core/wire/changes.ts";
import {
  type ClockCell,
  coversAll,
  generationIn,
  packUpdated,
  wholeIds,
} from "../clocks/clock-cell.ts";
import { logIdOf, readClockText } from "../clocks/clock-text.ts";
import type { LogOrigin, Origins } from "../log/log-origin.ts";
import type { TablePlan } from "../tables/table-plan.ts";

export interface ClockUpdate {
  readonly generation: Generation;
  /** For each updated column, the log row that wrote it last. */
  readonly replaced: readonly number[];
  readonly cell: ClockCell;
}

const maxKnown = 4096;

export class ClockUpdates {
  readonly plan: TablePlan;
  /** The updated data columns, in order. */
  readonly columns: readonly number[];
  /** The same columns, as versions name them. */
  readonly names: readonly string[];
  readonly #by: LogOrigin;
  readonly #origins: Origins;
  readonly #known = new Map<number | string, ClockUpdate | null>();

  constructor(plan: TablePlan, columns: readonly number[], by: LogOrigin, origins: Origins) {
    this.plan = plan;
    this.columns = columns;
    this.names = columns.map((i) => plan.columns[i] as string);
    this.#by = by;
    this.#origins = origins;
  }

  isFor(plan: TablePlan, columns: readonly number[]): boolean {
    if (plan !== this.plan || columns.length !== this.columns.length) return false;
    return columns.every((i, k) => i === this.columns[k]);
  }

  /** @returns null if the row has a column that no version has written. The general path handles that. */
  of(cell: number | string): ClockUpdate | null {
    const known = this.#known.get(cell);
    if (known !== undefined) return known;
    if (this.#known.size >= maxKnown) this.#known.clear();
    const update = typeof cell === "number" ? this.#ofNumber(cell) : this.#ofText(cell);
    this.#known.set(cell, update);
    return update;
  }

  #ofNumber(cell: number): ClockUpdate | null {
    const id = logIdOf(cell);
    if (cell < 0 || !coversAll(this.plan, id)) return null;
    const generation = this.#origins.names.generationOf(cell, this.#origins.get(id));
    return this.#updated(generation, wholeIds(this.plan, id));
  }

  #ofText(cell: string): ClockUpdate | null {
    const clock = readClockText(this.plan, cell);
    if (clock.sentinel !== 0 || clock.ids.length !== this.plan.slots.length) return null;
    return this.#updated(generationIn(clock, this.#origins), clock.ids);
  }

  #updated(held: Generation, ids: number[]): ClockUpdate | null {
    const { plan, columns } = this;
    const replaced = columns.map((i) => ids[plan.slots[i] as number] as number);
    if (replaced.includes(0)) return null;
    const generation = nameOfGeneration(held);
    return {
      generation,
      replaced,
      cell: packUpdated(plan, generation, ids, columns, this.#by, this.#origins),
    };
  }
}
