/**
 * Ties the values of a local table's dropped column, which are saved for an undo, to the rows they came from. SQLite reuses keys
 * and rowids, and a local table has no tombstones. So triggers delete the saved row with its row, and give it the row's new key.
 */
import type { SchemaStep } from "../../../../core/schema/schema-history.ts";
import type { Declared } from "../../../../core/schema/schema-rows.ts";
import { restoredBy } from "../../../../core/schema/schema-undo.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnsOf, rowidOf } from "../../../base/sqlite/table-info.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { counterOf, declaredColumns, idOfTable, type Pair, sameRow } from "./local-tables.ts";

/** Creates the triggers. Call when the store opens, and after each schema change. @param was the table when `copy` was saved */
export function followLocalRows(
  db: Db,
  steps: readonly SchemaStep[],
  was: Declared,
  copy: string,
): void {
  dropTriggers(db, copy);
  if (was.kind !== "table" || !isTable(db, copy)) return;
  const back = restoredBy(steps, { table: idOfTable(was), columns: null });
  const id = back?.table ?? idOfTable(was);
  const now = storedSchema(db).find(
    (one) => one.kind === "table" && one.local && idOfTable(one) === id,
  );
  if (now === undefined) return;
  const [table, present] = [quoteName(now.name), declaredColumns(now)];
  const savedNames = new Map(
    [...declaredColumns(was)].map(([column, { name }]) => {
      const restored = restoredBy(steps, { table: idOfTable(was), columns: [column] });
      return [present.get(restored?.columnOf(column) ?? column)?.name, name];
    }),
  );
  const columns = columnsOf(db, now.name);
  const key = columns.filter(({ pk }) => pk > 0).map(({ name }) => name);
  const saved = new Set(columnsOf(db, copy).map(({ name }) => name));
  const keys = key.every((name) => saved.has(savedNames.get(name) ?? ""))
    ? key.map((name): Pair => [quoteName(savedNames.get(name) as string), quoteName(name)])
    : [];
  const rowid = rowidOf(db, now.name);
  const all: Pair[] = rowid === null ? keys : [...keys, ["patina_rowid", rowid]];
  if (all.length === 0) return;
  // The unary plus removes the affinity, which would keep SQLite from using the index.
  const isSame = sameRow(
    keys.map(([there, here]) => [there, `+old.${here}`]),
    ["patina_rowid", rowid === null ? "NULL" : `+old.${rowid}`],
  );
  const isMoved = all.map(([, here]) => `old.${here} IS NOT new.${here} COLLATE BINARY`);
  const moves = all.map(([there, here]) => `${there} = new.${here}`);
  db.exec(
    `CREATE TEMP TRIGGER ${copy}_delete AFTER DELETE ON main.${table} BEGIN DELETE FROM ${copy} WHERE ${isSame}; END;
     CREATE TEMP TRIGGER ${copy}_update AFTER UPDATE ON main.${table} WHEN ${isMoved.join(" OR ")}
     BEGIN UPDATE ${copy} SET ${moves.join()} WHERE ${isSame}; END`,
  );
  try {
    const indexed = (keys.length > 0 ? keys : all).map(([there]) => there);
    db.exec(`CREATE INDEX IF NOT EXISTS ${copy}_key ON ${copy} (${indexed.join()})`);
    // VACUUM renumbers the rows of a table that has no index.
    if (key.length === 0) db.exec(`CREATE INDEX IF NOT EXISTS ${copy}_pin ON ${table} (0) WHERE 0`);
  } catch (error) {
    // A node must be able to start on a full disk. The next call tries again.
    if ((error as { readonly code?: unknown }).code !== "SQLITE_FULL") throw error;
  }
}

/** Drops the objects that belong to a saved copy, but not the copy itself. */
export function discardLocalRows(db: Db, copy: string): void {
  dropTriggers(db, copy);
  db.exec(`DROP INDEX IF EXISTS ${copy}_pin; DROP TABLE IF EXISTS ${counterOf(copy)}`);
}

function dropTriggers(db: Db, copy: string): void {
  for (const event of ["delete", "update"]) db.exec(`DROP TRIGGER IF EXISTS temp.${copy}_${event}`);
}
