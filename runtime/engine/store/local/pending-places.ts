/** Finds where each row that a local transaction touched was before and after: in its table, or aside after a conflict. */
import type { Value } from "../../../../core/crdt/value.ts";
import { type ClockCell, isAlive } from "../clocks/clock-cell.ts";
import type { RowChange } from "../capture/row-changes.ts";
import type { RowStore } from "../tables/row-store.ts";

/** @param cells the rows' clocks before the transaction. */
export function placeRows(
  rows: RowStore,
  touched: readonly RowChange[],
  cells: readonly (ClockCell | null)[],
): void {
  const { plan, aside, asideCount } = rows;
  const none = aside === null || (asideCount === 0 && !touched.some((row) => row.movedHere));
  if (none && !plan.reentrant) return;
  const wasAlive = cells.map((cell) => isAlive(cell));
  const now = plan.reentrant ? rows.table.read(touched.map(({ key }) => key)) : null;
  touched.forEach((row, i) => {
    const alive = wasAlive[i] ?? false;
    let beside: Value[] | null | undefined;
    const findBeside = () => (beside ??= aside?.read([row.key])[0] ?? null);
    if (now !== null) {
      const stoodAside =
        row.asideWas !== null || (row.was === null && !row.movedHere && findBeside() !== null);
      row.correct(alive && !stoodAside, now[i] ?? null);
    }
    if (row.isBeside(alive)) row.place(alive, findBeside());
  });
}
