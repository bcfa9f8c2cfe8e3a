/** The database with which a node is rebuilt (`install-snapshot.ts`), until it stands in the place of the former one. */
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";

/** What SQLite keeps beside a database. */
export const besides = ["", "-wal", "-shm"] as const;

export function removeDatabase(path: string): void {
  for (const suffix of besides) rmSync(path + suffix, { force: true });
}

/** It is ready to take the place of the one at `path`. */
export function nextOf(path: string): string {
  return `${path}.next`;
}

/** Removes snapshots of databases that a node was giving or taking when it ended. Each is as large as a database. */
export function removeSnapshots(path: string): void {
  if (!existsSync(path)) return;
  const [folder, prefix] = [dirname(path), `${basename(path)}.snapshot`];
  const rest = /^(-partial|-proven|-\d+(\.partial)?)?(-wal|-shm|-journal)?$/;
  for (const name of readdirSync(folder)) {
    if (name.startsWith(prefix) && rest.test(name.slice(prefix.length))) {
      rmSync(join(folder, name), { force: true });
    }
  }
}

/** Ends what a stop amid `installSnapshot` has left. */
export function finishInstall(path: string): void {
  const next = nextOf(path);
  if (!existsSync(next)) return;
  if (existsSync(path)) {
    // It was not ready.
    removeDatabase(next);
    return;
  }
  // What subscriptions were told belongs to the former file.
  removeDatabase(`${path}-live`);
  moveLogAside(path);
  renameSync(next, path);
}

/**
 * A stop amid the move may have left the log of the former file, where another program had that open. SQLite would
 * take it for the log of the file that comes here.
 */
function moveLogAside(path: string): void {
  const prefix = `${basename(path)}.left-behind-`;
  const former = readdirSync(dirname(path))
    .filter((name) => name.startsWith(prefix) && /^[\dT]+$/.test(name.slice(prefix.length)))
    .toSorted()
    .at(-1);
  for (const suffix of besides.slice(1)) {
    if (!existsSync(path + suffix)) continue;
    if (former === undefined) rmSync(path + suffix);
    else renameSync(path + suffix, join(dirname(path), former + suffix));
  }
}
