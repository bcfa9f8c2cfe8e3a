/** `patina sim --vary`: a study, which runs several seeds for each cell (combination of values) and records a row for each run. */
import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { readOneOf } from "../../../sim/scenario/json-reader.ts";
import type { Changes } from "../../lab/study/change.ts";
import { rowOf, type StudyDesign, type StudyRow } from "../../lab/study/design.ts";
import type { Plotted } from "../../lab/study/charts.ts";
import type { Course } from "../../lab/study/course.ts";
import { type PlotOptions, studyPlot } from "../../lab/study/plot.ts";
import { studyCsv, summed } from "../../lab/study/summary.ts";
import { exitCodes, orUsageError, usageError } from "../common/exit-codes.ts";
import { plural } from "../common/format.ts";
import { resultJson } from "./result-json.ts";
import type { Terminal } from "../common/terminal.ts";
import { asUsage } from "./key-values.ts";
import type { RunPlan, TaskResult } from "./run-task.ts";
import { type PlotFlags, plotOptionsOf } from "./plot-options.ts";
import type { PlannedScenario, SimFlags } from "./sim-options.ts";
import { studyText } from "./study-text.ts";
import { sweep } from "./sweep.ts";
import type { SweepReport } from "./sweep-report.ts";

export interface StudyFiles {
  readonly csv: string | null;
  readonly plot: string | null;
}

export interface PlannedStudy extends StudyFiles {
  readonly design: StudyDesign;
  readonly cells: readonly { readonly values: Changes; readonly plan: RunPlan }[];
}

export interface StudyReport extends SweepReport {
  /** `inputs` is a hash of the design, on which shards must agree. */
  readonly study: Plotted & { readonly inputs: string };
}

export async function studyCommand(
  { name, seed, shrink }: PlannedScenario,
  study: PlannedStudy,
  flags: SimFlags,
  terminal: Terminal,
): Promise<boolean> {
  const { design, cells } = study;
  const cellOf = (run: number) => cells[Math.floor((run - 1) / design.runs)] as (typeof cells)[0];
  const inputs = hash("sha256", JSON.stringify([design.vary, design.columns]));
  const look = plotOptionsOf(flags, design);
  const courses: Record<number, Course> = {};
  const rows: StudyRow[] = [];
  const onResult = (result: TaskResult): void => {
    const run = result.run as number;
    rows.push(rowOf(design, cellOf(run).values, run, result));
    if (result.course !== undefined) courses[run] = result.course;
  };
  const keepRows = (): void => {
    if (study.csv === null || rows.length === 0) return;
    writeFileSync(study.csv, studyCsv(summed(design, rows)));
    terminal.complain(`ended early: ${study.csv} has the ${plural(rows.length, "finished run")}`);
  };
  const stop = (signal: string): void => {
    keepRows();
    process.exit(signal === "SIGINT" ? exitCodes.interrupted : exitCodes.terminated);
  };
  process.once("SIGINT", stop).once("SIGTERM", stop);
  const plans = cells.map(({ plan }) => plan);
  const { shard = null, jobs = null } = flags;
  const report = await sweep(
    { name, plans, seed, runs: design.runs, shard, jobs, onResult },
    terminal,
  )
    .catch((error: unknown) => {
      keepRows();
      throw error;
    })
    .finally(() => process.off("SIGINT", stop).off("SIGTERM", stop));
  const data = { ...summed(design, rows), inputs, courses };
  printStudy({ ...report, study: data }, { ...study, look }, flags.json === true, terminal);
  if (shrink !== null) {
    const first = report.failed.find(({ violations }) => violations.length > 0);
    const { shrinkRun } = await import("./sim-shrink.ts");
    if (first === undefined) terminal.talk("nothing to shrink: no check failed");
    else await shrinkRun(cellOf(first.run as number).plan, first.seed, shrink, terminal);
  }
  return report.ok;
}

/** Checks the flags, and returns a function that writes the plot of a single run. */
export function runPlotter(
  path: string,
  flags: PlotFlags,
): (name: string, ok: boolean, course: Course) => void {
  const design = { vary: {}, runs: 1, columns: [], measures: [] };
  const look = plotOptionsOf(flags, design);
  return (name, ok, course) => {
    if (look.overTime === undefined && course.calls === 0)
      throw usageError("--cdf needs --runs, or clients that make calls");
    const study = { ...summed(design, [{ run: 1, ok }]), courses: { 1: course } };
    writePlot(path, study, name, look);
  };
}

function writePlot(path: string, study: Plotted, name: string, look: PlotOptions): void {
  const svg = asUsage(() => studyPlot(study, name, look));
  write("--plot", path, svg);
}

function write(option: string, path: string, text: string): void {
  orUsageError(`${option}: cannot write ${path}`, () => writeFileSync(path, text));
}

/** The files are written first: a closed pipe ends the process. */
export function printStudy(
  report: StudyReport,
  { csv, plot, look }: StudyFiles & { readonly look: PlotOptions },
  json: boolean,
  terminal: Terminal,
): void {
  const files = [csv, plot].filter((path) => path !== null);
  const lines = json ? [resultJson(report)] : studyText(report, files, terminal.paint);
  try {
    if (csv !== null) write("--csv", csv, studyCsv(report.study));
    if (plot !== null) writePlot(plot, report.study, report.scenario, look);
  } finally {
    for (const line of lines) terminal.print(line);
  }
}

/** @param merged the shards' sweep. @throws CliError (exit 2) if they are from different studies */
export function mergeStudies(
  merged: SweepReport,
  parts: readonly { readonly file: string; readonly report: Partial<StudyReport> }[],
  measures: readonly string[] | undefined,
): StudyReport {
  const first = parts.find(({ report }) => report.study !== undefined);
  const study = first?.report.study;
  if (study === undefined)
    throw usageError("these shards have no rows: run them with --vary or --csv");
  const other = parts.find(({ report }) => report.study?.inputs !== study.inputs);
  if (other !== undefined)
    throw usageError(
      `${other.file}: has a different scenario, module or --vary from ${first?.file}`,
    );
  asUsage(() => measures?.forEach((name) => readOneOf(name, "measure", study.columns)));
  const rows = parts.flatMap(({ report }) => report.study?.rows ?? []);
  const data = summed({ ...study, measures: measures ?? study.measures }, rows);
  const courses = Object.fromEntries(
    parts.flatMap(({ report }) => Object.entries(report.study?.courses ?? {})),
  );
  return { ...merged, study: { ...data, inputs: study.inputs, courses } };
}
