/**
 * Restores regional tables in a reseed (the reset of a whole cluster to a backup). The first node's backup has the rows of its own
 * region only, so one node of each other region restores that region's versions from a backup made there.
 */
import { existsSync, renameSync } from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import { reseededEra } from "../../../core/node/purge-state.ts";
import { regionalVersions } from "../../../core/rejoin/copy-region.ts";
import { VersionSet } from "../../../core/sync/version-set.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { type Regional, regionalOf, regionText } from "../../engine/store/copies/backup-origin.ts";
import { holdsNoRegion } from "../../engine/store/migration/region-change.ts";
import { openStoreFile } from "../../engine/store/open-file.ts";
import type { SqliteStore } from "../../engine/store/sqlite-store.ts";
import { removeDatabase } from "../../engine/writer/rebuild/database-files.ts";
import {
  hasRegionalTables,
  takeRegionBackup,
  waitingRegionOf,
} from "../../engine/writer/rebuild/region-backup.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { giveToNode } from "./restore.ts";
import { closeKeepingLog } from "../../engine/store/file/kept-log.ts";
import { syncFolder } from "../../engine/store/file/sync.ts";

export type RegionBrought = "taken" | "held" | "waits";

/** The database's regional tables and its region. Null if it has no such tables, or cannot be read. */
export function regionalIn(path: string): Regional | null {
  let db: Database.Database | null = null;
  try {
    // Not read-only, which would leave -wal and -shm files beside a backup.
    db = new Database(path, { fileMustExist: true });
    return regionalOf(db);
  } catch (error) {
    if (error instanceof Database.SqliteError) return null;
    throw error;
  } finally {
    if (db !== null) closeKeepingLog(db);
  }
}

/** @throws CliError unless the backup has regional tables of this region */
export function regionalOfBackup(backup: string, region: string): Regional {
  const regional = regionalIn(backup);
  if (regional?.region === region) return regional;
  const why =
    regional === null
      ? "this backup has no regional tables, and --join restores nothing else; omit the backup"
      : `this backup has the regional rows of ${regionText(regional.region)}; name a backup of ${regionText(region)}, or correct gossip.region`;
  throw new CliError(exitCodes.failure, why);
}

/**
 * Merges the backup's regional versions into the node's database. The schema is not copied: in an empty database the versions wait
 * for the cluster's schema (SC02). Repeating this changes nothing.
 * @param backup a private copy, which is written to and may be moved.
 * @returns `taken` if they were merged; `held` if the node has them all already; `waits` if it needs the cluster's regional tables
 *   first, in which case the backup is kept beside the database.
 * @throws CliError, StoreOpenError
 */
export function bringRegion(backup: string, { db: { path }, name }: NodeConfig): RegionBrought {
  const from = openStoreFile(backup, { name });
  const waiting = waitingRegionOf(path);
  let into: SqliteStore | null = null;
  let outcome: RegionBrought | "refused" | "unfit";
  try {
    into = openStoreFile(path, { name });
    const { engine } = into;
    if (into.region !== from.region && !holdsNoRegion(engine)) {
      const why = `${path} still has the rows of ${regionText(into.region)}; start the node, and run this again once it has moved`;
      throw new CliError(exitCodes.failure, why);
    }
    engine.inTransaction(() => engine.region.keep(from.region));
    if (existsSync(waiting)) outcome = besideWaiting(waiting, from, into);
    else if (from.collection.region === undefined || hasRegionalTables(into))
      outcome = takeRegionBackup(from, into);
    else outcome = regionalVersions(into).length === 0 ? "waits" : "refused";
    if (outcome === "unfit") {
      const why = `the backup has regional tables or columns that ${path} lacks; add them to the schema, and run this again`;
      throw new CliError(exitCodes.failure, why);
    }
    if (outcome === "refused") {
      const why =
        `${regionText(into.region)} already has rows from another backup, or has purged ` +
        "deleted rows since the reseed; restore this backup to another file, and copy its " +
        "rows with SQL";
      throw new CliError(exitCodes.failure, why);
    }
  } finally {
    from.close();
    into?.close();
  }
  if (outcome !== "waits") removeDatabase(waiting);
  else if (!existsSync(waiting)) {
    renameSync(backup, waiting);
    giveToNode(waiting);
    syncFolder(dirname(waiting));
  }
  return outcome;
}

/**
 * While one backup is waiting for the cluster's tables, a second is accepted only if it adds
 * nothing. The waiting one is merged now if the tables have arrived by other means than a snapshot.
 */
function besideWaiting(
  waiting: string,
  second: SqliteStore,
  into: SqliteStore,
): RegionBrought | "refused" | "unfit" {
  const first = openStoreFile(waiting);
  try {
    const added = VersionSet.of(regionalVersions(second)).without(
      VersionSet.heldIn(first.holdings()),
    );
    if (added.ranges().length > 0 || first.region !== into.region) return "refused";
    return hasRegionalTables(into) ? takeRegionBackup(first, into) : "waits";
  } finally {
    first.close();
  }
}

/**
 * Clears the record of other regions' purges (removals of tombstones) in the first node's backup. It is invalid, because those
 * regions are restored from backups of other times. Also sets the era (the count of purges) so that every joining node must fetch
 * a snapshot, which is when a waiting backup is merged.
 */
export function discardRegionRounds(backup: string, { name }: NodeConfig): void {
  const store = openStoreFile(backup, { name });
  try {
    const { era, stable, members, free, agreed, region: own } = store.collection;
    const region = own && { ...own, era: reseededEra };
    const next = agreed && { round: agreed.round, stable: agreed.stable, members: agreed.members };
    store.keepCollection({
      era: Math.max(era, reseededEra),
      stable,
      members,
      free,
      agreed: next,
      region,
    });
  } finally {
    store.close();
  }
}
