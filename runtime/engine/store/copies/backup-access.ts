/** Sets the file permissions of backups, snapshots and logs. They hold rows, so they must be no more readable than the database. */
import { chmodSync, chownSync, lstatSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { logSuffixes } from "../file/kept-log.ts";

/** Suffixes of the files next to the database that contain its rows. */
const withRows =
  /^(?:-live|-region|-reseed|-restore|\.next|\.former|\.before-upgrade|\.left-behind-[\dT]+|\.snapshot[-\w]*)?(?:\.partial)?(?:-wal|-shm|-journal)?$/;

/** The writer's working files, which a reader could lock, and the folders of replaced databases. */
const otherSuffixes = /^-(?:lock|progress|before-[\dTZ]+)$/;

/** The path of the copy that `overwriteDatabase` keeps, until it is complete. */
export function formerOf(path: string): string {
  return `${path}.former`;
}

/** Creates an empty file with the database's mode. SQLite gives the same mode to its log. @throws if it exists */
export function createLike(database: string, path: string): void {
  writeFileSync(path, "", { flag: "wx", mode: 0o600 });
  copyMode(database, path);
}

/** Restricts the files next to the database to its permissions, since they may predate a `chmod`. */
export function restrictFilesOf(database: string): void {
  const [folder, name] = [dirname(database), basename(database)];
  ifSupported(() => {
    for (const one of readdirSync(folder)) {
      if (one !== name && one.startsWith(name) && withRows.test(one.slice(name.length)))
        restrictTo(database, join(folder, one));
    }
    // Whoever may read the database needs its -wal and -shm files too, and a restart does not create them again.
    for (const suffix of logSuffixes) copyMode(database, database + suffix);
  });
}

/**
 * Takes all permissions on the database and the files next to it from those who are neither their owner nor in their
 * group. @returns whether the database itself had given them any
 */
export function closeFilesOf(database: string): boolean {
  const [folder, name] = [dirname(database), basename(database)];
  const wasOpen = closeToOthers(database);
  ifSupported(() => {
    for (const one of readdirSync(folder)) {
      const suffix = one.slice(name.length);
      if (one.startsWith(name) && (withRows.test(suffix) || otherSuffixes.test(suffix)))
        closeToOthers(join(folder, one));
    }
  });
  return wasOpen;
}

/** @returns whether the file or folder was open to others, and is no longer */
export function closeToOthers(path: string): boolean {
  let isChanged = false;
  ifSupported(() => {
    const { mode } = statSync(path);
    if ((mode & 0o007) === 0) return;
    chmodSync(path, mode & 0o7770);
    isChanged = true;
  });
  return isChanged;
}

/** Removes the file's group and other permissions that the database lacks, if both files exist. */
export function restrictTo(database: string, path: string): void {
  ifSupported(() => {
    const file = lstatSync(path);
    const excess = file.mode & 0o077 & ~modeFor(database, file.gid);
    if (file.isFile() && excess !== 0) chmodSync(path, file.mode & ~excess);
  });
}

/** Gives a backup its mode and, when run as root, the database's owner and group. */
export function copyAccess(database: string, path: string): void {
  copyOwner(database, path);
  copyBackupMode(database, path);
}

/** Only the database's group may share a backup, even if everybody may read the database: a backup may go anywhere. */
export function copyBackupMode(database: string, path: string): void {
  const { mode, gid } = statSync(database);
  const ofGroup = statSync(path).gid === gid ? mode & 0o060 : 0;
  ifSupported(() => chmodSync(path, 0o600 | ofGroup));
}

/** Lets the node use files and folders that root has created for it. */
export function copyOwner(database: string, path: string): void {
  // Only root attempts this: a hardened service may be killed for the system call.
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = statSync(database);
  ifSupported(() => chownSync(path, uid, gid));
}

export function copyMode(database: string, path: string): void {
  const mode = modeFor(database, statSync(path).gid);
  ifSupported(() => chmodSync(path, mode));
}

/** A group other than the database's gets only the permissions that everyone has. */
function modeFor(database: string, gid: number): number {
  const { mode, gid: own } = statSync(database);
  return 0o600 | (gid === own ? mode & 0o060 : (mode & 0o006) << 3) | (mode & 0o006);
}

/** Ignores expected failures: some network file systems have neither owners nor modes, and a temporary file may be gone. */
function ifSupported(change: () => void): void {
  try {
    change();
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (!["EPERM", "EACCES", "EINVAL", "ENOTSUP", "ENOSYS", "ENOENT", "EROFS"].includes(code))
      throw error;
  }
}
