/** Logs the statements of a transaction over several round trips, so that they can be run again, and limits what that may cost. */
import { maySetSequence } from "../../base/sqlite/text/sequence-calls.ts";
import type { LoggedStatement, Statement } from "./node-service.ts";
import { sizeOfStatements } from "./query-rules.ts";
import { tooLarge } from "./transaction-error.ts";

export const transactionLimits = {
  /** The size of one transaction's statements and parameters. */
  logBytes: 32 * 1024 * 1024,
  /** The total size for all open transactions of a node. */
  allLogsBytes: 128 * 1024 * 1024,
  /** How long the logged statements may take to run once. Other writes and merges wait that long. */
  replayMs: 2_000,
  /** How long all re-runs of one transaction's log may take together. */
  allReplaysMs: 60_000,
  /** The timeout of a round trip that only reads, if it occupies the writer. */
  readMs: 10_000,
  /** From this many statements on, the writer keeps a rehearsal (an uncommitted run) open. A shorter log is cheap to run again. */
  keptFrom: 16,
};

export type TransactionLimits = Readonly<typeof transactionLimits>;

/** What the logs of one node share. */
export interface LogRoom {
  readonly limits: TransactionLimits;
  bytes: number;
  /** The size of the row changes saved with log entries (`StatementRecord.kept`). Beyond `logBytes`, no more are saved. */
  keptBytes: number;
}

export interface LogEntry {
  logged: LoggedStatement;
  /** The statement with its original text, for permission checks. */
  readonly statement: Statement;
  readonly writes: boolean;
  /** Whether its result is only a number of rows. */
  readonly onlyCounts?: boolean;
  /** How long it took when it first ran. */
  readonly ms: number;
}

/** The approximate memory of an entry, apart from its statement. */
const entryBytes = 256;

export class TransactionLog {
  readonly entries: LogEntry[] = [];
  /** How many of the entries the writer has a copy of. */
  copied = 0;
  readonly #room: LogRoom;
  #bytes = 0;
  #ms = 0;
  #replayedMs = 0;

  constructor(room: LogRoom) {
    this.#room = room;
  }

  /** How long the statements took when they first ran. */
  get ms(): number {
    return this.#ms;
  }

  /** How many statements the writer must know the locks of. */
  get lockedLength(): number {
    return this.entries.findLastIndex(({ logged }) => logged.locks !== undefined) + 1;
  }

  /** Whether a reader can run it. */
  get onlyReads(): boolean {
    return this.entries.every(({ logged }) => !logged.locks && !logged.undone);
  }

  /** Call before each rehearsal. @throws TransactionError if it would exceed a limit */
  admit(statements: readonly Statement[], isInReader: boolean): void {
    const { limits, bytes: allBytes } = this.#room;
    const more = bytesOf(statements);
    if (this.#bytes + more > limits.logBytes) {
      throw tooLarge(`the statements of a transaction exceed ${megabytes(limits.logBytes)}`);
    }
    if (allBytes + more > limits.allLogsBytes) {
      const limit = megabytes(limits.allLogsBytes);
      throw tooLarge(`the statements of all open transactions exceed ${limit}`);
    }
    if (this.#ms > limits.replayMs && !isInReader) {
      const limit = limits.replayMs / 1000;
      throw tooLarge(
        `the earlier statements of the transaction took over ${limit} s, so no more can follow`,
      );
    }
    if (this.#replayedMs > limits.allReplaysMs) {
      throw tooLarge("the transaction has too many round trips");
    }
  }

  /** Charges a re-run of the log against `allReplaysMs`. At least `minRuns` re-runs are allowed, however long each takes. */
  replayed(ms: number, minRuns = 0): void {
    this.#replayedMs += minRuns === 0 ? ms : Math.min(ms, this.#room.limits.allReplaysMs / minRuns);
  }

  add(entry: LogEntry): void {
    const { keptBytes, limits } = this.#room;
    if (keptBytes + (entry.logged.kept?.bytes ?? 0) > limits.logBytes)
      entry.logged = { ...entry.logged, kept: undefined };
    this.entries.push(entry);
    this.#count(entry, 1);
  }

  /** @returns the entries that it has removed */
  truncate(length: number): LogEntry[] {
    this.copied = Math.min(this.copied, length);
    const removed = this.entries.splice(length);
    for (const entry of removed) this.#count(entry, -1);
    return removed;
  }

  /** Rolls back to a savepoint. Later statements stay logged as undone, because the client may have acted on their results. */
  undoFrom(position: number): void {
    const from = this.entries.findIndex(({ logged }, i) => i >= position && logged.locks);
    if (from >= 0) this.addUndone(this.truncate(from));
  }

  /** Adds statements that run within a savepoint, which is then rolled back. They hold no locks. */
  addUndone(entries: readonly LogEntry[]): void {
    // Statements that set a sequence are left out, since a rollback does not undo that.
    const all = entries.filter(({ logged }) => !maySetSequence(logged.sql));
    all.forEach((entry, i) => {
      const { locks, undone = { opens: 0, closes: 0, locks }, kept: _, ...rest } = entry.logged;
      const opens = undone.opens + Number(i === 0);
      const closes = undone.closes + Number(i === all.length - 1);
      this.add({
        ...entry,
        writes: false,
        logged: { ...rest, undone: { ...undone, opens, closes } },
      });
    });
  }

  /**
   * Rolls back to a savepoint at READ COMMITTED. Later reads of rows that are still locked stay in the log to be checked, up to
   * the first read of a table that a rolled-back statement had locked.
   */
  dropFrom(position: number): void {
    const undone = new Set<string>();
    for (const entry of this.truncate(position)) {
      const { locks = [], ...logged } = entry.logged;
      for (const lock of locks) if (!lock.includes("\0")) undone.add(lock.slice(1));
      if (position === 0 || logged.reads?.some((table) => undone.has(table))) return;
      if (logged.reads) this.add({ ...entry, writes: false, logged });
    }
  }

  #count({ statement, logged, ms }: LogEntry, sign: 1 | -1): void {
    const locks = logged.locks ?? logged.undone?.locks ?? [];
    const ofLocks = locks.reduce((sum, lock) => sum + lock.length, 0);
    this.#room.keptBytes += sign * (logged.kept?.bytes ?? 0);
    const bytes = sign * (bytesOf([statement]) + ofLocks);
    this.#bytes += bytes;
    this.#room.bytes += bytes;
    this.#ms += sign * ms;
  }
}

function bytesOf(statements: readonly Statement[]): number {
  return sizeOfStatements(statements) + statements.length * entryBytes;
}

function megabytes(bytes: number): string {
  return `${Math.round(bytes / 1024 / 1024)} MB`;
}
