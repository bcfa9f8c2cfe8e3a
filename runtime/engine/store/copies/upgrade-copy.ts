/** Backs up a file from an older release before upgrading it, so that a downgrade stays possible. */
import { rmSync, statSync } from "node:fs";
import type { Db } from "../../../base/sqlite/db.ts";
import { requireFreeSpace } from "../file/disk-space.ts";
import { backupFrom } from "./backup.ts";

export interface UpgradeCopy {
  readonly path: string;
  /** Why the copy failed; null if it succeeded. */
  readonly why: string | null;
}

/**
 * Copies the file. A failed copy does not keep the file from opening: peers have its rows, and the upgrade is one
 * transaction.
 * @returns null for a restored backup, whose original serves as the copy
 */
export function copyBeforeUpgrade(db: Db): UpgradeCopy | null {
  if (db.prepare("SELECT backup FROM patina_state").pluck().get() === 1) return null;
  const path = `${db.name}.before-upgrade`;
  try {
    // An earlier copy can be deleted: the file itself is newer, and the former release can still open it.
    rmSync(path, { force: true });
    requireFreeSpace(path, statSync(db.name).size);
    backupFrom(db, path);
    return { path, why: null };
  } catch (error) {
    return { path, why: (error as Error).message };
  }
}
