import type { Db } from "../../sqlite/db.ts";

/**
 * The columns that an INSERT without a column list fills, in order. This is the order in the file: columns added later
 * come last, wherever the schema lists them.
 */
export function columnsInOrder(db: Db, table: string): string[] {
  return db
    .prepare("SELECT name FROM pragma_table_xinfo(?) WHERE hidden = 0")
    .pluck()
    .all(table) as string[];
}
