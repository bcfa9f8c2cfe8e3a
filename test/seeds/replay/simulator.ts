/** The part of the simulator that is loaded with mutants. Only plain data passes in and out. */
import { sqliteStores } from "../../../runtime/lab/disk/sqlite-disk.ts";
import { firstSqlEntry } from "../../../sim/run/needs-sql.ts";
import { createRun, type Run } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { explicitScenario } from "../../../sim/shrink/explicit.ts";

export interface Outcome {
  /** The first violation, as `check: detail`; null if the run passes. */
  readonly failure: string | null;
  readonly convergedAfterMs: number | null;
  readonly traceHash: string | null;
  /** The nodes that were rebuilt from a snapshot, once for each time. */
  readonly rebuilt: readonly number[];
  /** The scenario with the faults and writes that it has drawn. */
  readonly explicit: Scenario;
}

const sliceUs = 1_000_000;

/** Runs the scenario with its own seed, to its end or its first violation. */
export function outcomeOf(scenario: Scenario): Outcome {
  const storeFactory = firstSqlEntry(scenario) === null ? undefined : sqliteStores();
  try {
    const run = createRun(scenario, { seed: scenario.seed ?? 1, storeFactory, record: true });
    const rebuilt: number[] = [];
    run.world.checks = [...run.world.checks, { adopting: ({ n }) => rebuilt.push(n) }];
    while (!run.done && run.world.violations.length === 0) run.step(run.nowUs + sliceUs);
    run.abandon();
    return { ...verdictOf(run), rebuilt, explicit: explicitScenario(run) };
  } finally {
    storeFactory?.dispose();
  }
}

function verdictOf(run: Run): Omit<Outcome, "rebuilt" | "explicit"> {
  const [first] = run.world.violations;
  if (first !== undefined)
    return { failure: `${first.check}: ${first.detail}`, convergedAfterMs: null, traceHash: null };
  const { ok, converged, convergedAfterMs, traceHash } = run.result();
  const why = converged ? "the run tests nothing" : "the cluster does not settle";
  return { failure: ok ? null : why, convergedAfterMs, traceHash };
}
