/** Carries a node's registrations over a reseed, in a file beside the database: its programs keep running meanwhile. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import * as v from "valibot";
import { ConfigError } from "../../config/config-error.ts";
import { copyAccess } from "../../store/copies/backup-access.ts";
import type { StoredRow } from "./stored.ts";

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
  // If the file exists, no node has run since the last reseed.
  if (existsSync(file) || !existsSync(dbPath)) return;
  let db: Database.Database | undefined;
  try {
    db = new Database(dbPath);
    const rows = db.prepare("SELECT * FROM catalog_registrations").all();
    writeFileSync(`${file}.partial`, JSON.stringify(rows), { mode: 0o600, flush: true });
    copyAccess(dbPath, `${file}.partial`);
    renameSync(`${file}.partial`, file);
  } catch (error) {
    if (!(error instanceof Database.SqliteError)) throw error;
  } finally {
    db?.close();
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
