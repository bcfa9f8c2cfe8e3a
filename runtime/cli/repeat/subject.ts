/** Loads what `patina repeat` tests: a recording's protocol module and scenario, with the changes that the flags ask for. */
import { existsSync } from "node:fs";
import inspector from "node:inspector";
import type { SimModule } from "../../../sim/module/api.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import type { Setup } from "../../lab/real/recording.ts";
import type { Subject } from "../../lab/repeat/schedule.ts";
import { guardFor } from "../../lab/run/guard.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { readChanges } from "../sim/key-values.ts";
import { moduleOf, planned, protocols } from "../sim/module-file.ts";
import { openScenario, resolveScenario } from "../sim/scenario-source.ts";
import { fitModule } from "../sim/sim-options.ts";
import type { RepeatFlags } from "./command.ts";
import { relative } from "node:path";

export function changedSetup(setup: Setup, flags: RepeatFlags): Setup {
  const { set } = readChanges(flags);
  const other = Object.keys(set).find((key) => !/^params\b/.test(key));
  if (other !== undefined)
    throw usageError(`--set ${other}: only params can be changed; the rest is recorded`);
  const source = { ...openScenario(`json:${JSON.stringify(setup.scenario)}`), set };
  const { useFromProject = setup.use } = setup;
  const use = flags.use ?? (existsSync(useFromProject) ? useFromProject : setup.use);
  return {
    ...setup,
    use,
    useFromProject: relative(".", use),
    scenario: resolveScenario(source, null, ""),
  };
}

export function scenarioOf(setup: Setup, flags: RepeatFlags, module: SimModule): Scenario {
  return fitModule(changedSetup(setup, flags).scenario, module);
}

export async function subjectOf(setup: Setup, flags: RepeatFlags): Promise<Subject> {
  const { use, workload, seed } = changedSetup(setup, flags);
  if (flags.use === undefined && !existsSync(use))
    throw usageError(`the recorded module ${use} does not exist here; name it with --use`);
  const module = await moduleOf({ use, workload, doublecheck: false });
  if (module?.protocol === undefined)
    throw new CliError(exitCodes.configuration, `${use} has no protocol`);
  const scenario = scenarioOf(setup, flags, module);
  // A handler may stand at a breakpoint for any time.
  const isDebugged = flags.break !== undefined || inspector.url() !== undefined;
  const guard: Subject["guard"] = isDebugged ? (work) => work() : guardFor(scenario.nodes.length);
  const files = protocols.get(use);
  const newModule = (): SimModule =>
    files?.hasObserver ? planned(files.module(), { workload }) : module;
  return { module, newModule, scenario, seed, guard };
}

/** With `--break`, waits for a debugger, and returns what to call before each step. */
export function breakpointOf(
  flags: RepeatFlags,
  steps: number,
): ((step: number) => void) | undefined {
  if (flags.break === undefined) return undefined;
  if (flags.break > steps) throw usageError(`--break ${flags.break}: the last step is ${steps}`);
  if (inspector.url() === undefined) inspector.open(process.debugPort, "127.0.0.1", true);
  return (step) => {
    // The step's handler is the next to run: set a breakpoint in it, and continue.
    // oxlint-disable-next-line no-debugger -- the user has asked for it
    if (step === flags.break) debugger;
  };
}
