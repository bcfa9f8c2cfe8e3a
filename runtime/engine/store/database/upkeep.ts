/**
 * Periodic file maintenance: keeps the write-ahead log small and releases free pages. Each step is short enough to run
 * between two transactions.
 */
import { statSync } from "node:fs";
import type { Db } from "../../../base/sqlite/db.ts";
import { busyTimeoutMs } from "./open-database.ts";
import { mark } from "../../../base/process/marks.ts";

export interface CheckpointOptions {
  /** Above this size the log is truncated, which waits for readers. Default 64 MiB. */
  readonly maxBytes?: number;
  /** The longest wait for readers; writers are blocked meanwhile. Default 100. */
  readonly waitMs?: number;
}

export interface WalCheckpoint {
  /** Pages in the log, and how many of them were checkpointed: fewer while a reader still uses an older snapshot. */
  readonly pages: number;
  readonly copied: number;
  /** Whether the log was truncated. */
  readonly emptied: boolean;
  /** Size of the log's file afterwards. */
  readonly walBytes: number;
}

interface PragmaRow {
  readonly busy: number;
  readonly log: number;
  readonly checkpointed: number;
}

/** The size of the write-ahead log's file in bytes; 0 if there is none. */
export function walBytesOf(path: string): number {
  return statSync(`${path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
}

/**
 * Checkpoints the write-ahead log as far as readers allow. Only if its file is larger than `maxBytes` does this wait
 * for readers and truncate it. If a reader outlasts `waitMs`, the log keeps growing and the next call tries again.
 */
export function checkpointWal(
  db: Db,
  path: string,
  options: CheckpointOptions = {},
): WalCheckpoint {
  const { maxBytes = 64 * 1024 * 1024, waitMs = 100 } = options;
  const passive = run(db, "PASSIVE");
  let emptied = false;
  if (walBytesOf(path) > maxBytes) {
    db.pragma(`busy_timeout = ${waitMs}`);
    try {
      emptied = run(db, "TRUNCATE").busy === 0;
    } finally {
      db.pragma(`busy_timeout = ${busyTimeoutMs}`);
    }
  }
  if (emptied) mark("writer: write-ahead log restarted");
  const { log: pages, checkpointed: copied } = passive;
  return { pages, copied, emptied, walBytes: walBytesOf(path) };
}

/** The number of pages in the write-ahead log that no checkpoint has copied yet. */
export function walPagesLeftOf(db: Db): number {
  const { log, checkpointed } = run(db, "NOOP");
  return log - checkpointed;
}

export function walPagesOf(db: Db): number {
  return run(db, "NOOP").log;
}

function run(db: Db, mode: "NOOP" | "PASSIVE" | "TRUNCATE"): PragmaRow {
  return (db.pragma(`wal_checkpoint(${mode})`) as PragmaRow[])[0] as PragmaRow;
}

export function freePagesOf(db: Db): number {
  return db.pragma("freelist_count", { simple: true }) as number;
}

/**
 * Shrinks the file by up to `pages` free pages, moving pages from its end into the gaps. Runs as its own transaction.
 * @returns how many pages were released.
 */
export function vacuumSome(db: Db, pages: number): number {
  const before = freePagesOf(db);
  if (before === 0) return 0;
  mark("writer: file shrunk");
  db.pragma(`incremental_vacuum(${Math.max(1, Math.floor(pages))})`);
  return before - freePagesOf(db);
}
