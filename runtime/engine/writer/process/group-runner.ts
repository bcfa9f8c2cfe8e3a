/**
 * Runs client transactions as the *members* of groups, with one commit per group. Each transaction's outcome is written in the
 * same commit, so a transaction that was running when the process was killed is neither lost nor run twice. A transaction that
 * spans several requests is *rehearsed*: each request runs its *log* (the earlier statements) and the new ones, without a commit.
 */
import { assert } from "../../../../core/base/assert.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { WriteLimits } from "./write-limits.ts";
import { classOfCode } from "../../../base/sqlite/error-class.ts";
import { machineMs } from "../../../base/process/clock.ts";
import type {
  Parameters,
  Replay,
  ReplayReport,
  Statement,
  StatementResult,
} from "../../service/node-service.ts";
import { failedResult, type PlainResult, withoutSigns } from "../../service/result.ts";
import { changedNothing, sqlFailure } from "../../service/sql-failure.ts";
import type { OpenTransaction, TakeRows } from "../../store/local/local-transaction.ts";
import type { MemberOutcome } from "../../store/local/local-writer.ts";
import { RepeatableFunctions } from "../../store/repeatable-functions.ts";
import { setCounts } from "../../store/tables/last-key.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import type { CommittedGroup, CommittedVersion, GroupTransaction } from "../messages.ts";
import type { Heads, OutcomeTable } from "./outcome-table.ts";
import { keptSeconds } from "./packed-result.ts";
import { refusals } from "../recovery.ts";
import type { KeptRehearsal } from "../precedence.ts";
import { OpenLogs } from "./open-logs.ts";
import { Repeater } from "./repeater.ts";
import { RowLocks } from "./row-locks.ts";
import { ReplayRun, rehearsed } from "../../service/replay-run.ts";
import { requestFingerprint } from "../../service/request-fingerprint.ts";
import { OpenMigration } from "./open-migration.ts";
import { StoreError, storeError } from "../../../base/sqlite/store-error.ts";
import type { CommitOutcome } from "../../../../core/node/store.ts";

export interface GroupAnswer {
  readonly committed: CommittedVersion[];
  /** The results for the clients, by member index. */
  readonly results: PlainResult[];
}

/** What a transaction records while it runs. The store itself reports only how it ended. */
interface Attempt {
  readonly member: GroupTransaction;
  readonly index: number;
  readonly beganMs: number;
  statement: number;
  result: PlainResult | null;
  /** Whether the body did nothing: it was answered from an earlier run, or never started. */
  idle: boolean;
  /** Set if the transaction has a log to run again, or is rehearsed. */
  replay?: ReplayRun;
  locks?: RowLocks | undefined;
  uses?: ReplayReport["uses"];
}

/** A rehearsal whose SQLite transaction is still open. */
interface Kept extends KeptRehearsal {
  readonly transaction: OpenTransaction;
  readonly locks: RowLocks;
  /** The random seed of its last statement. It is unique, so it shows whether a request continues this rehearsal. */
  readonly seed: string | undefined;
}

const incomplete = new OpError("INCOMPLETE", "the writer lacks logs or locks");
const nothingRan = {
  end: "failed",
  results: [],
  records: [],
  moreKeys: [],
  replayMs: 0,
  isIncomplete: true,
} as const;

/** All clients share one connection, where these functions would reveal another token's writes. */
const asksConnection = /\b(?:last_insert_rowid|changes)\b/i;
const asksCounts = ({ sql }: Statement): boolean => asksConnection.test(sql);

export class GroupRunner {
  readonly #store: SqliteStore;
  readonly #outcomes: OutcomeTable;
  readonly #begins: (group: number, member: number) => void;
  readonly #limits = new WriteLimits();
  #logs = new OpenLogs();
  #kept: Kept | null = null;
  #migration: OpenMigration | null = null;
  #lastGroup = 0;
  /** Makes time and random functions return the same values when a log runs again. Null until first needed. */
  #functions: RepeatableFunctions | null = null;
  /** Withdrawn members, by group. These groups are queued or about to arrive. */
  readonly #withdrawn = new Map<number, Set<number>>();

  /** @param begins called for each member of a group before its first statement */
  constructor(
    store: SqliteStore,
    outcomes: OutcomeTable,
    begins: (group: number, member: number) => void,
  ) {
    this.#store = store;
    this.#outcomes = outcomes;
    this.#begins = begins;
  }

  /** The results of the last groups, for a parent that got no answer. */
  committed(): CommittedGroup[] {
    return this.#outcomes.committed(this.#heads);
  }

  /** Whether the schema now needs a built-in SQL function that was replaced on this connection, so the process must restart. */
  get needsNewConnection(): boolean {
    return this.#functions?.isOutdated === true;
  }

  /** Cancels a member, unless its group has already run. */
  withdraw(group: number, member: number): void {
    if (group <= this.#lastGroup) return;
    this.#withdrawn.set(group, (this.#withdrawn.get(group) ?? new Set<number>()).add(member));
  }

  get kept(): KeptRehearsal | null {
    return this.#kept ?? this.#migration;
  }

  /** Rolls back the rehearsal that was kept open, if any. Call before any other use of the store. */
  endRehearsal(): void {
    this.#store.endRehearsal();
    this.#kept = null;
    if (this.#migration === null) return;
    this.#migration.end(false);
    this.#migration = null;
    this.#functions?.discardSchema();
  }

  /** Frees what is kept for open transactions. They send it again if they go on. */
  shrink(): void {
    this.endRehearsal();
    this.#logs = new OpenLogs();
  }

  /** Runs transactions one after another and commits them together. */
  run(wallMs: number, group: number, members: readonly GroupTransaction[]): GroupAnswer {
    this.#lastGroup = group;
    const beganMs = machineMs();
    const attempts: Attempt[] = members.map((member, index) => {
      return { member, index, beganMs, statement: 0, result: null, idle: false };
    });
    const costMs = members.length === 1 ? (members[0]?.replay?.locking?.costMs ?? null) : null;
    const ran = members[0]?.replay?.migration
      ? [this.#migrate(group, attempts[0] as Attempt)]
      : costMs === null
        ? this.#commit(wallMs, group, attempts)
        : [this.#rehearse(group, attempts[0] as Attempt, costMs)];
    const outcomes = this.#withPositionsSaved(wallMs, ran);
    assert(outcomes.length === members.length, "each member of a group has one outcome");
    this.#withdrawn.delete(group);
    this.#saveNumbers();
    const answer: GroupAnswer = { committed: [], results: [] };
    attempts.forEach((attempt, i) => {
      const outcome = outcomes[i] as MemberOutcome;
      if (outcome.type === "committed" && attempt.member.replay?.migration) {
        answer.committed.push(...versionsOf(outcome));
      } else if (outcome.type === "committed" && outcome.chunks.length > 0) {
        answer.committed.push({ chunks: outcome.chunks, summary: outcome.summary });
      }
      answer.results.push(this.#resultOf(attempt, outcome));
    });
    return answer;
  }

  /** A client may keep a sequence's value from a transaction that has not committed, so a crash must not reuse it. */
  #withPositionsSaved(
    wallMs: number,
    outcomes: readonly MemberOutcome[],
  ): readonly MemberOutcome[] {
    if (!this.#store.engine.sequences.positions.isUnsaved || this.#migration !== null)
      return outcomes;
    this.endRehearsal();
    const saved = this.#store.commit(wallMs, []);
    if (saved.type === "committed") return outcomes;
    const why = `could not save the position of a sequence: ${saved.error}`;
    const error = new StoreError(saved.code, why, false);
    return outcomes.map((one) => (one.type === "committed" ? one : { type: "threw", error }));
  }

  /** A client may keep a sequence number from an uncommitted transaction, so no other node may get it after a crash. */
  #saveNumbers(): void {
    const { numbers } = this.#store.engine;
    if (numbers.isUnsaved) this.endRehearsal();
    try {
      numbers.save();
    } catch (error) {
      // What has committed must be answered, and has saved its own numbers. The next group tries again.
      if (classOfCode((error as { code?: unknown }).code) === null) throw error;
    }
  }

  #commit(wallMs: number, group: number, attempts: readonly Attempt[]): readonly MemberOutcome[] {
    this.endRehearsal();
    const runs = attempts.map((attempt) => (transaction: OpenTransaction): void => {
      this.#runMember(group, attempt, transaction);
      if (attempt.member.replay?.commits === false && !attempt.idle) throw rehearsed;
    });
    return this.#store.commitGroup(wallMs, runs);
  }

  /** Runs a rehearsal and keeps it open. If it continues the one that is open, its log need not run. */
  #rehearse(group: number, attempt: Attempt, costMs: number): MemberOutcome {
    const { replay, statements } = attempt.member;
    assert(replay?.commits === false, "a transaction that is kept open never commits");
    const last = replay.log.at(-1);
    // A statement loses its locks in a rollback to a savepoint.
    const continues = this.#kept?.seed === last?.seed && last?.locks !== undefined;
    if (!continues || statements.some(([sql]) => asksConnection.test(sql))) this.endRehearsal();
    const { code, message: error } = rehearsed;
    let next: Kept | null = null;
    try {
      const failure = this.#store.rehearse((open) => {
        const transaction = this.#kept?.transaction ?? open();
        this.#runMember(group, attempt, transaction);
        const { locks } = attempt;
        const seed = attempt.replay?.report(code, false).records.at(-1)?.seed;
        if (locks && seed) next = { transaction, locks, seed, costMs, answeredMs: machineMs() };
      });
      return failure ?? { type: "failed", code, error };
    } finally {
      this.#kept = next;
      if (next === null) this.endRehearsal();
    }
  }

  /** Continues the migration that is open, or runs it from its start. It stays open unless it fails or commits. */
  #migrate(group: number, attempt: Attempt): MemberOutcome {
    const { replay, limit } = attempt.member;
    assert(replay?.migration !== undefined, "a migration has a log");
    const { after, shown = [] } = replay.migration;
    const { db, keys } = this.#store.engine;
    if (this.#migration?.seed !== after) this.endRehearsal();
    try {
      if (!this.#begin(group, attempt)) throw rehearsed;
      if (after !== null && this.#migration === null) throw incomplete;
      const open = (this.#migration ??= new OpenMigration(this.#store, shown));
      const functions = (this.#functions ??= new RepeatableFunctions(db));
      attempt.replay = new ReplayRun(replay, keys);
      const statements = withoutSigns(attempt.member.statements);
      open.token = attempt.member.token ?? null;
      open.isCutOff = replay.migration.isCutOff === true;
      open.hasAbsentees = replay.migration.hasAbsentees === true;
      const results = open.run(attempt.replay, statements, functions, (...one) =>
        this.#execute(...one),
      );
      const { records } = attempt.replay.report(rehearsed.code, false);
      open.seed = (records.at(-1) ?? replay.log.at(-1))?.seed ?? open.seed;
      attempt.uses = open.uses;
      if (!replay.commits)
        return { type: "failed", code: rehearsed.code, error: rehearsed.message };
      open.finish();
      const { chunks } = open;
      if (limit !== undefined) {
        this.#limits.admit(machineMs(), limit);
        this.#limits.charge(
          machineMs(),
          limit,
          chunks.reduce((sum, one) => sum + one.payload.length, 0),
        );
      }
      attempt.result = { type: "committed", version: null, results, seconds: 0 };
      this.#outcomes.write(group, 0, this.#heads, null, attempt.result);
      open.end(true);
      this.#migration = null;
      return { type: "committed", chunks, summary: this.#store.summary() };
    } catch (error) {
      if (storeError(db.name, error)?.damaged) throw error;
      this.endRehearsal();
      const { code, message, hint } = error as Error & { code?: string; hint?: string };
      return code === undefined
        ? { type: "threw", error }
        : { type: "failed", code, error: message, ...(hint && { hint }) };
    }
  }

  /** Checks a member's deadline, cancellation and schema version. @returns false if it must not start, and has its result */
  #begin(group: number, attempt: Attempt): boolean {
    const { member, index } = attempt;
    // Report progress before reading the clock. A parent that sees no such report after the deadline then knows that
    // the transaction will not start.
    this.#begins(group, index);
    const { deadlineMs, startByMs = Infinity, schemaVersion } = member;
    if (machineMs() >= Math.min(deadlineMs ?? Infinity, startByMs)) attempt.result = timedOut(0);
    else if (this.#withdrawn.get(group)?.has(index) === true)
      attempt.result = failedResult(0, refusals.withdrawn, 0);
    else if (
      schemaVersion !== undefined &&
      this.#migration === null &&
      schemaVersion !== this.#schemaVersion()
    )
      attempt.result = failedResult(0, refusals.otherSchema, 0);
    else return true;
    attempt.idle = true;
    return false;
  }

  #runMember(group: number, attempt: Attempt, transaction: OpenTransaction): void {
    if (!this.#begin(group, attempt)) return;
    const { member, index } = attempt;
    const now = machineMs();
    const statements = withoutSigns(member.statements);
    const { key } = member;
    const keyed = key === null ? null : { key, print: requestFingerprint(statements) };
    const known = keyed === null ? null : this.#outcomes.answerOf(keyed);
    if (known !== null) {
      attempt.idle = true;
      attempt.result = known;
      return;
    }
    this.#store.engine.guardsMirror = member.writesMirror !== true;
    const { limit } = member;
    if (limit !== undefined) {
      this.#limits.admit(now, limit);
      this.#store.engine.checkSize = (bytes) => this.#limits.charge(now, limit, bytes);
    }
    const heads = this.#heads;
    if (statements.some(asksCounts)) setCounts(this.#store.engine.db, 0n, 0n);
    const results = this.#runStatements(statements, attempt, transaction);
    if (member.replay?.commits === false) return;
    const seconds = keptSeconds(machineMs() - now);
    const result = { type: "committed", version: null, results, seconds } as const;
    attempt.result = result;
    assert(this.#store.engine.db.inTransaction, "an outcome commits with its transaction");
    this.#outcomes.write(group, index, heads, keyed, result);
  }

  get #heads(): Heads {
    const { own, region, regionalActor, actors } = this.#store.engine;
    if (!region.isKept) return { own: own.head, regional: null };
    const version = actors.find(regionalActor)?.head ?? 0;
    return { own: own.head, regional: { actor: regionalActor, version } };
  }

  #schemaVersion(): number {
    return this.#store.engine.statements.pluck("PRAGMA schema_version").get() as number;
  }

  #execute(
    transaction: OpenTransaction,
    { sql, parameters }: Statement,
    mustChange?: boolean,
  ): StatementResult {
    const from = machineMs();
    let answer: StatementResult["answer"];
    try {
      const rowsAffected = runBound(transaction, sql, parameters, (rows) => {
        answer = rows;
      });
      if (rowsAffected === 0 && mustChange === true) throw changedNothing();
      const { currentValues } = transaction;
      const counted = { rowsAffected, seconds: keptSeconds(machineMs() - from) };
      const result = currentValues === undefined ? counted : { ...counted, currentValues };
      return answer === undefined ? result : { ...result, answer };
    } finally {
      this.#functions?.begin(null);
    }
  }

  #runStatements(
    statements: readonly Statement[],
    attempt: Attempt,
    transaction: OpenTransaction,
  ): StatementResult[] {
    const { replay, mustChange, token = null } = attempt.member;
    const { engine } = this.#store;
    const execute = (statement: Statement) => this.#execute(transaction, statement, mustChange);
    if (replay === undefined) {
      engine.source = { token, statements };
      return statements.map((statement, i) => {
        attempt.statement = i;
        return execute(statement);
      });
    }
    const { db, keys } = engine;
    const log = this.#logToRun(attempt, replay, transaction);
    if (replay.commits) {
      const earlier = log.filter(({ undone }) => undone === undefined);
      engine.source = { token, statements: [...earlier, ...statements] };
    }
    if (log.some(asksCounts)) setCounts(db, 0n, 0n);
    const repeats = log.length > 0 || !replay.commits;
    const functions = repeats ? (this.#functions ??= new RepeatableFunctions(db)) : null;
    functions?.prepare([...log, ...statements]);
    const repeater = attempt.locks && new Repeater(this.#store.engine, transaction, attempt.locks);
    attempt.replay = new ReplayRun({ ...replay, log }, keys, repeater);
    return attempt.replay.run(statements, functions, execute);
  }

  /** Sets up the attempt's row locks, and returns the statements to run again: none if the open rehearsal is continued. */
  #logToRun(attempt: Attempt, replay: Replay, transaction: OpenTransaction): Replay["log"] {
    const { log, locking, commits } = replay;
    if (locking === undefined) return log;
    const own = this.#logs.follow(locking, log);
    if (own === null) throw incomplete;
    if (this.#kept === null) {
      attempt.locks = new RowLocks(this.#store.engine, transaction, own, { locking, commits });
      return own.statements;
    }
    attempt.locks = this.#kept.locks;
    attempt.locks.resume(locking);
    return [];
  }

  #resultOf(attempt: Attempt, outcome: MemberOutcome): PlainResult {
    const { member, statement, result, idle } = attempt;
    const seconds = (machineMs() - attempt.beganMs) / 1000;
    if (outcome.type === "failed") {
      const { code, error: message, hint = null } = outcome;
      const error = sqlFailure({ code, message, hint });
      if (idle && code === rehearsed.code) return result as PlainResult;
      const replay =
        code === incomplete.code ? nothingRan : attempt.replay?.report(code, error.code === "sql");
      if (replay === undefined) return failedResult(statement, error, seconds);
      const report = attempt.uses === undefined ? replay : { ...replay, uses: attempt.uses };
      return { type: "failed", statement: replay.results.length, error, seconds, replay: report };
    }
    if (outcome.type === "threw") {
      if (outcome.error instanceof StoreError)
        return failedResult(statement, sqlFailure(outcome.error), seconds);
      const message = outcome.error instanceof Error ? outcome.error.message : "";
      return failedResult(statement, { code: "internal", message }, seconds);
    }
    if (idle || result?.type !== "committed") return result ?? timedOut(seconds);
    const chunk = outcome.chunks[0];
    const version = chunk?.version ?? null;
    const isRegional = chunk !== undefined && chunk.actor !== this.#store.actor;
    const committed = {
      type: "committed",
      version,
      results: result.results,
      // With a key, return the stored time, so that a repeat gets exactly the same answer.
      seconds: member.key === null ? seconds : result.seconds,
    } as const;
    const whole = isRegional ? { ...committed, author: chunk.actor } : committed;
    if ((version === null || isRegional) && member.key !== null)
      this.#outcomes.change(member.key, whole);
    return whole;
  }
}

/** Parameters that do not fit the statement are the client's error, as a misspelt column is. */
function runBound(
  transaction: OpenTransaction,
  sql: string,
  parameters: Parameters,
  take: TakeRows,
): number {
  try {
    return transaction.run(sql, parameters, take);
  } catch (error) {
    if (error instanceof OpError || !(error instanceof RangeError || error instanceof TypeError)) {
      throw error;
    }
    throw new OpError("SQLITE_RANGE", error.message);
  }
}

function timedOut(seconds: number): PlainResult {
  const message = "the transaction timed out before it started; nothing was changed";
  return failedResult(0, { code: "timeout", message }, seconds);
}

/** @throws Error if the commit failed */
export function versionsOf(outcome: CommitOutcome): CommittedVersion[] {
  if (outcome.type === "failed") {
    const { code, error } = outcome;
    // With its code, a failure of the file is not taken for a bug.
    throw Object.assign(new Error(`${code}: ${error}`), { code });
  }
  const versions = Map.groupBy(outcome.chunks, ({ actor, version }) => `${actor}/${version}`);
  return [...versions.values()].map((chunks) => ({ chunks, summary: outcome.summary }));
}
