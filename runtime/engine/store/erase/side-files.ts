/** Finds the files beside the database that hold copies of its rows, so that a purge can await, remove or report them. */
import { existsSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { removeLeftovers } from "../copies/backup-leftovers.ts";
import { undoKeptMs } from "../migration/schema-undo.ts";
import type { Erasing } from "./free-space.ts";

/** Snapshots that are being sent or received, and backups that are being made. */
const temporary = /^\.(snapshot|temporary-)/;
/** Copies that the node makes by itself, in case a rebuild or an upgrade goes wrong. */
const ownCopy = /^\.(before-upgrade|left-behind-[\dT]+)(-wal|-shm)?$/;
/** A voter's file that was set aside. Its name is still needed (`voter-file.ts`), so it is emptied instead. */
const voidVote = /^\.bin\.void-/;
/** An operator's restore or reseed has made these. They may have the only copy of a row, so they are left to the operator. */
const operatorsCopy = /^-(before-|region$)/;
/** The node's own copies are kept for as long as a schema change can be undone. */
const copyKeptMs = undoKeptMs;

/** Waits until the temporary files that exist now are gone. Later ones are made from the purged database. */
export function* awaitTemporaryFiles(path: string): Erasing {
  for (const { name } of filesBeside(path, temporary)) {
    while (existsSync(join(dirname(path), name))) {
      yield `a snapshot or a backup from before the purge is still in ${name}`;
      // The backup's process may have been killed.
      removeLeftovers(path);
    }
  }
}

export function removeOldCopies(path: string, wallMs: number): void {
  for (const suffix of [ownCopy, voidVote]) {
    for (const { name, madeMs } of filesBeside(path, suffix)) {
      if (wallMs - madeMs <= copyKeptMs) continue;
      try {
        (suffix === ownCopy ? rmSync : truncateSync)(join(dirname(path), name));
      } catch {
        // It may belong to another user, and is then still listed as kept.
      }
    }
  }
}

/** @returns each copy of the database, with the time at which it will be removed, or null if it is left to the operator */
export function keptCopies(path: string): [what: string, untilMs: number | null][] {
  return [
    ...[...filesBeside(path, ownCopy), ...filesBeside(path, voidVote)]
      .filter(({ name, size }) => size > 0 && !/-(wal|shm)$/.test(name))
      .map(({ name, madeMs }): [string, number] => [name, madeMs + copyKeptMs]),
    ...filesBeside(path, operatorsCopy).map(({ name }): [string, null] => [name, null]),
  ];
}

function filesBeside(
  path: string,
  suffix: RegExp,
): { name: string; madeMs: number; size: number }[] {
  if (path === ":memory:") return [];
  const [folder, base] = [dirname(path), basename(path)];
  return readdirSync(folder).flatMap((name) => {
    const start = suffix === voidVote ? `voter-${base}` : base;
    if (!name.startsWith(start) || !suffix.test(name.slice(start.length))) return [];
    const found = statSync(join(folder, name), { throwIfNoEntry: false });
    return found === undefined ? [] : { name, madeMs: found.mtimeMs, size: found.size };
  });
}
