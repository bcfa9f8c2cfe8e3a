/**
 * Makes a revert treat a change of a primary key as a unit. The history records it as a delete and an insert, and if only one of
 * them were reverted, the row would be there twice, or not at all.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { RowWrite } from "../../../../core/revert/row-writes.ts";
import { keyChanged, type RowRevert } from "./row-revert.ts";

/** Pairs the rows of one table that a transaction has deleted and inserted with the same values. */
export function pairKeyChanges(rows: readonly RowRevert[]): void {
  const deleted = new Map<string, RowRevert[]>();
  const only = ({ asked }: RowRevert, kind: RowWrite["kind"]): RowWrite | undefined => {
    const found = asked.filter((write) => write.kind !== "update");
    return found.length === 1 && found[0]?.kind === kind ? found[0] : undefined;
  };
  const textOf = ({ actor, version }: RowWrite, values: RowWrite["after"]): string =>
    `${actor} ${version} ${encodeKeyText(values.map((value) => value ?? "\0"))}`;
  if (rows[0]?.table.columns.length === 0 || !rows.some((row) => only(row, "insert"))) return;
  for (const row of rows) {
    const write = only(row, "delete");
    if (write !== undefined) getOrAdd(deleted, textOf(write, write.before), () => []).push(row);
  }
  for (const row of rows) {
    const write = only(row, "insert");
    const twin = write && deleted.get(textOf(write, write.after))?.pop();
    if (twin === undefined) continue;
    [row.twin, twin.twin] = [twin, row];
    for (const one of [row, twin]) {
      const isKept = one.refusal !== null || one.plan.kept.some(({ column }) => column === null);
      if (isKept && one.twin?.writes === true) one.twin.refuse(keyChanged);
    }
  }
}
