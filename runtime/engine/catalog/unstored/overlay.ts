/** Builds the catalog's overlay: rows that the database lacks so far, but that SQL must already see (`readers/overlay.ts`). */
import type { OverlaidTable, Overlay } from "../../readers/overlay.ts";
import { overlaidHealthView } from "../health-view.ts";
import { primaryKeyOf, rowOf } from "../statements.ts";
import type { NotedRows } from "./noted-rows.ts";

const views = new Map([["catalog_health", overlaidHealthView]]);

/** Null if the file lacks nothing. */
export function overlayOf(
  lacking: NotedRows["lacking"],
  members: OverlaidTable | null,
): Overlay | null {
  const all = [...lacking].flatMap(([node, { rows }]) =>
    Array.from(rows, ([noted, record]) => {
      const [table, ...key] = primaryKeyOf(node, noted);
      return { table, key, record };
    }),
  );
  const tables = Array.from(
    Map.groupBy(all, ({ table }) => table),
    ([name, changes]): OverlaidTable => ({
      name,
      keyColumns: name === "catalog_nodes" ? ["name"] : ["node", "id"],
      hidden: changes.map(({ key }) => key),
      rows: changes.flatMap(({ record }) => (record === null ? [] : [rowOf(record)])),
    }),
  );
  if (members !== null) tables.push(members);
  return tables.length === 0 ? null : { tables, views };
}
