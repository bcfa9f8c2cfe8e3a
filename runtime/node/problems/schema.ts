/** Finds the problems that a node's status lists when the cluster's schema differs from its files, or is not fully applied. */
import { listed, type NodeProblem, problem } from "../../engine/observe/problem.ts";

/** @param unlike how the schema files differ from the cluster's schema */
export function* schemaProblems(
  unlike: readonly string[],
  unapplied: readonly string[] = [],
): Generator<NodeProblem> {
  if (unlike.length > 0)
    yield problem(
      "schema_files_differ",
      `the cluster's schema differs from the files: ${listed(unlike, "; ")}`,
      "update the files, apply them to all nodes with patina schema apply FILE…, or remove db.schema_paths",
    );
  for (const line of unapplied)
    yield problem("schema_unapplied", line, "see the node's log, and patina schema show");
}
