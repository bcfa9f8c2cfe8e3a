/** `patina sim --shrink FILE`: from a failing run to a small scenario file that still fails. */
import { statSync, writeFileSync } from "node:fs";
import { shellWord } from "../../../core/base/shell-word.ts";
import { type ScenarioSize, type ShrinkProgress, shrinkWith } from "../../../sim/shrink/shrink.ts";
import { createRun } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { shortStory } from "../../lab/run/short-story.ts";
import { despiteSuspension, guardOf } from "../../lab/run/guard.ts";
import { formatCount, plural } from "../common/format.ts";
import { ownWords, type RunPlan, runSeed } from "./run-task.ts";
import { withoutModuleDefaults } from "./saved-scenario.ts";
import { strategyOf } from "./search/strategy-file.ts";
import { withStores } from "./stores.ts";
import type { Terminal } from "../common/terminal.ts";

/** Writes `file` if the run with this seed breaks a check. Reports what it did on standard error. */
export async function shrinkRun(
  plan: RunPlan,
  seed: string,
  file: string,
  terminal: Terminal,
): Promise<void> {
  const { scenario, newModule } = await runSeed(plan, seed, { trace: null, dump: null });
  const [use, guard] = [newModule(), guardOf(scenario)];
  const strategy = await strategyOf(plan.strategy);
  let shownMs = 0;
  let saved: Scenario | undefined;
  const save = (best: Scenario | undefined): void => {
    if (best === undefined || best === saved) return;
    const marked: Scenario = { ...withoutModuleDefaults(best, use), shrunk: true };
    writeFileSync(file, `${JSON.stringify(marked, null, 2)}\n`);
    saved = best;
  };
  const progress = ({ runs, size, scenario: best }: ShrinkProgress): void => {
    const nowMs = performance.now();
    if (nowMs - shownMs < 80) return;
    shownMs = nowMs;
    // So that Ctrl-C keeps what has been reached. A pipe must get only the result.
    if (statSync(file, { throwIfNoEntry: false })?.isFile() !== false) save(best);
    terminal.progress(`shrinking: ${formatCount(runs)} runs, down to ${sizeText(size)}`);
  };
  const shrunk = await despiteSuspension(() =>
    withStores(plan.store, scenario, (storeFactory, afterRun) =>
      shrinkWith(
        scenario,
        { seed, storeFactory, progress, use, strategy, guard, afterRun },
        newModule,
      ),
    ),
  );
  terminal.clearProgress();
  if (shrunk === null) {
    terminal.talk("nothing to shrink: no check failed");
    return;
  }
  save(shrunk.scenario);
  terminal.talk(
    `shrunk in ${plural(shrunk.runs, "run")} to ${sizeText(shrunk.size)} that still break ${shrunk.check}: ${file}`,
  );
  if (use !== undefined || scenario.wholeNodes === true) {
    const story = await withStores(plan.store, scenario, (storeFactory) => {
      const lines: string[] = [];
      const options = {
        storeFactory,
        use,
        strategy,
        guard,
        trace: (line: string) => lines.push(line),
      };
      const run = createRun(shrunk.scenario, { ...options, seed: shrunk.scenario.seed ?? seed });
      run.step(Infinity);
      const violation = run.world.violations.find(({ check }) => check === shrunk.check);
      return violation === undefined ? [] : shortStory(run, lines, violation);
    });
    for (const line of story) terminal.talk(line);
  }
  terminal.talk(`repeat with: patina sim ${[file, ...ownWords(plan)].map(shellWord).join(" ")}`);
}

function sizeText({ nodes, faults, writes, clients, calls }: ScenarioSize): string {
  if (calls !== undefined)
    return `${plural(nodes, "node")}, ${plural(faults, "fault")} and ${plural(calls, "call")}`;
  const ofModule = clients === undefined ? "" : `${plural(clients, "client")}, `;
  return `${plural(nodes, "node")}, ${ofModule}${plural(faults, "fault")} and ${plural(writes, "write")}`;
}
