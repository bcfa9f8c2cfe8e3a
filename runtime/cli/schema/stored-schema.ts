/** Reads the schema stored in a node's database, to try schema files against it. */
import { objectKinds, type SchemaRow } from "../../../core/schema/schema-rows.ts";
import { opOf } from "../../../core/schema/schema-to-rows.ts";
import type { Db } from "../../base/sqlite/db.ts";
import { openReader } from "../../engine/store/local/reader.ts";
import { readSchemaRows } from "../../engine/store/schema/cluster-sources.ts";
import { hasSchemaTable } from "../../engine/store/schema/stored-objects.ts";
import type { SqliteStore } from "../../engine/store/sqlite-store.ts";

const schemaKinds: readonly string[] = [...objectKinds, "column", "constraint"];

/** The `CREATE` statements in creation order. Does not write. @throws StoreOpenError */
export function storedSchema(path: string): string[] {
  const db = openReader(path);
  try {
    return db
      .prepare("SELECT sql FROM patina_object WHERE sql <> '' ORDER BY n")
      .pluck()
      .all() as string[];
  } finally {
    db.close();
  }
}

/** The cluster's schema; empty unless `patina schema apply` has been used. */
export function clusterRowsOf(db: Db): SchemaRow[] {
  const rows = hasSchemaTable(db) ? readSchemaRows(db) : [];
  return rows.filter(({ kind }) => schemaKinds.includes(kind));
}

/** Gives a scratch store the cluster's schema. */
export function followClusterRows(store: SqliteStore, rows: readonly SchemaRow[]): void {
  const ops = rows.map((row) => opOf(row, undefined));
  // Writes the rows of the cluster's schema, if any, and applies that schema.
  if (ops.length > 0) store.schemaChanges.own.writeOrders(Date.now(), ops);
}
