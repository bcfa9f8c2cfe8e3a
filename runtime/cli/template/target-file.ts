/** Replaces a file that other programs may read at any time: syncs a new file to disk, then renames it into place. */
import { randomBytes } from "node:crypto";
import { open, readFile, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { keepOwner, linkTarget } from "../replaced-file.ts";

/** @returns false if the file already had this text and was left alone. */
export async function replaceFile(path: string, text: string): Promise<boolean> {
  const target = linkTarget(path);
  const before = await stat(target).catch(() => null);
  if (before !== null && (await readFile(target, "utf8")) === text) return false;
  const name = `.${basename(target)}.${randomBytes(4).toString("hex")}`;
  const fresh = join(dirname(target), name);
  try {
    const file = await open(fresh, "wx", before === null ? 0o666 : 0o600);
    try {
      await file.writeFile(text);
      if (before !== null) {
        keepOwner(before, fresh);
        await file.chmod(before.mode & 0o7777);
      }
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(fresh, target);
  } catch (error) {
    await rm(fresh, { force: true });
    throw error;
  }
  return true;
}
