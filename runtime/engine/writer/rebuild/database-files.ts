/** File handling for a rebuild (`install-snapshot.ts`), up to the moment the new database replaces the former one. */
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { noteOf, readDownloadNote } from "./download-note.ts";
import { formerOf } from "../../store/copies/backup-access.ts";

/** The suffixes of a database's files: the file itself, and those that SQLite keeps beside it. */
const databaseSuffixes = ["", "-wal", "-shm"] as const;

export function removeDatabase(path: string): void {
  for (const suffix of [...databaseSuffixes, "-journal"]) rmSync(path + suffix, { force: true });
}

/** The path at which the new database waits to replace the one at `path`. */
export function nextOf(path: string): string {
  return `${path}.next`;
}

/** The files of a snapshot that is being received, its note first. */
export function downloadFiles(path: string): string[] {
  return [
    noteOf(path),
    ...["-partial", ...databaseSuffixes].map((suffix) => `${path}.snapshot${suffix}`),
  ];
}

/** Removes the snapshots that a node had when it stopped, except one to resume. Each is as large as a database. */
export function removeSnapshots(path: string): void {
  if (!existsSync(path)) return;
  const [folder, prefix] = [dirname(path), `${basename(path)}.snapshot`];
  const rest = /^(-note|-partial|-proven|-kept\d+|-\d+(\.partial)?)?(-wal|-shm|-journal)?$/;
  const kept = readDownloadNote(path) === null ? [] : downloadFiles(basename(path));
  for (const name of readdirSync(folder)) {
    if (kept.includes(name)) continue;
    if (name.startsWith(prefix) && rest.test(name.slice(prefix.length))) {
      rmSync(join(folder, name), { force: true });
    }
  }
}

/**
 * Cleans up after an interrupted `installSnapshot`. Releases up to 0.4.0 moved the former file away and then renamed the
 * new one, so an install that they began may have to be completed.
 */
export function finishInstall(path: string): void {
  if (existsSync(formerOf(path))) removeDatabase(formerOf(path));
  const next = nextOf(path);
  if (!existsSync(next)) return;
  if (existsSync(path)) {
    removeDatabase(next);
    return;
  }
  // The log of live queries belongs to the former file.
  removeDatabase(`${path}-live`);
  moveLogAside(path);
  renameSync(next, path);
}

/**
 * An interrupted move may leave the former file's write-ahead log behind, if another program had the file open. SQLite
 * would take it for the log of the new file.
 */
function moveLogAside(path: string): void {
  const prefix = `${basename(path)}.left-behind-`;
  const former = readdirSync(dirname(path))
    .filter((name) => name.startsWith(prefix) && /^[\dT]+$/.test(name.slice(prefix.length)))
    .toSorted()
    .at(-1);
  for (const suffix of databaseSuffixes.slice(1)) {
    if (!existsSync(path + suffix)) continue;
    if (former === undefined) rmSync(path + suffix);
    else renameSync(path + suffix, join(dirname(path), former + suffix));
  }
}
