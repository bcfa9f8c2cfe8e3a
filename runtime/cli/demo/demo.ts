/**
 * `patina demo`, also `npm start`. Runs the partition experiment `split-heal` in the simulator, narrates it and draws
 * it at the end. Then starts a cluster of real processes.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { RunResult } from "../../../sim/measure/result.ts";
import { createRun, type Run } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { clusterText, DemoCluster } from "./demo-cluster.ts";
import { createFolder } from "./demo-folder.ts";
import { proxyDemo } from "./proxy-demo.ts";
import { demoText, groupText } from "./demo-text.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatCount, formatDuration, plural } from "../common/format.ts";
import { OutputFile, assertWritable } from "../common/output-file.ts";
import { resolveScenario } from "../sim/scenario-source.ts";
import type { Terminal } from "../common/terminal.ts";
import { type Moment, sampleRun } from "../sim/timeline.ts";
import { programName } from "./program-name.ts";

export interface DemoFlags {
  readonly nodes?: number;
  readonly dir: string;
  readonly seed: string;
  readonly proxy?: true;
  readonly once?: true;
  readonly json?: true;
}

/** The results of the simulated half of the demo. */
export interface DemoStory {
  readonly scenario: Scenario;
  readonly result: RunResult;
  readonly moments: readonly Moment[];
  readonly nodes: readonly { readonly name: string; readonly hash: string }[];
  readonly traceFile: string;
  readonly scenarioFile: string;
  readonly command: string;
}

const usualProcesses = 3;
/** How often the nodes are sampled, in virtual time. */
const sampleEveryUs = 250_000;

/** @throws CliError (exit 2) for a number of nodes that is out of range, or a folder that cannot be written. */
export async function demoCommand(flags: DemoFlags, terminal: Terminal): Promise<ExitCode> {
  if (flags.proxy) return await proxyDemo(flags, terminal, untilInterrupted());
  const story = runSimulation(flags, terminal);
  const { json = false, once = false } = flags;
  if (!json)
    for (const line of demoText(story, terminal.columns, terminal.paint)) terminal.print(line);
  if (!story.result.ok) {
    if (json) terminal.print(JSON.stringify({ ...demoJson(story), cluster: null }));
    return exitCodes.failure;
  }
  const interrupted = untilInterrupted();
  const cluster = new DemoCluster(flags.dir, flags.nodes ?? usualProcesses, terminal);
  try {
    const proof = await Promise.race([cluster.prove(), interrupted]);
    if (proof === null) return exitCodes.ok;
    if (json) terminal.print(JSON.stringify({ ...demoJson(story), cluster: proof }));
    else for (const line of clusterText(proof, once, terminal)) terminal.print(line);
    if (!once && proof.agreed) await interrupted;
    return proof.agreed ? exitCodes.ok : exitCodes.failure;
  } finally {
    await cluster.stop();
  }
}

/** Resolves at the first SIGINT or SIGTERM; a second one ends the program at once. */
function untilInterrupted(): Promise<null> {
  return new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => resolve(null));
  });
}

function runSimulation(flags: DemoFlags, terminal: Terminal): DemoStory {
  const scenario = resolveScenario(
    { kind: "builtIn", name: "split-heal" },
    flags.nodes ?? null,
    flags.seed,
  );
  const traceFile = join(flags.dir, "split-heal.ndjson.gz");
  const scenarioFile = join(flags.dir, "split-heal.json");
  createFolder(flags.dir);
  assertWritable("--dir", traceFile);
  assertWritable("--dir", scenarioFile);
  writeFileSync(scenarioFile, `${JSON.stringify(scenario, null, 2)}\n`);

  terminal.talk(`${terminal.paintTalk("bold", "split-heal")}: ${scenario.summary}`);
  terminal.talk(
    `${plural(scenario.nodes.length, "simulated node")} that run the real protocol, seed ${flags.seed}`,
  );
  const trace = new OutputFile(traceFile);
  const run = createRun(scenario, {
    seed: flags.seed,
    trace: (line) => trace.write(line),
    wallClock: () => performance.now(),
  });
  const moments = watch(run, terminal);
  trace.close();
  const result = run.result();
  return {
    scenario,
    result,
    moments,
    nodes: run.world.nodes.map(({ name, summary }) => ({ name, hash: summary.hash })),
    traceFile,
    scenarioFile,
    command: repeatCommand(flags),
  };
}

function repeatCommand(flags: DemoFlags): string {
  const nodes = flags.nodes === undefined ? "" : ` --nodes ${flags.nodes}`;
  return `${programName} demo --seed ${flags.seed}${nodes}`;
}

/** Runs to the end, sampling the nodes and printing when a partition begins or heals. */
function watch(run: Run, terminal: Terminal): Moment[] {
  const moments: Moment[] = [sampleRun(run)];
  const healUs = healTimesUs(run.scenario);
  let cuts = 0;
  for (let nextUs = sampleEveryUs; !run.done; nextUs += sampleEveryUs) {
    // Sample just before a partition heals, when the sides are furthest apart.
    for (const atUs of healUs) {
      if (atUs <= nextUs - sampleEveryUs || atUs > nextUs) continue;
      run.step(atUs - 1);
      moments.push(sampleRun(run));
    }
    run.step(nextUs);
    const moment = sampleRun(run);
    moments.push(moment);
    const inForce = run.faults.active.flatMap(({ fault }) =>
      fault.kind === "partition" ? [fault] : [],
    );
    if (inForce.length > cuts) {
      const sides = inForce.at(-1)?.groups.map((group) => groupText(run.scenario, group));
      printEvent(
        terminal,
        moment,
        `the network is cut: ${sides?.join(" | ") ?? ""}; both sides accept writes`,
      );
    } else if (inForce.length < cuts) {
      const before = moments.at(-2);
      printEvent(
        terminal,
        moment,
        `the cut is healed; ${formatCount(before?.rowsApart ?? 0)} of ${formatCount(before?.rows ?? 0)} rows differ`,
      );
    }
    cuts = inForce.length;
    showProgress(run, moment, terminal);
  }
  terminal.clearProgress();
  return moments;
}

function healTimesUs(scenario: Scenario): number[] {
  const times = scenario.faults.flatMap((fault) => {
    if (fault.kind === "heal") return [fault.atMs];
    return fault.kind === "partition" && fault.untilMs !== null ? [fault.untilMs] : [];
  });
  return [...times, scenario.durationMs].map((ms) => Math.round(ms * 1000));
}

function printEvent(terminal: Terminal, moment: Moment, what: string): void {
  terminal.talk(`  ${formatDuration(moment.atMs).padStart(7)}  ${what}`);
}

function showProgress(run: Run, moment: Moment, terminal: Terminal): void {
  const seconds = `${(moment.atMs / 1000).toFixed(1)} of ${(run.scenario.durationMs / 1000).toFixed(0)} s`;
  const agree = moment.states === 1 ? "all agree" : `${moment.rowsApart} rows differ`;
  terminal.progress(`  ${seconds}, ${formatCount(run.progress().messages)} messages, ${agree}`);
}

function demoJson(story: DemoStory): object {
  const worst = story.moments.reduce((a, b) => (b.rowsApart >= a.rowsApart ? b : a));
  return {
    ...story.result,
    worst: {
      atMs: worst.atMs,
      rowsApart: worst.rowsApart,
      rows: worst.rows,
      missing: worst.missing,
    },
    stateHashes: story.nodes.map(({ name, hash }) => ({ name, hash })),
    trace: story.traceFile,
    scenarioFile: story.scenarioFile,
  };
}
