/** Tracks the files of one SQLite connection and the statements that may write or sync them, to simulate power loss. */
import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { firstWord } from "../../../../core/sql/sql-text.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { Disk } from "../kernel/disk.ts";
import { DatabaseFile } from "./sqlite-file.ts";

export type Effect = "none" | "write" | "end" | "checkpoint" | "configure" | "attach";

export function effectOf(sql: string, isReadonly: boolean): Effect {
  const word = firstWord(sql);
  if (/^(COMMIT|END|RELEASE|ROLLBACK)$/.test(word)) return "end";
  if (word === "ATTACH" || word === "DETACH") return "attach";
  if (word !== "PRAGMA") return isReadonly ? "none" : "write";
  if (/\bsynchronous\s*[=(]/i.test(sql)) return "configure";
  if (/\bwal_checkpoint\b/i.test(sql)) return /\bnoop\b/i.test(sql) ? "none" : "checkpoint";
  // Leaving WAL mode causes a checkpoint.
  if (/\bjournal_mode\s*[=(](?!\W*wal)/i.test(sql)) return "checkpoint";
  return /[=(]|optimize|incremental_vacuum/i.test(sql) ? "write" : "none";
}

export class DatabaseFiles {
  readonly #db: Db;
  readonly #disk: Disk;
  /** By real path. A read-only connection has none. */
  readonly #files = new Map<string, DatabaseFile>();
  #isWriting = false;

  constructor(db: Db, disk: Disk) {
    this.#db = db;
    this.#disk = disk;
    if (!db.memory) this.#add("main", db.name);
  }

  around<T>(effect: Effect, statement: () => T): T {
    if (effect === "none" || (this.#files.size === 0 && effect !== "attach")) return statement();
    const writes = effect === "write" || effect === "checkpoint";
    if (writes && !this.#isWriting) for (const file of this.#files.values()) file.willWrite();
    if (effect === "checkpoint") for (const file of this.#files.values()) file.willCheckpoint();
    try {
      const result = statement();
      this.#isWriting ||= writes;
      if (effect === "configure") for (const file of this.#files.values()) file.configured();
      if (effect === "attach") this.#findAttached();
      return result;
    } finally {
      if (this.#isWriting && !this.#db.inTransaction) {
        this.#isWriting = false;
        for (const file of this.#files.values()) file.committed();
      }
    }
  }

  close(): void {
    for (const file of this.#files.values()) file.willClose();
    this.#db.close();
    for (const file of this.#files.values()) file.closed();
    this.#files.clear();
  }

  /** Closes without a checkpoint, like a killed process. SQLite makes none if a read-only connection is the last to close. */
  abandon(): void {
    const readers = [...this.#files.keys()].map(readerOf);
    this.#db.close();
    for (const reader of readers) reader?.close();
    for (const file of this.#files.values()) file.closed();
    this.#files.clear();
  }

  #add(schema: string, path: string): void {
    if (this.#db.readonly || this.#files.has(path)) return;
    const settings = (name: string): unknown =>
      this.#db
        .prepare(`PRAGMA ${quoteName(schema)}.${name}`)
        .pluck()
        .get();
    this.#files.set(path, new DatabaseFile(this.#disk, path, settings));
  }

  #findAttached(): void {
    const list = this.#db.prepare("PRAGMA database_list").all() as { name: string; file: string }[];
    const attached = list.filter(({ name, file }) => name !== "main" && file !== "");
    for (const { name, file } of attached) this.#add(name, file);
    for (const [path, file] of this.#files) {
      if (path === this.#db.name || attached.some((one) => one.file === path)) continue;
      file.closed();
      this.#files.delete(path);
    }
  }
}

function readerOf(path: string): Db | undefined {
  if (!existsSync(`${path}-wal`)) return undefined;
  let reader: Db | undefined;
  try {
    reader = new Database(path, { readonly: true, timeout: 0 });
    reader.pragma("schema_version");
  } catch {
    // The file is gone, damaged or locked exclusively. The close then checkpoints if it can, which loses nothing.
  }
  return reader;
}
