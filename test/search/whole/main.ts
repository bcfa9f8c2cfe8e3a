/**
 * `npm run search:whole`: runs the scenario `sick-hosts`, and fails on any violation.
 * `docs/internals/sweeps.md` has its options.
 */
import { once } from "node:events";
import { appendFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runOnThreads } from "../../../runtime/cli/common/thread-pool.ts";
import { rangesText } from "../../../runtime/cli/sim/module-text.ts";
import type { TaskResult } from "../../../runtime/cli/sim/run-task.ts";
import { sickHosts } from "../../../sim/built-in/sick-hosts.ts";
import { coverageOf, type Scripts } from "./coverage.ts";
import { drawsAny, searchPlan } from "./seeds.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "1000" },
    from: { type: "string", default: "1" },
    seed: { type: "string", default: "sweep" },
    jobs: { type: "string", default: String(availableParallelism()) },
    with: { type: "string" },
    doublecheck: { type: "boolean", default: false },
    coverage: { type: "string" },
    results: { type: "string" },
  },
});
const plan = { ...searchPlan, doublecheck: values.doublecheck };

const runs: number[] = [];
const wanted = values.with?.split(",");
for (let run = Number(values.from); runs.length < Number(values.runs); run++) {
  if (wanted === undefined || drawsAny(`${values.seed}/${run}`, wanted)) runs.push(run);
  if (runs.length === 0 && run > Number(values.from) + 10_000)
    throw new RangeError(`no seed has the workload, fault or variant ${values.with}`);
}

const failed = new Set<number>();
const scripts: Scripts[] = [];
let virtualMs = 0;

function fail(run: number, why: string): void {
  failed.add(run);
  console.log(`✗ patina sim ${sickHosts.name} --seed ${values.seed}/${run}: ${why}`);
}

/** @param result the stack of an exception, if the simulator itself has failed */
function take(run: number, result: TaskResult | string): void {
  if (typeof result === "string") return fail(run, result);
  if (values.results !== undefined) appendFileSync(values.results, `${JSON.stringify(result)}\n`);
  virtualMs += result.virtualMs * (values.doublecheck ? 2 : 1);
  if (result.doublecheck?.equal === false) fail(run, "a second run differs");
  else if (!result.ok && result.violations.length === 0) fail(run, "the nodes did not settle");
  for (const { check, kind, nodeName = "the cluster", detail } of result.violations)
    fail(run, `${check} (${kind}) on ${nodeName}: ${detail}`);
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
  task: (index) => runs[index] as number,
  threads: Number(values.jobs),
  nodes: 5,
  onAnswer: (index, result) => take(runs[index] as number, result),
  async finish(thread) {
    thread.postMessage("coverage");
    scripts.push((await once(thread, "message"))[0]);
  },
});

const { user, system } = process.cpuUsage();
const cpuSeconds = (user + system) / 1e6 / (virtualMs / 60_000);
if (values.coverage !== undefined) reportCoverage(values.coverage);
console.log(`${cpuSeconds.toFixed(1)} s of CPU for each simulated minute`);
console.log(`${values.runs} runs, ${failed.size} with a failure`);
process.exitCode = failed.size === 0 ? 0 : 1;
