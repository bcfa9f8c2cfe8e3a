/** Finds out what deleting a row in the console would do to other rows, and asks the user to confirm. */
import { valuesEqual } from "../../../core/crdt/value.ts";
import { storedObjects } from "../../../core/schema/schema-source.ts";
import type { PatinaClient } from "../../../runtime/client/client.ts";
import { list } from "../format.ts";
import type { Cell } from "../grid.ts";
import type { Table } from "../session.ts";
import { bullets, confirmed, messageOf, notice } from "../widgets.ts";
import type { TableRow } from "./page-query.ts";
import { reachLines, reachQuery, triggerLines } from "./references.ts";

export interface Doomed {
  readonly table: Table;
  /** The row as the user has seen it. */
  readonly row: TableRow;
  /** Such as "id = 7". */
  readonly name: string;
  /** Reads the row as it is now. Rejects if it is gone. */
  reread(): Promise<TableRow>;
}

/** Returns whether the user confirms. If other writes change what the delete does while the dialog is open, asks once more. */
export async function confirmDeletion(client: PatinaClient, doomed: Doomed): Promise<boolean> {
  const { table, name } = doomed;
  const where = table.kind === "replicated" ? "on every node" : "on this node";
  const ask = (reach: readonly string[], warning: string | false): Promise<boolean> =>
    confirmed(
      "Delete this row?",
      [
        warning && notice("warn", warning),
        `The row of ${table.name} with ${name} will be deleted ${where}.`,
        bullets(reach),
      ],
      "Delete",
    );
  const look = () => Promise.all([doomed.reread(), reachOf(client, table, doomed.row)]);
  const [row, reach] = await look();
  if (!(await ask(reach, changeText(table, doomed.row, row)))) return false;
  const [rowNow, reachNow] = await look();
  const change =
    changeText(table, row, rowNow) ||
    (reachNow.join() !== reach.join() && "The rows that refer to it have changed meanwhile.");
  return change === false || (await ask(reachNow, `Nothing is deleted yet. ${change}`));
}

function changeText({ columns }: Table, seen: TableRow, now: TableRow): string | false {
  const names = columns.flatMap(({ name }, i) =>
    isSame(seen.cells[i] as Cell, now.cells[i] as Cell) ? [] : name,
  );
  return names.length > 0 && `Somebody has changed ${list(names)} in this row meanwhile.`;
}

/** A truncated value is compared only by its size. */
function isSame(a: Cell, b: Cell): boolean {
  if (a.size === undefined && b.size === undefined) return valuesEqual(a.value, b.value);
  const sizeOf = ({ value, size }: Cell): number => size ?? new Blob([value as BlobPart]).size;
  return sizeOf(a) === sizeOf(b);
}

/** What a delete does to other rows, as sentences. Never throws. */
async function reachOf(client: PatinaClient, table: Table, { key }: TableRow): Promise<string[]> {
  try {
    // The polled list may lack a table that was just created, or a row that a conflict has just moved out of its table.
    const { tables, token } = await client.tables();
    const query = reachQuery(tables, table.name, key);
    const rows = query === null ? [] : await client.query(query, { timeout: 10 }).all();
    const further = token.reads_all
      ? triggerLines(storedObjects(await client.schema()), tables, table.name, rows)
      : ["Triggers, and rows in tables that the token may not read, are not counted."];
    return [...reachLines(tables, rows), ...further];
  } catch (error) {
    return [
      `Rows that refer to it may be deleted too, but could not be counted: ${messageOf(error)}`,
    ];
  }
}
