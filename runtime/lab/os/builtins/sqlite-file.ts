/**
 * Tells the simulated disk which of a connection's writes to a database file would survive a power loss, by the rules of
 * sqlite.org/pragma.html#pragma_synchronous and sqlite.org/wal.html. SQLite uses the real file by itself, so we look at the file
 * before and after each statement that may write.
 *
 *     journal           a commit syncs                       so a power loss may take
 *     WAL, FULL         the log                              nothing
 *     WAL, NORMAL       nothing; a checkpoint syncs all      the commits since the last checkpoint
 *     DELETE, EXTRA     the file and its folder              nothing
 *     DELETE, less      the file, not the journal's removal  the last commit
 *     any, OFF          nothing                              anything, and may leave the file corrupt
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { type Disk, type Inode, markSynced } from "../kernel/disk.ts";
import { WriteAheadLog } from "../kernel/write-ahead-log.ts";
import { beginSync } from "./open-file.ts";

const [off, normal, full, extra] = [0, 1, 2, 3];
/** The byte of the header that is 2 in a database with a write-ahead log (sqlite.org/fileformat2.html, section 1.3.3). */
const writeVersionAt = 18;

/** The connection's present value of a setting for this database. */
export type Settings = (name: "synchronous" | "journal_mode" | "wal_autocheckpoint") => unknown;

export class DatabaseFile {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #settings: Settings;
  #log: { readonly descriptor: number; readonly inode: Inode } | null = null;
  /** With a rollback journal, the content before the present transaction. */
  #before: Buffer | null = null;
  /** Whether `synchronous` is OFF. This must be known before a write, and only a pragma changes it. */
  #isOff = false;
  /** SQLite syncs the folder when a connection first syncs the log. */
  #hasSyncedFolder = false;

  /** @param path a real one */
  constructor(disk: Disk, path: string, settings: Settings) {
    this.#disk = disk;
    this.#path = path;
    this.#settings = settings;
  }

  /** Call before a statement that may begin to write. */
  willWrite(): void {
    if (!existsSync(this.#path)) return;
    this.#openLog(true);
    if (this.#isOff) this.#keepSyncedContent();
    else if (this.#log === null) this.#before = this.#contentWithoutLog();
  }

  /** Call after a statement that may have committed. */
  committed(): void {
    const before = this.#before;
    this.#before = null;
    if (before !== null) this.#committedWithJournal(before);
    this.#openLog(false);
    const log = this.#log?.inode.log;
    if (this.#log === null || !log) return;
    const growth = log.follow(this.#log.descriptor);
    if (growth === "none" || this.#isOff) return;
    const limit = Number(this.#settings("wal_autocheckpoint"));
    if (limit > 0 && log.frames >= limit) this.#checkpointed();
    else if (this.#level >= full) {
      beginSync("database");
      this.#syncLog();
    }
    // A new header is synced before the first frame.
    else if (growth === "restarted") this.#syncFolderOnce();
  }

  /** Call before a statement that checkpoints. The log is synced first, so a power loss before that is the only one that matters. */
  willCheckpoint(): void {
    if (!this.#isOff && (this.#log?.inode.log?.frames ?? 0) > 0) {
      beginSync("database");
      this.#checkpointed();
    }
  }

  /** Call after a pragma that has set `synchronous`. */
  configured(): void {
    this.#isOff = this.#level === off;
  }

  willClose(): void {
    if (this.#isOff) this.willWrite();
  }

  /** Call after the connection was closed. The last one checkpoints and removes the log. */
  closed(): void {
    const hasCheckpointed = this.#log !== null && !existsSync(`${this.#path}-wal`);
    if (hasCheckpointed && !this.#isOff && existsSync(this.#path)) this.#checkpointed();
    this.#closeLog();
  }

  #closeLog(): void {
    if (this.#log !== null) closeSync(this.#log.descriptor);
    this.#log = null;
    this.#hasSyncedFolder = false;
  }

  get #level(): number {
    return Number(this.#settings("synchronous"));
  }

  /** @param isSynced whether a log that no connection has followed yet counts as synced, having been there before */
  #openLog(isSynced: boolean): void {
    const path = `${this.#path}-wal`;
    // Until this connection has read the database, another's close removes the log.
    if (this.#log !== null && fstatSync(this.#log.descriptor).nlink === 0) this.#closeLog();
    if (this.#log !== null || !existsSync(path)) return;
    const [descriptor, inode] = [openSync(path, "r"), this.#disk.inodeOf(path)];
    this.#log = { descriptor, inode };
    if (inode.log !== null) return;
    inode.log = new WriteAheadLog();
    if (!isSynced) return;
    inode.log.follow(descriptor);
    inode.log.sync();
  }

  #syncLog(): void {
    if (this.#log !== null) markSynced(this.#log.inode);
    this.#syncFolderOnce();
  }

  #syncFolderOnce(): void {
    if (!this.#hasSyncedFolder) this.#disk.folders.sync(dirname(this.#path));
    this.#hasSyncedFolder = true;
  }

  #checkpointed(): void {
    if ((this.#log?.inode.log?.frames ?? 0) === 0) return;
    this.#syncLog();
    markSynced(this.#disk.inodeOf(this.#path));
  }

  #keepSyncedContent(): void {
    const inode = this.#disk.inodeOf(this.#path);
    const unsynced = (inode.unsynced ??= { leastBytes: statSync(this.#path).size, synced: null });
    unsynced.synced ??= readFileSync(this.#path).subarray(0, unsynced.leastBytes);
  }

  #contentWithoutLog(): Buffer | null {
    const descriptor = openSync(this.#path, "r");
    try {
      const version = Buffer.alloc(1);
      readSync(descriptor, version, 0, 1, writeVersionAt);
      return version[0] === 2 ? null : readFileSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  }

  /** The commit is the removal, truncation or zeroing of the journal. If that is lost, the next connection rolls back. */
  #committedWithJournal(before: Buffer): void {
    const path = this.#path;
    if (!existsSync(path) || before.equals(readFileSync(path))) return;
    const { folders } = this.#disk;
    const [mode, level] = [this.#settings("journal_mode"), this.#level];
    markSynced(this.#disk.inodeOf(path));
    if (mode === "memory" || mode === "off") return;
    // The journal's creation was synced with its folder.
    folders.sync(dirname(path));
    folders.add(`${path}-journal`, () => {
      if (existsSync(path)) writeFileSync(path, before);
    });
    beginSync("database");
    const syncsFrom = mode === "persist" ? normal : mode === "truncate" ? full : extra;
    if (level >= syncsFrom) folders.sync(dirname(path));
  }
}
