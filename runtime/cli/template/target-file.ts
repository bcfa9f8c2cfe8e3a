/** Replaces a file that other programs may read at any time: syncs a new file to disk, then renames it into place. */
import { randomBytes } from "node:crypto";
import { chmod, open, readFile, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";
import { keepOwner, linkTarget } from "../common/replaced-file.ts";

export async function textOfFile(path: string): Promise<string | null> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

export async function setMode(path: string, mode: number): Promise<void> {
  if (((await stat(path)).mode & 0o7777) !== mode) await chmod(path, mode);
}

/**
 * @param mode null keeps the mode of an existing file, and leaves that of a new one to the umask.
 * @param isPrivate whether a new file is closed to users outside its group, whatever the umask allows.
 * @param check is given the path of the new file, and throws to keep the old one.
 */
export async function replaceFile(
  path: string,
  text: string,
  { mode, isPrivate }: { readonly mode: number | null; readonly isPrivate: boolean },
  check: (fresh: string) => Promise<void>,
): Promise<void> {
  const target = linkTarget(path);
  const before = await stat(target).catch(() => null);
  const name = `.${basename(target)}.${randomBytes(4).toString("hex")}`;
  const fresh = resolve(dirname(target), name);
  const wanted = mode ?? (before === null ? null : before.mode & 0o7777);
  try {
    // Nobody else may open the file before it has its mode.
    const file = await open(fresh, "wx", wanted !== null ? 0o600 : isPrivate ? 0o660 : 0o666);
    try {
      await file.writeFile(text);
      if (before !== null) keepOwner(before, fresh);
      if (wanted !== null) await file.chmod(wanted);
      await file.sync();
    } finally {
      await file.close();
    }
    await check(fresh);
    await rename(fresh, target);
  } catch (error) {
    await rm(fresh, { force: true });
    throw error;
  }
}
