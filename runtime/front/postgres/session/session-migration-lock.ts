/**
 * Decides when a PostgreSQL session holds the cluster's migration lock, which lets one node at a time migrate. A migration tool
 * takes an advisory lock, reads its history table (the list of applied migrations), migrates, and records that in the table. Tools
 * on two nodes could both find a migration missing, and both run it. So the migration lock lasts as long as the advisory lock, and
 * a migration fails if another node's migration has outdated what the session read, as in optimistic concurrency control (TU12,
 * TU13). A session is "declared" if it has `patina.migration = on`.
 */
import { machineMs } from "../../../base/process/clock.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { conflict, TransactionError } from "../../../engine/service/transaction-error.ts";
import { Claim, type ClaimSession } from "../../../engine/service/migration-lock/claim.ts";
import type { Fences } from "../../../engine/service/migration-lock/fences.ts";
import { isHistoryTable } from "../../../engine/service/migration-lock/history-tables.ts";
import type { MigratingClient } from "../../../engine/service/migration-lock/migration-work.ts";
import type { NodeMigrationLock } from "../../../engine/service/migration-lock/node-migration-lock.ts";
import type { LastLook } from "./last-look.ts";
import { type HasChanged, type Read, SessionReads } from "./session-reads.ts";

/** How long an idle session keeps the migration lock. It may hold its advisory lock, or stay in a pool, indefinitely. */
const idleMs = 10_000;
/** How long the lock outlives a session that only read, so that its tool can reconnect before another node migrates. */
const reconnectMs = 300;
/** A client that waits this long is told why. */
const noticeMs = 2000;

export class SessionMigrationLock {
  readonly #migrationLock: NodeMigrationLock;
  readonly #isDeclared: () => boolean;
  readonly #reads = new SessionReads();
  readonly #lastLook: LastLook;
  /** The reads of a session that closed just before this one began (`LastLook`). Kept until the migration lock is first taken. */
  #inherited: LastLook["reads"];
  #hasChangedAnything = false;
  readonly claim: Claim;
  /** Whether the session's last migration changed the schema, but has not been recorded in the history table yet. */
  owesRecord = false;
  readonly #shown = new Set<string>();
  /** How many migrations of other nodes had arrived when the transaction began, and at the first advisory lock (null if none). */
  #atBegin = 0;
  #atLock: number | null = null;
  #locks = 0;
  /** Caches the tables whose reads `checkCurrent` found outdated. While the migration lock is held, no others can become so. */
  #reviewed: { readonly migrations: number; readonly tables: readonly string[] } | null = null;
  /** Whether the current transaction has taken the migration lock. */
  #isTaken = false;
  /** How much longer the session may keep the migration lock between transactions, and when it last became idle. */
  #leftMs = 0;
  #idleSinceMs = 0;
  /** Whether the session has just read or written a history table under its advisory lock. A migration follows, after any pause. */
  #hasUsedHistory = false;
  /** Whether the session has read a history table at any time since it took its advisory lock. */
  #hasReadHistory = false;
  #timer: NodeJS.Timeout | undefined;

  /** @param isDeclared whether the session has declared that it migrates */
  constructor(
    migrationLock: NodeMigrationLock,
    session: ClaimSession,
    isDeclared: () => boolean,
    lastLook: LastLook,
  ) {
    this.claim = new Claim(session);
    this.#migrationLock = migrationLock;
    this.#isDeclared = isDeclared;
    this.#lastLook = lastLook;
    this.#inherited = lastLook.reads;
  }

  get fences(): Fences {
    return this.#migrationLock.fences;
  }

  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** Whether the session reads only under the migration lock, and all that it writes belongs to a migration. */
  get isMigrating(): boolean {
    return this.#isTaken || this.#leftMs > 0 || this.#hasUsedHistory || this.#isDeclared();
  }

  get client(): MigratingClient {
    return { read: this.#reads.tables, shown: [...this.#shown], owesRecord: this.owesRecord };
  }

  transactionBegan(): void {
    this.#atBegin = this.#migrationLock.history.foreign;
  }

  /** Call for each advisory lock that the client takes, and `unlocked` for each that it releases. */
  locked(): void {
    this.#locks++;
    this.#atLock ??= this.#migrationLock.history.foreign;
  }

  unlocked(): void {
    if (--this.#locks > 0) return;
    this.#atLock = null;
    this.#hasReadHistory = this.#hasUsedHistory = false;
    this.#leftMs = 0;
    if (!this.#isTaken) this.end();
  }

  /** Call while the session waits for a lock of another node, whose holder may need the migration lock in order to finish. */
  waitsForLock(): void {
    if (!this.#isTaken) this.end();
  }

  /** Call before a query runs. */
  reads(query: Statement, tables: Read["tables"]): void {
    this.#reads.ran(query, this.#readOf(tables));
    for (const table of tables ?? []) this.#shown.add(table);
    if (this.#reviewed?.tables.length) this.#reviewed = null;
    this.#catchUp();
  }

  /** Call when a session that may migrate reads a history table. Without an advisory lock, it may just check the version. */
  readsHistory(): void {
    // Only the first read counts: a program that never releases its advisory lock may check its schema version repeatedly.
    if (this.#locks === 0 || this.#hasReadHistory) return;
    this.#hasReadHistory = this.#hasUsedHistory = true;
  }

  /** Call when a statement has failed because this table (named in lower case) does not exist. */
  missed(table: string): void {
    this.#reads.missed(table, this.#readOf([table]));
  }

  #readOf(tables: Read["tables"]): Read {
    return { tables, atMs: machineMs(), migrations: this.#migrationLock.history.foreign };
  }

  /**
   * Takes the migration lock for the rest of the transaction, or fences more tables (makes clients' writes to them wait).
   * @throws TransactionError
   */
  async take(
    timeoutMs: number,
    signal: AbortSignal,
    notice: (message: string) => void,
  ): Promise<void> {
    clearTimeout(this.#timer);
    if (this.#isDeclared())
      for (const [table, read] of this.#inherited ?? []) this.#reads.missed(table, { ...read });
    this.#inherited = null;
    if (this.#isDeclared() || this.#hasUsedHistory) this.#leftMs = idleMs;
    else if (!this.#isTaken) this.#leftMs -= performance.now() - this.#idleSinceMs;
    this.#isTaken = true;
    this.#hasUsedHistory = false;
    const explain = (): void => {
      const { holder } = this.fences;
      notice(`waiting for ${holder === null ? "other members" : `a migration on node ${holder}`}`);
    };
    const timer = setTimeout(explain, noticeMs);
    await this.#migrationLock
      .hold(this.claim, timeoutMs, signal)
      .finally(() => clearTimeout(timer));
  }

  /** Call for each DDL statement and each write under the migration lock. Only DDL and writes to a history table extend the lock. */
  ran(statement: "definition" | "record" | "write"): void {
    if (this.#locks > 0 && statement !== "write") this.#leftMs = idleMs;
    this.#hasUsedHistory = this.#locks > 0 && statement === "record";
  }

  /**
   * Call under the migration lock, before a statement that changes something.
   * @param inserted the folded name of the table to which it adds rows, if any
   * @param failsIfRepeated whether it could not run if another node had just run it
   * @param hasChanged asks the writer, and is called only if needed
   * @throws TransactionError if the client may have decided on it before another node's migration arrived
   */
  async checkCurrent(
    inserted: string | null,
    failsIfRepeated: boolean,
    hasChanged: () => Promise<HasChanged>,
  ): Promise<void> {
    this.#hasChangedAnything = true;
    let hadOutdated = false;
    const { foreign } = this.#migrationLock.history;
    if (this.#reviewed?.migrations !== foreign) {
      const mayBe = this.#reads.mayBeOutdated(foreign);
      const found = mayBe ? this.#reads.review(foreign, await hasChanged()) : null;
      this.#reviewed = { migrations: foreign, tables: found?.tables ?? [] };
      hadOutdated = found?.hadOutdated === true;
    }
    const { tables } = this.#reviewed;
    // The client may have read through another connection of its pool.
    const isOvertaken = foreign !== (this.#atLock ?? this.#atBegin) && !failsIfRepeated;
    // These two conflicts are reported only once, since the client may have no reason to repeat a query of long ago.
    if (isOvertaken || hadOutdated) this.#catchUp();
    const history = tables.find((table) => table === inserted || isHistoryTable(table));
    if (history !== undefined) throw outdatedHistory(history);
    if (isOvertaken || hadOutdated) throw conflict("schema change");
  }

  #catchUp(): void {
    this.#atBegin = this.#migrationLock.history.foreign;
    if (this.#atLock !== null) this.#atLock = this.#atBegin;
  }

  transactionEnded(): void {
    if (this.#shown.size > 0) this.#shown.clear();
    if (!this.#isTaken) return;
    this.#reviewed = null;
    this.#isTaken = false;
    if (this.#leftMs <= 0) return this.end();
    if (this.claim.tables.size > 0) void this.#migrationLock.publish(this.claim);
    this.#idleSinceMs = performance.now();
    this.#timer = setTimeout(() => this.end(), this.#leftMs).unref();
  }

  closed(): void {
    // Only a declared session keeps the migration lock without an advisory lock.
    const hasOnlyLooked = this.#leftMs > 0 && !this.#hasChangedAnything;
    if (!hasOnlyLooked) return this.end();
    this.#lastLook.leave(this.#reads.latest);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.end(), reconnectMs).unref();
  }

  /** Gives the migration lock back. */
  end(): void {
    clearTimeout(this.#timer);
    this.#leftMs = 0;
    this.#migrationLock.end(this.claim);
    this.claim.tables.clear();
  }
}

function outdatedHistory(table: string): TransactionError {
  return new TransactionError(
    "conflict",
    `could not serialize access due to concurrent schema change: another node has migrated since this session read ${table}`,
    "Run the migration tool again, so that it reads its history again.",
  );
}
