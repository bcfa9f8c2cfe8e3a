/**
 * A rehearsal runs the statements of a client's open transaction without committing them (`service/open-transaction.ts`). This
 * file does so in a reader process, for a transaction that has only read so far and therefore does not need the writer.
 */
import { machineMs } from "../../base/process/clock.ts";
import type { Replay, Statement, StatementResult } from "../service/node-service.ts";
import { bound, refuseWrites } from "../service/query-rules.ts";
import { ReplayRun, rehearsed } from "../service/replay-run.ts";
import type { PlainResult } from "../service/result.ts";
import { sqlFailure } from "../service/sql-failure.ts";
import type { Db, Statement as Prepared } from "../../base/sqlite/db.ts";
import { ResultCollector } from "../store/local/answered-rows.ts";
import { RepeatableFunctions } from "../store/repeatable-functions.ts";
import { noteIfDamage } from "../store/file/damage-note.ts";

export interface Rehearsal {
  readonly statements: readonly Statement[];
  readonly replay: Replay;
}

/** @param db holds a snapshot. Its time and random functions are replaced for good. */
export function rehearse(db: Db, { statements, replay }: Rehearsal): PlainResult {
  const functions = new RepeatableFunctions(db);
  const results = new ResultCollector();
  const execute = ({ sql, parameters }: Statement): StatementResult => {
    const fromMs = machineMs();
    refuseWrites(sql);
    const prepared = db.prepare(sql) as Prepared;
    const answer = results.read(prepared, prepared.raw().safeIntegers().iterate(bound(parameters)));
    return { rowsAffected: 0, seconds: (machineMs() - fromMs) / 1000, answer };
  };
  const run = new ReplayRun(replay, { tape: null });
  let end: { code?: string; message?: string } = rehearsed;
  try {
    functions.prepare([...replay.log, ...statements]);
    run.run(statements, functions, execute);
  } catch (thrown) {
    noteIfDamage(db.name, thrown);
    end = thrown as Error;
  }
  functions.close();
  const error = sqlFailure(end);
  const report = run.report(end.code ?? "", error.code === "sql");
  return { type: "failed", statement: report.results.length, error, seconds: 0, replay: report };
}
