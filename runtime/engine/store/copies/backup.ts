/**
 * Backs up a database that is in use, and restores it. A copy is marked as a backup, so the node that opens it takes a
 * fresh actor id (`renewal.ts`): the original may have written more versions since.
 */
import {
  accessSync,
  chownSync,
  constants,
  existsSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import { closing } from "../../../base/closing.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { quickCheck } from "../file/quick-check.ts";
import {
  busyTimeoutMs,
  checkLayout,
  toOpenError,
  checkDatabaseFile,
  StoreOpenError,
} from "../database/open-database.ts";
import { syncFile, syncFolder } from "../file/sync.ts";
import {
  type BackupContents,
  type BackupOrigin,
  contentsOf,
  dropOrigin,
  writeOrigin,
} from "./backup-origin.ts";
import { copyBackupMode } from "./backup-access.ts";
import { dropChecksum, verifyChecksum, writeChecksum } from "./backup-checksum.ts";
import { afterDamage } from "../../../base/sqlite/store-error.ts";
import { logSuffixes } from "../file/kept-log.ts";
import { walBytesOf } from "../database/upkeep.ts";
import { copyPrivately } from "../file/private-files.ts";

export interface Copied {
  readonly bytes: number;
}

/**
 * Writes a snapshot of the database at `from` to the new file `to`, without free pages. Does not block writers, and may
 * be called from another thread or process.
 * @param origin metadata to store in the copy.
 * @throws StoreOpenError
 */
export function backupDatabase(
  from: string,
  to: string,
  origin: BackupOrigin | null = null,
): Copied {
  refuseTarget(to);
  using source = closing(connect(from, { readonly: true }));
  try {
    checkLayout(source, from);
    return copyFrom(source, to, origin);
  } catch (error) {
    throw toOpenError(to, error);
  }
}

/**
 * Like `backupDatabase`, from an open connection outside a transaction. Blocks writes meanwhile.
 * @throws StoreOpenError
 */
export function backupFrom(source: Db, to: string): Copied {
  refuseTarget(to);
  try {
    return copyFrom(source, to, null);
  } catch (error) {
    throw toOpenError(to, error);
  }
}

/** The temporary path of a backup until it is complete. */
export function partialOf(to: string): string {
  return `${to}.partial`;
}

function copyFrom(source: Db, to: string, origin: BackupOrigin | null): Copied {
  const partial = partialOf(to);
  rmSync(partial, { force: true });
  try {
    createPrivate(partial);
    source.prepare("VACUUM INTO ?").run(partial);
    markAsBackup(partial, origin);
    if (!source.memory) copyBackupMode(source.name, partial);
    return renameDurably(partial, to);
  } catch (error) {
    rmSync(partial, { force: true });
    throw error;
  }
}

function createPrivate(path: string): void {
  try {
    writeFileSync(path, "", { flag: "wx", mode: 0o600 });
  } catch {
    // Ignore the error: SQLite runs into the same problem next, and callers know its error codes.
  }
}

/** A private copy of a backup, not yet in place. */
export interface Candidate extends BackupContents {
  readonly path: string;
  /** Whether the file has a checksum. If so, it has been verified. */
  readonly hasChecksum: boolean;
}

/** Inspects a backup before it is put in place, and throws to refuse it. */
export type BackupValidator = (candidate: Candidate) => void;

/** Advice for a damaged backup. */
export const useAnother = "use another backup";

/**
 * Verifies the backup `from` and copies it atomically to `to`, which must not exist. Copies made by other means, such
 * as `cp` while the node was stopped, are marked as backups too.
 * @throws StoreOpenError
 */
export function restoreBackup(from: string, to: string, look: BackupValidator = () => {}): Copied {
  refusePlace(to);
  if (!existsSync(from))
    throw new StoreOpenError(`${from} does not exist; give the path of a backup`);
  checkDatabaseFile(from);
  const partial = partialOf(to);
  try {
    copyPrivately(from, partial);
    if (existsSync(`${from}-wal`)) copyPrivately(`${from}-wal`, `${partial}-wal`);
  } catch (error) {
    removeDatabase(partial);
    throw copyFailure(to, error);
  }
  return placeBackup(partial, to, from, look);
}

/**
 * Verifies the complete database `partial`, marks it as a backup and renames it to `to`, which must be on the same
 * disk. Deletes `partial` on failure.
 * @param name the name to use in error messages.
 * @throws StoreOpenError
 */
export function placeBackup(
  partial: string,
  to: string,
  name: string,
  look: BackupValidator,
): Copied {
  try {
    refusePlace(to);
    const candidate = check(partial, name);
    markAsBackup(partial, null);
    look(candidate);
    for (const suffix of logSuffixes) rmSync(to + suffix, { force: true });
    return renameDurably(partial, to);
  } catch (error) {
    const failure = toOpenError(name, error);
    if (!(failure instanceof StoreOpenError)) throw copyFailure(to, failure);
    throw new StoreOpenError(failure.message.replace(afterDamage, useAnother), failure.sqlite);
  } finally {
    removeDatabase(partial);
  }
}

/** Checks that a database can be put at `to` without overwriting anything. @throws StoreOpenError */
export function refusePlace(to: string): void {
  if (existsSync(to)) {
    throw new StoreOpenError(
      `${to} already exists; use patina restore --replace, or move ${to}* to another folder first`,
    );
  }
  refuseTarget(to);
  // A node that has stopped leaves an empty log.
  if (walBytesOf(to) > 0)
    throw new StoreOpenError(`${to}-wal is left over from another database; move it away first`);
}

function removeDatabase(path: string): void {
  for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
}

function copyFailure(to: string, error: unknown): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ENOSPC" && code !== "EDQUOT") return error;
  return new StoreOpenError(
    `${to}: the disk is full; nothing was changed; free some space and try again`,
  );
}

/**
 * Moves a backup, possibly to another disk. `to` appears complete or not at all. `from` is deleted even on failure, so
 * it must be a temporary copy of a database that still exists: left behind, it would only fill that database's disk.
 * @throws StoreOpenError, or a file system error
 */
export function moveBackup(from: string, to: string): Copied {
  const partial = partialOf(to);
  try {
    refuseTarget(to);
    copyPrivately(from, partial);
    // The copy belongs to the calling user, not to the node's user.
    if (process.getuid !== undefined) chownSync(partial, process.getuid(), process.getgid?.() ?? 0);
    copyBackupMode(from, partial);
    return renameDurably(partial, to);
  } finally {
    rmSync(partial, { force: true });
    rmSync(from, { force: true });
  }
}

function refuseTarget(path: string): void {
  if (existsSync(path)) throw new StoreOpenError(`${path} already exists; choose a new file name`);
  try {
    accessSync(dirname(path), constants.X_OK);
  } catch (error) {
    const isClosed = (error as NodeJS.ErrnoException).code === "EACCES";
    const why = isClosed
      ? "permission denied for its folder; grant access, or choose another folder"
      : "its folder does not exist; create it";
    throw new StoreOpenError(`${path}: ${why}`);
  }
}

function connect(path: string, options: { readonly readonly: boolean }): Db {
  try {
    return new Database(path, { ...options, fileMustExist: true, timeout: busyTimeoutMs });
  } catch (error) {
    throw toOpenError(path, error);
  }
}

/** @param name the name to use in error messages. @throws StoreOpenError, or a SQLite error */
function check(path: string, name: string): Candidate {
  if (statSync(path).size === 0)
    throw new StoreOpenError(`${name} is empty (0 bytes); ${useAnother}`);
  using db = closing(connect(path, { readonly: false }));
  checkLayout(db, name);
  const checksum = verifyChecksum(db);
  const found = checksum === "invalid" ? ["its checksum does not match"] : quickCheck(db, 1);
  if (found.length === 0) return { ...contentsOf(db), path, hasChecksum: checksum === "valid" };
  throw new StoreOpenError(`${name} is damaged (${found.join("; ")}); ${useAnother}`);
}

/** Marks the file as a backup. @param origin null removes any metadata and checksum. */
function markAsBackup(path: string, origin: BackupOrigin | null): void {
  using db = closing(connect(path, { readonly: false }));
  db.pragma("journal_mode = DELETE");
  db.prepare("UPDATE patina_state SET backup = 1").run();
  if (origin === null) {
    dropOrigin(db);
    dropChecksum(db);
  } else {
    writeOrigin(db, origin);
    writeChecksum(db);
  }
}

/** Renames the file into place durably: afterwards it survives a power loss. */
function renameDurably(partial: string, to: string): Copied {
  syncFile(partial);
  const { size } = statSync(partial);
  renameSync(partial, to);
  syncFolder(dirname(to));
  return { bytes: size };
}
