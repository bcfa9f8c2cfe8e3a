/**
 * Builds the SQL that reads a table with an overlay (unwritten rows that replace stored ones) applied, from `overlay-tables.ts`.
 *
 * SQLite merges a query of one table into any query around it, whose plan then stays as it is without an overlay. A UNION ALL is
 * instead copied whole on the right of a LEFT JOIN or under an aggregate (sqlite.org/optoverview.html#flattening). So that form is
 * used only if the overlay has a row to which the stored indexes do not lead.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { OverlaidTable, Overlay } from "./overlay.ts";

export const hiddenTable = (name: string): string => `patina_hidden_${name}`;
export const addedTable = (name: string): string => `patina_added_${name}`;

/** Whether the table's rows are a UNION ALL under this overlay. */
export function isUnion(overlay: Overlay | null, table: string): boolean {
  const overlaid = overlay?.tables.find(({ name }) => name === foldCase(table));
  return overlaid !== undefined && overlaid.inPlace === undefined;
}

/**
 * @param first a condition that is checked for each row that is read. It may use the key and the rowid.
 * @param terms further conditions, on the values that the overlay gives.
 */
export function overlaidRows(
  { name, keyColumns, inPlace }: OverlaidTable,
  first = { ofStored: "1", ofAdded: "1" },
  terms: readonly string[] = [],
): string {
  const all = ["1", ...terms].join(" AND ");
  const isSame = keyColumns.map((column) => `o.${column} = t.${column}`).join(" AND ");
  const ofKey = (table: string): string => `FROM temp.${table} AS o WHERE ${isSame}`;
  const [hidden, added] = [ofKey(hiddenTable(name)), ofKey(addedTable(name))];
  const stored = `FROM main.${name} AS t WHERE ${first.ofStored}`;
  if (inPlace === undefined)
    return `SELECT * ${stored} AND ${all} AND NOT EXISTS (SELECT 1 ${hidden})
      UNION ALL SELECT * FROM temp.${addedTable(name)} WHERE ${first.ofAdded} AND ${all}`;
  const values = inPlace.map(({ name: given, isIndexed }) => {
    const column = quoteName(given);
    // Unlike CASE, a subquery has the affinity of its column. Its first row counts.
    const value = `(SELECT o.${column} ${added} UNION ALL SELECT t.${column})`;
    return isIndexed ? column : `${value} AS ${column}`;
  });
  const isKept = `NOT EXISTS (SELECT 1 ${hidden}) OR EXISTS (SELECT 1 ${added})`;
  return `SELECT * FROM (SELECT ${values.join(", ")} ${stored} AND (${isKept})) WHERE ${all}`;
}
