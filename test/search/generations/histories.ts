/** A history: how to run it, and to cut it down to what matters. */
import { newCluster, type Setup, type Step, take } from "./cluster.ts";
import type { Mutant } from "./mutants.ts";
import { type Difference, judge } from "./verdict.ts";

export interface History {
  readonly setup: Setup;
  readonly steps: readonly Step[];
  /** The position of the node whose era the others join at the end. */
  readonly winner: number;
}

export function run({ setup, steps, winner }: History, mutant: Mutant | null): Difference | null {
  const cluster = newCluster(setup, mutant);
  for (const step of steps) take(cluster, step);
  return judge(cluster, winner);
}

/** What may stand in the place of a step: nothing, or the step with one statement or member less. */
function lessThan(step: Step): Step[][] {
  if ("others" in step) {
    const { others } = step;
    return [[], ...others.map((_, i) => [{ ...step, others: others.toSpliced(i, 1) }])];
  }
  if (step.type !== "write" || step.statements.length === 1) return [[]];
  return [[], ...step.statements.map((statement) => [{ ...step, statements: [statement] }])];
}

/** Removes steps for as long as the same kind of difference remains. */
export function minimize(history: History, mutant: Mutant | null): History {
  const kind = run(history, mutant)?.kind;
  for (const [i, step] of [...history.steps.entries()].reverse()) {
    for (const less of lessThan(step)) {
      const shorter = { ...history, steps: history.steps.toSpliced(i, 1, ...less) };
      if (run(shorter, mutant)?.kind === kind) return minimize(shorter, mutant);
    }
  }
  return history;
}
