/** `patina sim`: scenarios one after another, each as one run or as a sweep over seeds. */
import type { Progress } from "../../../sim/run/run.ts";
import { randomSchemas } from "../../../sim/random-schema/scenario.ts";
import { builtIns } from "../../../sim/built-in/built-in.ts";
import { exitCodes } from "../common/exit-codes.ts";
import type { ExitCode } from "../common/exit-codes.ts";
import { formatCount, plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import { runAlone } from "./run-task.ts";
import { planScenarios } from "./sim-options.ts";
import type { PlannedScenario, SimFlags } from "./sim-options.ts";
import { runText, sweepText } from "./sim-text.ts";
import { sweep } from "./sweep.ts";
import { resultJson } from "./result-json.ts";
import type { Terminal } from "../common/terminal.ts";
import { testLaws } from "./sim-laws.ts";
import { sickHosts } from "../../../sim/built-in/sick-hosts.ts";

/** @throws CliError for a usage error or an invalid scenario, before anything runs. */
export async function simCommand(
  words: readonly string[],
  flags: SimFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (flags.list === true) {
    printList(flags.json === true, terminal);
    return exitCodes.ok;
  }
  let ok = true;
  const all = await planScenarios(words, flags);
  if (!(await testLaws(all[0] as PlannedScenario, terminal))) return exitCodes.failure;
  for (const planned of all) {
    announce(planned, terminal);
    let passed: boolean;
    if (planned.study !== null) {
      const { studyCommand } = await import("./study.ts");
      passed = await studyCommand(planned, planned.study, flags, terminal);
    } else if (flags.runs === undefined) passed = await runSingle(planned, flags, terminal);
    else passed = await runSweep(planned, flags.runs, flags, terminal);
    ok &&= passed;
  }
  return ok ? exitCodes.ok : exitCodes.failure;
}

function printList(json: boolean, terminal: Terminal): void {
  const list = [...builtIns, randomSchemas, sickHosts]
    .map(({ name, summary, nodes }) => ({ name, summary, nodes }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  if (json) {
    terminal.print(JSON.stringify(list));
    return;
  }
  const rows = list.map(({ name, summary, nodes }) => [name, String(nodes), summary]);
  for (const line of formatTable(
    [["name", "nodes", "what happens"], ...rows],
    ["left", "right", "left"],
  )) {
    terminal.print(line);
  }
}

async function runSingle(
  planned: PlannedScenario,
  flags: SimFlags,
  terminal: Terminal,
): Promise<boolean> {
  const { plan, seed } = planned;
  const plot =
    planned.plot === null ? null : (await import("./study.ts")).runPlotter(planned.plot, flags);
  const { course, ...result } = await runAlone(
    plan,
    seed,
    terminal.live ? progressOn(planned.name, terminal) : undefined,
  );
  terminal.clearProgress();
  if (course !== undefined) plot?.(planned.name, result.ok, course);
  const files = [plan.trace, plan.dump, planned.plot].filter((path) => path !== null);
  if (flags.json === true) terminal.print(resultJson(result));
  else for (const line of runText(result, files, terminal.paint)) terminal.print(line);
  if (planned.shrink !== null) {
    const { shrinkRun } = await import("./sim-shrink.ts");
    await shrinkRun(plan, seed, planned.shrink, terminal);
  }
  return result.ok;
}

async function runSweep(
  planned: PlannedScenario,
  runs: number,
  flags: SimFlags,
  terminal: Terminal,
): Promise<boolean> {
  const { name, plan, seed } = planned;
  const report = await sweep(
    { name, plans: [plan], seed, runs, shard: flags.shard ?? null, jobs: flags.jobs ?? null },
    terminal,
  );
  if (flags.json === true) terminal.print(resultJson(report));
  else for (const line of sweepText(report, terminal.paint)) terminal.print(line);
  if (planned.shrink !== null) {
    const first = report.failed.find(({ violations }) => violations.length > 0);
    const { shrinkRun } = await import("./sim-shrink.ts");
    if (first === undefined) terminal.talk("nothing to shrink: no check failed");
    else await shrinkRun(plan, first.seed, planned.shrink, terminal);
  }
  return report.ok;
}

/** Prints the seed before the run, so that even a crash can be reproduced. */
function announce(
  { name, summary, seed, seedDrawn, notes }: PlannedScenario,
  terminal: Terminal,
): void {
  terminal.talk(terminal.paintTalk("dim", summary === "" ? name : `${name}: ${summary}`));
  terminal.talk(
    terminal.paintTalk(
      "dim",
      `seed ${seed}${seedDrawn ? " (random; use --seed to repeat the run)" : ""}`,
    ),
  );
  for (const note of notes) terminal.complain(terminal.paintTalk("yellow", note));
}

function progressOn(name: string, terminal: Terminal): (progress: Progress) => void {
  let shownMs = 0;
  return ({ atMs, durationMs, phase, messages, states }) => {
    const nowMs = performance.now();
    if (nowMs - shownMs < 80) return;
    shownMs = nowMs;
    const time = `${(atMs / 1000).toFixed(1)} of ${(durationMs / 1000).toFixed(0)} s`;
    const doing = phase === "faults" ? time : `${phase} (${(atMs / 1000).toFixed(1)} s)`;
    terminal.progress(
      `${name}: ${doing}, ${plural(states, "state")}, ${formatCount(messages)} messages`,
    );
  };
}
