/**
 * Copies what a rebuilt node keeps from its former file besides versions: its local tables and actors' credentials.
 */
import type { Db } from "../../../base/sqlite/db.ts";
import type { Declared } from "../../../../core/schema/schema-rows.ts";
import { storedSchema } from "../../store/file/stored-statements.ts";
import {
  copyLocalTable,
  counterOf,
  declaredColumns,
  fill,
  saveCounter,
} from "../../store/migration/local-tables.ts";
import { savedLocalTables } from "../../store/migration/schema-undo.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { SearchTables } from "../../store/tables/search-tables.ts";
import type { FormerTables, Source } from "./former-tables.ts";

/** Replaces the rows of the snapshot's local tables with this node's. @param db the snapshot, which is about to be closed */
export function carryLocal(formerPath: string, former: FormerTables, db: Db): void {
  const objects = storedSchema(db);
  db.pragma("foreign_keys = OFF");
  // Unsafe mode is needed to write the shadow tables of a virtual table.
  db.unsafeMode(true);
  db.prepare("ATTACH ? AS former").run(formerPath);
  db.transaction(() => {
    // This may be the only node that knows the actor of a version that is carried over.
    db.exec("INSERT OR IGNORE INTO main.patina_credential SELECT * FROM former.patina_credential");
    let hasTriggers = false;
    for (const one of objects.filter(({ local }) => local)) {
      if (one.kind === "virtual") copyVirtual(db, one.name);
      else if (one.kind === "table" && copyTable(db, one, former.sourcesOf(one)))
        hasTriggers = true;
    }
    carrySaved(db, former);
    // The triggers that did not fire may maintain a full-text index.
    const searches = new SearchTables(db, objects);
    for (const { name } of hasTriggers ? objects : []) searches.refill(name);
  })();
  db.exec("DETACH former");
}

/** An undo must restore this node's rows of a dropped local table, not those of the snapshot's node. */
function carrySaved(db: Db, former: FormerTables): void {
  for (const { record, was, copy } of savedLocalTables(db)) {
    dropCopy(db, copy);
    const sources = was.kind === "table" ? former.sourcesOf(was) : [];
    // If the node was away for the change, it has not saved the rows.
    const saved = sources.find(({ savedBy }) => savedBy === record.id);
    const [first, ...more] = saved === undefined ? needed(sources) : [saved];
    if (first === undefined) continue;
    if (more.length === 0) {
      copyFormer(db, first, copy);
      continue;
    }
    // Constraints may name the table, so only its key is kept.
    const names = [...new Set([first, ...more].flatMap(({ supplies }) => [...supplies.keys()]))];
    const key = names.filter((name) => first.key.includes(first.supplies.get(name) ?? ""));
    const parts = names.map(quoteName);
    if (key.length > 0) parts.push(`PRIMARY KEY (${key.map(quoteName).join()})`);
    db.exec(`CREATE TABLE main.patina_joined (${parts.join()})`);
    const sql = was.sql.replace(/\sAUTOINCREMENT\b/gi, "");
    fillFrom(db, { ...was, name: "patina_joined", sql }, [first, ...more]);
    copyLocalTable(db, "patina_joined", copy);
    dropCopy(db, "patina_joined");
    copyCounter(db, first, copy);
  }
}

/** Replaces a table's rows without firing its triggers. @returns whether it has triggers */
function copyTable(db: Db, object: Declared, sources: readonly Source[]): boolean {
  const triggers = db
    .prepare("SELECT name, sql FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = ?")
    .all(object.name) as { readonly name: string; readonly sql: string }[];
  for (const trigger of triggers) db.exec(`DROP TRIGGER main.${quoteName(trigger.name)}`);
  db.exec(`DELETE FROM main.${quoteName(object.name)}`);
  if (sources.length > 0) fillFrom(db, object, needed(sources));
  for (const { sql } of triggers) db.exec(sql);
  return triggers.length > 0;
}

/** The sources to copy from. The first has the rows. The others matter only for the columns that an undo has restored. */
function needed(sources: readonly Source[]): Source[] {
  return sources.filter(
    ({ supplies }, i) =>
      i === 0 || [...supplies.keys()].some((name) => !sources[0]?.supplies.has(name)),
  );
}

function fillFrom(db: Db, object: Declared, sources: readonly Source[]): void {
  const ids = new Map([...declaredColumns(object)].map(([id, { name }]) => [name, id]));
  const copies = sources.map((source, i) => {
    const copy = `patina_carried_${i}`;
    copyFormer(db, source, copy);
    const names = [...source.supplies.keys()];
    return { copy, columns: new Map(names.map((name) => [ids.get(name) ?? name, name])) };
  });
  // A row that breaks a new constraint must not keep the node from returning. It stays in the former file.
  fill(db, object, copies, "IGNORE");
  for (const { copy } of copies) dropCopy(db, copy);
}

/** As `copyLocalTable`, under the snapshot's names. The unary plus keeps values from being converted. */
function copyFormer(db: Db, source: Source, copy: string): void {
  const { name, rowid, supplies } = source;
  const columns = [...supplies].map(([now, was]) => `, +${quoteName(was)} AS ${quoteName(now)}`);
  db.exec(
    `CREATE TABLE main.${copy} AS SELECT +${rowid} AS patina_rowid${columns.join("")} FROM former.${quoteName(name)}`,
  );
  copyCounter(db, source, copy);
}

function copyCounter(db: Db, { name, savedBy }: Source, copy: string): void {
  if (savedBy === null) saveCounter(db, name, copy, "former");
  else if (
    db.prepare("SELECT 1 FROM former.sqlite_schema WHERE name = ?").get(counterOf(name)) !==
    undefined
  )
    db.exec(`CREATE TABLE main.${counterOf(copy)} AS SELECT * FROM former.${counterOf(name)}`);
}

function dropCopy(db: Db, copy: string): void {
  for (const name of [copy, counterOf(copy)]) db.exec(`DROP TABLE IF EXISTS main.${name}`);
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
    if (shadow.slice(0, shadow.lastIndexOf("_")) !== name) continue;
    const table = quoteName(shadow);
    db.exec(`DELETE FROM main.${table}; INSERT INTO main.${table} SELECT * FROM former.${table}`);
  }
}
