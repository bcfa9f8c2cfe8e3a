/** Runs a scenario with whole nodes, as `patina sim` does. */
import { allowAwait } from "../../runtime/lab/run/allow-await.ts";
import { loadWholeNodes, withWholeStores } from "../../runtime/lab/whole/stores.ts";
import type { RunResult } from "../../sim/measure/result.ts";
import { type RunOptions, runScenario } from "../../sim/run/run.ts";
import type { WholeStores } from "../../sim/run/whole-run.ts";
import { defineScenario } from "../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../sim/scenario/scenario.ts";

export async function withWholeNodes<T>(work: (stores: WholeStores, clear: () => void) => T) {
  await loadWholeNodes();
  return await allowAwait(() => withWholeStores(work));
}

export async function runWhole(
  file: ScenarioFile,
  options: Partial<RunOptions> = {},
): Promise<RunResult> {
  const scenario = defineScenario({ wholeNodes: true, ...file });
  const seed = scenario.seed ?? "1";
  return await withWholeNodes((storeFactory) =>
    runScenario(scenario, { seed, ...options, storeFactory }),
  );
}
