/** Finds a run in which the mend of a regression is needed, shrinks it, and stores it as its schedule. */
import { buildScenario, findBuiltIn } from "../../sim/built-in/built-in.ts";
import { drawScenario, randomSchemas } from "../../sim/random-schema/scenario.ts";
import type { Scenario } from "../../sim/scenario/scenario.ts";
import { scriptOptions, wrongUse } from "../script-options.ts";
import { regressions } from "./regressions/list.ts";
import { minimize } from "./replay/minimize.ts";
import { loadSimulator, Replay } from "./replay/replay.ts";
import { readSchedule, schedulePath, writeSchedule } from "./replay/schedule-file.ts";

const usage = `usage: npx node test/seeds/record.ts MUTANT [SCENARIO] [options]

  SCENARIO     a built-in scenario or a file (default: the stored schedule)
  --seed S     the seed that has failed (default: that of the file)
  --nodes N    the size of a built-in scenario
  --tries N    how many other delays, other seeds and smaller schedules to try (default 300 of each)`;

const { values, positionals } = scriptOptions(usage, {
  allowPositionals: true,
  options: {
    seed: { type: "string" },
    nodes: { type: "string" },
    tries: { type: "string", default: "300" },
  },
});
const [name = "", source = schedulePath(name)] = positionals;
const regression =
  regressions.find(({ mutant }) => mutant.name === name) ??
  wrongUse(`no entry of test/seeds/regressions has the mutant "${name}"`, usage);
const tries = Number(values.tries);
if (!Number.isInteger(tries) || tries < 0) wrongUse("--tries is a whole number", usage);

function scenarioWith(seed: string | undefined): Scenario {
  const nodes = values.nodes === undefined ? undefined : Number(values.nodes);
  if (source === randomSchemas.name)
    return { ...drawScenario(seed ?? "1", nodes), seed: seed ?? "1" };
  const builtIn = findBuiltIn(source);
  const scenario = builtIn === null ? readSchedule(source) : buildScenario(builtIn, nodes);
  return { ...scenario, seed: seed ?? scenario.seed ?? "1" };
}

const replay = new Replay(await loadSimulator([regression]), regression);
let found = replay.find(scenarioWith(values.seed), tries);
for (let n = 1; found === null && n <= tries; n++) {
  const other = scenarioWith(String(n));
  if (replay.needsMend(other)) found = other;
}
if (found === null) {
  console.error(
    `no run shows the symptom of ${name}; raise --tries, or write the story as a scenario`,
  );
  process.exit(1);
}
const small = minimize(replay, found, tries, console.warn);
writeSchedule(schedulePath(name), small);
console.log(
  `${schedulePath(name)}: ${small.durationMs} ms, ${small.faults.length} faults, ${small.workload.length} writes`,
);
