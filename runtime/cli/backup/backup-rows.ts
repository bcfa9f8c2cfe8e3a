/** The row-by-row check of `patina doctor --deep`, for a backup. */
import { constants, copyFileSync, rmSync } from "node:fs";
import { useAnother } from "../../engine/store/copies/backup.ts";
import { StoreOpenError } from "../../engine/store/database/open-database.ts";
import { openStoreFile } from "../../engine/store/open-file.ts";
import type { SqliteStore } from "../../engine/store/sqlite-store.ts";
import { afterDamage } from "../../base/sqlite/store-error.ts";

/**
 * Works on a temporary copy, because opening a store upgrades it and gives it a new actor.
 * @param name the name to use in error messages. @throws StoreOpenError
 */
export function checkRows(backup: string, name: string): void {
  const path = `${backup}-check`;
  const remove = (): void => {
    for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
  };
  let store: SqliteStore | null = null;
  remove();
  try {
    copyFileSync(backup, path, constants.COPYFILE_FICLONE);
    store = openStoreFile(path, { synchronous: "off" });
    const [problem] = store.check();
    if (problem === undefined) return;
    throw new StoreOpenError(
      `${name} is damaged (${problem.where}: ${problem.what}); ${useAnother}`,
    );
  } catch (error) {
    // The store's advice is meant for a node's own database.
    const message = (error as Error).message.replace(afterDamage, useAnother);
    if (error instanceof StoreOpenError) throw new StoreOpenError(message.replace(path, name));
    throw error;
  } finally {
    store?.abandon();
    remove();
  }
}
