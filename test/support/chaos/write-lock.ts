/** Another program's write lock on a node's file. The node can store nothing meanwhile, and unlike a full disk this needs no root. */
import Database from "better-sqlite3";

/** @returns a function that releases the lock */
export function holdWriteLock(dbPath: string): () => void {
  const db = new Database(dbPath, { fileMustExist: true, timeout: 60_000 });
  db.exec("BEGIN IMMEDIATE");
  return () => void db.close();
}
