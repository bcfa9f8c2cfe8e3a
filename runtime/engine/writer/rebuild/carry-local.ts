/**
 * Copies what a rebuilt node keeps from its former file besides versions: its local tables and authors' credentials.
 */
import type { Db } from "../../../base/sqlite/db.ts";
import { rowidOf } from "../../../base/sqlite/table-info.ts";
import { storedSchema } from "../../store/file/stored-statements.ts";
import { counterOf, restoreCounter, saveCounter } from "../../store/migration/local-tables.ts";
import { savedLocalTables } from "../../store/migration/schema-undo.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { SearchTables } from "../../store/tables/search-tables.ts";

/** @param db the snapshot, which is about to be closed. Its local tables hold another node's rows. */
export function carryLocal(formerPath: string, db: Db): void {
  const objects = storedSchema(db);
  db.pragma("foreign_keys = OFF");
  // Unsafe mode is needed to write the shadow tables of a virtual table.
  db.unsafeMode(true);
  db.prepare("ATTACH ? AS former").run(formerPath);
  db.transaction(() => {
    // This may be the only node that knows the author of a version that is carried over.
    db.exec("INSERT OR IGNORE INTO main.patina_credential SELECT * FROM former.patina_credential");
    let hasTriggers = false;
    for (const { kind, name, local } of objects) {
      if (local && kind === "virtual") copyVirtual(db, name);
      else if (local && kind === "table" && copyTable(db, name)) hasTriggers = true;
    }
    carrySaved(db);
    // The triggers that did not fire may maintain a full-text index.
    const searches = new SearchTables(db, objects);
    for (const { name } of hasTriggers ? objects : []) searches.refill(name);
  })();
  db.exec("DETACH former");
}

/** An undo must restore this node's rows of a dropped local table, not those of the snapshot's node. */
function carrySaved(db: Db): void {
  const own = savedLocalTables(db, "former");
  const lacksRowid = db.prepare(
    "SELECT wr FROM pragma_table_list(?) WHERE schema = 'former' AND type = 'table'",
  );
  for (const { record, was, copy } of savedLocalTables(db)) {
    for (const name of [copy, counterOf(copy)]) db.exec(`DROP TABLE IF EXISTS main.${name}`);
    const saved = own.find((one) => one.record.id === record.id && one.was.name === was.name);
    // If the node was away for the change, it still has the table.
    const table = saved?.copy ?? was.name;
    const wr = lacksRowid.pluck().get(table);
    if (wr === undefined) continue;
    const rowid = saved === undefined ? `${wr === 1 ? "NULL" : "_rowid_"} AS patina_rowid, ` : "";
    db.exec(`CREATE TABLE main.${copy} AS SELECT ${rowid}* FROM former.${quoteName(table)}`);
    if (saved === undefined) saveCounter(db, table, copy, "former");
    else if (lacksRowid.get(counterOf(table)) !== undefined)
      db.exec(`CREATE TABLE main.${counterOf(copy)} AS SELECT * FROM former.${counterOf(table)}`);
  }
}

/** Copies a table without firing its triggers. @returns whether it has triggers */
function copyTable(db: Db, name: string): boolean {
  const table = quoteName(name);
  const triggers = db
    .prepare("SELECT name, sql FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = ?")
    .all(name) as { readonly name: string; readonly sql: string }[];
  // A table that became local while this node was away starts empty.
  const wasReplicated = db
    .prepare("SELECT 1 FROM former.patina_object WHERE kind = 'table' AND name = ? AND local = 0")
    .get(name);
  // The table may have gained or lost columns while this node was away.
  const columns = db
    .prepare(
      `SELECT name FROM pragma_table_xinfo(:name, 'main') WHERE hidden = 0
       INTERSECT SELECT name FROM pragma_table_xinfo(:name, 'former')`,
    )
    .pluck()
    .all({ name }) as string[];
  // Saved values of a dropped column find their rows by rowid, unless the table has a key.
  const hadRowid = db
    .prepare("SELECT 1 FROM pragma_table_list(?) WHERE schema = 'former' AND NOT wr")
    .get(name);
  const rowid = hadRowid === undefined || columns.length === 0 ? null : rowidOf(db, name);
  const list = [...(rowid === null ? [] : [rowid]), ...columns.map(quoteName)].join(", ");
  for (const trigger of triggers) db.exec(`DROP TRIGGER main.${quoteName(trigger.name)}`);
  db.exec(`DELETE FROM main.${table}`);
  if (list !== "" && wasReplicated === undefined)
    db.exec(`INSERT OR IGNORE INTO main.${table} (${list}) SELECT ${list} FROM former.${table}`);
  // The counter of AUTOINCREMENT may be ahead of the rows.
  saveCounter(db, name, "patina_carried", "former");
  restoreCounter(db, name, "patina_carried");
  db.exec(`DROP TABLE IF EXISTS main.${counterOf("patina_carried")}`);
  for (const { sql } of triggers) db.exec(sql);
  return triggers.length > 0;
}

/** Copies the shadow tables, since not every virtual table returns what was inserted into it. */
function copyVirtual(db: Db, name: string): void {
  const [now, before] = ["main", "former"].map((schema) =>
    db.prepare(`SELECT sql FROM ${schema}.sqlite_schema WHERE name = ?`).pluck().get(name),
  );
  if (now !== before) {
    db.exec(`DROP TABLE main.${quoteName(name)}; ${now as string}`);
    return;
  }
  const shadows = db
    .prepare("SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow'")
    .pluck()
    .all() as string[];
  for (const shadow of shadows) {
    if (shadow.slice(0, shadow.lastIndexOf("_")) === name) copyTable(db, shadow);
  }
}
