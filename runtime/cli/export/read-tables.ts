/** Reads the rows of several tables for an export. It uses a single query, so that all rows come from one snapshot. */
import type { Value } from "../../../core/crdt/value.ts";
import type { PatinaClient } from "../../client/client.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { ExportedTable } from "./export-plan.ts";

export type TableRow = readonly [table: ExportedTable, values: readonly Value[]];

/** SQLite allows 500 terms in a compound SELECT. A node allows 6,000 column references. */
const [maxTables, maxColumns] = [400, 2500];

/** The tables of each query. There is only one query unless the schema is very large. */
export function tablesByQuery(tables: readonly ExportedTable[]): ExportedTable[][] {
  const groups: ExportedTable[][] = [];
  let columns = Infinity;
  for (const table of tables) {
    if (columns + table.columns.length > maxColumns || groups.at(-1)?.length === maxTables) {
      groups.push([]);
      columns = 0;
    }
    groups.at(-1)?.push(table);
    columns += table.columns.length;
  }
  return groups;
}

/** Yields the rows in lists, since a step of a generator costs more than a row. */
export async function* readTables(
  client: PatinaClient,
  tables: readonly ExportedTable[],
): AsyncGenerator<readonly TableRow[]> {
  for (const group of tablesByQuery(tables)) {
    const width = Math.max(...group.map(({ columns }) => columns.length));
    const selects = group.map(({ columns, from }, i) => {
      const list = columns.map((name) => `+t.${quoteName(name)}`).join(", ");
      return `SELECT ${i}, ${list}${", NULL".repeat(width - columns.length)} FROM ${from} AS t`;
    });
    const options = { exact: true, timeout: 0 };
    const result = await client.query(selects.join(" UNION ALL "), [], options);
    for await (const rows of result.batches()) {
      yield rows.map((row) => {
        const table = group[row[0] as number] as ExportedTable;
        return [table, row.slice(1, table.columns.length + 1)];
      });
    }
  }
}
