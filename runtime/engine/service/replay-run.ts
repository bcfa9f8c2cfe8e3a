/**
 * Runs one request of a transaction that spans several round trips (`service/open-transaction.ts`): first the log of its earlier
 * statements, which must give the same results as before, and then its new statements.
 */
import { createHash, hash } from "node:crypto";
import { OpError } from "../../../core/crdt/op-values.ts";
import { machineMs } from "../../base/process/clock.ts";
import type {
  LoggedStatement,
  Replay,
  ReplayReport,
  Statement,
  StatementRecord,
  StatementResult,
} from "./node-service.ts";
import { withoutPrefixes } from "./result.ts";
import type { RepeatableFunctions } from "../store/repeatable-functions.ts";
import { type GeneratedKeys, KeyTape, type KeyRuns } from "../store/tables/key-runs.ts";
import { plainValue } from "./request-fingerprint.ts";
import { sqlFailure } from "./sql-failure.ts";

/** Thrown to end a rehearsal (a run that must not commit), so that the store undoes it like any failed transaction. */
export const rehearsed = new OpError("REHEARSED", "the rehearsal was rolled back");
const differs = new OpError("DIFFERS", "a logged statement gave another result");

/** Runs statements in the writer, under row locks (`writer/process/repeater.ts`). */
export interface StatementRunner {
  readonly locks: {
    readonly blocked: ReplayReport["blocked"];
    /** Returns a digest of the rows that the transaction has locked in these tables. */
    digestOf(tables: readonly string[]): string;
  };
  /** @param again runs the statement, and tells whether its result is the same. @returns false for a conflict */
  repeat(logged: LoggedStatement, again: () => boolean): boolean;
  /** @param index the statement's place in its request */
  run(
    index: number,
    sql: string,
    execute: () => StatementResult,
  ): [StatementResult, Partial<StatementRecord>];
}

/** Whether the error is about a statement and its rows, rather than about a lock or the store. */
export function isSqlError(error: unknown): error is Error {
  const { code, sqlite } = sqlFailure(error as Error);
  return code === "sql" && sqlite !== null;
}

export class ReplayRun {
  readonly #replay: Replay;
  readonly #keys: Pick<KeyRuns, "tape">;
  readonly #runner: StatementRunner | undefined;
  readonly #results: StatementResult[] = [];
  readonly #records: StatementRecord[] = [];
  readonly #moreKeys: [number, GeneratedKeys][] = [];
  #failed: ReplayReport["failed"];
  #replayMs = 0;
  #isInLog = true;

  constructor(replay: Replay, keys: Pick<KeyRuns, "tape">, runner?: StatementRunner) {
    this.#runner = runner;
    this.#replay = replay;
    this.#keys = keys;
  }

  /**
   * @param functions makes SQL's time and random functions repeatable; null if that is not needed
   * @param execute runs a statement, and then lets the functions vary again
   * @returns the results of the new statements
   * @throws if one fails, or the log does not repeat
   */
  run(
    statements: readonly Statement[],
    functions: RepeatableFunctions | null,
    execute: (statement: Statement) => StatementResult,
  ): StatementResult[] {
    const { log, commits, timeMs } = this.#replay;
    const fromMs = machineMs();
    const taped = (statement: Statement, seed: string, tape: KeyTape): StatementResult => {
      functions?.begin({ timeMs, seed });
      this.#keys.tape = tape;
      try {
        return execute(statement);
      } finally {
        this.#keys.tape = null;
      }
    };
    log.forEach((logged, i) => {
      const { sql, parameters, seed, keys, digest, reads } = logged;
      if (reads !== undefined) {
        if (this.#runner?.locks.digestOf(reads) !== digest) throw differs;
        return;
      }
      let tape = new KeyTape([]);
      const again = (): boolean => {
        tape = new KeyTape(keys);
        try {
          const statement = { sql, parameters: withoutPrefixes(parameters) };
          const result = taped(statement, seed, tape);
          // A client may rely on having found some row, as with `UPDATE … WHERE version = 7`.
          if (logged.takesAllRows === true && result.rowsAffected > 0) return true;
          return digestOf(result) === digest;
        } catch (error) {
          if (isSqlError(error) && digestOfError(error) === digest) return true;
          throw error;
        }
      };
      if (!(this.#runner?.repeat(logged, again) ?? again())) throw differs;
      // It may take more values of a sequence than last time, and a new statement may show them.
      if (tape.hasGrown) this.#moreKeys.push([i, tape.keys]);
    });
    this.#replayMs = machineMs() - fromMs;
    this.#isInLog = false;
    statements.forEach((statement, i) => {
      if (commits && functions === null && this.#runner === undefined) {
        this.#results.push(execute(statement));
        return;
      }
      const [seed, tape] = [`${this.#replay.seed} ${i}`, new KeyTape([])];
      const first = (): StatementResult => {
        const beganMs = machineMs();
        try {
          return taped(statement, seed, tape);
        } catch (error) {
          const ms = machineMs() - beganMs;
          if (isSqlError(error))
            this.#failed = { seed, keys: tape.keys, digest: digestOfError(error), ms };
          throw error;
        }
      };
      const [result, record] = this.#runner?.run(i, statement.sql, first) ?? [first(), undefined];
      this.#results.push(result);
      if (commits) return;
      const digest = record?.digest ?? digestOf(result);
      this.#records.push({ ...record, seed, keys: tape.keys, digest });
    });
    return this.#results;
  }

  /**
   * @param code the code of the error that ended the run
   * @param isOfSql whether that error is about a statement, rather than about the store
   */
  report(code: string, isOfSql: boolean): ReplayReport {
    const isConflict = code === differs.code || (this.#isInLog && isOfSql);
    return {
      end: code === rehearsed.code ? "rehearsed" : isConflict ? "conflict" : "failed",
      results: this.#results,
      records: this.#records,
      moreKeys: this.#moreKeys,
      replayMs: this.#replayMs,
      failed: this.#failed,
      blocked: this.#runner?.locks.blocked,
    };
  }
}

const digestOfError = ({ message }: Error): string => hash("sha256", message, "base64");

/** Hashes all that a client learns from a result, so that a re-run can be checked against it. */
function digestOf({ rowsAffected, answer }: StatementResult): string {
  if (answer === undefined) return String(rowsAffected);
  const hash = createHash("sha256").update(String(rowsAffected));
  for (const row of answer.rows) hash.update(JSON.stringify(row.map(plainValue)));
  return hash.digest("base64");
}
