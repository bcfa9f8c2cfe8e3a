/**
 * Records which received version brought each row (`Arrival` in `core/node/store.ts`), as `insert-log.ts` does for this
 * node's own. Entries are deleted once all members hold their versions, or when the log is full. The oldest are deleted
 * first, since a later entry may invalidate an earlier one.
 */
import { Reader } from "../../../../core/wire/reader.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { readFingerprints, writeFingerprints } from "./insert-log.ts";

/** `at`: the bytes written to the log up to and including this row. */
export const arrivalLogTable =
  "CREATE TABLE IF NOT EXISTS patina_arrived (at INTEGER PRIMARY KEY, entries BLOB NOT NULL);";

/** The size limit of the log: about two million rows, or more if their keys are consecutive integers. */
export const maxOriginBytes = 16 * 1024 * 1024;

/** An `Arrival` whose author is given by its number. */
export interface LoggedArrival {
  readonly n: number;
  readonly from: number;
  readonly to: number;
  readonly rows: number[];
}

export function writeArrivals(w: Writer, entries: readonly LoggedArrival[]): void {
  let before = 0;
  for (const { n, from, to, rows } of entries) {
    w.varint(n);
    w.varint(from);
    writeFingerprints(w, rows, before);
    if (rows.length === 0) w.varint(to - from);
    before = rows.at(-1) ?? before;
  }
}

/** Reads arrivals up to the end of the input. */
export function readArrivals(r: Reader): LoggedArrival[] {
  const entries: LoggedArrival[] = [];
  for (let before = 0; r.remaining > 0; ) {
    const [n, from] = [r.varint(), r.varint()];
    const rows = readFingerprints(r, before);
    entries.push({ n, from, to: rows.length === 0 ? from + r.varint() : from, rows });
    before = rows.at(-1) ?? before;
  }
  return entries;
}

const none: readonly LoggedArrival[] = [];

export class ArrivalLog {
  readonly #statements: StatementCache;
  /** Whether arrivals are recorded. Off while versions are copied from another store. */
  isOn = true;
  /** Entries that are not folded yet. */
  #waiting: LoggedArrival[] = [];
  /** How many entries of `#waiting` are already in redo records. */
  #logged = 0;

  constructor(statements: StatementCache) {
    this.#statements = statements;
  }

  addRow(n: number, version: number, fingerprint: number): void {
    if (!this.isOn) return;
    const last = this.#waiting.length > this.#logged ? this.#waiting.at(-1) : undefined;
    if (last?.n === n && last.from === version && last.rows.length > 0) last.rows.push(fingerprint);
    else this.#waiting.push({ n, from: version, to: version, rows: [fingerprint] });
  }

  addMarkers(n: number, from: number, to: number): void {
    if (this.isOn) this.#waiting.push({ n, from, to, rows: [] });
  }

  /** The entries for the current transaction's redo record. */
  takeNew(): readonly LoggedArrival[] {
    const first = this.#logged;
    this.#logged = this.#waiting.length;
    return first === this.#logged ? none : this.#waiting.slice(first);
  }

  /** Adds entries that need no redo record: those replayed after a crash, or copied from another store. */
  replay(entries: readonly LoggedArrival[]): void {
    for (const entry of entries) this.#waiting.push(entry);
    this.#logged = this.#waiting.length;
  }

  /** Writes the buffer to the table. Call inside a transaction. */
  fold(): void {
    if (this.#waiting.length === 0) return;
    const w = new Writer();
    writeArrivals(w, this.#waiting);
    const last = this.#statements.pluck("SELECT max(at) FROM patina_arrived").get();
    const at = ((last as number | null) ?? 0) + w.length;
    this.#statements.get("INSERT INTO patina_arrived VALUES (?, ?)").run(at, w.view());
    this.#dropUpTo(at - maxOriginBytes);
    this.clear();
  }

  clear(): void {
    this.#waiting = [];
    this.#logged = 0;
  }

  /** The folded entries, oldest first. */
  *read(): Generator<LoggedArrival> {
    for (const [, entries] of this.#blocks()) yield* entries;
  }

  /** Drops the oldest entries, as far as all members hold their versions. */
  forget(isStable: (entry: LoggedArrival) => boolean): void {
    let last = 0;
    for (const [at, entries] of this.#blocks()) {
      if (!entries.every(isStable)) break;
      last = at;
    }
    this.#dropUpTo(last);
  }

  *#blocks(): Generator<[at: number, entries: LoggedArrival[]]> {
    const sql = "SELECT at, entries FROM patina_arrived WHERE at > ? ORDER BY at LIMIT 1";
    for (let after = 0; ; ) {
      const row = this.#statements.get(sql).raw().get(after) as [number, Uint8Array] | undefined;
      if (row === undefined) return;
      [after] = row;
      yield [after, readArrivals(new Reader(row[1]))];
    }
  }

  #dropUpTo(at: number): void {
    if (at > 0) this.#statements.get("DELETE FROM patina_arrived WHERE at <= ?").run(at);
  }
}
