/**
 * Runs the rest of an open transaction once it is known to be a migration. As in `open-transaction.ts`, its statements are logged,
 * and must give the same results when they run again. It takes no row locks: the writer process keeps it open, and all members
 * fence its tables (make their clients wait for them). See `writer/DESIGN.md`.
 */
import { randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { waitForNumbers } from "../store/sequences/number-wait.ts";
import { withCurrentSchema } from "./held-rights.ts";
import {
  type LoggedStatement,
  type ReplayReport,
  ServiceError,
  type Statement,
  type TransactResult,
  Withdrawal,
} from "./node-service.ts";
import type { Ran, RunOptions, TransactionHost } from "./open-transaction.ts";
import type { Caller } from "./permissions.ts";
import { cancelled, conflict, TransactionError } from "./transaction-error.ts";
import { TransactionLog } from "./transaction-log.ts";
import type { Claim } from "./migration-lock/claim.ts";
import {
  type MigratingClient,
  refusalFor,
  regionsRefusal,
  type TablesAtStake,
  tablesAtStake,
} from "./migration-lock/migration-work.ts";
import type { NodeMigrationLock } from "./migration-lock/node-migration-lock.ts";
import { assert } from "../../../core/base/assert.ts";
import { type AllowedAbsence, obstacleTo } from "../../../core/migration-lock/majority.ts";
import type { HeldMigrationLock } from "../../../core/migration-lock/port.ts";

/** The text of the statement whose parameters are the cluster's next schema. It is valid only in a migration. */
export const changeSchemaSql = "CHANGE SCHEMA";

/** How many re-runs of the log are always allowed. Otherwise one rewrite of a large table could use up the time for re-runs. */
const minReplays = 10;

/** Keeps a commit from starting once the migration lock is lost. No client sees it. */
const lockLost = new ServiceError("refused", "the migration has lost its lock");

const newClient: MigratingClient = { read: [], shown: [], owesRecord: false };

/** The state of the transaction when it became a migration. */
interface Start {
  readonly id: number;
  readonly timeMs: number;
  readonly schema: readonly string[];
  readonly log: readonly LoggedStatement[];
  readonly claim: Claim;
  readonly client: MigratingClient | undefined;
}

export class Migration {
  /** The statements run since the migration began. Truncating the log rolls them back. */
  readonly log: TransactionLog;
  readonly #host: TransactionHost;
  readonly #caller: Caller;
  readonly #start: Start;
  readonly #migrationLock: NodeMigrationLock;
  #held: HeldMigrationLock = { absent: [], isCutOff: false, hasMajority: false, undecided: [] };
  #uses: ReplayReport["uses"];
  /** The cluster's migrations and the claim's losses when this one began, and the losses when it last held the migration lock. */
  readonly #atStart: { readonly history: NodeMigrationLock["history"]; readonly losses: number };
  #lossesWhenHeld = 0;
  /** Whether the writer process may still have the transaction open. */
  #mayBeOpen = false;

  constructor(host: TransactionHost, caller: Caller, start: Start) {
    assert(host.migrationLock !== undefined, "migrations run in the node's main process");
    this.#migrationLock = host.migrationLock;
    this.#host = host;
    this.#caller = caller;
    this.#start = start;
    this.#atStart = { history: host.migrationLock.history, losses: start.claim.losses };
    this.log = new TransactionLog(host.room);
  }

  /** Whether it has changed the schema but written no row, so that the migration tool has yet to record it in its history table. */
  get owesRecord(): boolean {
    return this.#uses?.hasChangedSchema === true && this.#uses.written.length === 0;
  }

  /** Rolls back, unless it has committed. */
  end(): void {
    this.log.truncate(0);
    if (!this.#mayBeOpen) return;
    this.#mayBeOpen = false;
    // This empty request makes the writer roll back the open transaction, which unblocks the writes queued behind it.
    this.#send([], { timeoutMs: null }, false, "").catch(() => {});
  }

  /** Runs statements, and commits if `commits` is set. If one fails, those before it remain part of the migration. */
  async run(given: readonly Statement[], options: RunOptions, commits: boolean): Promise<Ran> {
    if (given.length === 0 && !commits) return { results: [], error: null };
    try {
      const statements = given.map((one) =>
        one.sql === changeSchemaSql ? one : this.#host.binder.bind(one),
      );
      if (!commits) this.log.admit(statements, true);
      return await this.#start.claim.during(() => this.#runUnderLock(statements, options, commits));
    } catch (error) {
      if (error instanceof ServiceError) return { results: [], error: this.#explained(error) };
      throw error;
    }
  }

  async #runUnderLock(
    statements: readonly Statement[],
    options: RunOptions,
    commits: boolean,
  ): Promise<Ran> {
    for (;;) {
      await this.#hold(options);
      try {
        return await this.#runUntilSettled(statements, options, commits);
      } catch (error) {
        if (error !== lockLost) throw error;
      } finally {
        this.#start.claim.isCommitting = false;
      }
    }
  }

  get #hasLostLock(): boolean {
    return this.#start.claim.losses !== this.#atStart.losses;
  }

  /** Adds to a conflict that the lock was lost, and why. A client that is not told would retry, and fail in the same way. */
  #explained(error: ServiceError): ServiceError {
    const isConflict = error instanceof TransactionError && error.reason === "conflict";
    if (!isConflict || !this.#hasLostLock) return error;
    const why = `the migration had lost its lock, because ${this.#start.claim.whyLost}`;
    return new TransactionError("conflict", `${error.message}: ${why}`, error.hint);
  }

  /**
   * Runs the statements to learn which tables they use, and has the members fence those. If fencing brings in writes, the writer
   * rolls back to merge them, and everything runs again. So results count only if the transaction has stayed open.
   */
  async #runUntilSettled(
    statements: readonly Statement[],
    options: RunOptions,
    commits: boolean,
  ): Promise<Ran> {
    const { claim } = this.#start;
    const logged = this.log.entries.at(-1)?.logged.seed ?? null;
    let isFenced = statements.length === 0;
    for (let waits = 0, after = logged; ; after = null) {
      if (commits && isFenced) await this.#announceCommit(options);
      this.#mayBeOpen = true;
      const result = await this.#send(statements, options, commits && isFenced, after);
      if (result.type === "committed") return await this.#committed(result.results);
      const report = reportIn(result, options);
      const numbers = waitForNumbers(result, waits++, options.timeoutMs);
      await numbers;
      if (numbers !== null || report.isIncomplete) continue;
      if (report.end === "conflict") throw conflict("update");
      this.log.replayed(report.replayMs, minReplays);
      const { results, records, uses } = report;
      const fenced = claim.tables.size;
      if (uses !== undefined) await this.#fence(uses, options);
      if (report.end === "rehearsed" && (commits || claim.tables.size > fenced)) {
        isFenced = true;
        if (commits) await this.#announceCommit(options);
        const last = await this.#send([], options, commits, records.at(-1)?.seed ?? logged);
        if (last.type === "committed") return await this.#committed(results);
        if (reportIn(last, options).isIncomplete) continue;
        if (commits) return { results, error: last.error };
      }
      records.forEach((record, i) => {
        const statement = statements[i] as Statement;
        const ms = (results[i]?.seconds ?? 0) * 1000;
        this.log.add({ logged: { ...statement, ...record }, statement, writes: true, ms });
      });
      const hasFailed = result.type === "failed" && report.end !== "rehearsed";
      return { results, error: hasFailed ? result.error : null };
    }
  }

  async #fence(uses: NonNullable<ReplayReport["uses"]>, options: RunOptions): Promise<void> {
    this.#uses = uses;
    const { inOtherRegions } = uses;
    const isIgnored = options.ignoresOtherRegions === true;
    if (inOtherRegions.length > 0 && !isIgnored && this.#migrationLock.hasOtherRegions)
      throw regionsRefusal(inOtherRegions);
    for (const table of uses.tables) this.#start.claim.tables.add(table);
    await this.#hold(options);
    this.#checkMembers(options.allowedAbsence ?? "none");
  }

  /** The grants may be seconds old, so the members are asked again, and learn that a commit follows (TU11). */
  async #announceCommit(options: RunOptions): Promise<void> {
    const { claim } = this.#start;
    const { converted, written } = this.#tablesAtStake;
    if (claim.isCommitting || converted.length + written.length === 0) return;
    // A member that has left since the last statement converts its own writes.
    const allowed = options.allowedAbsence === "any" ? "any" : "minority";
    // The members should not be left in doubt about a commit that will be refused.
    this.#checkMembers(allowed);
    claim.isCommitting = true;
    await this.#hold(options);
    this.#checkMembers(allowed);
  }

  get #tablesAtStake(): TablesAtStake {
    return tablesAtStake(this.#uses, this.#start.client ?? newClient);
  }

  /** @throws TransactionError */
  #checkMembers(allowed: AllowedAbsence): void {
    const tables = this.#tablesAtStake;
    const work = { converts: tables.converted.length > 0, writes: tables.written.length > 0 };
    const obstacle = obstacleTo(work, this.#held, allowed);
    if (obstacle !== null) throw refusalFor(obstacle, tables, this.#held);
  }

  async #hold({ lockTimeoutMs, timeoutMs, signal }: RunOptions): Promise<void> {
    const { claim } = this.#start;
    const limitMs = Math.min(lockTimeoutMs ?? Infinity, timeoutMs ?? Infinity);
    this.#held = await this.#migrationLock.hold(claim, limitMs, signal);
    this.#lossesWhenHeld = claim.losses;
    // If another migration has run meanwhile, the client may be about to repeat it, so it must start over.
    const [now, before] = [this.#migrationLock.history, this.#atStart.history];
    if (now.foreign !== before.foreign || (this.#hasLostLock && !isDeepStrictEqual(now, before)))
      throw conflict("schema change");
  }

  async #committed(results: Ran["results"]): Promise<Ran> {
    this.#mayBeOpen = false;
    this.log.truncate(0);
    await this.#migrationLock.publish(this.#start.claim);
    // Without a version, a wait covers the node's latest.
    return { results, error: null, committed: { version: null, tables: new Set() } };
  }

  /** @param after the seed of the statement to continue from; null to run the whole log */
  #send(
    statements: readonly Statement[],
    options: RunOptions,
    commits: boolean,
    after: string | null,
  ): Promise<TransactResult> {
    const { node, permissions } = this.#host;
    const { id, timeMs, schema, log: earlier, claim, client = newClient } = this.#start;
    const { entries, ms: costMs } = this.log;
    const log = after === null ? [...earlier, ...entries.map(({ logged }) => logged)] : [];
    const { isCutOff, absent } = this.#held;
    const hasAbsentees = absent.length > 0;
    const migration = { id, costMs, after, isCutOff, hasAbsentees, shown: client.shown };
    const replay = { log, commits, timeMs, seed: randomUUID(), migration };
    const timeoutMs = options.timeoutMs === null ? null : options.timeoutMs + costMs;
    const withdrawal = new Withdrawal();
    const cancel = (): void => withdrawal.withdraw(cancelled(), true);
    if (options.signal?.aborted) cancel();
    options.signal?.addEventListener("abort", cancel);
    claim.lost = () => commits && withdrawal.withdraw(lockLost);
    if (claim.losses !== this.#lossesWhenHeld) claim.lost();
    const permit = (): void => {
      permissions.access(this.#caller, "admin");
      if (!isDeepStrictEqual(node.schema().statements, schema)) throw conflict("schema change");
    };
    return withCurrentSchema(node, permit, async (_, schemaVersion) => {
      const { limit, name: token } = permissions.principalOf(this.#caller);
      const request = { statements, timeoutMs, withdrawal, schemaVersion, replay, limit, token };
      const result = await node.transact({ ...request, idempotencyKey: null });
      if (result.type === "committed") return result;
      if (withdrawal.why === lockLost) throw lockLost;
      if (result.error.code === "schema_changed") throw result.error;
      return result;
    }).finally(() => options.signal?.removeEventListener("abort", cancel));
  }
}

/** @throws ServiceError if the request did not run */
function reportIn(result: TransactResult, { signal }: RunOptions): ReplayReport {
  assert(result.type === "failed", "only the last request of a migration commits");
  if (result.replay !== undefined) return result.replay;
  throw signal?.aborted ? cancelled() : result.error;
}
