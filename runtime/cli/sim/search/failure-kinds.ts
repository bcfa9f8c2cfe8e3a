/** The kind of a run's failure, by which `patina sim` groups failed runs. Shrinking tells failures apart in the same way. */
import { failureName } from "../../../../sim/shrink/same-failure.ts";
import type { TaskResult } from "../run-task.ts";

export function kindOf({ violations: [first], doublecheck }: TaskResult): string {
  if (first !== undefined) return failureName(first);
  return doublecheck?.equal === false || doublecheck?.outside ? "not repeatable" : "did not settle";
}

/** The first run of each kind, followed by the others. */
export function eachKindFirst(failed: readonly TaskResult[]): TaskResult[] {
  const firsts = Map.groupBy(failed, kindOf)
    .values()
    .flatMap((runs) => runs.slice(0, 1));
  return [...new Set([...firsts, ...failed])];
}
