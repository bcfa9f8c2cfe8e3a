/** `patina sim`: scenarios one after another, each as one run or as a sweep over seeds. */
import type { Progress } from "../../../sim/run/run.ts";
import { randomSchemas } from "../../../sim/random-schema/scenario.ts";
import { builtIns } from "../../../sim/built-in/built-in.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatCount, plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import { runAlone } from "./run-task.ts";
import { isSweep, type PlannedScenario, planScenarios, type SimFlags } from "./sim-options.ts";
import { CorpusFolder } from "./search/corpus-folder.ts";
import { runText, sweepText } from "./sim-text.ts";
import { sweep } from "./sweep.ts";
import type { SweepReport } from "./sweep-report.ts";
import { resultJson } from "./result-json.ts";
import type { Terminal } from "../common/terminal.ts";
import { testLaws } from "./sim-laws.ts";
import { sickHosts } from "../../../sim/built-in/sick-hosts.ts";

const stopSignals = ["SIGINT", "SIGTERM"] as const;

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
  for (const given of all) {
    const folder =
      flags.corpus === undefined
        ? undefined
        : new CorpusFolder(flags.corpus, given.plan, flags.shard);
    const planned = folder === undefined ? given : resuming(given, folder);
    announce(planned, terminal);
    let passed: boolean;
    if (planned.study !== null) {
      const { studyCommand } = await import("./study.ts");
      passed = await studyCommand(planned, planned.study, flags, terminal);
    } else if (!isSweep(flags)) passed = await runSingle(planned, flags, terminal);
    else passed = await runSweep(planned, folder, flags, terminal);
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

/** Without `--seed`, the search goes on with the seed that it drew before. */
function resuming(planned: PlannedScenario, folder: CorpusFolder): PlannedScenario {
  const { path, outdated } = folder;
  const notes = [...planned.notes];
  if (outdated > 0)
    notes.push(
      `${path}: ignoring ${plural(outdated, "file")} with another module, scenario, option or build of Patina`,
    );
  const resumed = folder.resumed(planned.seedDrawn ? undefined : planned.seed);
  if (resumed === undefined) return { ...planned, notes };
  notes.push(`${path}: resuming after ${plural(resumed.runs, "run")}`);
  return { ...planned, seed: resumed.seed, seedDrawn: false, notes };
}

/** @throws CliError after the summary, if a signal has ended the sweep */
async function runSweep(
  planned: PlannedScenario,
  folder: CorpusFolder | undefined,
  flags: SimFlags,
  terminal: Terminal,
): Promise<boolean> {
  const { name, plan, seed } = planned;
  const { runs = Infinity, shard = null, jobs = null, for: forMs, untilFailure } = flags;
  const interruption = new AbortController();
  const { signal } = interruption;
  const stop = (why: NodeJS.Signals): void => interruption.abort(why);
  for (const one of stopSignals) process.on(one, stop);
  const print = (report: SweepReport): void => {
    if (flags.json === true) terminal.print(resultJson(report));
    else for (const line of sweepText(report, terminal.paint)) terminal.print(line);
  };
  const limits = { runs, forMs, untilFailure, signal };
  const report = await sweep(
    { name, plans: [plan], seed, shard, jobs, folder, ...limits, onError: print },
    terminal,
  ).finally(() => stopSignals.forEach((one) => process.off(one, stop)));
  print(report);
  if (signal.aborted) {
    const code = signal.reason === "SIGINT" ? exitCodes.interrupted : exitCodes.terminated;
    throw new CliError(code, `interrupted${folder ? "; the same command resumes the search" : ""}`);
  }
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
