/**
 * Names and cleans up the temporary files of backups. Each has the id of its process in its name, so that a later backup, or the
 * next start of the node, can remove those of a process that was killed.
 */
import { lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { partialOf } from "./backup.ts";
import { processExists } from "../../../base/process/exists.ts";

/** Older temporary files are removed even if a process has their id: ids are reused, and no backup takes this long. */
const abandonedMs = 86_400_000;
const noteEnding = ".note";
let made = 0;

/** A new temporary path for this process. @param base the database, or another path to put it next to */
export function temporaryOf(base: string): string {
  return `${base}.temporary-${process.pid}-${made++}`;
}

/**
 * Records next to the database that the backup file `to` is being written, which may be in any folder.
 * @returns a function that removes the record, and the file if it is incomplete
 */
export function noteBackupFile(database: string, to: string): () => Promise<void> {
  const note = temporaryOf(database) + noteEnding;
  attempt(() => writeFileSync(note, to, { mode: 0o600 }));
  return async () => {
    // A file that cannot be removed could not have been written either.
    for (const path of [...partialsOf(to), note]) await rm(path, { force: true }).catch(() => {});
  };
}

function partialsOf(to: string): readonly string[] {
  return [partialOf(to), `${partialOf(to)}-journal`];
}

/**
 * Removes the temporary files of killed processes. Call before this process creates its own: in a container it may have
 * the same id as the killed one.
 */
export function removeLeftovers(base: string): void {
  const [folder, prefix] = [dirname(base), basename(base)];
  attempt(() => {
    for (const name of readdirSync(folder)) {
      if (name.startsWith(prefix))
        attempt(() => removeIfAbandoned(join(folder, name), name.slice(prefix.length)));
    }
  });
}

function removeIfAbandoned(path: string, ending: string): void {
  const [, pid] = /^\.temporary-(\d+)-\d/.exec(ending) ?? [];
  if (pid === undefined && !isFormerSpool(path, ending)) return;
  const { mtimeMs, uid } = lstatSync(path);
  const owner = pid ?? /\d+$/.exec(ending)?.[0];
  if (owner !== undefined && isRunning(Number(owner)) && Date.now() - mtimeMs < abandonedMs) return;
  if (ending.endsWith(noteEnding)) {
    // Root must not remove a path that another user has recorded.
    if (uid !== (process.getuid?.() ?? uid)) return;
    for (const file of partialsOf(readFileSync(path, "utf8"))) rmSync(file, { force: true });
  }
  rmSync(path, { recursive: true, force: true });
}

/** Earlier releases kept temporary backup files under names that users also give to backups, so check the contents. */
function isFormerSpool(path: string, ending: string): boolean {
  if (!/^-backup(-\d+)?$/.test(ending)) return false;
  const names = readdirSync(path);
  return names.length > 0 && names.every((name) => /^\d{8}T\d{6}Z-[0-9a-f]{8}-\d+$/.test(name));
}

function isRunning(pid: number): boolean {
  return pid !== process.pid && processExists(pid);
}

/** Runs `act` and ignores its errors: a failed cleanup must not fail a backup or a start. */
function attempt(act: () => void): void {
  try {
    act();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
  }
}
