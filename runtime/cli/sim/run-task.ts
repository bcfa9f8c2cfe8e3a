/**
 * Runs a scenario once for the command line: opens its store, writes its files and, if asked, repeats it to compare. Used both on
 * the main thread and on the threads of a sweep (many runs with different seeds).
 */
import { writeFileSync } from "node:fs";
import { shellWord } from "../../../core/base/shell-word.ts";
import { swarm, withCallFaults } from "../../../sim/built-in/swarm.ts";
import { withLastingFault } from "../../../sim/run/lasting.ts";
import { type Reached, SituationWatch } from "../../../sim/search/situations.ts";
import { stretched } from "../../../sim/run/stretch.ts";
import { firstSqlEntry } from "../../../sim/run/needs-sql.ts";
import { excused, judged } from "../../../sim/measure/untested.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import { createRun, type Progress, type Run } from "../../../sim/run/run.ts";
import { StartError } from "../../../sim/run/whole-run.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { despiteSuspension, guardOf } from "../../lab/run/guard.ts";
import { outsideCalls } from "../../lab/run/outside-calls.ts";
import type { Instance } from "../../lab/run/protocol-files.ts";
import { runSighted } from "../../lab/run/sharing.ts";
import { shortStory } from "../../lab/run/short-story.ts";
import { type Course, CourseRecorder } from "../../lab/study/course.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { OutputFile, insertBeforeExtension } from "../common/output-file.ts";
import { setWord } from "./key-values.ts";
import type { LastingCounts } from "./lasting-tally.ts";
import { moduleOf, planned, protocols } from "./module-file.ts";
import { nodesOfSeed, resolveScenario, sourceName } from "./scenario-source.ts";
import type { NodeRange, ScenarioSource } from "./scenario-source.ts";
import { strategyOf } from "./search/strategy-file.ts";
import { withStores } from "./stores.ts";

/** What all runs of one command have in common; survives structured cloning. */
export interface RunPlan {
  readonly source: ScenarioSource;
  readonly nodes: NodeRange;
  readonly store: string;
  /** The value of `--use`: the path of the user's test module, or null if there is none. */
  readonly use: string | null;
  /** The values of `--program`. */
  readonly program?: readonly string[];
  readonly workload?: string;
  /** Whether Patina takes the place of the module's protocol. */
  readonly baseline?: boolean;
  readonly tolerates?: "minority" | "nothing";
  /** The value of `--strategy`, which chooses the faults: a built-in strategy's name, or a path. */
  readonly strategy?: string;
  /** Whether each run reports the situations (kinds of cluster state) that it reached, so that later runs can branch from there. */
  readonly learns?: boolean;
  readonly trace: string | null;
  readonly dump: string | null;
  readonly doublecheck: boolean;
  /** Whether a scenario that sets no measurement window is measured over its first phase, as in a study (`--vary`). */
  readonly measure?: boolean;
  /** Whether each result has its `course` (its measurements over time), for a plot. */
  readonly course?: boolean;
}

/** The result of `--doublecheck`: whether a second run was identical except for its wall-clock time. */
export interface Doublecheck {
  readonly equal: boolean;
  readonly traceHash: string;
  /** Where the module reads the real clock or real randomness; absent if nowhere. */
  readonly outside?: readonly string[];
}

/** A run's result as `--json` prints it. `run`: its number in a sweep, from 1. */
export type TaskResult = RunResult & {
  readonly run?: number;
  readonly course?: Course;
  readonly reached?: Reached;
  /** How the module fared under permanent faults. Present only if the run injected one (see `withLastingTrial`). */
  readonly lasting?: LastingCounts;
  readonly doublecheck?: Doublecheck;
  /** The command that repeats a run which failed without a violation. */
  readonly repro?: string;
  /** What led to the failure of a run with programs. */
  readonly story?: readonly string[];
  /** The file that has the trace of that run. */
  readonly trace?: string;
};

/** The `patina sim …` command, without the seed, that repeats a run of this plan with this many nodes. */
export function commandOf(plan: RunPlan, nodes: number | null): string {
  const words = ["patina", "sim", sourceName(plan.source)];
  if (nodes !== null && plan.source.set?.["nodes"] === undefined)
    words.push("--nodes", String(nodes));
  for (const [key, value] of Object.entries(plan.source.set ?? {}))
    words.push("--set", setWord(key, value));
  return [...words, ...ownWords(plan)].map(shellWord).join(" ");
}

/** The options that name the module and the store. With a module, the store is always named. */
export function ownWords({
  use,
  program = [],
  workload,
  baseline,
  tolerates,
  strategy,
  store,
}: RunPlan): string[] {
  const chosen = workload === undefined ? [] : ["--workload", workload];
  for (const command of program) chosen.push("--program", command);
  if (baseline === true) chosen.push("--baseline");
  if (tolerates !== undefined) chosen.push("--tolerates", tolerates);
  if (strategy !== undefined) chosen.push("--strategy", strategy);
  if (use !== null) return ["--use", use, ...chosen, "--store", store];
  return store === "memory" ? chosen : [...chosen, "--store", store];
}

/** A single run. Its files are written whether it passes or fails. */
export async function runAlone(
  plan: RunPlan,
  seed: string,
  progress?: (progress: Progress) => void,
): Promise<TaskResult> {
  const first = await runOnce(plan, seed, { trace: plan.trace, dump: plan.dump }, progress);
  return withTrace(plan.doublecheck ? await withDoublecheck(plan, seed, first) : first, plan.trace);
}

/** A run of a sweep. It writes its files only if it fails, with its number before the extension. */
export async function runOfSweep(plan: RunPlan, seed: string, run: number): Promise<TaskResult> {
  const first = excused(await runOnce(plan, seed, noFiles));
  const result: TaskResult = {
    run,
    ...withRepro(plan, seed, plan.doublecheck ? await withDoublecheck(plan, seed, first) : first),
  };
  if (!result.ok && (plan.trace !== null || plan.dump !== null)) {
    const numbered = (path: string | null): string | null =>
      path === null ? null : insertBeforeExtension(path, String(run));
    await runOnce(plan, seed, { trace: numbered(plan.trace), dump: numbered(plan.dump) });
    return withTrace(result, numbered(plan.trace));
  }
  return result;
}

function withTrace(result: TaskResult, trace: string | null): TaskResult {
  return result.story === undefined || trace === null ? result : { ...result, trace };
}

/** @throws CliError (exit 2) when the store cannot do what the scenario asks. */
export function checkStoreFits(scenario: Scenario, plan: RunPlan): void {
  const sql = firstSqlEntry(scenario);
  if (sql === null || plan.store === "sqlite") return;
  if (scenario.wholeNodes === true) throw usageError("whole nodes use SQLite: leave out --store");
  throw usageError(
    `${sourceName(plan.source)}: ${sql} is SQL, which --store ${plan.store} does not ` +
      "support: use --store sqlite",
  );
}

interface Files {
  readonly trace: string | null;
  readonly dump: string | null;
}

const noFiles: Files = { trace: null, dump: null };

interface SeedRun {
  readonly scenario: Scenario;
  readonly result: TaskResult;
  /** Creates a fresh instance of the user's module, in the state in which this run started it. */
  readonly newModule: () => SimModule | undefined;
}

async function runOnce(...given: Parameters<typeof runSeed>): Promise<TaskResult> {
  const [plan, seed] = given;
  const { scenario, result, newModule } = await runSeed(...given);
  const hasThrown = result.violations.some(({ check }) => check === "module");
  if (result.detection === undefined || plan.measure === true || hasThrown) return result;
  // For comparison, run again with Patina's own failure detector. Omit the properties, which may throw without the module's.
  const module = { ...newModule(), detector: undefined, always: {}, sometimes: {} };
  const subject = { module, measureDetection: true };
  const builtIn = await despiteSuspension(() =>
    runScenario(plan, scenario, seed, subject, noFiles),
  );
  return { ...result, builtInDetection: builtIn.detection };
}

/** Runs the seed's scenario, and then any longer ones needed to outlast its timeouts. Returns the last, and keeps its files. */
export async function runSeed(
  plan: RunPlan,
  seed: string,
  files: Files,
  progress?: (progress: Progress) => void,
): Promise<SeedRun> {
  const resolved = resolveScenario(plan.source, nodesOfSeed(plan.nodes, seed), seed);
  const module = await moduleOf(plan);
  const isDefault = plan.source.kind === "drawn" && plan.source.name === swarm.name;
  const callsPatina = module?.clients !== undefined && module.protocol === undefined;
  const usual = isDefault && callsPatina ? withCallFaults(resolved, seed) : resolved;
  const own = plan.baseline === true ? undefined : protocols.get(plan.use);
  if (own === undefined) {
    const result = await despiteSuspension(() =>
      runScenario(plan, usual, seed, { module }, files, progress),
    );
    return { scenario: usual, result, newModule: () => module };
  }
  const attempt = async (scenario: Scenario): Promise<SeedRun> => {
    const sighted = await despiteSuspension(() =>
      runSighted(own, ({ module: whole, follow }, isTrial) => {
        const subject = { module: planned(whole, plan), follow };
        return runScenario(plan, scenario, seed, subject, isTrial ? noFiles : files, progress);
      }),
    );
    const result = judged(sighted.result, scenario, sighted.untested);
    const warnings = [...(result.warnings ?? []), ...sighted.warnings];
    return {
      scenario,
      result: { ...result, ...(warnings.length > 0 && { warnings }) },
      newModule: () => planned(own.module(sighted.shared), plan),
    };
  };
  if (module?.protocol === undefined || plan.source.kind !== "drawn" || plan.measure === true)
    return attempt(usual);
  let ran = await withLastingTrial(usual, module, seed, attempt);
  const { reached, lasting } = ran.result;
  while (mayStretch(plan)) {
    const next = stretched(usual, ran.result, own.guessTimeoutsMs(usual.params));
    if (next === null) break;
    ran = await attempt(next);
  }
  return {
    ...ran,
    result: { ...ran.result, ...(reached && { reached }), ...(lasting && { lasting }) },
  };
}

/** Adds a permanent fault for some seeds. A module that does not declare `tolerates` fails only if it also fails without it. */
async function withLastingTrial(
  usual: Scenario,
  module: SimModule,
  seed: string,
  attempt: (scenario: Scenario) => Promise<SeedRun>,
): Promise<SeedRun> {
  const lasting = withLastingFault(usual, module, seed);
  if (lasting === null) return attempt(usual);
  const tried = await attempt(lasting.scenario);
  const ran = tried.result.ok || module.tolerates !== undefined ? tried : await attempt(usual);
  const [violation] = tried.result.violations;
  const example =
    violation && ran.result.violations.length === 0
      ? {
          // The rest is advice for calls that time out in a healthy cluster.
          detail: `${violation.check}: ${violation.detail.split(/\n| \(a slow/)[0]}`,
          repro: `${violation.repro} --tolerates minority`,
        }
      : undefined;
  const count = { runs: 1, passed: violation ? 0 : 1, stopped: example ? 1 : 0, example };
  return { ...ran, result: { ...ran.result, lasting: { [lasting.fault]: count } } };
}

/** Whether a run may be lengthened to outlast a timeout: not if the user chose its times, nor in a study, which compares runs. */
export function mayStretch({ source, measure }: RunPlan): boolean {
  const isTimed = Object.keys(source.set ?? {}).some((key) =>
    /^(durationMs|faults(.*Ms)?)$/.test(key),
  );
  return source.kind === "drawn" && measure !== true && !isTimed;
}

interface Subject {
  readonly module: SimModule | undefined;
  readonly follow?: Instance["follow"];
  readonly measureDetection?: boolean;
}

async function runScenario(
  plan: RunPlan,
  scenario: Scenario,
  seed: string,
  { module: use, follow, measureDetection }: Subject,
  files: Files,
  progress?: (progress: Progress) => void,
): Promise<TaskResult> {
  const nodes = nodesOfSeed(plan.nodes, seed);
  if (use?.protocol === undefined) checkStoreFits(scenario, plan);
  const strategy = await strategyOf(plan.strategy);
  return await withStores(plan.store, scenario, (storeFactory) => {
    const trace = files.trace === null ? null : new OutputFile(files.trace);
    const recorder = plan.course ? new CourseRecorder(scenario.durationMs) : null;
    const lines: string[] | null = use?.programs === undefined ? null : [];
    const onLine = (line: string): void => {
      lines?.push(line);
      trace?.write(line);
      recorder?.take(line);
    };
    try {
      const run = createRun(scenario, {
        seed,
        storeFactory,
        use,
        strategy,
        measure: plan.measure,
        measureDetection,
        guard: guardOf(scenario),
        wallClock: () => performance.now(),
        command: commandOf(plan, nodes),
        ...((trace ?? recorder ?? lines) && { trace: onLine }),
        ...(progress === undefined ? {} : { progress }),
      });
      follow?.(run);
      const watch = plan.learns === true ? new SituationWatch(run.world, run.faults) : null;
      run.step(Number.POSITIVE_INFINITY);
      if (files.dump !== null) writeFileSync(files.dump, `${JSON.stringify(run.dump())}\n`);
      const result = run.result();
      return {
        ...result,
        ...(lines !== null && !result.ok && { story: storyOf(run, lines) }),
        ...(watch && { reached: watch.reached }),
        ...(recorder && { course: recorder.course() }),
      };
    } catch (error) {
      if (error instanceof StartError) throw new CliError(exitCodes.configuration, error.message);
      if (!(error instanceof ScenarioError)) throw error;
      const repeat = `${commandOf(plan, nodes)} --seed ${shellWord(seed)}`;
      const code = error.path?.startsWith("strategy") ? exitCodes.configuration : exitCodes.failure;
      throw new CliError(code, `${error.message}; repeat with: ${repeat}`, {
        cause: error,
      });
    } finally {
      trace?.close();
    }
  });
}

/** An account of what led to a failure. Omits its last line, the violation, which the result has anyway. */
function storyOf(run: Run, lines: readonly string[]): string[] {
  const [violation] = run.world.violations;
  return shortStory(run, lines, violation).slice(0, violation === undefined ? undefined : -1);
}

async function withDoublecheck(plan: RunPlan, seed: string, first: RunResult): Promise<TaskResult> {
  const second = await runOnce(plan, seed, noFiles);
  const equal = withoutWallTime(first) === withoutWallTime(second);
  const outside = outsideCalls();
  const doublecheck = {
    equal,
    traceHash: second.traceHash,
    ...(outside.length > 0 && { outside }),
  };
  return { ...first, ok: first.ok && equal && outside.length === 0, doublecheck };
}

/** Adds the command that repeats the run, if it failed without a violation. A violation already includes that command. */
function withRepro(plan: RunPlan, seed: string, result: TaskResult): TaskResult {
  if (result.ok || result.violations.length > 0) return result;
  const flag = plan.doublecheck ? " --doublecheck" : "";
  return {
    ...result,
    repro: `${commandOf(plan, result.nodes)} --seed ${shellWord(seed)}${flag}`,
  };
}

/** The result without its wall-clock time: everything that must be the same in a repeated run. */
function withoutWallTime(result: RunResult): string {
  return JSON.stringify({ ...excused(result), wallMs: 0 });
}
