/**
 * A point-in-time view of the pages of a database in use, read straight from its files without copying them.
 *
 * It holds a read transaction open. Meanwhile SQLite checkpoints no page that was committed after the transaction
 * began, and does not restart a write-ahead log that a reader may still need (sqlite.org/walformat.html). So the log's
 * pages up to its last commit, plus the database file for all others, are the state that a crash now would leave. The
 * log can restart only if it was fully checkpointed before the transaction began; then the database file alone holds
 * that state, and does not change.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { endianness } from "node:os";
import Database from "better-sqlite3";
import { assert } from "../../../../core/base/assert.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import {
  busyTimeoutMs,
  checkLayout,
  toOpenError,
  checkDatabaseFile,
} from "../database/open-database.ts";
import { thresholds } from "../../../base/process/thresholds.ts";

/** The write-ahead log's format (sqlite.org/fileformat2.html, section 4). */
const logHeaderBytes = 32;
const frameHeaderBytes = 24;
const logMagic = 0x377f0682;
/** The offset of SQLite's lock-byte page, which holds no data. */
const lockAt = 2 ** 30;
/** The database header: it has the page size, the page count, and two counters that say whether the count is valid. */
const headerBytes = 100;

export class PageSnapshot {
  readonly pageBytes: number;
  readonly pages: number;
  /** Identifies this state of the file, for `changedSince`; "" if it cannot be identified. */
  readonly mark: string;
  readonly #db: Db;
  readonly #file: number;
  readonly #log: number | null;
  /** The log's header, which changes when the log restarts. */
  readonly #logHeader: Buffer;
  /** The log offset of each page's newest frame; pages count from 1. */
  readonly #frameOffsets = new Map<number, number>();
  /** The page number of each frame. */
  readonly #frames: readonly number[];

  /** @throws StoreOpenError, or a file system error */
  constructor(path: string) {
    const opened: number[] = [];
    this.#db = beginReading(path);
    try {
      opened.push((this.#file = openSync(path, "r")));
      this.#log = openLog(path);
      if (this.#log !== null) opened.push(this.#log);
      const header = Buffer.alloc(headerBytes);
      readSync(this.#file, header, 0, headerBytes, 0);
      const found = this.#log === null ? nothing : scan(this.#log);
      this.#logHeader = found.header;
      this.#frames = found.frames;
      this.pageBytes = found.pageBytes || pageBytesOf(header);
      found.frames.forEach((page, i) => {
        this.#frameOffsets.set(page, logHeaderBytes + i * (frameHeaderBytes + this.pageBytes));
      });
      this.pages = found.pages || pagesOf(header, fstatSync(this.#file).size / this.pageBytes);
      const isLogged = found.header.length > 0;
      this.mark = isLogged
        ? `${found.header.toString("hex", 16, 24)}:${found.frames.length}:${this.pages}`
        : "";
    } catch (error) {
      this.#db.close();
      for (const file of opened) closeSync(file);
      throw error;
    }
  }

  /** The connection that holds the read transaction. */
  get db(): Db {
    return this.#db;
  }

  get bytes(): number {
    return this.pages * this.pageBytes;
  }

  /**
   * The pages, counted from 0, that may have changed since the state with this mark. Null if any page may have, because
   * the log has restarted.
   */
  changedSince(mark: string): ReadonlySet<number> | null {
    const [log, frames, pages] = mark.split(":");
    const [now] = this.mark.split(":");
    if (log !== now || log === "" || frames === undefined) return null;
    const changed = new Set(this.#frames.slice(Number(frames)).map((page) => page - 1));
    for (let page = Number(pages); page < this.pages; page++) changed.add(page);
    return changed;
  }

  /** Fills `into` with pages from byte offset `from` on, and with zeros past the last page. */
  read(from: number, into: Buffer): void {
    assert(this.#db.open, "pages are read while the snapshot holds its read transaction");
    if (this.#readPages(from, into)) return;
    // The log has restarted, so all its former pages are in the database file.
    this.#frameOffsets.clear();
    this.#readPages(from, into);
  }

  /** @returns false if the log restarted during the read. */
  #readPages(from: number, into: Buffer): boolean {
    into.fill(0);
    const { pageBytes } = this;
    const length = Math.min(into.length, this.bytes - from);
    readFully(this.#file, into.subarray(0, length), from);
    let fromLog = false;
    for (let at = 0; at < length; at += pageBytes) {
      const page = into.subarray(at, at + pageBytes);
      const place = this.#frameOffsets.get((from + at) / pageBytes + 1);
      if (place !== undefined && this.#log !== null) {
        readFully(this.#log, page, place + frameHeaderBytes);
        fromLog = true;
      } else if (lockAt >= from + at && lockAt < from + at + pageBytes) page.fill(0);
    }
    return !fromLog || this.#isSameLog();
  }

  #isSameLog(): boolean {
    const header = Buffer.alloc(logHeaderBytes);
    readSync(this.#log as number, header, 0, logHeaderBytes, 0);
    return header.equals(this.#logHeader);
  }

  /** Releases the snapshot, so that the log can be truncated again. */
  close(): void {
    if (!this.#db.open) return;
    // Order matters: closing any descriptor of a file drops all the process's locks on it.
    this.#db.close();
    closeSync(this.#file);
    if (this.#log !== null) closeSync(this.#log);
  }
}

interface Scanned {
  readonly header: Buffer;
  readonly pageBytes: number;
  /** The database's page count at the log's last commit; 0 if there is no commit. */
  readonly pages: number;
  readonly frames: readonly number[];
}

const nothing: Scanned = { header: Buffer.alloc(0), pageBytes: 0, pages: 0, frames: [] };

/** @throws StoreOpenError */
function beginReading(path: string): Db {
  checkDatabaseFile(path);
  let db: Db | null = null;
  try {
    db = new Database(path, { readonly: true, fileMustExist: true, timeout: busyTimeoutMs });
    db.exec("BEGIN");
    checkLayout(db, path);
    // A transaction only starts at its first read.
    db.prepare("SELECT count(*) FROM sqlite_schema").get();
    return db;
  } catch (error) {
    db?.close();
    throw toOpenError(path, error);
  }
}

/** The frames up to the last commit. */
function scan(log: number): Scanned {
  const found = scanOnce(log);
  const header = Buffer.alloc(logHeaderBytes);
  readSync(log, header, 0, logHeaderBytes, 0);
  // If the log restarted meanwhile, the database file has all its pages.
  return header.equals(found.header) ? found : nothing;
}

function scanOnce(log: number): Scanned {
  const header = Buffer.alloc(logHeaderBytes);
  if (readSync(log, header, 0, logHeaderBytes, 0) < logHeaderBytes) return nothing;
  const magic = header.readUInt32BE(0);
  const isBig = magic === logMagic + 1;
  const sums = new Sums(isBig);
  sums.add(Buffer.from(header.subarray(0, 24)));
  if ((magic !== logMagic && !isBig) || !sums.are(header, 24)) return nothing;
  const pageBytes = header.readUInt32BE(8);
  const frameBytes = frameHeaderBytes + pageBytes;
  const piece = Buffer.alloc(
    Math.max(1, Math.floor(thresholds.walScanBytes / frameBytes)) * frameBytes,
  );
  const frames: number[] = [];
  let [pages, committed] = [0, 0];
  const ended = (): Scanned => {
    frames.length = committed;
    return { header, pageBytes, pages, frames };
  };
  for (let at = logHeaderBytes; ; at += piece.length) {
    const bytes = readFully(log, piece, at);
    for (let i = 0; i + frameBytes <= bytes; i += frameBytes) {
      const frame = piece.subarray(i, i + frameBytes);
      const [page, size] = [frame.readUInt32BE(0), frame.readUInt32BE(4)];
      // The remaining frames are left over from an earlier log, or are still being written.
      if (!frame.subarray(8, 16).equals(header.subarray(16, 24))) return ended();
      const told = Buffer.from(frame.subarray(16, 24));
      sums.add(frame.subarray(0, 8));
      sums.add(frame.subarray(frameHeaderBytes));
      if (!sums.are(told, 0)) return ended();
      frames.push(page);
      if (size === 0) continue;
      [pages, committed] = [size, frames.length];
    }
    if (bytes < piece.length) return ended();
  }
}

/** The log's running checksum. */
class Sums {
  readonly #isSwapped: boolean;
  #a = 0;
  #b = 0;

  constructor(isBig: boolean) {
    this.#isSwapped = isBig !== (endianness() === "BE");
  }

  /** @param bytes swapped in place if the log was started on a machine with the other byte order. */
  add(bytes: Buffer): void {
    if (this.#isSwapped) bytes.swap32();
    const words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4);
    let [a, b] = [this.#a, this.#b];
    for (let i = 0; i < words.length; i += 2) {
      a = (a + (words[i] as number) + b) | 0;
      b = (b + (words[i + 1] as number) + a) | 0;
    }
    [this.#a, this.#b] = [a, b];
  }

  are(bytes: Buffer, at: number): boolean {
    return bytes.readInt32BE(at) === this.#a && bytes.readInt32BE(at + 4) === this.#b;
  }
}

function openLog(path: string): number | null {
  try {
    return openSync(`${path}-wal`, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

function pageBytesOf(header: Buffer): number {
  const told = header.readUInt16BE(16);
  return told === 1 ? 65_536 : told;
}

/** @param held the page count according to the file size. */
function pagesOf(header: Buffer, held: number): number {
  const told = header.readUInt32BE(28);
  return told > 0 && header.readUInt32BE(24) === header.readUInt32BE(92) ? told : held;
}

/** @returns how many bytes were read. */
function readFully(file: number, into: Buffer, from: number): number {
  let at = 0;
  while (at < into.length) {
    const bytes = readSync(file, into, at, into.length - at, from + at);
    if (bytes === 0) break;
    at += bytes;
  }
  return at;
}
