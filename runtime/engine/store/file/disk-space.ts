/** Checks for free space before the database is copied, since the copy must not fill the disk on which the node writes. */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";

/** Extra space for writes during the copy, as a fraction of the copy's size. */
const margin = 0.1;

/** @throws Error unless a file of this size fits in the folder of `path` */
export function requireFreeSpace(path: string, bytes: number): void {
  const folder = dirname(path);
  const { bavail, bsize } = statfsSync(folder);
  const [needed, free] = [bytes * (1 + margin), bavail * bsize];
  if (needed <= free) return;
  throw new Error(
    `not enough disk space in ${folder}: ${Math.ceil(needed / 1e6)} MB needed, ${Math.floor(free / 1e6)} MB free`,
  );
}
