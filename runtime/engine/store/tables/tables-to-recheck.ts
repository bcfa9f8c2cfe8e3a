/** Finds the tables that a schema change has altered as a whole, so that the change feed can report all their rows. */
import type { Db } from "../../../base/sqlite/db.ts";

/** By table name, one text per column. A recreated table gets a new number, and therefore different texts. */
export type TableShapes = ReadonlyMap<string, ReadonlySet<string>>;

const columns = `SELECT o.name, json_array(o.n, c.name, c.pk)
  FROM patina_object AS o, pragma_table_xinfo(o.name) AS c WHERE o.kind = 'table'`;

export function tableShapes(db: Db): TableShapes {
  const shapes = new Map<string, Set<string>>();
  for (const [table, column] of db.prepare(columns).raw().all() as [string, string][]) {
    shapes.set(table, (shapes.get(table) ?? new Set<string>()).add(column));
  }
  return shapes;
}

/**
 * The tables that were created, dropped or recreated, or lost a column name. Tables that only gained columns are
 * excluded.
 */
export function reshapedTables(before: TableShapes, after: TableShapes): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter((table) => {
    const [was, is] = [before.get(table), after.get(table)];
    return was === undefined || is === undefined || [...was].some((column) => !is.has(column));
  });
}
