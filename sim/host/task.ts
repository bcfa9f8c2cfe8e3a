import type { CommitOutcome, Op, Store } from "../../core/node/store.ts";
import type { SqlStore } from "../store-factory.ts";

/** A client's transaction. `planned`: it follows from the scenario, and is not a random write. */
export type Task =
  | { readonly type: "ops"; readonly ops: readonly Op[]; readonly planned?: boolean }
  | { readonly type: "sql"; readonly statements: readonly unknown[] };

/** Runs a transaction. The command line has already checked that SQL tasks only reach a store that takes SQL. */
export function runTask(store: Store, wallMs: number, task: Task): CommitOutcome {
  if (task.type === "ops") return store.commit(wallMs, task.ops);
  return (store as SqlStore).commitSql(wallMs, task.statements);
}
