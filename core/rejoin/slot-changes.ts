/** Turns a slot (a row's state for one inserting actor) back into the changes that made it, for versions whose content is gone. */
import { compareHlc } from "../clock/hlc.ts";
import { nameOfGeneration } from "../crdt/generation.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import type { CellWrite, RowChange } from "../wire/changes.ts";
import type { SlotState, Timestamp } from "../wire/row-state.ts";

interface Written {
  readonly timestamp: Timestamp;
  readonly cells: CellWrite[];
}

/** Each change with the timestamp of its version. @param schema undefined for the table of the cluster's schema */
export function changesIn(
  { table, key }: Pick<RowChange, "table" | "key">,
  slot: SlotState,
  schema: TableSchema | undefined,
): (readonly [Timestamp, RowChange])[] {
  const written: Written[] =
    slot.sentinel === null ? [] : [{ timestamp: slot.sentinel, cells: [] }];
  const add = (timestamp: Timestamp, cell: CellWrite): void => {
    // A change names a column only once, so a counter's base and increment take two.
    const same = written.find(
      (one) =>
        isSame(one.timestamp, timestamp) && !one.cells.some(({ column }) => column === cell.column),
    );
    if (same === undefined) written.push({ timestamp, cells: [cell] });
    else same.cells.push(cell);
  };
  for (const { column, base, totals } of slot.cells) {
    const policy = schema?.columns.find((one) => idOf(one) === column)?.customPolicy;
    if (base !== null && policy === undefined) add(base.timestamp, { column, value: base.value });
    for (const { timestamp, total } of totals)
      add(
        timestamp,
        policy === undefined ? { column, add: total, total } : { column, value: total, policy },
      );
  }
  return written.map(({ timestamp, cells }) => [
    timestamp,
    { table, key, ...nameOfGeneration(slot), cells },
  ]);
}

function isSame(a: Timestamp, b: Timestamp): boolean {
  return a.actor === b.actor && compareHlc(a.hlc, b.hlc) === 0;
}
