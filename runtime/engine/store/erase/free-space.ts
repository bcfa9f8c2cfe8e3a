/**
 * Removes what deleted and overwritten rows have left in a database file and its write-ahead log, in short steps between
 * transactions. `secure_delete` is not enough: when SQLite balances a b-tree, it leaves copies of the cells that it moves
 * in the gaps of their former pages. `VACUUM` would stop all writes while it copies the file.
 *
 * So the pages are cleared in the file itself. That is safe while a read transaction is open that began on an empty log,
 * since no connection can then checkpoint (sqlite.org/walformat.html, section 2.3). Writes go on into the log. They may
 * bring old bytes back, or move them to a page that has been cleared. So the log is checkpointed from time to time, and
 * the pages that it had are cleared again. The last step does both, with no write in between.
 */
import { closeSync, fstatSync, openSync, readSync, statSync } from "node:fs";
import Database from "better-sqlite3";
import type { Db } from "../../../base/sqlite/db.ts";
import { thresholds } from "../../../base/process/thresholds.ts";
import { checkpointWal, walPagesOf } from "../database/upkeep.ts";
import { syncFile } from "../file/sync.ts";
import { FilePages } from "./file-pages.ts";

/** Erasure work, in steps. A step yields null if the next can run at once, or else a description of what it waits for. */
export type Erasing = Generator<string | null, void, void>;

const logHeaderBytes = 32;
const frameHeaderBytes = 24;
const saltAt = 16;
/** Writes stop while a checkpoint waits for readers. So it waits longer only while successive short reads are in the way. */
const waitMs = { least: 20, most: 1000 };

export class FreeSpace {
  readonly #db: Db;
  readonly #inode: number | undefined;
  /** A descriptor of the database. Closing it would release this process's locks, so it stays open as long as the connection. */
  #file: number | null = null;
  #reader: Db | null = null;

  /** @param db a connection with a write-ahead log, which has just been opened */
  constructor(db: Db) {
    this.#db = db;
    this.#inode = statSync(db.name, { throwIfNoEntry: false })?.ino;
  }

  /** Whether `clear` is in progress. Meanwhile it runs all checkpoints itself. */
  get isClearing(): boolean {
    return this.#reader !== null;
  }

  /** Run each step outside of transactions. */
  *clear(): Erasing {
    const db = this.#db;
    if (db.memory) return;
    // Only another program can have removed the pointer map, which tells the kinds of pages apart.
    if (db.pragma("auto_vacuum", { simple: true }) === 0)
      db.exec("PRAGMA auto_vacuum = INCREMENTAL; VACUUM");
    const file = (this.#file ??= openSync(db.name, "r+"));
    if (fstatSync(file).ino !== this.#inode || statSync(db.name).ino !== this.#inode)
      throw new Error(`${db.name} has been replaced; restart the node`);
    const reader = (this.#reader = new Database(db.name, { readonly: true }));
    try {
      yield* this.#clearPages(file, reader);
    } finally {
      this.stop();
    }
    syncFile(`${db.name}-wal`);
    // The next write of a cached page would bring its former bytes back.
    db.pragma("shrink_memory");
  }

  *#clearPages(file: number, reader: Db): Erasing {
    const { erasedPages, walCopyPages } = thresholds;
    const logged = new LoggedPages(this.#db);
    for (let next = 1; ; ) {
      yield* this.#emptyLog(reader, logged);
      const pages = new FilePages(file);
      for (const n of logged.take()) if (n < next) pages.clear(n);
      for (let isLogEmpty = true; ; isLogEmpty = false) {
        const last = Math.min(pages.count, next + erasedPages - 1);
        while (next <= last) pages.clear(next++);
        pages.sync();
        if (isLogEmpty && next > pages.count) return;
        yield null;
        if (next > pages.count || walPagesOf(this.#db) >= walCopyPages) break;
      }
    }
  }

  /** The read transaction is renewed even after a failure: the log must not restart before its pages are noted. */
  *#emptyLog(reader: Db, logged: LoggedPages): Erasing {
    const db = this.#db;
    for (let [ms, before] = [waitMs.least, -1]; ; ) {
      if (reader.inTransaction) {
        logged.note();
        reader.exec("COMMIT");
      }
      const { copied } = checkpointWal(db, db.name, { maxBytes: 0, waitMs: ms });
      reader.exec("BEGIN");
      // A transaction only starts at its first read.
      reader.pragma("schema_version");
      if (walPagesOf(db) === 0 && statSync(`${db.name}-wal`).size === 0) return;
      ms = copied === before ? waitMs.least : Math.min(3 * ms, waitMs.most);
      before = copied;
      yield "a long read, such as a backup or another program's, keeps the write-ahead log from being emptied";
    }
  }

  /** Call before the connection is closed. No step may follow. */
  stop(): void {
    this.#reader?.close();
    this.#reader = null;
  }

  /** Call once the connection is closed. */
  close(): void {
    this.stop();
    if (this.#file !== null) closeSync(this.#file);
    this.#file = null;
  }
}

/** The numbers of the pages that have been in the write-ahead log (sqlite.org/fileformat2.html, section 4). */
class LoggedPages {
  readonly #db: Db;
  #pages = new Set<number>();
  /** The log's salt, which changes when it restarts, and how many of its frames have been noted. */
  #salt = -1;
  #frames = 0;

  constructor(db: Db) {
    this.#db = db;
  }

  note(): void {
    const frames = walPagesOf(this.#db);
    if (frames === 0) return;
    const frameBytes = frameHeaderBytes + Number(this.#db.pragma("page_size", { simple: true }));
    const log = openSync(`${this.#db.name}-wal`, "r");
    const word = Buffer.alloc(4);
    const wordAt = (at: number): number => {
      readSync(log, word, 0, word.length, at);
      return word.readUInt32BE(0);
    };
    try {
      const salt = wordAt(saltAt);
      for (let i = salt === this.#salt ? this.#frames : 0; i < frames; i++)
        this.#pages.add(wordAt(logHeaderBytes + i * frameBytes));
      [this.#salt, this.#frames] = [salt, frames];
    } finally {
      closeSync(log);
    }
  }

  take(): ReadonlySet<number> {
    const pages = this.#pages;
    this.#pages = new Set();
    return pages;
  }
}
