/**
 * One run of a transaction that spans several round trips (`service/open-transaction.ts`): its log, whose results must
 * repeat, and then its new statements.
 */
import { createHash } from "node:crypto";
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

/** Thrown to end a rehearsal, so that the store undoes it like any failed transaction. */
export const rehearsed = new OpError("REHEARSED", "the rehearsal was rolled back");
const differs = new OpError("DIFFERS", "a logged statement gave another result");

/** Runs statements under row locks (`writer/process/row-locks.ts`). */
export interface StatementLocks {
  readonly blocked: ReplayReport["blocked"];
  repeat(logged: LoggedStatement, execute: () => StatementResult): StatementResult;
  /** @param index the statement's place in its request */
  run(index: number, execute: () => StatementResult): [StatementResult, Partial<StatementRecord>];
  /** Covers the transaction's locked rows in these tables. */
  digestOf(tables: readonly string[]): string;
}

export class ReplayRun {
  readonly #replay: Replay;
  readonly #keys: Pick<KeyRuns, "tape">;
  readonly #locks: StatementLocks | undefined;
  readonly #results: StatementResult[] = [];
  readonly #records: StatementRecord[] = [];
  readonly #moreKeys: [number, GeneratedKeys][] = [];
  #replayMs = 0;
  #isInLog = true;

  constructor(replay: Replay, keys: Pick<KeyRuns, "tape">, locks?: StatementLocks) {
    this.#locks = locks;
    this.#replay = replay;
    this.#keys = keys;
  }

  /**
   * @param functions null if nothing has to repeat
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
        if (this.#locks?.digestOf(reads) !== digest) throw differs;
        return;
      }
      const tape = new KeyTape(keys);
      const again = () => taped({ sql, parameters: withoutPrefixes(parameters) }, seed, tape);
      const result = this.#locks?.repeat(logged, again) ?? again();
      if (digestOf(result) !== digest) throw differs;
      // A trigger may insert more rows than last time, and a new statement may show their keys.
      if (tape.hasGrown) this.#moreKeys.push([i, tape.keys]);
    });
    this.#replayMs = machineMs() - fromMs;
    this.#isInLog = false;
    statements.forEach((statement, i) => {
      if (commits && functions === null && this.#locks === undefined) {
        this.#results.push(execute(statement));
        return;
      }
      const [seed, tape] = [`${this.#replay.seed} ${i}`, new KeyTape([])];
      const first = () => taped(statement, seed, tape);
      const [result, record] = this.#locks?.run(i, first) ?? [first(), undefined];
      this.#results.push(result);
      if (commits) return;
      const digest = record?.digest ?? digestOf(result);
      this.#records.push({ ...record, seed, keys: tape.keys, digest });
    });
    return this.#results;
  }

  /**
   * @param code the code of the error that ended the run
   * @param isSqlError whether that error is about a statement, rather than about the store
   */
  report(code: string, isSqlError: boolean): ReplayReport {
    const isConflict = code === differs.code || (this.#isInLog && isSqlError);
    return {
      end: code === rehearsed.code ? "rehearsed" : isConflict ? "conflict" : "failed",
      results: this.#results,
      records: this.#records,
      moreKeys: this.#moreKeys,
      replayMs: this.#replayMs,
      blocked: this.#locks?.blocked,
    };
  }
}

/** Covers all that a client learns from a result. */
function digestOf({ rowsAffected, answer }: StatementResult): string {
  if (answer === undefined) return String(rowsAffected);
  const hash = createHash("sha256").update(String(rowsAffected));
  for (const row of answer.rows) hash.update(JSON.stringify(row.map(plainValue)));
  return hash.digest("base64");
}
