/**
 * Overwrites a database's contents without replacing its file, so that a program which keeps the file open sees the new contents.
 * SQLite's backup interface (sqlite.org/backup.html) writes all pages in one transaction: readers, and a start after a crash, find
 * either the former contents or the new ones.
 *
 * Only SQLite opens the file. Closing any other descriptor of it would release the locks of an embedding program.
 */
import { renameSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import { closing } from "../../../base/closing.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { StoreOpenError, toOpenError } from "../database/open-database.ts";
import { writePlace } from "../database/stored-state.ts";
import { requireFreeSpace } from "../file/disk-space.ts";
import { fileIdentity } from "../file/file-identity.ts";
import { syncFile, syncFolder } from "../file/sync.ts";
import { copyOwner, createLike, formerOf } from "./backup-access.ts";
import { closeKeepingLog } from "../file/kept-log.ts";

/** How long another program's write to a local table is waited for. */
const lockWaitMs = 60_000;
/** Each attempt fails only if another program takes the lock in the moment when it changes hands. */
const maxAttempts = 20;
const allPages = 2 ** 31 - 1;

export interface OverwriteOptions {
  /** Where to keep a copy of the former contents; null for nowhere. */
  readonly aside: string | null;
  /** Runs while nobody can write the database, and runs again if somebody has written it since. */
  readonly prepare: () => void;
}

/** Requires disk space for a copy of the old contents, and for the new ones in the write-ahead log. @throws StoreOpenError */
export function requireRoomToOverwrite(path: string, source: string): void {
  try {
    requireFreeSpace(path, statSync(path).size + statSync(source).size);
  } catch (error) {
    throw new StoreOpenError((error as Error).message, "SQLITE_FULL");
  }
}

/**
 * @param path no node may be running on it
 * @param source a closed database, which is removed on success
 * @throws StoreOpenError
 */
export async function overwriteDatabase(
  path: string,
  source: string,
  options: OverwriteOptions,
): Promise<void> {
  let target: Db | undefined;
  try {
    target = new Database(path, { fileMustExist: true, timeout: lockWaitMs });
    // A restored file that no node has opened has a rollback journal, with which readers block the commit.
    target.pragma("journal_mode = WAL");
    target.pragma("fullfsync = ON");
    for (let attempts = 1; !(await attempt(target, source, options)); attempts++) {
      if (attempts === maxAttempts)
        throw new StoreOpenError(
          `another program keeps writing to ${path}; stop it, and try again`,
        );
    }
    // The connection of the backup interface does not sync its commit.
    syncFile(`${path}-wal`);
    rmSync(source);
    // If a reader is in the way, the node's own checkpoints do the rest.
    target.pragma("busy_timeout = 0");
    target.pragma("wal_checkpoint(TRUNCATE)");
  } catch (error) {
    throw toOpenError(path, error);
  } finally {
    if (target !== undefined) closeKeepingLog(target);
  }
}

/** @returns false if another program wrote or took the lock meanwhile, and the database was left as it is */
async function attempt(
  target: Db,
  source: string,
  { aside, prepare }: OverwriteOptions,
): Promise<boolean> {
  const path = target.name;
  const version = (): unknown => target.pragma("data_version", { simple: true });
  target.exec("BEGIN IMMEDIATE");
  const prepared = version();
  if (aside !== null) await copyAside(path, aside);
  prepare();
  using from = closing(new Database(source, { fileMustExist: true }));
  matchPageSize(from, target);
  // Record the target file's identity in the new contents, or the node would take its own file for a copy and change its actor.
  writePlace(from, fileIdentity(path));
  // The backup interface has a connection of its own, which needs the lock.
  target.exec("ROLLBACK");
  if (await copyPages(from, path, () => version() === prepared)) return true;
  writePlace(from, fileIdentity(source));
  return false;
}

/** @param mayGoOn is asked once `to` is locked @returns whether the pages were copied */
async function copyPages(from: Db, to: string, mayGoOn = () => true): Promise<boolean> {
  const calledOff = new Error("called off");
  const progress = (): number => {
    if (!mayGoOn()) throw calledOff;
    return allPages;
  };
  try {
    // The library reports a lock that it could not get as a finished copy of no pages.
    return (await from.backup(to, { progress })).totalPages > 0;
  } catch (error) {
    if (error === calledOff) return false;
    throw error;
  }
}

/** Copies pages and not rows, since the database may be damaged. */
async function copyAside(path: string, aside: string): Promise<void> {
  const partial = formerOf(path);
  const from = new Database(path, { readonly: true });
  try {
    rmSync(partial, { force: true });
    createLike(path, partial);
    copyOwner(path, partial);
    if (!(await copyPages(from, partial)))
      throw new StoreOpenError(`${partial} is locked by another program; stop it, and try again`);
    renameSync(partial, aside);
    syncFolder(dirname(aside));
  } finally {
    from.close();
    rmSync(partial, { force: true });
  }
}

/** A database with a write-ahead log cannot change its page size. */
function matchPageSize(from: Db, target: Db): void {
  const wanted = target.pragma("page_size", { simple: true }) as number;
  if (from.pragma("page_size", { simple: true }) === wanted) return;
  from.exec(`PRAGMA journal_mode = DELETE; PRAGMA page_size = ${wanted}; VACUUM`);
}
