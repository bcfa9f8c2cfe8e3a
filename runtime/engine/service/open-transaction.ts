/**
 * Runs a client's transaction that spans several round trips, without occupying the writer process between them. It keeps a log of
 * its statements, with the locks and a digest of the result of each. The writer runs new statements after the log without
 * committing, which is called a rehearsal. To commit, it runs the log once more. Locks keep other sessions from changing the
 * results. If some write has changed them anyway, the transaction fails with a conflict. Until its first write or lock, a reader
 * process rehearses it. See `writer/DESIGN.md`.
 */
import { randomUUID } from "node:crypto";
import { assert } from "../../../core/base/assert.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { machineMs } from "../../base/process/clock.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import type { RequestSlots, Slot } from "./limits/request-slots.ts";
import { type HeldRights, withCurrentSchema } from "./held-rights.ts";
import { waitForNumbers } from "../store/sequences/number-wait.ts";
import { withoutHiddenValues } from "./hidden-values.ts";
import {
  type NodeService,
  type Replay,
  type ReplayReport,
  ServiceError,
  type Statement,
  type StatementResult,
  type TransactResult,
  Withdrawal,
} from "./node-service.ts";
import type { ParameterBinder } from "./parameter-binder.ts";
import type { Caller, Permissions } from "./permissions.ts";
import type { Holder, LockHolders } from "./locks/lock-holders.ts";
import type { ClusterLocks } from "./locks/cluster-locks.ts";
import { type Rehearsal, TransactionLocks, type WaitLimits } from "./locks/transaction-locks.ts";
import { LockOwner } from "./locks/lock-owner.ts";
import { cancelled, conflict, OutdatedTranslation, TransactionError } from "./transaction-error.ts";
import { type LogEntry, type LogRoom, TransactionLog } from "./transaction-log.ts";
import { maySetSequence } from "../../base/sqlite/text/sequence-calls.ts";
import type { AllowedAbsence } from "../../../core/migration-lock/majority.ts";
import { Migration } from "./migration.ts";
import type { MigratingClient } from "./migration-lock/migration-work.ts";
import type { Claim } from "./migration-lock/claim.ts";
import type { NodeMigrationLock } from "./migration-lock/node-migration-lock.ts";
import { storedObjects } from "../../../core/schema/schema-source.ts";
import { namesAny } from "./schema-service.ts";

export type Isolation = "read committed" | "repeatable read" | "serializable";

export interface BeginOptions {
  readonly isolation: Isolation;
  readonly readOnly: boolean;
  /** The time that SQL's time functions return throughout, in ms since 1970. Default: now. */
  readonly timeMs?: number | undefined;
  /** The session, if it can hold other locks too. */
  readonly owner?: LockOwner;
}

export interface RunOptions {
  /** The timeout in ms; null for no limit. */
  readonly timeoutMs: number | null;
  /** Cancels the statements, even while they run. */
  readonly signal?: AbortSignal | undefined;
  /** The tables in which the statements lock rows (FOR UPDATE). */
  readonly locks?: readonly string[] | undefined;
  /** Whether those locks, and the isolation of SERIALIZABLE, hold on other nodes too. */
  readonly locksCluster?: boolean;
  /** How long they may wait for locks, within their timeout. */
  readonly lockTimeoutMs?: number | null;
  /** The schema for whose types a front end has translated them. */
  readonly translatedFor?: readonly string[];
  /** How many members may be absent while a migration writes rows (`patina.allow_absent`). Default: none. */
  readonly allowedAbsence?: AllowedAbsence;
  /** Whether a migration may disregard the rows of other regions (`patina.ignore_other_regions`). */
  readonly ignoresOtherRegions?: boolean;
}

export interface Ran {
  /** After an error: the results of the statements before the failed one. None after a timeout or a conflict. */
  readonly results: readonly StatementResult[];
  readonly error: ServiceError | null;
  /** Set once a transaction that writes has committed. */
  readonly committed?: Committed | undefined;
}

/** The committed version and the tables written, for a client that then waits for peers to apply them. */
export interface Committed
  extends Pick<Extract<TransactResult, { type: "committed" }>, "version" | "author"> {
  readonly tables: ReadonlySet<string>;
}

export type UsedTables = Readonly<Record<"reads" | "writes", readonly string[]>>;

/** The parts of `ClientService` that all its transactions share. */
export interface TransactionHost {
  readonly node: NodeService;
  readonly migrationLock: NodeMigrationLock | undefined;
  readonly locks: ClusterLocks | undefined;
  readonly permissions: Permissions;
  readonly binder: ParameterBinder;
  readonly held: HeldRights;
  readonly slots: RequestSlots;
  readonly holders: LockHolders;
  readonly room: LogRoom;
  /** @param writes receives the tables written @returns whether the statement only reads @throws ServiceError */
  readonly permit: (
    caller: Caller,
    statement: Statement,
    writes: Set<string>,
    inspected?: (tables: UsedTables) => void,
  ) => boolean | Promise<boolean>;
}

type Failed = Extract<TransactResult, { type: "failed" }>;

/** One call of `run` or `commit`. */
interface Call {
  readonly statements: readonly Statement[];
  readonly options: RunOptions;
  readonly commits: boolean;
  readonly withdrawal: Withdrawal;
  /** How often it has waited for sequence numbers. */
  numberWaits?: number;
  /** Called whenever the request must be sent again. @returns an error with which to end the call, instead of waiting */
  readonly answered?: (retry: Retry) => Error | null;
}

/** The statements of a call, up to the first that is refused. */
interface Batch {
  readonly permitted: readonly (Pick<LogEntry, "statement" | "writes"> & {
    readonly tables: UsedTables | undefined;
  })[];
  readonly refusal: ServiceError | null;
}

/** A request that must be sent again, once these transactions have released a lock. */
interface Retry {
  readonly by: readonly number[];
  readonly request: number;
  /** Set if it waits for sequence numbers instead. */
  readonly numbers?: Promise<void>;
  /** Set if it waits for a migration instead: the `Fences.generation` at which the migration blocked it. */
  readonly fence?: number | undefined;
}

/** Ends a rehearsal that would wait for a lock of another node. No client sees it. */
const heldElsewhere = new Error("another node holds a lock");

export class OpenTransaction {
  readonly #host: TransactionHost;
  readonly #caller: Caller;
  readonly #options: BeginOptions;
  readonly #timeMs: number;
  readonly #log: TransactionLog;
  readonly #holder: Holder;
  readonly #clusterLocks: TransactionLocks | null;
  readonly #read = new Set<string>();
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
    this.#holder = host.holders.create(options.owner ?? new LockOwner(), this.#log);
    this.#clusterLocks = host.locks ? new TransactionLocks(host.locks, this.#holder.owner) : null;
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

  /** Continues as a migration. This object keeps its locks until `rollback`. */
  migrate(claim: Claim, client?: MigratingClient): Migration {
    const { entries } = this.#log;
    // Other nodes have written since these ran, and the migration must cover those rows too (TU13).
    // Above READ COMMITTED the client may rely on every count, so the transaction fails instead.
    const mayCountAnew = this.#options.isolation === "read committed";
    const log = entries.flatMap(({ logged: { reads, ...logged }, writes, onlyCounts }) => {
      const hasFoundNoRows = reads !== undefined && writes && onlyCounts === true;
      if (logged.undone || (reads !== undefined && !hasFoundNoRows)) return [];
      return {
        ...logged,
        digest: hasFoundNoRows ? "0" : logged.digest,
        takesAllRows: onlyCounts === true && mayCountAnew,
      };
    });
    const schema = entries.length > 0 ? this.#schema : this.#host.node.schema().statements;
    return new Migration(this.#host, this.#caller, {
      id: this.#holder.id,
      timeMs: this.#timeMs,
      schema,
      log,
      claim,
      client,
    });
  }

  /** Call before that migration commits. @throws ServiceError if the session has lost a lock */
  async confirmLocks({ timeoutMs, signal }: RunOptions): Promise<void> {
    if (this.#clusterLocks?.hasSessionGrants === true)
      await this.#clusterLocks.confirm(timeoutMs, signal);
  }

  /** A position for `rollbackTo`. */
  savepoint(): number {
    return this.#log.entries.length;
  }

  rollbackTo(position: number): void {
    assert(this.#call === null, "a transaction returns to a savepoint between calls");
    if (this.#options.isolation === "read committed") this.#log.dropFrom(position);
    else this.#log.undoFrom(position);
    this.#released();
  }

  /** Ends the transaction. May be called at any time, and more than once. */
  rollback(): void {
    this.#isEnded = true;
    this.#call?.withdrawal.withdraw(cancelled());
    this.#log.truncate(0);
    this.#released();
  }

  #released(): void {
    this.#host.holders.released(this.#holder);
    // A commit that is under way must keep its locks until its version is known.
    if (this.#call === null) this.#clusterLocks?.keepOnly(() => this.#locksFrom(0));
  }

  #locksFrom(position: number): string[] {
    return this.#log.entries.slice(position).flatMap(({ logged }) => logged.locks ?? []);
  }

  async #perform(call: Call): Promise<Ran> {
    assert(this.#call === null, "a transaction runs one call at a time");
    const { statements, options, commits, withdrawal } = call;
    if (this.#isEnded) return { results: [], error: cancelled() };
    // Without writes there is nothing to commit: the last rehearsal saw all the reads hold together.
    if (statements.length === 0 && !(commits && this.#log.entries.some(({ writes }) => writes))) {
      return { results: [], error: null };
    }
    const { held } = this.#host;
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
      this.#clusterLocks?.check();
      return await (options.locksCluster === true && this.#clusterLocks !== null
        ? this.#sendAmongMembers(call, this.#clusterLocks)
        : this.#sendUntilFree(call));
    } catch (error) {
      if (error instanceof ServiceError) return { results: [], error: withdrawal.why ?? error };
      throw error;
    } finally {
      this.#call = null;
      if (options.locks?.length || this.#isEnded)
        this.#clusterLocks?.keepOnly(() => this.#locksFrom(0));
      held.discard(watched);
      options.signal?.removeEventListener("abort", cancel);
    }
  }

  /** Sends a call whose locks must hold on all nodes: rehearses it until the members have granted them, then commits if asked. */
  async #sendAmongMembers(call: Call, locks: TransactionLocks): Promise<Ran> {
    const tables = this.#replicated(call.options.locks ?? []);
    const limits = limitsOf(call);
    if (tables.length === 0) return await this.#sendInOrder(call, locks, limits);
    const position = this.#log.entries.length;
    for (;;) {
      const rehearsal = this.#rehearsalOf(call, limits);
      const ran = await locks.lockRows(tables, rehearsal, limits).catch((error: unknown) => {
        rehearsal.undo(true);
        throw error;
      });
      const writes = this.#log.entries.some((entry) => entry.writes);
      if (!call.commits || ran.error !== null || !writes) return ran;
      try {
        const end = await this.#sendInOrder({ ...call, statements: [] }, locks, limits);
        return { ...end, results: ran.results };
      } catch (error) {
        // A transaction of one step has shown its client nothing yet, so it does not fail with a conflict.
        const isConflict = error instanceof TransactionError && error.reason === "conflict";
        if (!isConflict || position > 0 || machineMs() >= limits.untilMs) throw error;
        locks.check();
        rehearsal.undo(true);
      }
    }
  }

  /** Sends the call. A SERIALIZABLE commit first locks its tables on all nodes, which orders it among other nodes' commits. */
  async #sendInOrder(call: Call, locks: TransactionLocks, limits: WaitLimits): Promise<Ran> {
    if (call.commits && this.#options.isolation === "serializable") {
      // This finds the tables of its last statements.
      await this.#permit({ ...call, commits: false });
      const written = this.#replicated(this.#written);
      if (written.length > 0) await locks.lockTables(this.#replicated(this.#read), written, limits);
    }
    return await this.#sendUntilFree(call);
  }

  #rehearsalOf(call: Call, { untilMs }: WaitLimits): Rehearsal<Ran> {
    const { holders } = this.#host;
    const position = this.#log.entries.length;
    let hasUndone = false;
    const run = async (taken: readonly string[]): Promise<Ran | null> => {
      let standIn = taken.length > 0 ? holders.standIn(taken) : null;
      const answered = (retry: Retry | null): Error | null => {
        // The writer has asked for the request again.
        if (retry?.by.length === 0 && !retry.numbers && retry.fence === undefined) return null;
        const isHeld = standIn !== null && retry?.by.includes(standIn.id) === true;
        // The list of other nodes' locks is soon outdated, so it is dropped before any wait.
        if (standIn !== null) holders.released(standIn);
        if (hasUndone) holders.released(this.#holder);
        [standIn, hasUndone] = [null, false];
        return isHeld ? heldElsewhere : null;
      };
      const timeoutMs = untilMs < Infinity ? Math.max(1, untilMs - machineMs()) : null;
      const options = { ...call.options, timeoutMs };
      return await this.#sendUntilFree({ ...call, options, commits: false, answered })
        .catch((error: unknown) => (error === heldElsewhere ? null : Promise.reject(error)))
        .finally(() => answered(null));
    };
    const undo = (isForLong: boolean): void => {
      this.#log.truncate(position);
      hasUndone = !isForLong;
      if (isForLong) holders.released(this.#holder);
    };
    return { run, undo, locks: () => this.#locksFrom(position) };
  }

  /** Keeps only the names of replicated tables, in lower case. */
  #replicated(names: Iterable<string>): string[] {
    const folded = Array.from(names, foldCase);
    if (folded.length === 0) return [];
    const tables = new Set(this.#host.node.schema().tables.map(foldCase));
    return folded.filter((name) => tables.has(name));
  }

  /** Sends the call, and resends it after each wait for a local lock, a migration or sequence numbers, until it has a result. */
  async #sendUntilFree(call: Call): Promise<Ran> {
    const { node, slots, holders, migrationLock } = this.#host;
    const { options, withdrawal } = call;
    let waitedMs = 0;
    for (let fromMs: number | undefined; ; waitedMs = machineMs() - fromMs) {
      const timeoutMs = options.timeoutMs === null ? null : options.timeoutMs - waitedMs;
      if (call.commits && this.#clusterLocks?.hasSessionGrants === true)
        await this.#clusterLocks.confirm(timeoutMs, signalOf(withdrawal));
      // A call that waits for a lock has no slot, or waiters could keep the holder from committing.
      const slot = slots.take("running");
      const sent = await withCurrentSchema(
        node,
        () => this.#permit(call),
        (batch, schemaVersion) => this.#send(call, slot, batch, schemaVersion, timeoutMs),
      ).finally(() => slot.release());
      if ("results" in sent) return sent;
      const end = call.answered?.(sent);
      if (end) throw end;
      fromMs ??= machineMs();
      if (sent.numbers !== undefined) await sent.numbers;
      const owners = holders.ownersOf(sent.by, sent.request);
      if ((owners.length === 0 && sent.fence === undefined) || withdrawal.why !== null) continue;
      const signal = signalOf(withdrawal);
      const limitMs = Math.min(options.timeoutMs ?? Infinity, options.lockTimeoutMs ?? Infinity);
      try {
        const leftMs = limitMs - waitedMs;
        if (sent.fence !== undefined)
          await migrationLock?.fences.changed(sent.fence, leftMs, signal);
        else await this.#holder.owner.waitFor(owners, leftMs, signal);
      } catch (error) {
        if ((error as TransactionError).reason === "locked" && limitMs === options.timeoutMs)
          throw new ServiceError("timeout", "canceling statement due to statement timeout");
        throw withdrawal.why ?? error;
      }
    }
  }

  /** Binds the new statements and checks the caller's rights. @throws ServiceError if the logged ones may no longer run */
  async #permit({ statements, commits, options }: Call): Promise<Batch> {
    const { node, permissions, binder, permit } = this.#host;
    const { entries } = this.#log;
    const slice = new TimeSlice();
    const schema = node.schema().statements;
    // A front end may have translated the logged statements by the old types of their columns.
    if (entries.length > 0 && !isSame(schema, this.#schema)) throw conflict("schema change");
    if (isOutdated(statements, options.translatedFor ?? schema, schema))
      throw entries.length > 0 ? conflict("schema change") : new OutdatedTranslation();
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
        let tables: UsedTables | undefined;
        const reads = permit(this.#caller, statement, this.#written, (used) => (tables = used));
        const writes = !(reads instanceof Promise ? await reads : reads);
        if (writes && this.#options.readOnly) {
          throw new ServiceError("not_readonly", "cannot write in a read-only transaction");
        }
        for (const table of tables?.reads ?? []) this.#read.add(table);
        permitted.push({ statement, writes, tables });
        if (slice.isOver) await slice.next();
      }
      return { permitted, refusal: null };
    } catch (error) {
      if (error instanceof ServiceError) return { permitted, refusal: error };
      throw error;
    }
  }

  async #send(
    call: Call,
    slot: Slot,
    { permitted, refusal }: Batch,
    schemaVersion: number,
    leftMs: number | null,
  ): Promise<Ran | Retry> {
    const { node, holders, permissions } = this.#host;
    const { withdrawal } = call;
    if (refusal !== null && permitted.length === 0) throw refusal;
    const statements = permitted.map(({ statement }) => statement);
    const writes = permitted.some((one) => one.writes);
    const { locks = [] } = call.options;
    for (const table of locks) this.#locked.add(table);
    const onlyReads = !writes && locks.length === 0 && this.#log.onlyReads;
    if (!onlyReads) slot.moveTo("writer");
    // The statements before a refused one are rehearsed for their results.
    const commits = call.commits && refusal === null && !onlyReads;
    let timeoutMs = leftMs;
    if (!call.commits) {
      this.#log.admit(statements, onlyReads);
      if (!writes && !onlyReads) {
        timeoutMs = Math.min(timeoutMs ?? Infinity, this.#host.room.limits.readMs);
      }
    }
    // The client's timeout is for its new statements.
    if (timeoutMs !== null) timeoutMs += this.#log.ms;
    if (withdrawal.why !== null) throw withdrawal.why;
    if (!commits && !onlyReads) holders.add(this.#holder);
    const replay = this.#replay(permitted, commits, onlyReads);
    const request = { statements, timeoutMs, idempotencyKey: null, withdrawal, schemaVersion };
    const principal = commits ? permissions.principalOf(this.#caller) : undefined;
    const [limit, token] = [principal?.limit, principal?.name];
    const tables = commits ? [...this.#written] : undefined;
    try {
      const result = await node.transact({ ...request, replay, limit, token, tables });
      if (result.type === "committed") {
        const committed = this.#written.size > 0 ? { ...result, tables: this.#written } : undefined;
        return { results: result.results, error: null, committed };
      }
      if (result.fence !== undefined) {
        holders.released(this.#holder);
        return { by: [], request: 0, fence: result.fence };
      }
      const { numberWaits = 0 } = call;
      const numbers = waitForNumbers(result, numberWaits, timeoutMs);
      if (numbers === null) return this.#rehearsed(call, { permitted, refusal }, replay, result);
      call.numberWaits = numberWaits + 1;
      holders.released(this.#holder);
      return { by: [], request: 0, numbers };
    } catch (error) {
      // The writer may have given it locks that did not enter the log.
      holders.released(this.#holder);
      throw error;
    } finally {
      this.#holder.isRunning = false;
    }
  }

  #replay(permitted: Batch["permitted"], commits: boolean, onlyReads: boolean): Replay {
    const { holders, room } = this.#host;
    const { entries, copied, ms } = this.#log;
    // A commit sends the whole log, so that it never depends on the writer's copy.
    const from = commits || onlyReads ? 0 : copied;
    const log = entries.slice(from).map(({ logged }) => logged);
    const replay = { log, commits, onlyReads, timeMs: this.#timeMs, seed: randomUUID() };
    if (onlyReads || holders.isEmpty) return replay;
    const isReadCommitted = this.#options.isolation === "read committed";
    const tables = [...this.#locked, ...this.#written].map(foldCase);
    const reads = isReadCommitted && !commits ? this.#readsOf(permitted, tables) : [];
    const costMs = !commits && entries.length >= room.limits.keptFrom ? ms : null;
    const own = { id: this.#holder.id, from, isReadCommitted, tables, reads, costMs };
    return { ...replay, locking: { ...own, ...holders.next() } };
  }

  /** The tables that each statement uses, or null if it must always be re-run, as when it uses a locked local (untracked) table. */
  #readsOf(permitted: Batch["permitted"], locked: readonly string[]): (string[] | null)[] {
    const replicated = this.#host.node.schema().tables.map(foldCase);
    const local = locked.filter((table) => !replicated.includes(table));
    return permitted.map(({ statement, writes, tables }) => {
      if (tables === undefined || (writes && tables.writes.length === 0)) return null;
      if (maySetSequence(statement.sql)) return null;
      if (local.length > 0 && /last_insert_rowid/i.test(statement.sql)) return null;
      const used = [...tables.reads, ...tables.writes].map(foldCase);
      return used.some((table) => local.includes(table)) ? null : used;
    });
  }

  /** Handles the result of a request that did not commit: logs its statements, or asks for a retry if it was blocked. */
  #rehearsed(call: Call, batch: Batch, { locking }: Replay, result: Failed): Ran | Retry {
    const { replay: report } = result;
    if (call.withdrawal.why !== null) throw call.withdrawal.why;
    if (report === undefined) throw result.error;
    const { results, blocked, isIncomplete = false } = report;
    if (locking !== undefined) {
      const { request } = locking;
      this.#log.copied = isIncomplete ? 0 : this.#log.entries.length;
      if (isIncomplete) this.#host.holders.restore(request);
      if (isIncomplete || blocked?.waits === true) return { by: blocked?.by ?? [], request };
    }
    this.#log.replayed(report.replayMs);
    if (report.end === "conflict") throw conflict("update");
    if (!call.commits) {
      this.#record(batch.permitted, report);
      this.#recordFailure(batch.permitted, report, locking !== undefined);
    }
    if (report.end === "rehearsed") return { results, error: batch.refusal };
    if (blocked === undefined) return { results, error: this.#shown(result) };
    const why = `could not obtain lock on row in relation "${blocked.table}"`;
    return { results, error: new TransactionError("locked", why) };
  }

  #record(permitted: Batch["permitted"], report: ReplayReport): void {
    for (const [i, keys] of report.moreKeys) {
      const entry = this.#log.entries[i] as LogEntry;
      entry.logged = { ...entry.logged, keys };
      this.#log.copied = Math.min(this.#log.copied, i);
    }
    report.records.forEach((record, i) => {
      const { statement, writes } = permitted[i] as Batch["permitted"][number];
      if (record.locks === undefined && !this.isLogging) return;
      const { sql, parameters, asSent } = statement;
      const logged = { sql, parameters, ...(asSent && { asSent }), ...record };
      const { seconds, answer } = report.results[i] as StatementResult;
      const ms = record.reads ? 0 : seconds * 1000;
      this.#log.add({ logged, statement, writes, onlyCounts: answer === undefined, ms });
    });
  }

  /** Logs a failed statement, which must fail alike at the commit: an error such as a duplicate key tells the client of a row. */
  #recordFailure(permitted: Batch["permitted"], report: ReplayReport, isInWriter: boolean): void {
    if (report.failed === undefined || this.#options.isolation === "read committed") return;
    const { statement } = permitted[report.records.length] as Batch["permitted"][number];
    const { ms, ...record } = report.failed;
    const logged = { sql: statement.sql, parameters: statement.parameters, ...record };
    const entry = { logged, statement, writes: false, ms };
    if (isInWriter) this.#log.addUndone([entry]);
    else this.#log.add(entry);
  }

  #shown({ error }: Failed): ServiceError {
    const principal = this.#host.permissions.principalOf(this.#caller);
    return withoutHiddenValues(error, principal, this.#written, this.#schema);
  }
}

function limitsOf({ options, withdrawal }: Call): WaitLimits {
  const nowMs = machineMs();
  return {
    untilMs: nowMs + (options.timeoutMs ?? Infinity),
    lockUntilMs: nowMs + (options.lockTimeoutMs ?? Infinity),
    signal: () => signalOf(withdrawal),
  };
}

/** For one wait. It aborts when the call is withdrawn. */
function signalOf(withdrawal: Withdrawal): AbortSignal {
  const withdrawn = new AbortController();
  if (withdrawal.why !== null) withdrawn.abort();
  withdrawal.withdrawn = () => withdrawn.abort();
  return withdrawn.signal;
}

/** Whether a statement names an object whose definition has changed. */
function isOutdated(
  statements: readonly Statement[],
  before: readonly string[],
  now: readonly string[],
): boolean {
  if (before === now || statements.length === 0) return false;
  const former = storedObjects([...new Set(before).difference(new Set(now))]);
  const names = new Set(former.map(({ name }) => foldCase(name)));
  return names.size > 0 && statements.some(({ sql }) => namesAny(sql, names));
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((sql, i) => sql === b[i]));
}
