/** Measures, shrinks and copies the file of an open store. */
import { open } from "node:fs/promises";
import { backupFrom, type Copied } from "./copies/backup.ts";
import {
  type CheckpointOptions,
  checkpointWal,
  vacuumSome,
  type WalCheckpoint,
  walBytesOf,
  walPagesLeftOf,
} from "./database/upkeep.ts";
import type { Db } from "../../base/sqlite/db.ts";
import { FreeSpace } from "./erase/free-space.ts";
import type { GuardedWork } from "./guarded-work.ts";

export class StoreFile {
  readonly freeSpace: FreeSpace;
  readonly #path: string;
  readonly #db: Db;
  readonly #work: GuardedWork;

  constructor(path: string, db: Db, work: GuardedWork) {
    this.#path = path;
    this.#db = db;
    this.#work = work;
    this.freeSpace = new FreeSpace(db);
  }

  /** The size of the database file in bytes, after checkpointing the write-ahead log as far as readers allow. */
  sizeBytes(): number {
    const db = this.#db;
    db.pragma("wal_checkpoint(TRUNCATE)");
    const pragma = (name: string) => db.pragma(name, { simple: true }) as number;
    return pragma("page_count") * pragma("page_size");
  }

  /** Returns free space to the file system. Takes as long as copying the file. */
  vacuum(): void {
    this.#work.guard(() => this.#db.exec("VACUUM"));
  }

  /** Quickly releases at most `pages` free pages. @returns how many were released. */
  vacuumSome(pages: number): number {
    return this.#work.guard(() => vacuumSome(this.#db, pages));
  }

  /** The size of the write-ahead log in bytes. */
  walBytes(): number {
    return walBytesOf(this.#path);
  }

  /** Pages of the write-ahead log that the next checkpoint would copy. */
  walPagesLeft(): number {
    return this.#work.guard(() => walPagesLeftOf(this.#db));
  }

  /**
   * Begins to sync the write-ahead log on another thread. SQLite keeps no locks on that file, so closing it drops none.
   * A failure is left to SQLite's own sync to report.
   */
  syncWalSoon(): void {
    open(`${this.#path}-wal`, "r+")
      .then((file) => file.datasync().finally(() => file.close()))
      .catch(() => {});
  }

  /** Keeps the write-ahead log small; see `upkeep.ts`. */
  checkpointWal(options?: CheckpointOptions): WalCheckpoint {
    return this.#work.guard(() => checkpointWal(this.#db, this.#path, options));
  }

  /**
   * Writes a consistent copy to the new file `to`, marked as a backup. Blocks writes meanwhile; if that takes too long,
   * call `backupDatabase` from another thread instead.
   * @throws StoreOpenError
   */
  backupTo(to: string): Copied {
    return backupFrom(this.#db, to);
  }
}
