/** Stores actors' credentials by key id, and name records by actor. `runtime/engine/security` interprets them. */
import type { Engine } from "./engine.ts";

export type StoredCredential = readonly [key: Uint8Array, bytes: Uint8Array];

export function loadCredentials(engine: Engine): Uint8Array[] {
  const rows = engine.statements.get("SELECT credential FROM patina_credential").pluck();
  return rows.all() as Uint8Array[];
}

/** Nothing else may use the connection until the last row has been read. */
export function credentialRows(engine: Engine): Iterable<StoredCredential> {
  // A peer's snapshot may have values of any type.
  const select = "SELECT CAST(key AS BLOB), CAST(credential AS BLOB) FROM patina_credential";
  return engine.db.prepare<[], StoredCredential>(select).raw().iterate();
}

/**
 * All rows in one array, which costs far less to read, send and keep than an array for each. A row is the length of its
 * key (1 byte), that of its credential (2), and then the two.
 */
export function packedCredentials(engine: Engine): Uint8Array {
  const select = `SELECT unhex(coalesce(group_concat(
      printf('%02X%04X', octet_length(key), octet_length(credential)) || hex(key) || hex(credential), ''), ''))
    FROM patina_credential WHERE octet_length(key) <= 0xff AND octet_length(credential) <= 0xffff`;
  return engine.db.prepare(select).pluck().get() as Uint8Array;
}

export function findCredential(engine: Engine, key: Uint8Array): Uint8Array | undefined {
  const select = "SELECT CAST(credential AS BLOB) FROM patina_credential WHERE key = ?";
  return engine.statements.get(select).pluck().get(key) as Uint8Array | undefined;
}

/** The credentials in which this text occurs. */
export function credentialsWith(engine: Engine, text: string): Uint8Array[] {
  const select = "SELECT credential FROM patina_credential WHERE instr(credential, ?) > 0";
  return engine.db.prepare<[Buffer], Uint8Array>(select).pluck().all(Buffer.from(text));
}

/** A new credential for the same key replaces the old one. */
export function saveCredentials(engine: Engine, rows: Iterable<StoredCredential>): void {
  replaceCredentials(engine, [], rows);
}

/** Deletes the rows with these keys and saves the others, in one transaction. */
export function replaceCredentials(
  engine: Engine,
  keys: readonly Uint8Array[],
  rows: Iterable<StoredCredential>,
): void {
  const drop = engine.statements.get("DELETE FROM patina_credential WHERE key = ?");
  const save = engine.statements.get("REPLACE INTO patina_credential VALUES (?, ?)");
  engine.inTransaction(() => {
    for (const key of keys) drop.run(key);
    for (const row of rows) save.run(...row);
  });
}

export function copyCredentials(from: Engine, into: Engine): void {
  const insert = into.db.prepare("INSERT OR IGNORE INTO patina_credential VALUES (?, ?)");
  into.inTransaction(() => {
    for (const row of credentialRows(from)) insert.run(...row);
  });
}
