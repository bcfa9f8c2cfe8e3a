/**
 * A SHA-256 of a whole backup file, stored in a table of that file so that the two cannot be separated. It is computed
 * with its own digits set to zero, and written to the file directly, since SQLite would change other bytes too.
 */
import { createHash } from "node:crypto";
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import type { Db } from "../../../base/sqlite/db.ts";

const table = "patina_backup_checksum";
/** The checksum field holds SQLite's file change counter, then the digest, both in hex. */
const counterDigits = 8;
const blank = "0".repeat(counterDigits + 64);
/** The offsets of the file change counter, which the header has twice (sqlite.org/fileformat2.html, section 1.3). */
const counterOffsets = [24, 92] as const;

export function dropChecksum(db: Db): void {
  db.exec(`DROP TABLE IF EXISTS ${table}`);
}

/** Stores the checksum. This must be the last write to the database, which must be in rollback-journal mode. */
export function writeChecksum(db: Db): void {
  dropChecksum(db);
  db.exec(`CREATE TABLE ${table} (value TEXT); INSERT INTO ${table} VALUES ('${blank}')`);
  const offset = fieldOffset(db) as number;
  const file = openSync(db.name, "r+");
  try {
    const counter = read(file, counterOffsets[0], 4).toString("hex");
    writeSync(file, counter + digestOf(file, offset), offset, "latin1");
  } finally {
    closeSync(file);
  }
}

/**
 * Verifies the checksum. Returns `none` if the file has none, or SQLite has written to it since, as VACUUM or a node
 * does.
 */
export function verifyChecksum(db: Db): "valid" | "invalid" | "none" {
  const offset = fieldOffset(db);
  if (offset === null) return "none";
  const file = openSync(db.name, "r");
  try {
    const field = read(file, offset, blank.length).toString("latin1");
    const counters = counterOffsets.map((at) => read(file, at, 4).toString("hex"));
    if (!counters.includes(field.slice(0, counterDigits))) return "none";
    return field.slice(counterDigits) === digestOf(file, offset) ? "valid" : "invalid";
  } finally {
    closeSync(file);
  }
}

/** The file offset of the checksum field. SQLite puts the first row of a table at the end of its root page. */
function fieldOffset(db: Db): number | null {
  const page = db.prepare("SELECT rootpage FROM sqlite_schema WHERE name = ?").pluck().get(table);
  if (typeof page !== "number") return null;
  return page * (db.pragma("page_size", { simple: true }) as number) - blank.length;
}

function read(file: number, at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, readSync(file, bytes, 0, length, at));
}

function digestOf(file: number, fieldAt: number): string {
  const hash = createHash("sha256");
  // The buffer size is a multiple of every page size, so the checksum field is never split between two reads.
  const piece = Buffer.alloc(2 ** 20);
  for (let at = 0; ; ) {
    const length = readSync(file, piece, 0, piece.length, at);
    if (length === 0) return hash.digest("hex");
    if (fieldAt >= at && fieldAt < at + length) piece.write(blank, fieldAt - at, "latin1");
    hash.update(piece.subarray(0, length));
    at += length;
  }
}
