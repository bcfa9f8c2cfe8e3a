/** One row of a revert, with the plan for restoring it. Later checks may still refuse the plan, and leave the row unchanged. */
import { generationsOf } from "../../../../core/crdt/slots.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowPlan } from "../../../../core/revert/row-plan.ts";
import type { RowWrite, RowWrites } from "../../../../core/revert/row-writes.ts";
import type { TablePlan } from "../tables/table-plan.ts";

export class RowRevert {
  readonly table: TablePlan;
  readonly row: Row;
  readonly plan: RowPlan;
  /** The writes to the row that the revert is about. */
  readonly asked: readonly RowWrite[];
  /** Those that another revert has taken back already. */
  readonly settled: readonly RowWrite[];
  /** If a transaction has changed the row's key: the row under its other key. Neither is reverted without the other. */
  twin: RowRevert | null = null;
  /** Why the plan is not carried out; null if it is. */
  refusal: string | null = null;

  constructor(table: TablePlan, row: Row, plan: RowPlan, { asked, settled }: RowWrites) {
    this.table = table;
    this.row = row;
    this.plan = plan;
    this.asked = asked;
    this.settled = settled;
  }

  /** Whether it writes anything but increments. */
  get writes(): boolean {
    const { ends, insert, cells } = this.plan;
    return this.refusal === null && (ends.length > 0 || insert !== null || cells.length > 0);
  }

  /**
   * The writes that return if this revert of the row is reverted. If all are settled and the row still has to change, the other
   * revert has left something undone, and this one completes it.
   */
  get reverts(): readonly RowWrite[] {
    const own = this.asked.filter((write) => !this.settled.includes(write));
    return own.length > 0 ? own : this.asked;
  }

  /** Whether the row is gone afterwards. */
  get removes(): boolean {
    return this.plan.ends.length > 0 && this.plan.ends.length === generationsOf(this.row).length;
  }

  /** The data columns afterwards, without increments; null if the row is gone. */
  get values(): readonly Value[] | null {
    const { insert, cells, ends } = this.plan;
    if (this.removes) return null;
    const lasting =
      ends.length > 0
        ? generationsOf(this.row).find((generation) => !ends.includes(generation))
        : null;
    const values = (insert ?? (lasting ?? this.row).values).slice();
    for (const { column, value } of cells) values[column] = value;
    return values;
  }

  refuse(why: string): void {
    this.refusal ??= why;
    if (this.twin?.writes === true) this.twin.refuse(keyChanged);
  }
}

export const keyChanged = "its key was changed, and the row under the other key has to stay";
