/** Opens a node's database file: checks that it is Patina's, sets its pragmas, and locks out other writers. */
import { existsSync, statSync } from "node:fs";
import Database from "better-sqlite3";
import { addPgFunctions } from "../../../base/sqlite/pg-values/functions.ts";
import type { ActorId, NodeId } from "../../../../core/base/ids.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { storeError } from "../../../base/sqlite/store-error.ts";
import { syncFile } from "../file/sync.ts";
import {
  applicationId,
  erasingLayout,
  laterTables,
  layout,
  layoutVersion,
  oldestLayout,
} from "./layout.ts";
import { closeKeepingLog } from "../file/kept-log.ts";
import { createDatabaseFile, createWorkingFile } from "../file/private-files.ts";

/** Why a store cannot be opened, and what to do about it, in one line. */
export class StoreOpenError extends Error {
  override name = "StoreOpenError";
  /** SQLite's result code (sqlite.org/rescode.html), if there is one. */
  readonly sqlite: string | null;

  constructor(message: string, sqlite: string | null = null) {
    super(message);
    this.sqlite = sqlite;
  }
}

/**
 * When commits are synced: `full` after each, `normal` at checkpoints and whenever SQLite chooses, `off` for tests
 * only.
 */
export type Synchronous = "full" | "normal" | "off";

export interface DatabaseOptions {
  /** ":memory:" for an in-memory store. */
  readonly path: string;
  /** Used only for a new database. */
  readonly actor: ActorId;
  readonly node: NodeId;
  readonly synchronous: Synchronous;
  /** Page cache in KiB; null: `usualCacheKiB`. */
  readonly cacheKiB: number | null;
  /** The largest file size; null for no limit. */
  readonly maxBytes: number | null;
  /** Called before a file from an older release is changed. */
  readonly beforeUpgrade?: (db: Db) => void;
}

// The page size is SQLite's default, 4,096 bytes. With 2,048, a one-row transaction costs 6 % less and a small update
// 16 % less, but a table scan costs 12 % more and reading a 2 KB row 17 % more.

/**
 * SQLite checkpoints the write-ahead log at this many pages (63 MiB). A larger log is cheaper, since a page that many
 * transactions write is copied only once. But a commit waits for the checkpoint, and opening after a crash reads the
 * whole log. A node checkpoints sooner, between transactions (`writer/process/wal-upkeep.ts`).
 */
export const walPages = 16000;

/** The default page cache of the writing connection. */
export const usualCacheKiB = 32_768;

/** A write-ahead log that grew because of readers is truncated to this size when it restarts. */
const walBytesKept = 64 * 1024 * 1024;

/** SQLite's smallest page size (sqlite.org/fileformat2.html, section 1.3). */
const smallestPage = 512;

/** How long a statement waits for another process's lock, which a reader takes briefly when it starts or ends. */
export const busyTimeoutMs = 5000;

export function openDatabase(options: DatabaseOptions): Db {
  checkDatabaseFile(options.path);
  if (options.synchronous === "full") syncLeftoverWal(options.path);
  if (options.path !== ":memory:") createDatabaseFile(options.path);
  let db: Db;
  try {
    db = new Database(options.path, { timeout: busyTimeoutMs });
  } catch (error) {
    throw toOpenError(options.path, error);
  }
  try {
    prepare(db, options);
    addPgFunctions(db);
    return db;
  } catch (error) {
    closeKeepingLog(db);
    throw toOpenError(options.path, error);
  }
}

/**
 * Syncs the write-ahead log left by an earlier process. A process killed between writing a commit and syncing it leaves
 * a commit that may be only in the OS cache. The next process sees that commit and treats it as durable, so it must
 * sync the log first.
 */
function syncLeftoverWal(path: string): void {
  const log = `${path}-wal`;
  if (path === ":memory:" || !existsSync(log)) return;
  try {
    syncFile(log);
  } catch (error) {
    // If the log is not writable, SQLite reports that next, with the reason.
    const { code = "" } = error as NodeJS.ErrnoException;
    if (code === "EIO" || code === "ENOSPC")
      throw new StoreOpenError(`could not fsync ${log} (${code}); check the disk`);
  }
}

/**
 * Refuses a folder, or a file shorter than the smallest page, which SQLite would take for an empty database and
 * overwrite. A short file with a journal is allowed: a power loss tore its first page, and SQLite recovers it.
 * @throws StoreOpenError
 */
export function checkDatabaseFile(path: string): void {
  if (path === ":memory:") return;
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory() === true) {
    throw new StoreOpenError(`${path} is a folder; give the path of a file`);
  }
  const bytes = found?.size ?? 0;
  if (bytes === 0 || bytes >= smallestPage || existsSync(`${path}-journal`)) return;
  throw new StoreOpenError(
    `${path} is not a SQLite database (${bytes} bytes long); move it away, or choose another file`,
  );
}

function prepare(db: Db, options: DatabaseOptions): void {
  db.pragma(`cache_size = -${options.cacheKiB ?? usualCacheKiB}`);
  // Sorts and index builds spill to disk beyond the page cache: a table may be larger than memory.
  db.pragma("temp_store = FILE");
  const fresh = isEmpty(db);
  if (!fresh) checkLayout(db, options.path);
  // Takes effect only on a file with no pages yet.
  if (fresh) db.pragma("auto_vacuum = INCREMENTAL");
  if (options.path !== ":memory:") {
    const mode = db.pragma("journal_mode = WAL", { simple: true }) as string;
    if (mode !== "wal")
      throw new StoreOpenError(
        `${options.path} cannot use a write-ahead log on this file system: journal mode is ${mode}`,
      );
  }
  db.pragma(`synchronous = ${options.synchronous}`);
  // Otherwise macOS's fsync may leave the data in the drive's own cache (see fsync(2) on macOS).
  db.pragma("fullfsync = ON");
  db.pragma(`wal_autocheckpoint = ${walPages}`);
  db.pragma(`journal_size_limit = ${walBytesKept}`);
  if (options.maxBytes !== null) {
    const pageSize = db.pragma("page_size", { simple: true }) as number;
    db.pragma(`max_page_count = ${Math.max(1, Math.floor(options.maxBytes / pageSize))}`);
  }
  // Costs no I/O, and leaves fewer pages for a purge to write (`erase/free-space.ts`).
  db.pragma("secure_delete = FAST");
  // Without this, delete triggers do not fire for rows that REPLACE deletes.
  db.pragma("recursive_triggers = ON");
  if (fresh) create(db, options);
  else upgrade(db, options);
  db.exec(laterTables);
}

/**
 * Upgrades an older file format, atomically. Files of release 0.1.0 also lack the column `normalised`, and the table
 * `patina_inserted`, by which `first-opening.ts` recognizes a file that it must convert.
 */
function upgrade(db: Db, { beforeUpgrade }: DatabaseOptions): void {
  const columnsOf = (table: string): unknown[] =>
    db.prepare("SELECT name FROM pragma_table_info(?)").pluck().all(table);
  const hasNormalised = columnsOf("patina_state").includes("normalised");
  const isCurrent = (db.pragma("user_version", { simple: true }) as number) >= layoutVersion;
  if (isCurrent && hasNormalised) return;
  beforeUpgrade?.(db);
  db.transaction(() => {
    if (!hasNormalised) {
      db.exec("ALTER TABLE patina_state ADD COLUMN normalised INTEGER NOT NULL DEFAULT 0");
    }
    db.exec("CREATE TABLE IF NOT EXISTS patina_inserted (actor, last, first)");
    db.pragma(`user_version = ${layoutVersion}`);
  })();
}

function isEmpty(db: Db): boolean {
  return db.prepare("SELECT count(*) FROM sqlite_schema").pluck().get() === 0;
}

/** @throws StoreOpenError */
export function checkLayout(db: Db, path: string): void {
  const id = db.pragma("application_id", { simple: true });
  if (id !== applicationId) {
    throw new StoreOpenError(
      `${path} is a database of another program; give Patina a file of its own and copy this one with patina import (docs/start/from/sqlite.md)`,
    );
  }
  const version = db.pragma("user_version", { simple: true }) as number;
  if (version > erasingLayout) {
    throw new StoreOpenError(
      `${path} was written by a newer Patina (layout ${version}; this release supports up to ${erasingLayout}); run the newer release, or restore an earlier backup`,
    );
  }
  if (version < oldestLayout) {
    throw new StoreOpenError(
      `${path} has layout ${version}, which no release of Patina has written; restore a backup, or move the file away so that the node copies a peer's data`,
    );
  }
}

function create(db: Db, { actor, node }: DatabaseOptions): void {
  db.transaction(() => {
    db.pragma(`application_id = ${applicationId}`);
    db.pragma(`user_version = ${layoutVersion}`);
    db.exec(layout);
    db.prepare("INSERT INTO patina_actor VALUES (0, ?, x'', NULL)").run(actor);
    db.prepare(
      "INSERT INTO patina_state (one, actor, node, epoch, clock_ms, clock_counter, far_ms, far_counter, far_seen, folded, next_id) " +
        "VALUES (1, ?, ?, 0, 0, 0, 0, 0, 0, 0, 1)",
    ).run(actor, node);
  })();
}

/** Converts a SQLite error about the file to a StoreOpenError; returns other errors unchanged. */
export function toOpenError(path: string, error: unknown): unknown {
  if (error instanceof StoreOpenError) return error;
  const told = storeError(path, error);
  return told === null ? error : new StoreOpenError(told.message, told.code);
}

/** Whether another process has the store open. */
export function isLocked(path: string): boolean {
  try {
    lockDatabase(path).close();
    return false;
  } catch (error) {
    if (error instanceof StoreOpenError) return true;
    throw error;
  }
}

/**
 * Keeps other processes from opening the store, by locking a file next to it. The lock ends with the process, and does
 * not affect readers of the database.
 * @throws StoreOpenError
 */
export function lockDatabase(path: string): Db {
  createWorkingFile(`${path}-lock`);
  let lock: Db | null = null;
  try {
    lock = new Database(`${path}-lock`, { timeout: 0 });
    lock.exec("BEGIN EXCLUSIVE");
    return lock;
  } catch (error) {
    lock?.close();
    if ((error as { code?: string }).code !== "SQLITE_BUSY") throw toOpenError(path, error);
    throw new StoreOpenError(
      `${path} is open in another process; stop that process, or give this node a file of its own`,
      "SQLITE_BUSY",
    );
  }
}
