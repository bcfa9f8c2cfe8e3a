import type { CommitOutcome, Op, Store } from "../../core/node/store.ts";
import type { ClientStore, EachResult } from "../store/store-factory.ts";

/** A client's transaction. `planned`: it is listed in the scenario, and is not a random write. */
export type Task =
  | { readonly type: "ops"; readonly ops: readonly Op[]; readonly planned?: boolean }
  /**
   * A transaction of a state machine other than the replica. Its operations are computed when it reaches the front of
   * the queue.
   */
  | { readonly type: "work"; ops(): readonly Op[]; done(ok: boolean): void }
  | {
      readonly type: "sql";
      readonly statements: readonly unknown[];
      readonly each?: EachResult;
      /** Called once, inside the node's handler. */
      readonly done?: (outcome: CommitOutcome) => void;
    };

/** A client's query. It waits its turn like a transaction, and is dropped if the process ends. */
export interface Read {
  readonly type: "read";
  run(): void;
}

export type TaskFailure = Extract<CommitOutcome, { type: "failed" }>;

export const notRun: TaskFailure = {
  type: "failed",
  code: "NOT_RUN",
  error: "the node was down or overloaded",
};

/** Runs a transaction. The run has already checked that SQL tasks only reach a store that takes SQL. */
export function runTask(store: Store, wallMs: number, task: Task): CommitOutcome {
  if (task.type === "ops") return store.commit(wallMs, task.ops);
  if (task.type === "work") return store.commit(wallMs, task.ops());
  return (store as ClientStore).commitSql(wallMs, task.statements, task.each);
}
