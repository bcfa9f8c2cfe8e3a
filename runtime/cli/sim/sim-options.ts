/** Turns the options of `patina sim` into a plan of runs. Every usage error is reported before the first run. */
import { randomInt } from "node:crypto";
import type { SimModule } from "../../../sim/module/api.ts";
import { withModule } from "../../../sim/module/read-module.ts";
import { programFaults } from "../../../sim/built-in/program-faults.ts";
import { swarm } from "../../../sim/built-in/swarm.ts";
import { storeFor } from "../../../sim/run/needs-sql.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { bridges } from "../../../sim/scenario/resize.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { wholeDefaultsOf } from "../../../sim/scenario/whole-nodes.ts";
import type { Changes } from "../../lab/study/change.ts";
import { cellsOf, designOf } from "../../lab/study/design.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { assertWritable, insertBeforeExtension } from "../common/output-file.ts";
import { asUsage, readChanges } from "./key-values.ts";
import { moduleOf } from "./module-file.ts";
import type { PlotFlags } from "./plot-options.ts";
import { checkStoreFits, type RunPlan } from "./run-task.ts";
import { type NodeRange, openScenario, resolveScenario } from "./scenario-source.ts";
import { strategyOf } from "./search/strategy-file.ts";
import { checkStoreName } from "./stores.ts";
import type { PlannedStudy, StudyFiles } from "./study.ts";

export interface SimFlags extends PlotFlags {
  readonly list?: true;
  readonly seed?: string;
  readonly runs?: number;
  /** In milliseconds. */
  readonly for?: number;
  readonly untilFailure?: true;
  readonly corpus?: string;
  readonly strategy?: string;
  readonly tolerates?: RunPlan["tolerates"];
  readonly nodes?: readonly [least: number, most: number];
  readonly set?: readonly string[];
  readonly vary?: readonly string[];
  readonly variant?: readonly string[];
  readonly baseline?: boolean;
  readonly wholeNodes?: true;
  readonly measure?: readonly string[];
  readonly csv?: string;
  readonly store?: string;
  readonly use?: string;
  readonly program?: readonly string[];
  readonly workload?: string;
  readonly trace?: string;
  readonly dump?: string;
  readonly shrink?: string;
  readonly doublecheck?: true;
  readonly shard?: readonly [shard: number, of: number];
  readonly jobs?: number;
  readonly json?: true;
  readonly quiet?: true;
}

export interface PlannedScenario {
  readonly plan: RunPlan;
  readonly name: string;
  readonly summary: string;
  /** The seed of the run, or the one from which the seeds of a sweep (many runs of the scenario) derive. */
  readonly seed: string;
  /** Whether the seed was chosen at random, in which case it must be printed. */
  readonly seedDrawn: boolean;
  readonly shrink: string | null;
  readonly plot: string | null;
  readonly study: PlannedStudy | null;
  /** Warnings about parts of the scenario that may be unintended. */
  readonly notes: readonly string[];
}

/** The user's test module for each `--variant`, by the variant's name. Without variants, the only key is undefined. */
type Modules = Map<string | undefined, SimModule | undefined>;

/** Runs per cell (combination of `--vary` values) of a study, unless `--runs` is given. */
const usualRuns = 10;

/** Whether the options ask for a sweep whose length is not simply `--runs`. */
function isSearch(flags: SimFlags): boolean {
  return (flags.for ?? flags.untilFailure ?? flags.corpus) !== undefined;
}

export function isSweep(flags: SimFlags): boolean {
  return flags.runs !== undefined || isSearch(flags);
}

/** @throws CliError for any invalid option, name, file or path. */
export async function planScenarios(
  words: readonly string[],
  flags: SimFlags,
): Promise<PlannedScenario[]> {
  if (words.length === 0 && (flags.use ?? flags.workload ?? flags.program) === undefined)
    throw usageError("no scenario given; see `patina sim --list` for the built-in ones");
  const stray = words.find((word) => /\.[cm]?[jt]s$/.test(word));
  if (flags.program !== undefined && stray !== undefined)
    throw usageError(
      `${stray} is not a scenario; write --program ${stray} for another program, or --use ${stray} for a module`,
    );
  const isPlotted = (flags.plot ?? flags.cdf ?? flags.overTime) !== undefined;
  const isStudy =
    (flags.vary ?? flags.variant ?? flags.csv ?? flags.measure) !== undefined ||
    (isPlotted && flags.runs !== undefined);
  if (isSearch(flags) && (isStudy || isPlotted))
    throw usageError(
      "a study or plot needs a fixed number of runs: leave out --for, --until-failure and --corpus",
    );
  if (flags.tolerates !== undefined && isStudy)
    throw usageError(
      "a study adds no permanent faults: leave out --tolerates, or use --runs and --set",
    );
  if (flags.tolerates !== undefined && flags.use === undefined)
    throw usageError("--tolerates concerns a module's protocol: add --use FILE");
  if (isStudy && (flags.vary ?? flags.variant ?? flags.runs) === undefined)
    throw usageError("--csv and --measure need --runs or --vary");
  if (flags.shard === undefined) checkPlotFlags(flags);
  if (flags.shard !== undefined && flags.plot !== undefined)
    throw usageError("--plot needs all runs: give it to patina sim merge, not to a shard");
  if (flags.shard !== undefined && !isSweep(flags) && !isStudy)
    throw usageError("--shard needs --runs: it selects a part of the runs");
  if (flags.store !== undefined) checkStoreName(flags.store);
  const drawn = flags.seed === undefined ? String(randomInt(1_000_000_000)) : null;
  const modules: Modules = new Map();
  const { variants } = readChanges(flags);
  for (const variant of variants.length > 0 ? variants : [undefined]) {
    const { use = null, workload, baseline, doublecheck = false } = { ...flags, ...variant?.flags };
    const module = await moduleOf({ use, program: flags.program, workload, baseline, doublecheck });
    if (baseline === true && module?.workload === undefined)
      throw usageError("a baseline needs a workload: add --workload NAME");
    modules.set(variant?.name, module);
  }
  await strategyOf(flags.strategy);
  // A merge policy is best tested by long partitions, purges and snapshots.
  const usual = modules.values().some((one) => one?.policies) ? "forgotten-rows" : swarm.name;
  // The default faults strike single messages, so they do not suit whole nodes (full agents), which send messages in streams.
  const isWhole = flags.wholeNodes ?? modules.values().some(asksForWholeNodes);
  const hasPrograms = modules.values().some((one) => one?.programs !== undefined);
  const hasClients = modules.values().some((one) => one?.clients !== undefined);
  const ofWhole = hasClients ? programFaults.name : "split-heal";
  const unnamed = hasPrograms ? programFaults.name : isWhole ? ofWhole : usual;
  const planned = (words.length === 0 ? [unnamed] : words).map((word) =>
    planScenario(word, words.length > 1, isStudy, flags, drawn, modules),
  );
  for (const { plan, shrink, plot, study, seedDrawn } of planned) {
    checkStudyFiles(study ?? { csv: null, plot });
    if (study !== null && seedDrawn && flags.shard !== undefined)
      throw usageError("--shard needs --seed: all shards of a study must use the same seed");
    if (plan.trace !== null) assertWritable("--trace", plan.trace);
    if (plan.dump !== null) assertWritable("--dump", plan.dump);
    if (shrink !== null) assertWritable("--shrink", shrink);
  }
  return planned;
}

function planScenario(
  word: string,
  several: boolean,
  isStudy: boolean,
  flags: SimFlags,
  drawn: string | null,
  modules: Modules,
): PlannedScenario {
  const origin = openScenario(word);
  const { set, vary, variants } = readChanges(flags);
  const design = isStudy
    ? asUsage(() => designOf(vary, flags.runs ?? usualRuns, flags.measure, ...modules.values()))
    : null;
  const first = flags.seed ?? drawn ?? "";
  const given = resolveScenario(origin, null, first);
  // Several scenarios would write over each other's files.
  const own = (path: string | undefined): string | null =>
    path === undefined ? null : several ? insertBeforeExtension(path, fileWord(given.name)) : path;
  const notes = new Set<string>();
  const planOf = (cell: Changes): RunPlan => {
    const { variant: name, ...values } = cell;
    const variant = variants.find((one) => one.name === name);
    const changes = variant === undefined ? cell : { ...values, ...variant.changes };
    const module = modules.get(variant?.name);
    const { nodes: count, ...others } = changes;
    const isCount = typeof count === "number";
    const source = { ...origin, set: isCount ? others : changes };
    const nodes: NodeRange = isCount ? [count, count] : (flags.nodes ?? null);
    const sizes = [...new Set(nodes ?? [null])].map((n) => resolveScenario(source, n, first));
    if (origin.kind === "file")
      for (const one of sizes) for (const note of notesOn(one, given, origin.text)) notes.add(note);
    const scenario = fitModule(sizes[0] as Scenario, module);
    if (scenario.wholeNodes === true && isStudy)
      throw usageError("a study needs the light simulator; with whole nodes, use --runs and --set");
    if (flags.strategy !== undefined && !scenario.faults.some(({ kind }) => kind === "swarm"))
      notes.add("the scenario has no swarm nemesis, so the strategy chooses no faults");
    const plan: RunPlan = {
      source,
      nodes,
      store: flags.store ?? storeFor(scenario, module),
      use: flags.use ?? null,
      program: flags.program,
      workload: flags.workload,
      baseline: flags.baseline,
      tolerates: flags.tolerates,
      strategy: flags.strategy,
      learns: isSweep(flags) && !isStudy && (isSearch(flags) || flags.strategy !== undefined),
      ...variant?.flags,
      trace: own(flags.trace),
      dump: own(flags.dump),
      doublecheck: flags.doublecheck === true,
      measure: isStudy,
      course:
        (flags.cdf ??
          flags.overTime ??
          ((flags.vary ?? flags.variant) ? undefined : flags.plot)) !== undefined,
    };
    if (module?.workload !== undefined && module.protocol === undefined && plan.store !== "sqlite")
      throw usageError("Patina answers a workload in SQL: use --store sqlite");
    checkStoreFits(scenario, plan);
    return plan;
  };
  const isImplied = given.wholeNodes !== true && modules.values().some(asksForWholeNodes);
  const fixed = { ...set, ...((flags.wholeNodes ?? isImplied) && { wholeNodes: true }) };
  const cells = cellsOf(vary).map((values) => ({ values, plan: planOf({ ...fixed, ...values }) }));
  const seed = flags.seed ?? given.seed ?? drawn ?? "";
  return {
    plan: cells[0]?.plan as RunPlan,
    name: given.name,
    summary: given.summary,
    seed,
    seedDrawn: seed === drawn,
    shrink: own(flags.shrink),
    plot: own(flags.plot),
    study: design && { design, cells, csv: own(flags.csv), plot: own(flags.plot) },
    notes: [...notes],
  };
}

function asksForWholeNodes(module: SimModule | undefined): boolean {
  return wholeDefaultsOf(module).wholeNodes === true;
}

function notesOn(scenario: Scenario, given: Scenario, text: string): string[] {
  const isGrown = scenario.nodes.length > given.nodes.length;
  const notes = bridges(scenario, isGrown).map((line) => `warning: ${line}`);
  if (!isGrown || notes.length > 0 || !/"groups"\s*:\s*\[\s*\[/.test(text)) return notes;
  return ["the added nodes join the groups of each partition in proportion to their sizes"];
}

/** @throws CliError (exit 2) */
export function checkPlotFlags({ plot, label, theory, cdf, overTime }: PlotFlags): void {
  if (plot === undefined && (label ?? theory ?? cdf ?? overTime) !== undefined)
    throw usageError("--label, --theory, --cdf and --over-time need --plot FILE");
}

/** @throws CliError (exit 2) */
export function checkStudyFiles({ csv, plot }: StudyFiles): void {
  if (plot !== null && !/\.svg$/i.test(plot))
    throw usageError(`--plot writes SVG: ${plot} must end in .svg`);
  if (csv !== null && /\.(json|svg|[cm]?[jt]s)$/i.test(csv))
    throw usageError(`--csv writes CSV, and would overwrite ${csv}: name a .csv file`);
  if (csv !== null) assertWritable("--csv", csv);
  if (plot !== null) assertWritable("--plot", plot);
}

/** @throws CliError (exit 3) if scenario and module are incompatible. */
export function fitModule(scenario: Scenario, module: SimModule | undefined): Scenario {
  try {
    return withModule(scenario, module);
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    const what = module === undefined ? scenario.name : `${scenario.name} with its module`;
    throw new CliError(exitCodes.configuration, `${what}: ${error.message}`);
  }
}

function fileWord(name: string): string {
  return name.replace(/[^\w-]+/g, "-");
}
