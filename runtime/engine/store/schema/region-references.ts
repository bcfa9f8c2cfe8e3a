/**
 * Checks foreign keys between regional tables and tables that all nodes share. A shared row cannot refer to a row that
 * only one region has. And a foreign-key action from a shared row would reach the rows of only one region.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { foreignKeysOf } from "../../../base/sqlite/table-info.ts";

/** @returns a table whose foreign key is not allowed, and why; null if there is none. */
export function brokenByRegions(
  db: Db,
  schemas: readonly TableSchema[],
): { readonly table: string; readonly why: string } | null {
  const regional = new Map(schemas.map((schema) => [foldCase(schema.name), schema.regional]));
  if (![...regional.values()].includes(true)) return null;
  for (const { name: table, regional: isRegional } of schemas) {
    for (const { parent: to, onUpdate, onDelete } of foreignKeysOf(db, table)) {
      if (!regional.has(foldCase(to)) || regional.get(foldCase(to)) === isRegional) continue;
      if (isRegional !== true) {
        const why = `the table is on all nodes, but ${to} is regional; remove the foreign key, or make ${table} regional too`;
        return { table, why };
      }
      const acts = [onUpdate, onDelete].find((what) => what !== "NO ACTION" && what !== "RESTRICT");
      if (acts === undefined) continue;
      const why = `${acts} would affect only one region's rows when ${to} changes; remove it, and delete the rows in each region`;
      return { table, why };
    }
  }
  return null;
}
