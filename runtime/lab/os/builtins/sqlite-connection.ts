/** Wraps the statements of a simulated program's real SQLite connection, to simulate their duration, lock waits and a full disk. */
import Database from "better-sqlite3";
import type { Db } from "../../../base/sqlite/db.ts";
import { costs } from "../kernel/costs.ts";
import { halted, acting } from "../kernel/thread.ts";
import { waitForDisk } from "./open-file.ts";
import { DatabaseFiles } from "./sqlite-files.ts";

/** A write with this comment or string never ends, as if it had billions of rows. Its process can only be killed. */
export const endlessMark = "simulated: endless";

export type StatementKind = "read" | "write" | "alter" | "commit" | "endless";

export function kindOf(sql: string, isReadonly: boolean): StatementKind {
  const word = /^\s*(\w*)/.exec(sql)?.[1]?.toUpperCase() ?? "";
  if (word === "COMMIT" || word === "END") return "commit";
  if (word === "VACUUM") return "alter";
  if (
    isReadonly ||
    /^(BEGIN|SAVEPOINT|RELEASE|ROLLBACK|PRAGMA|EXPLAIN|ATTACH|DETACH|SELECT)$/.test(word)
  )
    return "read";
  if (sql.includes(endlessMark)) return "endless";
  // Temporary objects are not in the database's file.
  if (/^[^(]*?\btemp(orary)?\b/i.test(sql.slice(0, 80))) return "read";
  return /^(CREATE|ALTER|DROP)$/.test(word) ? "alter" : "write";
}

export class Connection {
  readonly db: Db;
  readonly files: DatabaseFiles;
  readonly iterators = new Set<Iterator<unknown>>();
  /** The simulated busy timeout. SQLite itself must not wait, since the holder of the lock runs on the same real thread. */
  busyTimeoutMs: number;
  readonly #isFile: boolean;
  readonly #discard: () => void;
  #hasWritten = false;
  #isCapped = false;

  constructor(db: Db, busyTimeoutMs: number) {
    this.db = db;
    this.busyTimeoutMs = busyTimeoutMs;
    this.#isFile = !db.memory;
    const thread = acting();
    const { disk } = thread.machine;
    this.files = new DatabaseFiles(db, disk);
    const abandon = (): void => this.#abandon();
    const cancel = thread.hold(abandon);
    disk.databases.add(abandon);
    this.#discard = () => {
      cancel();
      disk.databases.delete(abandon);
    };
  }

  run<T>(kind: StatementKind, statement: () => T): T {
    const thread = acting();
    thread.work(costs.statementUs);
    if (!this.#isFile) return statement();
    if (kind === "endless") {
      thread.spin();
      throw halted;
    }
    const isOpen = (kind !== "read" || this.#hasWritten) && this.db.inTransaction;
    this.#hasWritten &&= isOpen;
    const writes = kind === "write" || kind === "alter";
    const commits = kind === "commit" ? this.#hasWritten : writes && !isOpen;
    if (commits && thread.machine.disk.isFull) {
      if (isOpen) this.db.exec("ROLLBACK");
      throw new Database.SqliteError("database or disk is full", "SQLITE_FULL");
    }
    if (writes && this.#isCapped !== thread.machine.disk.isNearlyFull) {
      this.#isCapped = !this.#isCapped;
      // SQLite raises a limit that is too low to the present size.
      this.db.pragma(`max_page_count = ${this.#isCapped ? 1 : 0xffff_fffe}`);
    }
    const result = this.#waitingForLocks(statement);
    if (commits) waitForDisk();
    else if (writes)
      this.#hasWritten ||= kind === "alter" || (result as Database.RunResult)?.changes !== 0;
    return result;
  }

  close(): void {
    this.files.close();
    this.#discard();
  }

  /** Closes the connection whatever it is doing, as the end of its process does. */
  #abandon(): void {
    for (const iterator of this.iterators) iterator.return?.();
    this.files.abandon();
    this.#discard();
  }

  #waitingForLocks<T>(statement: () => T): T {
    try {
      return statement();
    } catch (error) {
      if ((error as { code?: unknown } | null)?.code !== "SQLITE_BUSY") throw error;
      const thread = acting();
      const lock = thread.machine.disk.foreignLock;
      const leftUs = Math.max(0, (lock?.untilUs ?? Infinity) - thread.nowUs);
      thread.block(Math.min(leftUs, this.busyTimeoutMs * 1000));
      if (lock === null || thread.nowUs < lock.untilUs) throw error;
      lock.release();
      return statement();
    }
  }
}
