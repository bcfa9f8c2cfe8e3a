/** File permissions of backups. A backup holds every row, so it is no more readable than its database. */
import { chmodSync, chownSync, statSync } from "node:fs";

/** Gives a new file the database's mode and, when run as root, its owner and group. */
export function copyAccess(database: string, path: string): void {
  copyOwner(database, path);
  copyMode(database, path);
}

/** Lets the node use files and folders that root has created for it. */
export function copyOwner(database: string, path: string): void {
  // Not even tried otherwise: a hardened service may be killed for the system call.
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = statSync(database);
  ifSupported(() => chownSync(path, uid, gid));
}

/** A group other than the database's gets only the permissions that everyone has. */
export function copyMode(database: string, path: string): void {
  const { mode, gid } = statSync(database);
  const group = statSync(path).gid === gid ? mode & 0o060 : (mode & 0o006) << 3;
  ifSupported(() => chmodSync(path, 0o600 | group | (mode & 0o006)));
}

/** Some network file systems have neither owners nor modes. */
function ifSupported(change: () => void): void {
  try {
    change();
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (!["EPERM", "EACCES", "EINVAL", "ENOTSUP", "ENOSYS"].includes(code)) throw error;
  }
}
