/** Puts a prepared database in the place of a stopped node's. The former one is kept in a folder beside it. */
import { existsSync, mkdirSync, readdirSync, renameSync, rmdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { carryRegistrations } from "../../engine/catalog/own/carried.ts";
import { overwriteDatabase, requireRoomToOverwrite } from "../../engine/store/copies/overwrite.ts";
import { lockDatabase, StoreOpenError } from "../../engine/store/database/open-database.ts";
import { syncFile, syncFolder } from "../../engine/store/file/sync.ts";
import { walBytesOf } from "../../engine/store/database/upkeep.ts";
import { removeDatabase } from "../../engine/writer/rebuild/database-files.ts";
import { closedFolderMode } from "../../engine/store/file/private-files.ts";

const ownSuffixes = ["", "-wal", "-shm", "-journal"];
/** The files that describe the former contents. The lock file stays, since it marks the path as a node's. */
const companionSuffixes = [
  "-progress",
  "-peers",
  "-live",
  "-live-wal",
  "-live-shm",
  "-region",
  "-damaged",
  ".pid",
];

/**
 * @param file the new database, which is consumed @returns the folder with the former one; null if there was nothing to keep
 *   @throws StoreOpenError
 */
export async function replaceDatabase(path: string, file: string): Promise<string | null> {
  // An embedded node, or one in another container, is not found by its process id.
  const lock = existsSync(`${path}-lock`) ? lockDatabase(path) : null;
  const folder = `${path}-before-${new Date().toISOString().replace(/[-:.]/g, "")}`;
  try {
    mkdirSync(folder, closedFolderMode);
    // The empty write-ahead log that a stopped node leaves is not worth keeping without its database.
    if (!existsSync(path) && walBytesOf(path) === 0) removeDatabase(path);
    if (!existsSync(path) || !(await overwrite(path, file, folder))) {
      moveInto(folder, path, [...companionSuffixes, ...ownSuffixes]);
      syncFile(file);
      renameSync(file, path);
      syncFolder(dirname(path));
    }
  } finally {
    lock?.close();
    if (existsSync(folder) && readdirSync(folder).length === 0) rmdirSync(folder);
  }
  return existsSync(folder) ? folder : null;
}

/** @returns false if the database is too damaged for SQLite to open, so that no program reads it either */
async function overwrite(path: string, file: string, folder: string): Promise<boolean> {
  requireRoomToOverwrite(path, file);
  const prepare = (): void => {
    carryRegistrations(path);
    moveInto(folder, path, companionSuffixes);
  };
  try {
    await overwriteDatabase(path, file, { aside: join(folder, basename(path)), prepare });
    return true;
  } catch (error) {
    const code = error instanceof StoreOpenError ? error.sqlite : null;
    if (code === "SQLITE_NOTADB" || code === "SQLITE_CORRUPT") return false;
    throw error;
  }
}

function moveInto(folder: string, path: string, suffixes: readonly string[]): void {
  for (const suffix of suffixes)
    if (existsSync(path + suffix)) renameSync(path + suffix, join(folder, basename(path) + suffix));
  syncFolder(folder);
  syncFolder(dirname(path));
}

export function formerText(folder: string | null): string {
  return folder === null ? "" : `; the former database is in ${folder}`;
}
