/**
 * A simulated machine's disk. Its files are real, since SQLite must open them, but programs see neither the real folder nor real
 * times and inode numbers, which differ from run to run. The real files act as the page cache: they have all that was written. The
 * disk remembers how to take back what has not been synced, and does so when the power is lost.
 */
import {
  type BigIntStats,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { Rng } from "../../../../core/base/rng.ts";
import { FolderChanges } from "./folder-changes.ts";
import { loseContent, type Unsynced } from "./unsynced-file.ts";
import type { WriteAheadLog } from "./write-ahead-log.ts";

export interface Inode {
  readonly number: number;
  modifiedMs: number;
  unsynced: Unsynced | null;
  /** Set if SQLite uses the file as a write-ahead log. */
  log: WriteAheadLog | null;
}

/** A write transaction of a program that is not simulated. */
export interface ForeignLock {
  /** When the lock is released. A thread that waits for it cannot be suspended, and so must know in advance how long to block. */
  readonly untilUs: number;
  release(): void;
}

/** Who syncs: SQLite, or a program through `node:fs`. */
export type Synced = "database" | "file";

export const diskBytes: number = 100 * 2 ** 30;

export class Disk {
  readonly folder: string;
  /** What `statfs` reports. At 0, no file grows and no transaction commits. */
  freeBytes: number = diskBytes / 2;
  /** How many times longer a sync takes. */
  slowFactor = 1;
  /** Databases cannot grow, but take the writes that fit into their pages. */
  isNearlyFull = false;
  foreignLock: ForeignLock | null = null;
  /** Called on the syncing thread when a sync begins. It may cut the power, and the sync then has no effect. */
  beforeSync: ((what: Synced) => void) | null = null;
  readonly folders: FolderChanges;
  /** For each open SQLite connection, a function that closes it and leaves its files as they are. */
  readonly databases = new Set<() => void>();
  readonly #inodes = new Map<string, Inode>();
  readonly #wallMs: () => number;
  #lastInode: number;

  constructor(folder: string, machine: number, wallMs: () => number) {
    this.folder = folder;
    this.#wallMs = wallMs;
    // A file that is copied to another machine must get another number.
    this.#lastInode = (machine + 2) * 1_000_000;
    this.folders = new FolderChanges(folder);
    this.makeFolder("/tmp");
  }

  get isFull(): boolean {
    return this.freeBytes === 0;
  }

  /** Where a file of this machine really is. No path leads out of the folder. */
  realPath(path: string, cwd = "/"): string {
    return join(this.folder, resolve(cwd, path));
  }

  /** Turns the real paths in a text into the paths that the machine's programs know. */
  hideFolder(text: string): string {
    return text.replaceAll(this.folder, "");
  }

  inodeOf(realPath: string): Inode {
    return this.inodeWith(statSync(realPath, { bigint: true, throwIfNoEntry: false }));
  }

  inodeWith(real: BigIntStats | undefined): Inode {
    return getOrAdd(this.#inodes, keyOf(real), () => ({
      number: ++this.#lastInode,
      modifiedMs: this.#wallMs(),
      unsynced: null,
      log: null,
    }));
  }

  /** Notes a file or folder that has just been made. */
  created(realPath: string): Inode {
    const real = statSync(realPath, { bigint: true });
    this.#inodes.delete(keyOf(real));
    this.folders.created(realPath);
    return this.inodeWith(real);
  }

  touch(inode: Inode): void {
    inode.modifiedMs = this.#wallMs();
  }

  /** Takes back some or all of what has not been synced. */
  losePower(rng: Rng): void {
    // SQLite keeps pages in memory, and would write them to the files that we change.
    for (const abandon of this.databases) abandon();
    this.folders.lose(rng.fork("folders"));
    for (const entry of readdirSync(this.folder, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const path = join(entry.parentPath, entry.name);
      const inode = this.#inodes.get(keyOf(statSync(path, { bigint: true })));
      if (inode === undefined) continue;
      const ofFile = rng.fork(`file/${inode.number}`);
      inode.log?.lose(path, ofFile);
      if (inode.unsynced !== null) loseContent(path, inode.unsynced, ofFile);
      inode.log = inode.unsynced = null;
    }
  }

  // The methods below are for the simulation itself. They take no time, work on a full disk, and are durable at once.

  /** As the command `sync`. */
  syncAll(): void {
    this.folders.syncAll();
    for (const inode of this.#inodes.values()) markSynced(inode);
  }

  makeFolder(path: string): void {
    mkdirSync(this.realPath(path), { recursive: true });
    this.folders.syncPath(this.realPath(path));
  }

  read(path: string): string {
    return readFileSync(this.realPath(path), "utf8");
  }

  write(path: string, content: string | Uint8Array): void {
    this.makeFolder(dirname(path));
    writeFileSync(this.realPath(path), content, { mode: 0o600 });
    this.folders.syncPath(this.realPath(path));
    markSynced(this.inodeOf(this.realPath(path)));
  }

  remove(path: string): void {
    rmSync(this.realPath(path), { recursive: true, force: true });
    this.folders.syncPath(this.realPath(path), true);
  }
}

export function markSynced(inode: Inode): void {
  inode.unsynced = null;
  inode.log?.sync();
}

/** Includes the time of creation, because file systems reuse the inode numbers of deleted files. */
function keyOf(real: BigIntStats | undefined): string {
  return `${real?.ino}/${real?.birthtimeNs}`;
}
