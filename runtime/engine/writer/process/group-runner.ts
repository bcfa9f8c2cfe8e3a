/**
 * Runs client transactions in groups, with one commit per group. Each transaction's outcome is written in the same
 * commit, so a transaction that was running when the process was killed is neither lost nor run twice.
 */
import { assert } from "../../../../core/base/assert.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { WriteLimits } from "./write-limits.ts";
import { machineMs } from "../../../base/process/clock.ts";
import type { Parameters, Statement, StatementResult } from "../../service/node-service.ts";
import { failedResult, type PlainResult, withoutSigns } from "../../service/result.ts";
import { changedNothing, sqlFailure } from "../../service/sql-failure.ts";
import type { LocalTransaction, TakeRows } from "../../store/local/local-transaction.ts";
import type { MemberOutcome } from "../../store/local/local-writer.ts";
import { RepeatableFunctions } from "../../store/repeatable-functions.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import type { CommittedGroup, CommittedVersion, GroupTransaction } from "../messages.ts";
import type { Heads, OutcomeTable } from "./outcome-table.ts";
import { keptSeconds } from "./packed-result.ts";
import { refusals } from "../recovery.ts";
import { ReplayRun } from "../../service/replay-run.ts";
import { requestFingerprint } from "../../service/request-fingerprint.ts";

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
  /** Set if the transaction has a log, or is rehearsed. */
  replay?: ReplayRun;
}

/** All clients share one connection, where these functions would reveal another token's writes. */
const asksConnection = /\b(?:last_insert_rowid|changes)\b/i;
const asksCounts = ({ sql }: Statement): boolean => asksConnection.test(sql);
/** Resets those functions to 0, as on a new connection. */
const resetCounts = `CREATE TEMP TABLE IF NOT EXISTS patina_reset (id INTEGER PRIMARY KEY);
REPLACE INTO temp.patina_reset VALUES (0);
DELETE FROM temp.patina_reset WHERE id = 1`;

export class GroupRunner {
  readonly #store: SqliteStore;
  readonly #outcomes: OutcomeTable;
  readonly #begins: (group: number, member: number) => void;
  readonly #limits = new WriteLimits();
  #lastGroup = 0;
  /** Null until a statement has to repeat. */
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

  /** See `RepeatableFunctions.isOutdated`. */
  get needsNewConnection(): boolean {
    return this.#functions?.isOutdated === true;
  }

  /** Cancels a member, unless its group has already run. */
  withdraw(group: number, member: number): void {
    if (group <= this.#lastGroup) return;
    this.#withdrawn.set(group, (this.#withdrawn.get(group) ?? new Set<number>()).add(member));
  }

  /** Runs transactions one after another and commits them together. */
  run(wallMs: number, group: number, members: readonly GroupTransaction[]): GroupAnswer {
    this.#lastGroup = group;
    const attempts: Attempt[] = members.map((member, index) => {
      return { member, index, beganMs: machineMs(), statement: 0, result: null, idle: false };
    });
    const runs = attempts.map((attempt) => (transaction: LocalTransaction): void => {
      this.#runMember(group, attempt, transaction);
    });
    const outcomes = this.#store.commitGroup(wallMs, runs);
    assert(outcomes.length === members.length, "each member of a group has one outcome");
    this.#withdrawn.delete(group);
    const answer: GroupAnswer = { committed: [], results: [] };
    attempts.forEach((attempt, i) => {
      const outcome = outcomes[i] as MemberOutcome;
      if (outcome.type === "committed" && outcome.chunks.length > 0) {
        answer.committed.push({ chunks: outcome.chunks, summary: outcome.summary });
      }
      answer.results.push(this.#resultOf(attempt, outcome));
    });
    return answer;
  }

  #runMember(group: number, attempt: Attempt, transaction: LocalTransaction): void {
    const { member, index } = attempt;
    // Report progress before reading the clock. A parent that sees no such report after the deadline then knows that
    // the transaction will not start.
    this.#begins(group, index);
    const now = machineMs();
    if (member.deadlineMs !== null && now >= member.deadlineMs) {
      attempt.idle = true;
      attempt.result = timedOut(0);
      return;
    }
    if (this.#withdrawn.get(group)?.has(index) === true) {
      attempt.idle = true;
      attempt.result = failedResult(0, refusals.withdrawn, 0);
      return;
    }
    const { schemaVersion } = member;
    if (schemaVersion !== undefined && schemaVersion !== this.#schemaVersion()) {
      attempt.idle = true;
      attempt.result = failedResult(0, refusals.otherSchema, 0);
      return;
    }
    const statements = withoutSigns(member.statements);
    const { key } = member;
    const keyed = key === null ? null : { key, print: requestFingerprint(statements) };
    const known = keyed === null ? null : this.#outcomes.answerOf(keyed);
    if (known !== null) {
      attempt.idle = true;
      attempt.result = known;
      return;
    }
    const { limit } = member;
    if (limit !== undefined) {
      this.#limits.admit(now, limit);
      this.#store.engine.checkSize = (bytes) => this.#limits.charge(now, limit, bytes);
    }
    const heads = this.#heads;
    if (statements.some(asksCounts) || member.replay?.log.some(asksCounts) === true)
      this.#store.engine.db.exec(resetCounts);
    const results = this.#runStatements(statements, attempt, transaction);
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
    return { own: own.head, regional: { author: regionalActor, version } };
  }

  #schemaVersion(): number {
    return this.#store.engine.statements.pluck("PRAGMA schema_version").get() as number;
  }

  #runStatements(
    statements: readonly Statement[],
    attempt: Attempt,
    transaction: LocalTransaction,
  ): StatementResult[] {
    const { replay, mustChange } = attempt.member;
    const execute = ({ sql, parameters }: Statement): StatementResult => {
      const from = machineMs();
      let answer: StatementResult["answer"];
      try {
        const rowsAffected = runBound(transaction, sql, parameters, (rows) => {
          answer = rows;
        });
        if (rowsAffected === 0 && mustChange === true) throw changedNothing();
        const result = { rowsAffected, seconds: keptSeconds(machineMs() - from) };
        return answer === undefined ? result : { ...result, answer };
      } finally {
        this.#functions?.begin(null);
      }
    };
    if (replay === undefined) {
      return statements.map((statement, i) => {
        attempt.statement = i;
        return execute(statement);
      });
    }
    const { db, keys } = this.#store.engine;
    const repeats = replay.log.length > 0 || !replay.commits;
    const functions = repeats ? (this.#functions ??= new RepeatableFunctions(db)) : null;
    functions?.prepare([...replay.log, ...statements]);
    attempt.replay = new ReplayRun(replay, keys);
    return attempt.replay.run(statements, functions, execute);
  }

  #resultOf(attempt: Attempt, outcome: MemberOutcome): PlainResult {
    const { member, statement, result, idle } = attempt;
    const seconds = (machineMs() - attempt.beganMs) / 1000;
    if (outcome.type === "failed") {
      const { code, error: message, hint = null } = outcome;
      const error = sqlFailure({ code, message, hint });
      const replay = attempt.replay?.report(code, error.code === "sql");
      if (replay === undefined) return failedResult(statement, error, seconds);
      return { type: "failed", statement: replay.results.length, error, seconds, replay };
    }
    if (outcome.type === "threw") {
      const message = outcome.error instanceof Error ? outcome.error.message : "";
      return failedResult(statement, { code: "internal", message }, seconds);
    }
    if (idle || result?.type !== "committed") return result ?? timedOut(seconds);
    const [chunk] = outcome.chunks;
    const version = chunk?.version ?? null;
    const isRegional = chunk !== undefined && chunk.actor !== this.#store.actor;
    const whole = { ...result, version, ...(isRegional ? { author: chunk.actor } : {}) };
    if ((version === null || isRegional) && member.key !== null)
      this.#outcomes.change(member.key, whole);
    // With a key, return the stored time, so that a repeat gets exactly the same answer.
    return { ...whole, seconds: member.key === null ? seconds : result.seconds };
  }
}

/** Parameters that do not fit the statement are the client's error, as a misspelt column is. */
function runBound(
  transaction: LocalTransaction,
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
