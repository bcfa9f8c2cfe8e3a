/** The table of writes that a node could not safely apply after a rebuild. Users rely on its columns, so new ones go last. */
export const leftOutTable = "patina_left_out";

/** All columns except the first, `id`. */
export const leftOutColumns =
  '"table" TEXT, "key" TEXT, "action" TEXT, "values" TEXT, "row" TEXT, reason TEXT, written_at TEXT';

const removal = new RegExp(`^DELETE FROM ${leftOutTable} WHERE id <?= \\?$`);

/** The only write to an internal table that a client may make: `patina left-out` uses it to remove entries. */
export function removesLeftOut(sql: string): boolean {
  return removal.test(sql);
}
