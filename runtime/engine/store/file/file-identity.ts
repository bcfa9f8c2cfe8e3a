/**
 * Distinguishes a database file from a copy of it. A copy has the same content, but a different inode number and birth
 * time. A whole-disk image keeps even those: only the device or the boot id differs, which also happens after an
 * ordinary restart.
 */
import { statSync } from "node:fs";

/** "DEVICE:INODE:BIRTH", with BIRTH in nanoseconds, or 0 if the file system does not record it; "" without a file. */
export function fileIdentity(path: string): string {
  if (path === ":memory:") return "";
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  if (found === undefined) return "";
  // Without a birth time, systems report the time of the last change, or 1970.
  const born = found.birthtimeNs === found.ctimeNs ? 0n : found.birthtimeNs;
  return `${found.dev}:${found.ino}:${born > 0n ? born : 0n}`;
}

/** Whether two results of `fileIdentity` identify different files. */
export function isCopy(before: string, now: string): boolean {
  const [was, is] = [before.split(":"), now.split(":")];
  if (was.length !== 3 || is.length !== 3) return false;
  const bornKnown = was[2] !== "0" && is[2] !== "0";
  // Some file systems renumber their inodes on every mount.
  return bornKnown ? was[2] !== is[2] : was[1] !== is[1];
}

/** Whether two results of `fileIdentity` are on the same device. */
export function isSameDevice(before: string, now: string): boolean {
  return before.split(":")[0] === now.split(":")[0];
}
