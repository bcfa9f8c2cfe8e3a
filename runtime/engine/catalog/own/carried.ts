/**
 * Keeps a node's service registrations in a file beside the database (the carried file) while the database lacks them: across a
 * reseed, and while the writer is busy. If the file exists at startup, it is read instead of `catalog_registrations`.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import * as v from "valibot";
import { ConfigError } from "../../config/config-error.ts";
import { copyAccess } from "../../store/copies/backup-access.ts";
import type { StoredRow } from "./stored.ts";
import { syncFolder, syncFolderLater } from "../../store/file/sync.ts";

const rowsForm = v.array(
  v.object({
    ...v.entriesFromList(["kind", "id", "node", "registration", "definition"], v.string()),
    source: v.picklist(["api", "file", "removed"]),
  }),
);

export const carriedFileOf = (dbPath: string): string => `${dbPath}-registrations`;

/** Call before the database is replaced. Saves nothing if it has no catalog, or is damaged. */
export function carryRegistrations(dbPath: string): void {
  const file = carriedFileOf(dbPath);
  // If the file exists, it is newer than the table.
  if (existsSync(file) || !existsSync(dbPath)) return;
  let db: Database.Database | undefined;
  try {
    db = new Database(dbPath, { readonly: true });
    const rows = db.prepare("SELECT * FROM catalog_registrations").all();
    writeFileSync(`${file}.partial`, JSON.stringify(rows), { mode: 0o600, flush: true });
    copyAccess(dbPath, `${file}.partial`);
    renameSync(`${file}.partial`, file);
    syncFolder(dirname(file));
  } catch (error) {
    if (!(error instanceof Database.SqliteError)) throw error;
  } finally {
    db?.close();
  }
}

/** Updates the carried file asynchronously, because this thread also answers DNS. */
export class CarriedFile {
  readonly path: string;
  /** Whether the file may exist. It must then be updated before a change is acknowledged. */
  isInUse = false;
  readonly #rows: () => readonly StoredRow[] | null;
  #last: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;

  /** @param rows null if the table has them all */
  constructor(dbPath: string, rows: () => readonly StoredRow[] | null) {
    this.path = carriedFileOf(dbPath);
    this.#rows = rows;
  }

  /** Resolves when a start would find all changes so far. Calls share their writes. @throws errors of the file system */
  update(): Promise<void> {
    const begin = (): Promise<void> => (this.#last = this.#write());
    return (this.#next ??= this.#last.then(begin, begin));
  }

  async #write(): Promise<void> {
    this.#next = null;
    const { path } = this;
    const rows = this.#rows();
    this.isInUse = true;
    if (rows === null) await rm(path, { force: true });
    else {
      await writeFile(`${path}.partial`, JSON.stringify(rows), { mode: 0o600, flush: true });
      await rename(`${path}.partial`, path);
    }
    await syncFolderLater(dirname(path));
    this.isInUse = rows !== null;
  }
}

/** Null if there is no such file. @throws ConfigError */
export function readCarried(file: string): StoredRow[] | null {
  if (!existsSync(file)) return null;
  try {
    return v.parse(rowsForm, JSON.parse(readFileSync(file, "utf8")));
  } catch (error) {
    const why = (error as NodeJS.ErrnoException).code ?? "the file is damaged";
    throw new ConfigError(
      `could not read "${file}": ${why}; remove it, and register this node's services again`,
    );
  }
}
