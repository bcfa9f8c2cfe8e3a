/** Makes files and directory entries survive a power loss. */
import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { workingFileMode } from "./private-files.ts";

export function syncFile(path: string): void {
  // Windows syncs only files opened for writing.
  sync(path, "r+");
}

/** Syncs the folder's entries to disk: files created, moved or removed in it. */
export function syncFolder(path: string): void {
  // Windows cannot open folders, and its file systems keep directory changes in order anyway.
  if (process.platform !== "win32") sync(path, "r");
}

/** As `syncFolder`, without blocking the thread. */
export async function syncFolderLater(path: string): Promise<void> {
  if (process.platform === "win32") return;
  const folder = await open(path, "r");
  await folder.sync().finally(() => folder.close());
}

/** Replaces a file whole or not at all. */
export function replaceFile(path: string, text: string, mode = workingFileMode): void {
  writeFileSync(`${path}.new`, text, { flush: true, mode });
  renameSync(`${path}.new`, path);
  syncFolder(dirname(path));
}

/** Creates the folder and any missing parents, durably. @param mode does not apply to the parents */
export function makeFolder(path: string, mode = 0o777): void {
  const firstParent = mkdirSync(dirname(resolve(path)), { recursive: true });
  const made = mkdirSync(path, { recursive: true, mode });
  const first = firstParent ?? made;
  if (first === undefined) return;
  const top = dirname(resolve(first));
  for (let above = dirname(resolve(path)); above.length >= top.length; above = dirname(above)) {
    syncFolder(above);
    if (above === top) return;
  }
}

function sync(path: string, flags: "r" | "r+"): void {
  const file = openSync(path, flags);
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
