/**
 * Tracks the creations, renames and removals on a simulated disk that a power loss can still undo. As in POSIX, only a sync of the
 * folder makes one durable, and a sync of the file does not. As in a file system with a journal, a rename is atomic, and the
 * changes that are lost are the latest ones.
 */
import { linkSync, lstatSync, mkdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join, sep } from "node:path";
import type { Rng } from "../../../../core/base/rng.ts";
import { drawLoss } from "./unsynced-file.ts";

interface Change {
  readonly paths: readonly string[];
  /** Where the removed or replaced file is kept until the change is durable. */
  readonly removed?: string | undefined;
  undo(): void;
}

/** Older changes become durable by themselves, so that a folder which is never synced takes bounded space. */
const maxChanges = 1000;

/** All paths are paths on the real file system. */
export class FolderChanges {
  readonly #root: string;
  readonly #removedFolder: string;
  #changes: Change[] = [];
  #removals = 0;

  /** @param root the real folder of the machine's files */
  constructor(root: string) {
    this.#root = root;
    this.#removedFolder = `${root}-removed`;
    mkdirSync(this.#removedFolder, { recursive: true });
  }

  /** Notes a change of the entry `path` that has been made. */
  add(path: string, undo: () => void): void {
    this.#add({ paths: [withoutLinks(path)], undo });
  }

  created(path: string): void {
    this.add(path, () => rmSync(path, { recursive: true, force: true }));
  }

  /** Removes a file, or a folder with all that is in it. */
  remove(given: string): void {
    const path = withoutLinks(given);
    if (!isWithin(path, this.#root)) return rmSync(path, { recursive: true });
    const removed = this.#placeForRemoved();
    renameSync(path, removed);
    this.#add({ paths: [path], removed, undo: () => renameSync(removed, path) });
  }

  rename(from: string, to: string): void {
    const replaces = lstatSync(to, { throwIfNoEntry: false })?.isDirectory() === false;
    const isOwn = replaces && isWithin(withoutLinks(to), this.#root);
    const removed = isOwn ? this.#placeForRemoved() : undefined;
    if (removed !== undefined) linkSync(to, removed);
    renameSync(from, to);
    const undo = (): void => {
      renameSync(to, from);
      if (removed !== undefined) renameSync(removed, to);
    };
    this.#add({ paths: [withoutLinks(from), withoutLinks(to)], removed, undo });
  }

  sync(folder: string): void {
    // A rename between two folders rests on the earlier changes of both.
    const folders = new Set([realpathSync.native(folder)]);
    this.#keep(({ paths }) => {
      if (!paths.some((path) => folders.has(dirname(path)))) return false;
      for (const path of paths) folders.add(dirname(path));
      return true;
    });
  }

  /** Makes durable the changes of `path` and of the folders above it. @param below also those of all that is in it */
  syncPath(path: string, below = false): void {
    this.#keep(({ paths }) =>
      paths.some((one) => isWithin(path, one) || (below && isWithin(one, path))),
    );
  }

  syncAll(): void {
    this.#keep(() => true);
  }

  /** Simulates a power loss: undoes all, none or a random number of the latest unsynced changes. */
  lose(rng: Rng): void {
    const { length } = this.#changes;
    const kept = { all: 0, nothing: length, part: rng.below(length + 1) }[drawLoss(rng)];
    for (const change of this.#changes.slice(kept).toReversed()) {
      try {
        change.undo();
      } catch (error) {
        // A later change that is durable, such as the removal of the folder above, has left nothing to undo.
        if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
      }
    }
    this.syncAll();
  }

  /** Ignores changes that a link has led outside this machine's folder, since they count as being on another machine's disk. */
  #add(change: Change): void {
    if (change.paths.every((path) => isWithin(path, this.#root))) this.#changes.push(change);
    if (this.#changes.length > maxChanges) release(this.#changes.shift() as Change);
  }

  /** @param isDurable is asked from the latest change to the earliest */
  #keep(isDurable: (change: Change) => boolean): void {
    const left: Change[] = [];
    for (const change of this.#changes.toReversed()) {
      if (isDurable(change)) release(change);
      else left.push(change);
    }
    this.#changes = left.toReversed();
  }

  #placeForRemoved(): string {
    return join(this.#removedFolder, String(++this.#removals));
  }
}

function release({ removed }: Change): void {
  if (removed !== undefined) rmSync(removed, { recursive: true, force: true });
}

function withoutLinks(path: string): string {
  return join(realpathSync.native(dirname(path)), basename(path));
}

function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(folder + sep);
}
