/**
 * Regional tables in a reseed. The first node's backup has the rows of its own region alone, so one node of each other
 * region brings that region's versions along from a backup made there.
 */
import Database from "better-sqlite3";
import type { ActorId, NodeId } from "../../../core/base/ids.ts";
import { takeApart } from "../../../core/crdt/schema-text.ts";
import { copyRegion } from "../../../core/node/carry-region.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { randomHexId } from "../../process/random.ts";
import { holdsNoRegion } from "../../store/migration/region-change.ts";
import { SqliteStore } from "../../store/sqlite-store.ts";
import { CliError, exitCodes } from "../exit-codes.ts";

export interface Regional {
  readonly region: string;
  readonly tables: readonly string[];
}

/** Null if the database has no regional tables, or cannot be read. */
export function regionalIn(path: string): Regional | null {
  let db: Database.Database | null = null;
  try {
    // Not read-only, which would leave -wal and -shm files behind.
    db = new Database(path, { fileMustExist: true });
    const region = db.prepare("SELECT name FROM patina_region").pluck().get() as string;
    const all = db
      .prepare("SELECT name, sql FROM patina_object WHERE kind = 'table' AND sql <> '' ORDER BY 1")
      .all() as { readonly name: string; readonly sql: string }[];
    const tables = all.filter(({ sql }) => takeApart(sql).regional).map(({ name }) => name);
    return tables.length === 0 ? null : { region, tables };
  } catch (error) {
    if (error instanceof Database.SqliteError) return null;
    throw error;
  } finally {
    db?.close();
  }
}

export function regionText(region: string): string {
  return region === "" ? "the nodes without a region" : `region ${region}`;
}

/** @throws CliError unless the backup has regional tables of this region */
export function regionalOfBackup(backup: string, region: string): Regional {
  const regional = regionalIn(backup);
  if (regional?.region === region) return regional;
  const why =
    regional === null
      ? "this backup has no regional tables, and --join takes nothing else from it; leave it out"
      : `this backup has the regional rows of ${regionText(regional.region)}; name a backup of ${regionText(region)}, or correct gossip.region`;
  throw new CliError(exitCodes.failure, why);
}

/**
 * Merges the backup's regional versions into the node's database. Not even the schema comes along: in an empty database
 * they wait for the cluster's (SC02). Repeating this changes nothing.
 * @param backup a private copy, which is written to. @throws CliError, StoreOpenError
 */
export function bringRegion(backup: string, { db: { path }, name }: NodeConfig): void {
  const from = open(backup, name);
  let into: SqliteStore | null = null;
  try {
    into = open(path, name);
    const { engine } = into;
    if (into.region !== from.region && !holdsNoRegion(engine)) {
      const why = `${path} still has the rows of ${regionText(into.region)}; start the node, and run this again once it has moved`;
      throw new CliError(exitCodes.failure, why);
    }
    engine.inTransaction(() => engine.region.keep(from.region));
    // Peers need them to check the signatures, and the first node may never have heard of these authors.
    const credentials = from.engine.db.prepare("SELECT * FROM patina_credential").raw().all();
    const save = engine.db.prepare("INSERT OR IGNORE INTO patina_credential VALUES (?, ?)");
    engine.inTransaction(() => {
      for (const credential of credentials) save.run(credential);
    });
    copyRegion(from, into, Date.now());
  } finally {
    from.abandon();
    into?.close();
  }
}

function open(path: string, name: string): SqliteStore {
  const [actor, node] = [randomHexId() as ActorId, randomHexId() as NodeId];
  return new SqliteStore({ path, actor, node, name, schema: null, lock: false });
}
