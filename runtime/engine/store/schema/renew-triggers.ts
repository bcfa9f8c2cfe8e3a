/**
 * Recreates triggers whose generated SQL is out of date: because an earlier release generated it differently, or
 * because another trigger or table has changed.
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineCreate } from "../../../../core/sql/outline-create.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { tablesFiringTriggers } from "../tables/reentrant-tables.ts";
import { ColumnOrders } from "../tables/column-order.ts";
import { lastKeysInTrigger } from "../tables/last-key.ts";
import { askInTrigger, keyedTables } from "../tables/keyless-insert.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { guardedTrigger } from "../../../base/sqlite/text/user-trigger.ts";
import { VirtualTriggers } from "../../../base/sqlite/text/virtual-triggers.ts";
import { type StoredTrigger, storedTriggers } from "../tables/search-tables.ts";
import { replicatedIn } from "./rebuilt.ts";

/** @returns whether any trigger was recreated. */
export function renewTriggers(db: Db): boolean {
  const objects = storedSchema(db);
  if (!objects.some(({ kind }) => kind === "trigger")) return false;
  const wanted = wantedTriggers(db, objects);
  const sqlOf = ({ name, sql }: StoredTrigger) => wanted.get(foldCase(name)) ?? sql;
  let renewed = false;
  for (const triggers of Map.groupBy(storedTriggers(db), ({ table }) => table).values()) {
    if (triggers.every((trigger) => sqlOf(trigger) === trigger.sql)) continue;
    // Recreates all of the table's triggers, because their creation order decides their firing order.
    for (const trigger of triggers) {
      db.exec(`DROP TRIGGER ${quoteName(trigger.name)}`);
      db.exec(sqlOf(trigger));
    }
    renewed = true;
  }
  return renewed;
}

/** The SQL that each trigger should have, as SQLite stores it, by case-folded name. */
function wantedTriggers(db: Db, objects: readonly SchemaObject[]): ReadonlyMap<string, string> {
  const tables = replicatedIn(objects);
  const find = keyedTables(db, tables);
  const counters = tables.flatMap(({ columns }) =>
    columns.filter(({ policy }) => policy === "counter").map(({ name }) => foldCase(name)),
  );
  const stirring = tablesFiringTriggers(db);
  const triggers = new VirtualTriggers(objects);
  const orders = new ColumnOrders(objects, db);
  const wanted = new Map<string, string>();
  for (const object of objects) {
    if (object.kind !== "trigger") continue;
    const all = triggers.make(object, (local) => guardedTrigger(local, stirring, counters));
    for (const made of all) {
      const asking = askInTrigger(lastKeysInTrigger(db, made, find), find);
      const { name, sql } = asStored(orders.guardTrigger(object.name, asking));
      wanted.set(name, sql);
    }
  }
  return wanted;
}

/** SQLite stores a trigger's statement verbatim only from its name on. */
function asStored(sql: string): { readonly name: string; readonly sql: string } {
  const words = wordsOf(sql);
  const name = words[outlineCreate(words).nameAt] as Token & { readonly name: string };
  return { name: foldCase(name.name), sql: `CREATE TRIGGER ${sql.slice(name.at)}` };
}
