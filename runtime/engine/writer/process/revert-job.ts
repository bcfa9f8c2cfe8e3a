/** Runs a step of a revert (an operator's undoing of earlier writes, `core/revert`) in the writer process. */
import { sqlFailure } from "../../service/sql-failure.ts";
import { type RevertJob, RevertRefusedError } from "../../store/revert/jobs.ts";
import { runRevert } from "../../store/revert/run-revert.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import type { StoreAnswer } from "../messages.ts";
import { versionsOf } from "./group-runner.ts";

type Reverted = Extract<StoreAnswer, { type: "reverted" }>;

export function runRevertJob(store: SqliteStore, job: RevertJob): Reverted {
  try {
    const { report, outcome } = runRevert(store, Date.now(), job);
    if (outcome?.type !== "failed")
      return { type: "reverted", result: report, versions: outcome ? versionsOf(outcome) : [] };
    const failure = sqlFailure({ code: outcome.code, message: outcome.error, hint: null });
    return { type: "reverted", result: { failure }, versions: [] };
  } catch (error) {
    if (!(error instanceof RevertRefusedError)) throw error;
    const { message, hint } = error;
    const failure = { code: "refused", message, hint, sqlite: null } as const;
    return { type: "reverted", result: { failure }, versions: [] };
  }
}
