/** The statements that an open transaction has run, and the limits on what they may cost. */
import type { LoggedStatement, Statement } from "./node-service.ts";
import { sizeOfStatements } from "./query-rules.ts";
import { tooLarge } from "./transaction-error.ts";

export const transactionLimits = {
  /** The size of one transaction's statements and parameters. */
  logBytes: 32 * 1024 * 1024,
  /** The same for all open transactions of a node. */
  allLogsBytes: 128 * 1024 * 1024,
  /** How long the logged statements may take to run once. Other writes and merges wait that long. */
  replayMs: 2_000,
  /** The same for all round trips together. */
  allReplaysMs: 60_000,
  /** The timeout of a round trip that only reads, if it occupies the writer. */
  readMs: 10_000,
  /** From this many statements on, the writer keeps a rehearsal open. A shorter log is cheap to run again. */
  keptFrom: 16,
};

export type TransactionLimits = Readonly<typeof transactionLimits>;

/** What the logs of one node share. */
export interface LogRoom {
  readonly limits: TransactionLimits;
  bytes: number;
}

export interface LogEntry {
  logged: LoggedStatement;
  /** The statement with its original text, for permission checks. */
  readonly statement: Statement;
  readonly writes: boolean;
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

  /** How many statements the writer must know the locks of. Once it has run one, it runs all that follow. */
  get lockedLength(): number {
    return this.entries.at(-1)?.logged.locks === undefined ? 0 : this.entries.length;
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

  replayed(ms: number): void {
    this.#replayedMs += ms;
  }

  add(entry: LogEntry): void {
    this.entries.push(entry);
    this.#count(entry, 1);
  }

  truncate(length: number): void {
    this.copied = Math.min(this.copied, length);
    for (const entry of this.entries.splice(length)) this.#count(entry, -1);
  }

  #count({ statement, logged, ms }: LogEntry, sign: 1 | -1): void {
    const ofLocks = (logged.locks ?? []).reduce((sum, lock) => sum + lock.length, 0);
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
