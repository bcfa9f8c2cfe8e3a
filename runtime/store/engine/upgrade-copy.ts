/** Keeps a backup of a file that an older release has written, before it is upgraded: the way back to that release. */
import { rmSync, statSync } from "node:fs";
import type { Db } from "../file/db.ts";
import { needRoom } from "../file/free-room.ts";
import { backupFrom } from "./backup.ts";

export interface UpgradeCopy {
  readonly path: string;
  /** Why it could not be made; null: it is there. */
  readonly why: string | null;
}

/**
 * A copy that fails does not keep the file from opening: peers have its rows, and the upgrade is one transaction.
 * @returns null for a backup that was restored: its original is the copy
 */
export function copyBeforeUpgrade(db: Db): UpgradeCopy | null {
  if (db.prepare("SELECT backup FROM patina_state").pluck().get() === 1) return null;
  const path = `${db.name}.before-upgrade`;
  try {
    // An earlier one is older than the file itself, which the former release can still open.
    rmSync(path, { force: true });
    needRoom(path, statSync(db.name).size);
    backupFrom(db, path);
    return { path, why: null };
  } catch (error) {
    return { path, why: (error as Error).message };
  }
}
