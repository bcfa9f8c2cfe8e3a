/**
 * `npm run search:whole`: runs the scenario `sick-hosts`, and fails on any violation that no known fault explains.
 * `docs/internals/sweeps.md` has its options.
 */
import { once } from "node:events";
import { appendFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runOnThreads } from "../../../runtime/cli/common/thread-pool.ts";
import { rangesText } from "../../../runtime/cli/sim/module-text.ts";
import type { RunPlan, TaskResult } from "../../../runtime/cli/sim/run-task.ts";
import { sickHosts, sickHostsScenario } from "../../../sim/built-in/sick-hosts.ts";
import { coverageOf, type Scripts } from "./coverage.ts";
import { knownFaultOf, knownFaults } from "./known-faults.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "1000" },
    from: { type: "string", default: "1" },
    seed: { type: "string", default: "sweep" },
    jobs: { type: "string", default: String(availableParallelism()) },
    doublecheck: { type: "boolean", default: false },
    coverage: { type: "string" },
    results: { type: "string" },
  },
});
const plan: RunPlan = {
  source: { kind: "drawn", name: sickHosts.name },
  nodes: null,
  store: "sqlite",
  use: null,
  trace: null,
  dump: null,
  doublecheck: values.doublecheck,
};

const runsByFault = new Map(Object.keys(knownFaults).map((name) => [name, new Set<number>()]));
const unexplained = new Set<number>();
const scripts: Scripts[] = [];
let virtualMs = 0;

function fail(run: number, why: string): void {
  unexplained.add(run);
  console.log(`✗ patina sim ${sickHosts.name} --seed ${values.seed}/${run}: ${why}`);
}

/** @param result the stack of an exception, if the simulator itself has failed */
function take(run: number, result: TaskResult | string): void {
  if (typeof result === "string") return fail(run, result);
  if (values.results !== undefined) appendFileSync(values.results, `${JSON.stringify(result)}\n`);
  virtualMs += result.virtualMs * (values.doublecheck ? 2 : 1);
  if (result.doublecheck?.equal === false) fail(run, "a second run differs");
  else if (!result.ok && result.violations.length === 0) fail(run, "the nodes did not settle");
  for (const violation of result.violations) {
    const { check, kind, nodeName = "the cluster", detail } = violation;
    const name = knownFaultOf(violation, sickHostsScenario(result.seed));
    if (name === null) fail(run, `${check} (${kind}) on ${nodeName}: ${detail}`);
    else runsByFault.get(name)?.add(run);
  }
}

function reportCoverage(file: string): void {
  writeFileSync(file, "");
  for (const folder of ["core", "runtime/engine", "runtime/node"]) {
    let [all, missed] = [0, 0];
    for (const { path, lines, unreached } of coverageOf(folder, scripts.flat())) {
      all += lines;
      missed += unreached.length;
      if (unreached.length > 0)
        appendFileSync(
          file,
          `${path}: ${unreached.length} of ${lines}: ${rangesText(unreached)}\n`,
        );
    }
    const percent = (100 * (1 - missed / all)).toFixed(1);
    console.log(`${folder}: ${all - missed} of ${all} lines reached (${percent} %)`);
  }
  console.log(`${file} lists the other lines`);
}

// Pauses do not matter here, and code that one run does not use is needed by a later one.
setFlagsFromString("--no-incremental-marking --no-flush-bytecode --initial-old-space-size=1000");
await runOnThreads<number, TaskResult | string>({
  worker: new URL("./worker.ts", import.meta.url),
  shared: { plan, seed: values.seed, isCovered: values.coverage !== undefined },
  taskCount: Number(values.runs),
  task: (index) => Number(values.from) + index,
  threads: Number(values.jobs),
  nodes: 5,
  onAnswer: (index, result) => take(Number(values.from) + index, result),
  async finish(thread) {
    thread.postMessage("coverage");
    scripts.push((await once(thread, "message"))[0]);
  },
});

const { user, system } = process.cpuUsage();
const cpuSeconds = (user + system) / 1e6 / (virtualMs / 60_000);
for (const [name, runs] of runsByFault) {
  const found =
    runs.size === 0 ? "not found" : `first in run ${Math.min(...runs)}, ${runs.size} in all`;
  console.log(`known: ${name}: ${found}`);
}
if (values.coverage !== undefined) reportCoverage(values.coverage);
console.log(`${cpuSeconds.toFixed(1)} s of CPU for each simulated minute`);
console.log(`${values.runs} runs, ${unexplained.size} with a failure that is not known`);
process.exitCode = unexplained.size === 0 ? 0 : 1;
