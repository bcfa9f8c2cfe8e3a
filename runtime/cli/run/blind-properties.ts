/** Warns of a module's properties (checks) that pass in `patina run` only because they cannot see into the nodes' processes. */
import type { RunResult } from "../../../sim/measure/result.ts";
import { createRun } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { allowAwait } from "../../lab/run/allow-await.ts";
import { guardFor } from "../../lab/run/guard.ts";
import { blindOnRealNodes } from "../../lab/run/sharing.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { planned, protocols } from "../sim/module-file.ts";
import type { RunFlags } from "./command.ts";

/** Simulates the scenario once, since only there can the variables of all nodes be watched. */
export async function withBlindProperties<Result extends RunResult>(
  real: Result,
  scenario: Scenario,
  flags: Pick<RunFlags, "use" | "workload">,
): Promise<Result> {
  const files = protocols.get(flags.use);
  if (!files?.hasObserver || real.violations.some(({ check }) => check === "module")) return real;
  const instance = files.instance();
  const use = planned(instance.module, flags);
  const warnings = [...(real.warnings ?? [])];
  try {
    await allowAwait(() => {
      const run = createRun(scenario, {
        seed: real.seed,
        use,
        guard: guardFor(scenario.nodes.length),
      });
      instance.follow(run);
      run.step(Infinity);
    });
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    warnings.push(`could not simulate the run to check what its properties see: ${error.message}`);
  }
  warnings.push(...blindOnRealNodes(files, instance.watch));
  return warnings.length === 0 ? real : { ...real, warnings };
}
