/** Implements `runStudy`, which simulates a scenario with every combination of some values, on the calling thread. */
import type { SimModule } from "../../../sim/module/api.ts";
import { readModule, withModule } from "../../../sim/module/read-module.ts";
import { excused, untestedIn } from "../../../sim/measure/untested.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import {
  readInteger,
  readObject,
  required,
  ScenarioError,
} from "../../../sim/scenario/json-reader.ts";
import { readSeed } from "../../../sim/scenario/parse.ts";
import type { Scenario, ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { runScenario } from "../run/run.ts";
import { type Changes, ScenarioBase } from "./change.ts";
import { cellsOf, cellText, designOf, rowOf, type StudyDesign, type StudyRow } from "./design.ts";
import { type Course, CourseRecorder } from "./course.ts";
import { type PlotOptions, studyPlot } from "./plot.ts";
import { type StudyData, studyCsv, summed } from "./summary.ts";

/** What `runStudy` varies, and how often it runs each combination. */
export interface StudyOptions {
  /** The values to try for each key, such as `{ "network.loss": [0, 0.1], nodes: [10, 30] }`. */
  readonly vary: StudyDesign["vary"];
  /** Each combination runs with the seeds `SEED/1` to `SEED/runs`. */
  readonly runs: number;
  /** The base seed. Default: the scenario's seed. */
  readonly seed?: string | number;
  readonly use?: SimModule;
  /** The columns that the plot shows. */
  readonly measures?: readonly string[];
  /** Records series over time and the time of each call, for the options `overTime` and `cdf` of `plot`. */
  readonly series?: boolean;
  /** Called after each run. */
  readonly progress?: (done: number, total: number) => void;
}

/** The result of `runStudy`: a row for each run, and estimates for each combination. */
export interface Study extends StudyData {
  /** Whether no run failed, the runs tested something, and every `sometimes` property was true at least once. */
  readonly ok: boolean;
  /** Each entry has what `runScenario` and `shrink` need to repeat the run. */
  readonly failed: readonly { readonly scenario: Scenario; readonly result: RunResult }[];
  /** The names of the `sometimes` properties that were never true in any run. */
  readonly never: readonly string[];
  /** Why the runs tested nothing; absent if they did test something. */
  readonly untested?: readonly string[];
  csv(): string;
  /** Returns the study's plot as an SVG document. */
  plot(options?: PlotOptions): string;
}

/**
 * Runs a scenario with every combination of the values in `vary`.
 * @throws ScenarioError for a wrong key or value, before anything runs
 * @example
 * ```ts
 * import { runStudy } from "patina/sim";
 *
 * const study = runStudy({ nodes: 3, durationMs: 1000 }, { vary: { "network.loss": [0, 0.1] }, runs: 3, seed: 1 });
 * console.log(study.ok, study.cells.length, study.rows.length); // => true 2 6
 * ```
 */
export function runStudy(file: ScenarioFile | Scenario, options: StudyOptions): Study {
  readObject(options, "", ["vary", "runs", "seed", "use", "measures", "series", "progress"]);
  const use = options.use === undefined ? undefined : readModule(options.use);
  const runs = readInteger(required(options.runs, "runs"), "runs", 1, 1e9);
  readObject(required(options.vary, "vary"), "vary", Object.keys(options.vary ?? {}));
  const design = designOf(options.vary, runs, options.measures, use);
  const base = new ScenarioBase(file, "scenario");
  const seed = readSeed(required(options.seed ?? base.scenario.seed ?? undefined, "seed"));
  const cells = cellsOf(design.vary).map((cell) => [cell, scenarioOf(base, cell, use)] as const);
  const verdicts: Pick<RunResult, "untested">[] = [];
  const rows: StudyRow[] = [];
  const courses: Record<number, Course> = {};
  const failed: Study["failed"][number][] = [];
  for (const [cell, scenario] of cells) {
    for (let i = 1; i <= runs; i++) {
      const recorder = options.series ? new CourseRecorder(scenario.durationMs) : undefined;
      const result = excused(
        runScenario(scenario, { seed: `${seed}/${i}`, use, measure: true, trace: recorder?.take }),
      );
      verdicts.push({ untested: result.untested });
      rows.push(rowOf(design, cell, rows.length + 1, result));
      if (recorder !== undefined) courses[rows.length] = recorder.course();
      if (!result.ok) failed.push({ scenario, result });
      options.progress?.(rows.length, cells.length * runs);
    }
  }
  const untested = untestedIn(verdicts);
  const never = Object.keys(use?.sometimes ?? {}).filter(
    (name) => !rows.some((row) => row[`sometimes.${name}`] === true),
  );
  const data = summed(design, rows);
  return {
    ...data,
    ok: failed.length === 0 && never.length === 0 && untested.length === 0,
    ...(untested.length > 0 && { untested }),
    failed,
    never,
    csv: () => studyCsv(data),
    plot: (how) => studyPlot({ ...data, courses }, base.scenario.name, how),
  };
}

function scenarioOf(base: ScenarioBase, cell: Changes, use: SimModule | undefined): Scenario {
  try {
    const scenario = base.with(cell);
    withModule(scenario, use);
    return scenario;
  } catch (error) {
    throw error instanceof ScenarioError ? new ScenarioError(cellText(cell), error.message) : error;
  }
}
