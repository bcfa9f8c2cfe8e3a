/**
 * The key-value disk of a user's protocol on a real node, kept in one SQLite file. Each write reaches the operating system at
 * once.
 */
import Database from "better-sqlite3";
import { type Db, StatementCache } from "../../base/sqlite/db.ts";
import type { DiskContents } from "./recording.ts";

export class FileDisk {
  /** Whether this process has created the disk. */
  readonly isNew: boolean;
  readonly #db: Db;
  readonly #statements: StatementCache;

  /**
   * @param owner such as "node 1 of 3"
   * @throws if the file is in use, or has another owner
   */
  constructor(path: string, owner: string) {
    try {
      this.#db = new Database(path, { timeout: 0 });
      this.#db.exec(`
        PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA fullfsync = ON;
        CREATE TABLE IF NOT EXISTS node (id INTEGER PRIMARY KEY, owner TEXT, syncs INTEGER);
        CREATE TABLE IF NOT EXISTS disk (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID`);
      this.#statements = new StatementCache(this.#db);
      const claim = this.#statements.get("INSERT OR IGNORE INTO node VALUES (1, ?, 0)");
      this.isNew = claim.run(owner).changes > 0;
      const found = this.#statements.pluck("SELECT owner FROM node").get() as string;
      if (found !== owner) throw new Error(`it belongs to ${found}, and this is ${owner}`);
      this.sync();
    } catch (error) {
      throw new Error(`cannot use ${path}: ${(error as Error).message}`, { cause: error });
    }
  }

  get(key: string): string | undefined {
    return this.#statements.pluck("SELECT value FROM disk WHERE key = ?").get(key) as
      | string
      | undefined;
  }

  /** Sorted by code unit, as in the simulator. */
  keys(): string[] {
    return (this.#statements.pluck("SELECT key FROM disk").all() as string[]).sort();
  }

  /** Null if keys and values take more than `maxBytes`. */
  contents(maxBytes: number): DiskContents | null {
    const size = "SELECT total(octet_length(key) + octet_length(value)) FROM disk";
    if ((this.#statements.pluck(size).get() as number) > maxBytes) return null;
    return this.#db.prepare("SELECT key, value FROM disk").raw().all() as DiskContents;
  }

  write(key: string, value: string | undefined): void {
    if (value === undefined) this.#statements.get("DELETE FROM disk WHERE key = ?").run(key);
    else this.#statements.get("REPLACE INTO disk VALUES (?, ?)").run(key, value);
  }

  issue(): void {}

  /** A durable commit makes all earlier ones in the write-ahead log durable. */
  sync(): void {
    this.#db.exec(
      "PRAGMA synchronous = FULL; UPDATE node SET syncs = syncs + 1; PRAGMA synchronous = NORMAL",
    );
  }

  close(): void {
    this.#db.close();
  }
}
