/**
 * Runs queries in a pool of reader processes, which are started on demand and stopped when idle. Short queries are pipelined to a
 * reader; if one turns out slow, those behind it move to another reader. A query that times out is cancelled if it is waiting for
 * its rows to be consumed. If it is busy inside SQLite, its process is killed, and queries that had not started there run
 * elsewhere.
 */
import { resolve } from "node:path";
import {
  type Replay,
  ServiceError,
  type TransactRequest,
  type TransactResult,
} from "../service/node-service.ts";
import { type PlainResult, resultOf } from "../service/result.ts";
import type { BackupOrigin } from "../store/copies/backup-origin.ts";
import { BackupRun } from "./backup-run.ts";
import {
  PendingQuery,
  type QueryOwner,
  type ReaderRequest,
  type ReaderResult,
} from "./pending-query.ts";
import { PooledReader, type ReaderOwner } from "./pooled-reader.ts";
import { type ReaderHost, thisMachine } from "./reader-host.ts";
import type { CurrentOverlay } from "./overlay.ts";

export interface ReaderPoolOptions {
  readonly path: string;
  readonly overlay?: CurrentOverlay | undefined;
  readonly maxReaders: number;
  /** The limit on open queries per reader, which are mostly waiting for their clients. Further queries are queued. */
  readonly maxOpen?: number;
  /** A reader that is idle for this long is stopped. */
  readonly idleMs: number;
  /** The idle time after which the last reader is stopped. It stays longer, because more queries are likely and a start is slow. */
  readonly lastIdleMs: number;
  /**
   * A query fails with `StepTooLongError`, and its reader is killed, once one batch has taken this long by the clock and
   * this much CPU time. Default: no limit.
   */
  readonly maxStep?: { readonly ms: number; readonly workedMs: number };
  /** Whether timeouts count the readers' CPU time, where the system reports it, so that a busy machine causes none. */
  readonly countsWork?: boolean;
  /**
   * Lowers a reader's priority once its query has taken this much CPU time. The reader takes no further queries, and is
   * stopped when idle. Needs `countsWork`.
   */
  readonly longRuns?: { readonly workedMs: number; lower(pid: number): void };
  /** Provides the clock, timers and processes. Default: the real ones. */
  readonly host?: ReaderHost;
}

/** Commands in flight per reader. Pipelining hides the round trip. */
const depth = 8;
/** Once a query has run this long, those behind it move to another reader. */
const slowMs = 15;
const usualMaxOpen = 32;
/** Queries that wait for a reader; more are refused. */
const maxQueued = 4096;
/** How often to check a reader that is working on a cancelled query. */
const checkMs = 25;
/** Each limit on CPU time implies a wall-clock limit that is this many times as long, because a reader may hang. */
const starvedTimes = 10;
/** After this many failed starts in a row, the queued queries fail. */
const maxFailures = 3;
/** A query that was running in this many reader crashes is taken to be their cause. */
const maxCrashes = 2;

export class StepTooLongError extends ServiceError {
  constructor() {
    super("timeout", "the query exceeded this pool's time limit for one batch of rows");
  }
}

export class ReaderPool implements QueryOwner {
  readonly #options: ReaderPoolOptions;
  readonly #readers = new Set<PooledReader>();
  /** The running backups, by target path. */
  readonly #backups = new Map<string, BackupRun>();
  #queue: PendingQuery[] = [];
  #failures = 0;
  #closed = false;
  readonly #host: ReaderHost;
  #cancelTimer: (() => void) | null = null;
  #timerMs = Infinity;
  /** When the timer last checked the readers. */
  #checkedMs = -Infinity;
  readonly #deadlines = new Set<PendingQuery>();
  kills = 0;

  constructor(options: ReaderPoolOptions) {
    this.#options = options;
    this.#host = options.host ?? thisMachine;
  }

  get size(): number {
    return this.#readers.size;
  }

  get queued(): number {
    return this.#queue.length;
  }

  /** Writes a consistent copy of the database to a new file. @throws ServiceError */
  async backup(path: string, origin: BackupOrigin | null = null): Promise<void> {
    if (this.#closed) throw stopping();
    const to = resolve(path);
    if (this.#backups.has(to)) {
      throw new ServiceError("sql", `a backup to ${path} is already in progress`);
    }
    const run = new BackupRun(this.#options.path, to, origin);
    this.#backups.set(to, run);
    try {
      await run.done;
    } finally {
      this.#backups.delete(to);
    }
  }

  /** Stops idle readers to free memory. They are restarted when needed. */
  endIdle(): void {
    for (const reader of this.#readers) if (reader.idle) reader.kill();
  }

  /**
   * Kills a reader that uses too much memory. Its current query is refused; the others continue elsewhere.
   * @returns false if the pid is not one of this pool's readers.
   */
  endTooLarge(pid: number): boolean {
    const reader = [...this.#readers].find((one) => one.pid === pid);
    if (reader === undefined) return false;
    if (reader.at !== null) this.#cancel(reader.at, tooLarge());
    reader.kill();
    return true;
  }

  close(): void {
    this.#closed = true;
    this.#cancelTimer?.();
    for (const query of this.#queue.splice(0)) query.fail(stopping());
    for (const reader of this.#readers) reader.kill();
    for (const backup of this.#backups.values()) backup.stop(stopping());
  }

  more(query: PendingQuery): void {
    if (this.#closed) {
      query.fail(stopping());
      return;
    }
    if (query.reader !== null) query.reader.more(query);
    else this.#queue.push(query);
    this.#dispatch();
  }

  dropped(query: PendingQuery): void {
    this.#deadlines.delete(query);
    query.reader?.drop(query);
    this.#queue = this.#queue.filter((waiting) => waiting !== query);
  }

  /**
   * Runs a rehearsal (an open transaction's uncommitted statements) that only reads. It is queued, timed and cancelled as a query
   * is.
   */
  async rehearse(request: TransactRequest, replay: Replay): Promise<TransactResult> {
    const { statements, timeoutMs, schemaVersion, withdrawal } = request;
    const withdrawn = new AbortController();
    if (withdrawal !== undefined) withdrawal.withdrawn = () => withdrawn.abort();
    try {
      const { rehearsed } = await this.query({
        sql: "",
        parameters: [],
        timeoutMs,
        signal: withdrawn.signal,
        rehearsal: { statements, replay },
        ...(schemaVersion !== undefined && { schemaVersion }),
      });
      return resultOf(rehearsed as PlainResult);
    } catch (error) {
      return { type: "failed", statement: 0, error: error as ServiceError, seconds: 0 };
    }
  }

  query(request: ReaderRequest): Promise<ReaderResult> {
    if (this.#closed) return Promise.reject(stopping());
    if (this.#queue.length >= maxQueued) {
      return Promise.reject(
        new ServiceError("overloaded", "too many queries are waiting; try again in a moment"),
      );
    }
    const query = new PendingQuery(request, this.#host.nowMs(), this);
    if (query.deadlineMs < Infinity) this.#deadlines.add(query);
    const { signal } = request;
    if (signal !== undefined) {
      const abort = (): void => {
        this.#cancel(
          query,
          new ServiceError("timeout", "the query was cancelled because its client has left"),
        );
      };
      if (signal.aborted) queueMicrotask(abort);
      else signal.addEventListener("abort", abort, { once: true });
      // Node.js keeps a signal of `AbortSignal.any` alive while it has a listener, and with it the query.
      query.ended = () => signal.removeEventListener("abort", abort);
    }
    this.#queue.push(query);
    this.#dispatch();
    return query.result;
  }

  #dispatch(): void {
    while (this.#queue.length > 0) {
      const reader = this.#choose();
      if (reader === null) break;
      const query = this.#queue.shift() as PendingQuery;
      if (!query.over) reader.begin(query, this.#options.overlay?.value ?? null);
    }
    if (this.#queue.length > 0 && this.#mayStart()) this.#start();
    this.#schedule();
  }

  /** Picks the least busy reader, skipping any that is on a slow query. */
  #choose(): PooledReader | null {
    const nowMs = this.#host.nowMs();
    const { maxOpen = usualMaxOpen } = this.#options;
    let best: PooledReader | null = null;
    for (const reader of this.#readers) {
      const slow = reader.depth > 0 && nowMs - reader.headSinceMs > slowMs;
      if (reader.opening || reader.killed || reader.isLowered || slow) continue;
      if (reader.depth >= depth || reader.open >= maxOpen) continue;
      if (best === null || reader.depth < best.depth) best = reader;
    }
    return best;
  }

  #mayStart(): boolean {
    if (this.#readers.size >= this.#options.maxReaders) return false;
    for (const reader of this.#readers) if (reader.opening) return false;
    return true;
  }

  #start(): void {
    const { path, countsWork } = this.#options;
    const owner: ReaderOwner = {
      free: () => {
        this.#failures = 0;
        this.#dispatch();
      },
      ended: (ended, pending, why) => this.#ended(ended, pending, why),
    };
    this.#readers.add(new PooledReader(path, this.#host, owner, countsWork));
  }

  #ended(reader: PooledReader, pending: readonly PendingQuery[], why: string | null): void {
    this.#readers.delete(reader);
    for (const query of pending) if (query.crashes >= maxCrashes) query.fail(crashedReaders());
    const left = pending.filter((query) => !query.over);
    if (this.#closed) {
      for (const query of left) query.fail(stopping());
      return;
    }
    for (const query of left) query.reader = null;
    // The others still have rows to deliver, and are re-run when more are requested.
    this.#queue.unshift(...left.filter(({ asking }) => asking));
    if (reader.opening && ++this.#failures >= maxFailures) {
      this.#failures = 0;
      const cannot = new ServiceError("store_failed", why ?? "could not start a reader process");
      for (const query of this.#queue.splice(0)) query.fail(cannot);
      return;
    }
    this.#dispatch();
  }

  /** One timer for whatever comes first: a deadline, a slow query, or a reader to stop. */
  #schedule(): void {
    let atMs = Infinity;
    for (const query of this.#deadlines) {
      if (query.over) this.#deadlines.delete(query);
      else if (query.deadlineMs < atMs) atMs = query.deadlineMs;
    }
    for (const reader of this.#readers) {
      if (reader.useless) atMs = Math.min(atMs, this.#host.nowMs() + checkMs);
      if (reader.hasWaiting) atMs = Math.min(atMs, reader.headSinceMs + slowMs + 1);
      // A reader that is past these times has lacked CPU time, and is checked again.
      const dueMs = Math.min(this.#stepEndMs(reader), this.#lowerAtMs(reader));
      atMs = Math.min(atMs, Math.max(dueMs, this.#checkedMs + checkMs));
      if (reader.idle) atMs = Math.min(atMs, reader.idleSinceMs + this.#idleLimitMs(reader));
    }
    const soonest = Math.max(atMs, this.#host.nowMs() + 1);
    if (this.#cancelTimer !== null && soonest >= this.#timerMs) return;
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    this.#timerMs = Infinity;
    if (soonest === Infinity || this.#closed) return;
    this.#timerMs = soonest;
    this.#cancelTimer = this.#host.later(soonest - this.#host.nowMs(), () => this.#onTimer());
  }

  #onTimer(): void {
    if (this.#closed) return;
    this.#cancelTimer = null;
    this.#timerMs = Infinity;
    const nowMs = (this.#checkedMs = this.#host.nowMs());
    for (const query of this.#deadlines) if (query.deadlineMs <= nowMs) this.#timeOut(query);
    for (const reader of this.#readers) {
      const { at } = reader;
      const isTooLong = at !== null && this.#isStepTooLong(reader, nowMs);
      if (isTooLong) this.#cancel(at, new StepTooLongError());
      if (isTooLong || reader.isStuck()) {
        // SQLite is running the query and cannot be interrupted.
        this.kills++;
        reader.kill();
        continue;
      }
      if (this.#lowerAtMs(reader) <= nowMs) this.#lowerIfLong(reader);
      if (reader.hasWaiting && nowMs - reader.headSinceMs > slowMs) {
        this.#queue.unshift(...reader.takeWaiting());
      }
      if (reader.idle && nowMs - reader.idleSinceMs >= this.#idleLimitMs(reader)) {
        reader.kill();
        // One at a time: the next may be the last reader, which has a longer idle limit.
        break;
      }
    }
    this.#dispatch();
  }

  #stepEndMs(reader: PooledReader): number {
    const maxMs = this.#options.maxStep?.ms ?? Infinity;
    return reader.at === null || reader.killed ? Infinity : reader.headSinceMs + maxMs;
  }

  #isStepTooLong(reader: PooledReader, nowMs: number): boolean {
    const { maxStep } = this.#options;
    if (maxStep === undefined || nowMs < this.#stepEndMs(reader)) return false;
    if (nowMs - reader.headSinceMs >= starvedTimes * maxStep.ms) return true;
    return (reader.headWorkedMs() ?? Infinity) >= maxStep.workedMs;
  }

  /** The earliest time at which the reader's query can have become a long one. */
  #lowerAtMs({ at, killed, isLowered, headSinceMs }: PooledReader): number {
    const longMs = this.#options.longRuns?.workedMs ?? Infinity;
    return at === null || killed || isLowered ? Infinity : headSinceMs + longMs - at.workedMs;
  }

  #lowerIfLong(reader: PooledReader): void {
    const { longRuns } = this.#options;
    if (longRuns === undefined || reader.at === null) return;
    if (workOf(reader.at) < longRuns.workedMs) return;
    reader.isLowered = true;
    longRuns.lower(reader.pid);
  }

  #idleLimitMs({ isLowered }: PooledReader): number {
    if (isLowered) return 0;
    const { idleMs, lastIdleMs } = this.#options;
    const staying = [...this.#readers].filter(({ killed }) => !killed);
    return staying.length > 1 ? idleMs : lastIdleMs;
  }

  #timeOut(query: PendingQuery): void {
    const timeoutMs = query.request.timeoutMs ?? Infinity;
    const leftMs = this.#options.countsWork === true ? timeoutMs - workOf(query) : 0;
    const nowMs = this.#host.nowMs();
    if (leftMs <= 0)
      this.#cancel(query, new ServiceError("timeout", "the query took longer than its timeout"));
    else if (nowMs - query.askedMs >= starvedTimes * timeoutMs) this.#cancel(query, starved());
    else query.deadlineMs = nowMs + Math.max(leftMs, checkMs);
  }

  #cancel(query: PendingQuery, why: ServiceError): void {
    this.#deadlines.delete(query);
    if (query.over) return;
    this.dropped(query);
    query.fail(why);
    this.#schedule();
  }
}

/** The CPU time that readers have spent on the query; Infinity if unknown. */
function workOf(query: PendingQuery): number {
  const { reader, workedMs } = query;
  return reader?.at === query ? workedMs + (reader.headWorkedMs() ?? Infinity) : workedMs;
}

function starved(): ServiceError {
  return new ServiceError("overloaded", "the machine is too busy to run the query", {
    hint: "try again later",
  });
}

function stopping(): ServiceError {
  return new ServiceError("shutting_down", "the node is stopping");
}

function tooLarge(): ServiceError {
  return new ServiceError("refused", "the query needs more memory than limits.memory allows", {
    hint: "select fewer rows or columns, or raise limits.memory",
  });
}

function crashedReaders(): ServiceError {
  return new ServiceError(
    "store_failed",
    `the reader process crashed ${maxCrashes} times while running this query; it may have run out of memory`,
    { hint: "select fewer rows or columns, or raise limits.memory" },
  );
}
