/**
 * The log of subscriptions, in a file next to the database. It lets change numbers continue after a restart or crash,
 * and lets a returning client get what it missed. A subscription is stored as a snapshot of its rows at some change,
 * plus every change since. Changes are logged before they are sent.
 *
 * A killed process loses nothing. A machine crash may, so the log is then discarded: a change number that a client has
 * seen must never be reused. If a write to disk fails, the log moves to memory and ends with the process.
 */
import { rmSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import Database from "better-sqlite3";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { closing } from "../../base/closing.ts";
import type { LiveRequest } from "../service/live.ts";
import type { LiveChange, LiveRow } from "../../client/wire/live-row.ts";
import type { Db, Statement } from "../../base/sqlite/db.ts";
import { createLike } from "../store/copies/backup-access.ts";
import { readBootId } from "../store/database/renewal.ts";
import { type Erasing, FreeSpace } from "../store/erase/free-space.ts";
import { finish, partsOf, type Steps } from "../../client/wire/steps.ts";

/** The version of the tables below. A file with another version is recreated. */
const layout = 3;
/** Rows or changes that one step writes or deletes. */
const rowsOfStep = 250;
/** At least this many changes are kept, however old they are. */
export const minKept = 500;
const busyMs = 5000;

/**
 * A snapshot of rows is stored as pages, in several transactions. So only the pages that match the subscription's `at_change` are
 * valid; null there means that it is being stored or deleted. `n` is its number. Tables with long values keep their rowids:
 * without them, SQLite would read whole values to compare keys.
 */
const tables = `
CREATE TABLE life (boot TEXT NOT NULL, clean INTEGER NOT NULL);
CREATE TABLE subscription (
  n INTEGER PRIMARY KEY, id TEXT NOT NULL, request BLOB NOT NULL, columns TEXT,
  at_change INTEGER, last_row INTEGER NOT NULL, heard_ms REAL NOT NULL
);
CREATE TABLE page (n INTEGER, at_change INTEGER, page INTEGER, rows TEXT NOT NULL, UNIQUE (n, at_change, page));
CREATE TABLE change (
  n INTEGER, change INTEGER, at_ms REAL NOT NULL, type TEXT NOT NULL, row INTEGER NOT NULL,
  cells TEXT NOT NULL, place INTEGER, UNIQUE (n, change)
);
`;

/** A subscription as it is stored in the log. */
export interface KeptLive extends KeptRows {
  readonly n: number;
  readonly id: string;
  readonly request: LiveRequest;
  /** All tables that it has ever read, for checking clients' rights. Absent if these are the tables that the request reads. */
  readonly shown?: readonly string[] | undefined;
  readonly columns: readonly string[];
  /** When the subscription last had a listener, by the wall clock. */
  readonly heardMs: number;
}

interface KeptRows {
  readonly rows: readonly LiveRow[];
  readonly lastRow: number;
  readonly lastChange: number;
  /** The change after which its rows were last stored. */
  readonly keptChange: number;
}

/** Decides whether a subscription is loaded. @param bytes roughly the text of its rows. */
type IsWanted = (live: Omit<KeptLive, keyof KeptRows>, bytes: number) => boolean;

/** Estimates the length of a subscription's rows, assuming that updates do not change it. */
const textBytes = `SELECT
  (SELECT total(octet_length(rows)) FROM page WHERE n = :n AND at_change = :at) +
  (SELECT total(octet_length(cells) * ((type = 'insert') - (type = 'delete'))) FROM change WHERE n = :n AND change > :at)
  AS bytes`;
const changesAfter =
  "SELECT type, row, cells, change, place FROM change WHERE n = ? AND change > ? ORDER BY change LIMIT ?";

export class LiveLog {
  readonly #path: string | null;
  #db: Db;
  #freeSpace: FreeSpace;
  readonly #prepared = new Map<string, Statement>();
  #writing = false;

  /**
   * @param path the log file, or null to keep the log in memory.
   * @param database the file whose permissions a new log gets.
   */
  constructor(path: string | null, database?: string) {
    this.#path = path;
    this.#db = openLog(path, database);
    this.#freeSpace = new FreeSpace(this.#db);
  }

  /** Loads the stored subscriptions one at a time, and deletes those that are not wanted without reading their rows. */
  *load(isWanted: IsWanted = () => true): Generator<KeptLive> {
    try {
      const db = this.#db;
      const found = this.#statement("SELECT * FROM subscription ORDER BY n").all() as StoredLive[];
      for (const stored of found) {
        // A write failed meanwhile, and the file is gone.
        if (this.#db !== db) return;
        const { n, id, at_change: at, heard_ms: heardMs } = stored;
        const { shown, ...request } = deserialize(stored.request) as StoredRequest;
        const columns = JSON.parse(stored.columns) as string[];
        const live = { n, id, request, shown, columns, heardMs };
        const { bytes } = this.#statement(textBytes).get({ n, at }) as { readonly bytes: number };
        if (at !== null && isWanted(live, bytes)) yield { ...live, ...this.#rowsOf(stored, at) };
        else finish(this.discard(n));
      }
    } catch {
      this.#fallBackToMemory();
    }
  }

  #rowsOf({ n, last_row }: StoredLive, at: number): KeptRows {
    let [lastRow, lastChange] = [last_row, at];
    const snapshot = this.#pages(n, at);
    const statement = this.#statement(changesAfter);
    // Yields the changes one at a time, because together they may be many times larger than the rows.
    function* changes(): Generator<LiveChange> {
      for (const one of statement.iterate(n, at, -1) as Iterable<LiveChange>) {
        lastRow = Math.max(lastRow, one.row);
        lastChange = one.change;
        yield one;
      }
    }
    const rows = replay(snapshot, changes());
    return { rows, lastRow, lastChange, keptChange: at };
  }

  /** Starts storing a subscription. It counts as stored only once its rows are written. */
  begin(live: Omit<KeptLive, keyof KeptRows>): void {
    const { n, id, request, columns, heardMs } = live;
    this.#write(
      "INSERT INTO subscription VALUES (?, ?, ?, ?, NULL, 0, ?)",
      n,
      id,
      serialize(request),
      JSON.stringify(columns),
      heardMs,
    );
  }

  /** Records the tables that the subscription reads. Call it before adding changes from any of them. */
  shown(n: number, request: LiveRequest, shown: readonly string[]): void {
    const stored: StoredRequest = { ...request, shown };
    this.#write("UPDATE subscription SET request = ? WHERE n = ?", serialize(stored), n);
  }

  /** Records that the subscription had listeners at this time. */
  heard(n: number, ms: number): void {
    this.#write("UPDATE subscription SET heard_ms = ? WHERE n = ?", ms, n);
  }

  /** Stores a snapshot of the rows after `change`, so that older changes are not needed. Call once for each change. */
  *keepRows(
    n: number,
    { rows, lastRow }: { readonly rows: readonly LiveRow[]; readonly lastRow: number },
    change: number,
  ): Steps {
    // A crash may have left pages for this change, split at other rows.
    this.#write("DELETE FROM page WHERE n = ? AND at_change = ?", n, change);
    let page = 0;
    for (const part of partsOf(rows, rowsOfStep)) {
      const lines = part.map(({ row, cells }) => `${row} ${cells}`);
      this.#write("INSERT INTO page VALUES (?, ?, ?, ?)", n, change, page++, lines.join("\n"));
      yield;
    }
    const update = "UPDATE subscription SET at_change = ?, last_row = ? WHERE n = ?";
    this.#write(update, change, lastRow, n);
    yield* this.#deletePages(n, change);
  }

  *#deletePages(n: number, except: number): Steps {
    const one = "SELECT rowid FROM page WHERE n = ? AND at_change <> ? LIMIT 1";
    while (this.#write(`DELETE FROM page WHERE rowid = (${one})`, n, except) > 0) yield;
  }

  add(n: number, changes: readonly LiveChange[], atMs: number): void {
    const insert = "INSERT INTO change VALUES (?, ?, ?, ?, ?, ?, ?)";
    for (const { change, type, row, cells, place } of changes) {
      this.#write(insert, n, change, atMs, type, row, cells, place);
    }
  }

  /** Up to `max` changes after `after`. They end with the one that takes their text past `maxLength`. */
  changes(n: number, after: number, max: number, maxLength = Infinity): LiveChange[] {
    const found: LiveChange[] = [];
    let length = 0;
    for (const one of this.#statement(changesAfter).iterate(
      n,
      after,
      max,
    ) as Iterable<LiveChange>) {
      found.push(one);
      if ((length += one.cells.length) > maxLength) break;
    }
    return found;
  }

  /** The number of the oldest stored change; null if there is none. */
  firstChange(n: number): number | null {
    const first = this.#statement("SELECT min(change) AS first FROM change WHERE n = ?").get(n);
    return (first as { readonly first: number | null }).first;
  }

  /** Deletes changes up to `to` that are older than `beforeMs`, but always keeps the newest `minKept`. */
  *purge(n: number, to: number, beforeMs: number): Steps {
    const last = this.#statement("SELECT max(change) FROM change WHERE n = ?").pluck().get(n);
    yield* this.#deleteChanges(n, Math.min(to, Number(last) - minKept), beforeMs);
  }

  *#deleteChanges(n: number, to: number, beforeMs: number): Steps {
    const sql = "DELETE FROM change WHERE n = ? AND change <= ? AND at_ms < ?";
    for (;;) {
      const end = Math.min(to, (this.firstChange(n) ?? 0) + rowsOfStep);
      if (this.#write(sql, n, end, beforeMs) === 0) return;
      yield;
    }
  }

  /** Deletes a subscription in steps. After the first step it can no longer be restored. */
  *discard(n: number): Steps {
    this.#write("UPDATE subscription SET at_change = NULL WHERE n = ?", n);
    yield* this.#deletePages(n, -1);
    yield* this.#deleteChanges(n, Infinity, Infinity);
    this.#write("DELETE FROM subscription WHERE n = ?", n);
  }

  /**
   * Deletes each subscription's changes up to the given one, and all other subscriptions, and leaves no trace of them in
   * the file.
   */
  *erase(upTo: ReadonlyMap<number, number>): Erasing {
    const db = this.#db;
    const stored = this.#statement("SELECT n FROM subscription").pluck().all() as number[];
    const work = stored.map((n) => {
      const to = upTo.get(n);
      return to === undefined ? this.discard(n) : this.#deleteChanges(n, to, Infinity);
    });
    for (const steps of [...work, this.#freeSpace.clear()]) {
      for (let isDone = false; !isDone; ) {
        this.flush();
        // The log has been closed, or its file deleted.
        if (!db.open) return;
        const { done = false, value } = steps.next();
        isDone = done;
        if (!done) yield value ?? null;
      }
    }
  }

  get bytes(): number {
    const pragma = (name: string): number => this.#db.pragma(name, { simple: true }) as number;
    return (pragma("page_count") - pragma("freelist_count")) * pragma("page_size");
  }

  /** Commits pending writes, so that they survive a crash of this process. */
  flush(): void {
    if (!this.#writing) return;
    this.#writing = false;
    try {
      this.#statement("COMMIT").run();
    } catch {
      this.#fallBackToMemory();
    }
  }

  /** Syncs and closes the log, so that it also survives a machine crash. */
  close(): void {
    if (!this.#db.open) return;
    this.flush();
    this.#freeSpace.stop();
    this.#db.pragma("synchronous = FULL");
    this.#db.exec("UPDATE life SET clean = 1");
    this.#db.pragma("wal_checkpoint(TRUNCATE)");
    this.abandon();
  }

  /** Leaves the file as a crash would: for tests. */
  abandon(): void {
    this.#db.close();
    this.#freeSpace.close();
  }

  #pages(n: number, at: number): LiveRow[] {
    const sql = "SELECT rows FROM page WHERE n = ? AND at_change = ? ORDER BY page";
    const pages = this.#statement(sql).pluck().all(n, at) as string[];
    return pages.flatMap((rows) => {
      return rows.split("\n").map((line): LiveRow => {
        const space = line.indexOf(" ");
        return { row: Number(line.slice(0, space)), cells: line.slice(space + 1) };
      });
    });
  }

  /** @returns the number of rows changed. */
  #write(sql: string, ...values: readonly unknown[]): number {
    const write = (): number => {
      if (!this.#writing) this.#statement("BEGIN").run();
      this.#writing = true;
      return this.#statement(sql).run(...values).changes;
    };
    try {
      return write();
    } catch {
      this.#fallBackToMemory();
      return write();
    }
  }

  /** Deletes the file and continues with an empty log in memory. Clients that need its content must start over. */
  #fallBackToMemory(): void {
    this.#writing = false;
    this.#prepared.clear();
    this.abandon();
    if (this.#path !== null) removeLog(this.#path);
    this.#db = openLog(null);
    this.#freeSpace = new FreeSpace(this.#db);
  }

  #statement(sql: string): Statement {
    return getOrAdd(this.#prepared, sql, () => this.#db.prepare(sql) as Statement);
  }
}

type StoredRequest = LiveRequest & Pick<KeptLive, "shown">;

interface StoredLive {
  readonly n: number;
  readonly id: string;
  readonly request: Buffer;
  readonly columns: string;
  readonly at_change: number | null;
  readonly last_row: number;
  readonly heard_ms: number;
}

/** Applies changes to rows. If the changes have no positions, the order of the result is arbitrary. */
export function replay(rows: readonly LiveRow[], changes: Iterable<LiveChange>): LiveRow[] {
  const list = [...rows];
  let byNumber: Map<number, LiveRow> | null = null;
  for (const { type, row, cells, place } of changes) {
    if (place === null) {
      byNumber ??= new Map(rows.map((one) => [one.row, one]));
      if (type === "delete") byNumber.delete(row);
      else byNumber.set(row, { row, cells });
      continue;
    }
    if (type !== "insert") {
      list.splice(type === "delete" ? place : list.findIndex((one) => one.row === row), 1);
    }
    if (type !== "delete") list.splice(place, 0, { row, cells });
  }
  return byNumber === null ? list : [...byNumber.values()];
}

function openLog(path: string | null, database?: string): Db {
  if (path === null) return begun(new Database(":memory:"), "");
  const boot = readBootId();
  if (isUsable(path, boot)) {
    const db = new Database(path, { timeout: busyMs });
    try {
      // Sync `clean = 0` before anything is sent, or a file that looks clean could lack sent changes.
      db.pragma("synchronous = FULL");
      db.prepare("UPDATE life SET boot = ?, clean = 0").run(boot);
      return setUp(db);
    } catch {
      // On a full disk, live queries go on with an empty log.
      db.close();
    }
  }
  try {
    removeLog(path);
    if (database !== undefined) createLike(database, path);
    return begun(setUp(new Database(path, { timeout: busyMs })), boot);
  } catch {
    return openLog(null);
  }
}

export function removeLog(path: string): void {
  for (const end of ["", "-wal", "-shm"]) rmSync(path + end, { force: true });
}

function setUp(db: Db): Db {
  // For `FreeSpace`. Takes effect only on a file with no pages yet.
  db.pragma("auto_vacuum = INCREMENTAL");
  db.pragma("journal_mode = WAL");
  db.pragma("synchronous = OFF");
  return db;
}

function begun(db: Db, boot: string): Db {
  db.exec(tables);
  db.prepare("INSERT INTO life VALUES (?, 0)").run(boot);
  db.pragma(`user_version = ${layout}`);
  return db;
}

/** Whether the file has every change that was sent: it was closed cleanly, or the machine has not rebooted. */
function isUsable(path: string, boot: string): boolean {
  try {
    using db = closing(new Database(path, { fileMustExist: true, timeout: busyMs }));
    if (db.pragma("user_version", { simple: true }) !== layout) return false;
    const life = db.prepare("SELECT boot, clean FROM life").get() as {
      readonly boot: string;
      readonly clean: number;
    };
    return life.clean === 1 || (boot !== "" && life.boot === boot);
  } catch {
    return false;
  }
}
