/**
 * A read-only connection that reads one snapshot at a time. SQLite checks the schema when a statement runs, not when it
 * is prepared, so a cached statement, or even a new one, can report the columns and plan of an old schema. Each
 * snapshot therefore checks the schema version first. If that has changed, the connection is replaced, along with all
 * its prepared statements.
 */
import type { Db, Statement } from "../../base/sqlite/db.ts";
import { openReader } from "../store/local/reader.ts";
import { localCommits } from "../store/tables/local-commits.ts";
import type { Overlay } from "./overlay.ts";
import { Shadows } from "./shadows.ts";
import { noteIfDamage } from "../store/file/damage-note.ts";

/** The size of the statement cache. It is cleared when full. */
const maxPrepared = 128;

interface Open {
  readonly db: Db;
  readonly begin: Statement;
  readonly commit: Statement;
  readonly version: Statement;
  readonly prepared: Map<string, Statement>;
  schemaVersion: number;
  hasSnapshot: boolean;
  /** The TEMP views that apply an overlay (rows shown in place of stored ones). Absent until there has been an overlay. */
  shadows?: Shadows;
}

/** Each flush of the log records the next log id in `patina_state`. Later entries are still rows of `patina_log`. */
const lastCommit = `SELECT max(
  ifnull((SELECT max(id) FROM patina_log), 0),
  (SELECT next_id - 1 FROM patina_state)
) + ${localCommits}`;

export class ReadConnection {
  readonly #path: string;
  readonly #cacheKiB: number;
  readonly #setUp: (db: Db) => void;
  #open: Open | null = null;

  /** @param setUp called for each new connection. */
  constructor(path: string, cacheKiB: number, setUp: (db: Db) => void = () => {}) {
    this.#setUp = setUp;
    this.#path = path;
    this.#cacheKiB = cacheKiB;
  }

  /** SQLite's `schema_version` in the last snapshot. */
  get schemaVersion(): number {
    return this.#open?.schemaVersion ?? -1;
  }

  /** Opens a snapshot that lasts until `end`. @returns whether all prepared statements were discarded. */
  begin(): boolean {
    let open = this.#open;
    if (open !== null) {
      open.begin.run();
      open.hasSnapshot = true;
      if (open.version.get() === open.schemaVersion) return false;
      this.close();
    }
    open = this.#connect();
    open.begin.run();
    open.hasSnapshot = true;
    open.schemaVersion = open.version.get() as number;
    // Forces SQLite to load this snapshot's schema, whatever it had cached.
    open.db.prepare("SELECT 1 FROM sqlite_schema").get();
    return true;
  }

  /** As `begin`, for a statement that sees the overlay. One that needs real tables, as for `rowid`, sees only the file. */
  beginFor(sql: string, overlay: Overlay | null): void {
    if (overlay === null || /\bpragma/i.test(sql)) return this.#beginWith(null, sql);
    try {
      this.#beginWith(overlay, sql);
      this.prepare(sql);
    } catch {
      this.close();
      this.begin();
    }
  }

  #beginWith(overlay: Overlay | null, sql: string): void {
    for (this.begin(); ; this.begin()) {
      const open = this.#connect();
      if (open.shadows?.shows(overlay) === true) return;
      if (open.shadows?.isInUse !== true && !this.isOverlaid(sql, overlay)) return;
      open.prepared.clear();
      open.shadows?.apply(overlay);
      this.end();
    }
  }

  /** Whether the overlay may change the statement's result. Call within a snapshot. */
  isOverlaid(sql: string, overlay: Overlay | null): boolean {
    if (overlay === null) return false;
    const open = this.#connect();
    return (open.shadows ??= new Shadows(open.db)).concerns(overlay, sql);
  }

  /** Ends the snapshot, if one is open. */
  end(): void {
    const open = this.#open;
    if (open === null || !open.hasSnapshot) return;
    try {
      open.commit.run();
    } catch (error) {
      // An error during a query may already have ended the transaction. Asking first would slow down each query.
      if (open.db.inTransaction) throw error;
    }
    open.hasSnapshot = false;
  }

  /** The last commit that the open snapshot contains, as the store's reports of changes number them. */
  get commit(): number {
    return this.prepare(lastCommit).pluck().safeIntegers(false).get() as number;
  }

  /** Prepares a statement. Call within a snapshot. */
  prepare(sql: string): Statement {
    const { db, prepared } = this.#connect();
    const known = prepared.get(sql);
    if (known !== undefined) return known;
    const statement = db.prepare(sql) as Statement;
    if (prepared.size >= maxPrepared) prepared.clear();
    prepared.set(sql, statement);
    return statement;
  }

  /** Call with the error of a failed read, so that the node learns of damage. */
  failed(error: unknown): void {
    noteIfDamage(this.#path, error);
  }

  /** The next snapshot opens a new connection. */
  close(): void {
    this.#open?.db.close();
    this.#open = null;
  }

  #connect(): Open {
    if (this.#open !== null) return this.#open;
    const db = openReader(this.#path, { cacheKiB: this.#cacheKiB });
    this.#setUp(db);
    this.#open = {
      db,
      begin: db.prepare("BEGIN"),
      commit: db.prepare("COMMIT"),
      version: db.prepare("PRAGMA schema_version").pluck() as Statement,
      prepared: new Map(),
      schemaVersion: -1,
      hasSnapshot: false,
    };
    return this.#open;
  }
}
