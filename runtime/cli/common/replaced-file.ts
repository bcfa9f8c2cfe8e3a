/** Preserves the symlinks to a user's file, and its owner, when a command replaces it by renaming a new file over it. */
import { chownSync, lstatSync, readlinkSync, realpathSync, type Stats, statSync } from "node:fs";
import { dirname, isAbsolute, sep } from "node:path";

/** The file to replace: `path`, or what it links to, even if that does not exist yet. */
export function linkTarget(path: string): string {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return path;
  // statSync throws if the symlinks form a loop.
  if (statSync(path, { throwIfNoEntry: false }) !== undefined) return realpathSync.native(path);
  const next = readlinkSync(path);
  return linkTarget(isAbsolute(next) ? next : realpathSync.native(dirname(path)) + sep + next);
}

/** Gives the new file the former one's owner and group, as far as this user may. @returns whether it has both */
export function keepOwner({ uid, gid }: Stats, fresh: string): boolean {
  const made = statSync(fresh);
  // Set the owner and the group separately: only root may change the owner, but any group member may set the group.
  const hasGroup = made.gid === gid || tryChown(fresh, made.uid, gid);
  return (made.uid === uid || tryChown(fresh, uid, gid)) && hasGroup;
}

export function ownerWarning(path: string): string {
  return `${path} now has a different owner or group: check that the node's user can read it`;
}

function tryChown(path: string, uid: number, gid: number): boolean {
  try {
    chownSync(path, uid, gid);
    return true;
  } catch {
    return false;
  }
}
