/**
 * A transaction over several round trips. The writer is never held for it. The transaction keeps a log of its
 * statements, with a digest of each result. For every round trip the writer runs the log and the new statements, and
 * rolls back: a rehearsal. To commit, it runs the log once more. If any result differs from what the client was shown,
 * the transaction fails with a conflict. Until its first write or lock, a reader rehearses it. See `writer/DESIGN.md`.
 */
import { randomUUID } from "node:crypto";
import { assert } from "../../../core/base/assert.ts";
import { machineMs } from "../../base/process/clock.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import type { ConcurrencyLimit } from "./concurrency-limit.ts";
import { type HeldRights, withCurrentSchema } from "./held-rights.ts";
import { withoutHiddenValues } from "./hidden-values.ts";
import {
  type NodeService,
  type ReplayReport,
  ServiceError,
  type Statement,
  type StatementResult,
  type TransactResult,
  Withdrawal,
} from "./node-service.ts";
import type { ParameterBinder } from "./parameter-binder.ts";
import type { Caller, Permissions } from "./permissions.ts";
import type { TableTurns } from "./table-turns.ts";
import { cancelled, conflict } from "./transaction-error.ts";
import { type LogEntry, type LogRoom, TransactionLog } from "./transaction-log.ts";

export type Isolation = "read committed" | "repeatable read" | "serializable";

export interface BeginOptions {
  readonly isolation: Isolation;
  readonly readOnly: boolean;
  /** The time that SQL's time functions return throughout, in ms since 1970. Default: now. */
  readonly timeMs?: number | undefined;
}

export interface RunOptions {
  /** The timeout in ms; null for no limit. */
  readonly timeoutMs: number | null;
  /** Cancels the statements, even while they run. */
  readonly signal?: AbortSignal | undefined;
  /** The tables in which the statements lock rows (FOR UPDATE). */
  readonly locks?: readonly string[] | undefined;
}

export interface Ran {
  /** After an error: the results of the statements before the failed one. None after a timeout or a conflict. */
  readonly results: readonly StatementResult[];
  readonly error: ServiceError | null;
}

/** The parts of `ClientService` that all its transactions share. */
export interface TransactionHost {
  readonly node: NodeService;
  readonly permissions: Permissions;
  readonly binder: ParameterBinder;
  readonly held: HeldRights;
  readonly running: ConcurrencyLimit;
  readonly turns: TableTurns;
  readonly room: LogRoom;
  /** @param writes receives the tables written @returns whether the statement only reads @throws ServiceError */
  readonly permit: (
    caller: Caller,
    statement: Statement,
    writes: Set<string>,
  ) => boolean | Promise<boolean>;
}

/** One call of `run` or `commit`. */
interface Call {
  readonly statements: readonly Statement[];
  readonly options: RunOptions;
  readonly commits: boolean;
  readonly withdrawal: Withdrawal;
}

/** The statements of a call, up to the first that is refused. */
interface Batch {
  readonly permitted: readonly Pick<LogEntry, "statement" | "writes">[];
  readonly refusal: ServiceError | null;
}

export class OpenTransaction {
  readonly #host: TransactionHost;
  readonly #caller: Caller;
  readonly #options: BeginOptions;
  readonly #timeMs: number;
  readonly #log: TransactionLog;
  readonly #written = new Set<string>();
  readonly #locked = new Set<string>();
  /** The schema that the log was written for. */
  #schema: readonly string[] = [];
  /** The principal whose rights the log was last checked against. */
  #checkedFor: object | null = null;
  #call: Call | null = null;
  #isEnded = false;

  constructor(host: TransactionHost, caller: Caller, options: BeginOptions) {
    this.#host = host;
    this.#caller = caller;
    this.#options = options;
    this.#timeMs = options.timeMs ?? Date.now();
    this.#log = new TransactionLog(host.room);
  }

  /** While this is false, reads that lock nothing should be sent as ordinary queries, which spares the writer. */
  get isLogging(): boolean {
    return this.#options.isolation !== "read committed" || this.#log.entries.length > 0;
  }

  /** Runs statements. If one fails, those before it remain part of the transaction. One call at a time. */
  run(statements: readonly Statement[], options: RunOptions): Promise<Ran> {
    return this.#perform({ statements, options, commits: false, withdrawal: new Withdrawal() });
  }

  /** Runs the last statements and commits. The transaction ends even if that fails. */
  async commit(statements: readonly Statement[], options: RunOptions): Promise<Ran> {
    const call = { statements, options, commits: true, withdrawal: new Withdrawal() };
    try {
      return await this.#perform(call);
    } finally {
      this.rollback();
    }
  }

  /** A position for `rollbackTo`. */
  savepoint(): number {
    return this.#log.entries.length;
  }

  rollbackTo(position: number): void {
    assert(this.#call === null, "a transaction returns to a savepoint between calls");
    const { entries } = this.#log;
    let length = position;
    // The client may still act on what it has read, so the stricter levels keep the reads that saw no undone write.
    if (this.#options.isolation !== "read committed") {
      while (entries[length]?.writes === false) length++;
    }
    this.#log.truncate(length);
  }

  /** Ends the transaction. May be called at any time, and more than once. */
  rollback(): void {
    this.#isEnded = true;
    this.#call?.withdrawal.withdraw(cancelled());
    this.#log.truncate(0);
    for (const table of this.#locked) this.#host.turns.release(table, this);
    this.#locked.clear();
  }

  async #perform(call: Call): Promise<Ran> {
    assert(this.#call === null, "a transaction runs one call at a time");
    const { statements, options, commits, withdrawal } = call;
    if (this.#isEnded) return { results: [], error: cancelled() };
    // Without writes there is nothing to commit: the last rehearsal saw all the reads hold together.
    if (statements.length === 0 && !(commits && this.#log.entries.some(({ writes }) => writes))) {
      return { results: [], error: null };
    }
    const { node, held, running } = this.#host;
    const cancel = (): void => withdrawal.withdraw(cancelled(), true);
    if (options.signal?.aborted === true) cancel();
    options.signal?.addEventListener("abort", cancel);
    // The caller may lose permission while the call waits.
    const permitAgain = async (): Promise<void> => {
      const { refusal } = await this.#permit(call);
      if (refusal !== null) throw refusal;
    };
    const watched = held.watch(permitAgain, (why) => withdrawal.withdraw(why));
    this.#call = call;
    try {
      running.enter();
      return await withCurrentSchema(
        node,
        () => this.#permit(call),
        (batch, schemaVersion) => this.#send(call, batch, schemaVersion),
      ).finally(() => running.leave());
    } catch (error) {
      if (error instanceof ServiceError) return { results: [], error };
      throw error;
    } finally {
      this.#call = null;
      held.forget(watched);
      options.signal?.removeEventListener("abort", cancel);
    }
  }

  /** @throws ServiceError if the log itself may no longer run */
  async #permit({ statements, commits }: Call): Promise<Batch> {
    const { node, permissions, binder, permit } = this.#host;
    const { entries } = this.#log;
    const slice = new TimeSlice();
    const schema = node.schema().statements;
    // A front end may have translated the logged statements by the old types of their columns.
    if (entries.length > 0 && !isSame(schema, this.#schema)) throw conflict("schema change");
    this.#schema = schema;
    const principal = permissions.principalOf(this.#caller);
    for (const { statement } of commits || principal !== this.#checkedFor ? entries : []) {
      await permit(this.#caller, statement, this.#written);
      if (slice.isOver) await slice.next();
    }
    this.#checkedFor = principal;
    const permitted: Batch["permitted"][number][] = [];
    try {
      for (const given of statements) {
        const statement = binder.bind(given);
        const reads = permit(this.#caller, statement, this.#written);
        const writes = !(reads instanceof Promise ? await reads : reads);
        if (writes && this.#options.readOnly) {
          throw new ServiceError("not_readonly", "cannot write in a read-only transaction");
        }
        permitted.push({ statement, writes });
        if (slice.isOver) await slice.next();
      }
      return { permitted, refusal: null };
    } catch (error) {
      if (error instanceof ServiceError) return { permitted, refusal: error };
      throw error;
    }
  }

  async #send(call: Call, { permitted, refusal }: Batch, schemaVersion: number): Promise<Ran> {
    const { withdrawal } = call;
    if (refusal !== null && permitted.length === 0) throw refusal;
    const statements = permitted.map(({ statement }) => statement);
    const writes = permitted.some((one) => one.writes);
    // A transaction that takes turns must not wait for a reader meanwhile.
    const locks = this.#locked.size + (call.options.locks?.length ?? 0) > 0;
    const onlyReads = !writes && !locks && !this.#log.entries.some((one) => one.writes);
    // The statements before a refused one are rehearsed for their results.
    const commits = call.commits && refusal === null && !onlyReads;
    let { timeoutMs } = call.options;
    if (!call.commits) {
      this.#log.admit(statements, onlyReads);
      const waitedMs = await this.#takeTurns(call);
      if (timeoutMs !== null) timeoutMs -= waitedMs;
      if (!writes && !onlyReads) {
        timeoutMs = Math.min(timeoutMs ?? Infinity, this.#host.room.limits.readMs);
      }
    }
    // The client's timeout is for its new statements.
    if (timeoutMs !== null) timeoutMs += this.#log.ms;
    if (withdrawal.why !== null) throw withdrawal.why;
    const log = this.#log.entries.map(({ logged }) => logged);
    const replay = { log, commits, onlyReads, timeMs: this.#timeMs, seed: randomUUID() };
    const request = { statements, timeoutMs, idempotencyKey: null, withdrawal, schemaVersion };
    const limit = commits ? this.#host.permissions.principalOf(this.#caller).limit : undefined;
    const result = await this.#host.node.transact({ ...request, replay, limit });
    if (result.type === "committed") return { results: result.results, error: null };
    const { replay: report } = result;
    if (withdrawal.why !== null) throw withdrawal.why;
    if (report === undefined) throw result.error;
    this.#log.replayed(report.replayMs);
    if (report.end === "conflict") throw conflict("update");
    if (!call.commits) this.#record(call, permitted, report);
    const error = report.end === "rehearsed" ? refusal : this.#shown(result);
    return { results: report.results, error };
  }

  /** @returns how long that took, in ms */
  async #takeTurns({ options: { locks = [], timeoutMs }, withdrawal }: Call): Promise<number> {
    if (locks.length === 0) return 0;
    const { turns, room } = this.#host;
    const fromMs = machineMs();
    const untilMs = fromMs + Math.min(room.limits.turnWaitMs, timeoutMs ?? Infinity);
    const withdrawn = new AbortController();
    withdrawal.withdrawn = () => withdrawn.abort();
    for (const table of locks.toSorted()) {
      if (withdrawal.why !== null) break;
      // One attempt for each table: a transaction that has lost its turn would only lose more by waiting again.
      if (this.#locked.has(table)) continue;
      this.#locked.add(table);
      await turns.take(table, this, Math.max(0, untilMs - machineMs()), withdrawn.signal);
    }
    return machineMs() - fromMs;
  }

  #record({ options }: Call, permitted: Batch["permitted"], report: ReplayReport): void {
    for (const [i, keys] of report.moreKeys) {
      const entry = this.#log.entries[i] as LogEntry;
      entry.logged = { ...entry.logged, keys };
    }
    const locks = (options.locks?.length ?? 0) > 0;
    report.records.forEach((record, i) => {
      const { statement, writes } = permitted[i] as Batch["permitted"][number];
      if (!writes && !locks && !this.isLogging) return;
      const logged = { sql: statement.sql, parameters: statement.parameters, ...record };
      const ms = (report.results[i] as StatementResult).seconds * 1000;
      this.#log.add({ logged, statement, writes, ms });
    });
  }

  #shown({ error }: Extract<TransactResult, { type: "failed" }>): ServiceError {
    const principal = this.#host.permissions.principalOf(this.#caller);
    return withoutHiddenValues(error, principal, this.#written, this.#schema);
  }
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((sql, i) => sql === b[i]));
}
