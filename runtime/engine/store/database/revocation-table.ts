/** Stores the members that have been shut out of the cluster (`core/revoke`). The first revocation creates the table. */
import {
  decodeStatement,
  encodeStatement,
  type Revocation,
} from "../../../../core/wire/revocation-messages.ts";
import type { Db } from "../../../base/sqlite/db.ts";

export function readRevocations(db: Db): Revocation[] {
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_revoked'").get() === undefined)
    return [];
  const rows = db.prepare("SELECT statement, proof FROM patina_revoked").raw().all();
  return (rows as [Uint8Array, Uint8Array][]).map(([statement, proof]) => ({
    ...decodeStatement(statement),
    proof,
  }));
}

export function writeRevocation(db: Db, one: Revocation): void {
  db.exec(
    "CREATE TABLE IF NOT EXISTS patina_revoked (name TEXT PRIMARY KEY, statement BLOB NOT NULL, proof BLOB NOT NULL)",
  );
  const write = db.prepare("REPLACE INTO patina_revoked VALUES (?, ?, ?)");
  write.run(one.name, encodeStatement(one), one.proof);
}
