/**
 * One run of a transaction that spans several round trips (`service/open-transaction.ts`): its log, whose results must
 * repeat, and then its new statements. A rehearsal ends by throwing, so the store undoes it like any failed transaction.
 */
import { createHash } from "node:crypto";
import { OpError } from "../../../core/crdt/op-values.ts";
import { machineMs } from "../../base/process/clock.ts";
import type {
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

const rehearsed = new OpError("REHEARSED", "the rehearsal was rolled back");
const differs = new OpError("DIFFERS", "a logged statement gave another result");

export class ReplayRun {
  readonly #replay: Replay;
  readonly #keys: Pick<KeyRuns, "tape">;
  readonly #results: StatementResult[] = [];
  readonly #records: StatementRecord[] = [];
  readonly #moreKeys: [number, GeneratedKeys][] = [];
  #replayMs = 0;
  #isInLog = true;

  constructor(replay: Replay, keys: Pick<KeyRuns, "tape">) {
    this.#replay = replay;
    this.#keys = keys;
  }

  /**
   * @param functions null if nothing has to repeat
   * @param execute runs a statement, and then lets the functions vary again
   * @returns the results of the new statements
   * @throws unless the transaction is to commit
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
    log.forEach(({ sql, parameters, seed, keys, digest }, i) => {
      const tape = new KeyTape(keys);
      const result = taped({ sql, parameters: withoutPrefixes(parameters) }, seed, tape);
      if (digestOf(result) !== digest) throw differs;
      // A trigger may insert more rows than last time, and a new statement may show their keys.
      if (tape.hasGrown) this.#moreKeys.push([i, tape.keys]);
    });
    this.#replayMs = machineMs() - fromMs;
    this.#isInLog = false;
    statements.forEach((statement, i) => {
      if (commits && functions === null) {
        this.#results.push(execute(statement));
        return;
      }
      const [seed, tape] = [`${this.#replay.seed} ${i}`, new KeyTape([])];
      const result = taped(statement, seed, tape);
      this.#results.push(result);
      if (!commits) this.#records.push({ seed, keys: tape.keys, digest: digestOf(result) });
    });
    if (!commits) throw rehearsed;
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
