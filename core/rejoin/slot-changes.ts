/** Turns the state of a slot back into the changes that it came from, for versions whose content was dropped. */
import { compareHlc } from "../clock/hlc.ts";
import { nameOfGeneration } from "../crdt/generation.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import type { CellWrite, RowChange } from "../wire/changes.ts";
import type { SlotState, Stamp } from "../wire/row-state.ts";

interface Written {
  readonly stamp: Stamp;
  readonly cells: CellWrite[];
}

/** Each change with the stamp of its version. @param schema undefined for the table of the cluster's schema */
export function changesIn(
  { table, key }: Pick<RowChange, "table" | "key">,
  slot: SlotState,
  schema: TableSchema | undefined,
): (readonly [Stamp, RowChange])[] {
  const written: Written[] = slot.sentinel === null ? [] : [{ stamp: slot.sentinel, cells: [] }];
  const add = (stamp: Stamp, cell: CellWrite): void => {
    // A change names a column only once, so a counter's base and increment take two.
    const same = written.find(
      (one) => isSame(one.stamp, stamp) && !one.cells.some(({ column }) => column === cell.column),
    );
    if (same === undefined) written.push({ stamp, cells: [cell] });
    else same.cells.push(cell);
  };
  for (const { column, base, totals } of slot.cells) {
    const policy = schema?.columns.find((one) => idOf(one) === column)?.customPolicy;
    if (base !== null && policy === undefined) add(base.stamp, { column, value: base.value });
    for (const { stamp, total } of totals)
      add(
        stamp,
        policy === undefined ? { column, add: total, total } : { column, value: total, policy },
      );
  }
  return written.map(({ stamp, cells }) => [
    stamp,
    { table, key, ...nameOfGeneration(slot), cells },
  ]);
}

function isSame(a: Stamp, b: Stamp): boolean {
  return a.actor === b.actor && compareHlc(a.hlc, b.hlc) === 0;
}
