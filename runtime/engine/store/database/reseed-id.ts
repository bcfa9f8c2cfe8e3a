/**
 * A cluster that was reset to a snapshot continues under a new id, so that a forgotten node cannot bring the discarded
 * data back. The id is stored in the database, so copies and backups have it too.
 */
import { existsSync, statSync } from "node:fs";
import Database from "better-sqlite3";
import { closing } from "../../../base/closing.ts";
import { busyTimeoutMs, checkLayout, toOpenError, checkDatabaseFile } from "./open-database.ts";

/**
 * Reads the reseed id. Null if the cluster was never reseeded, or the database does not exist yet.
 * @throws StoreOpenError
 */
export function reseedIdOf(path: string): number | null {
  checkDatabaseFile(path);
  if (!holdsDatabase(path)) return null;
  try {
    using db = closing(
      new Database(path, { readonly: true, fileMustExist: true, timeout: busyTimeoutMs }),
    );
    const there = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_reseed'").get();
    if (there === undefined) return null;
    return db.prepare("SELECT id FROM patina_reseed").pluck().get() as number;
  } catch (error) {
    throw toOpenError(path, error);
  }
}

/** Whether a database exists at `path`, even one without rows. */
export function holdsDatabase(path: string): boolean {
  return existsSync(path) && statSync(path).size > 0;
}

/**
 * Stores the reseed id. No node may have the database open.
 * @throws StoreOpenError
 */
export function writeReseedId(path: string, id: number): void {
  try {
    using db = closing(new Database(path, { fileMustExist: true, timeout: busyTimeoutMs }));
    checkLayout(db, path);
    db.exec("BEGIN; DROP TABLE IF EXISTS patina_reseed; CREATE TABLE patina_reseed (id INTEGER)");
    db.prepare("INSERT INTO patina_reseed VALUES (?)").run(id);
    db.exec("COMMIT");
  } catch (error) {
    throw toOpenError(path, error);
  }
}
