/** Summarizes the runs of a study (a parameter sweep) for each cell, or combination of values, and writes them as CSV. */
import { estimate, mean, shareInterval } from "../plot/statistics.ts";
import { csvText, toSheetText } from "../../client/wire/csv.ts";
import type { Changes } from "./change.ts";
import { cellsOf, type StudyDesign, type StudyRow, valueText } from "./design.ts";

export interface StudyData extends StudyDesign {
  /** One row per run, in run order. */
  readonly rows: readonly StudyRow[];
  readonly cells: readonly StudyCell[];
}

/** One combination of a study's values, and the estimates from its runs. */
export interface StudyCell {
  readonly values: Changes;
  readonly runs: number;
  readonly failed: number;
  /** The estimate for every column; null if no run has a value. */
  readonly measures: Readonly<Record<string, StudyEstimate | null>>;
}

/** A measure's median or share over the runs of a cell, with a confidence interval from `low` to `high`. */
export interface StudyEstimate {
  /** `share` is the fraction of runs in which a measure is true. */
  readonly of: "median" | "share";
  /** How many runs have a value. */
  readonly n: number;
  readonly value: number;
  readonly low: number;
  readonly high: number;
  /** How likely it is that the interval holds the true value: at least 0.95 from six runs on. */
  readonly confidence: number;
  readonly mean: number;
}

/** @param given the results, in any order; a shard has only some */
export function summed(design: StudyDesign, given: readonly StudyRow[]): StudyData {
  const { vary, runs, columns, measures } = design;
  const rows = given.toSorted((a, b) => (a["run"] as number) - (b["run"] as number));
  const byCell = Map.groupBy(rows, (row) => Math.floor(((row["run"] as number) - 1) / runs));
  const cells = cellsOf(vary).map((values, i) => {
    const own = byCell.get(i) ?? [];
    const estimates = columns.map(
      (name) => [name, estimateOf(own.map((row) => row[name]))] as const,
    );
    const failed = own.filter(({ ok }) => ok !== true).length;
    return { values, runs: own.length, failed, measures: Object.fromEntries(estimates) };
  });
  return { vary, runs, columns, measures, rows, cells };
}

function estimateOf(all: readonly unknown[]): StudyEstimate | null {
  const values = all.filter((value) => value !== null).map(Number);
  const n = values.length;
  if (n === 0) return null;
  const average = mean(values);
  if (all.some((value) => typeof value === "boolean"))
    return { of: "share", n, value: average, ...shareInterval(average, n), mean: average };
  const { median, low, high, confidence } = estimate(values);
  return { of: "median", n, value: median, low, high, confidence, mean: average };
}

/** The chosen measures for which at least one run has a value. */
export function shownMeasures({ measures, cells }: StudyData): string[] {
  const shown = measures.filter((name) => cells.some((cell) => cell.measures[name] !== null));
  return shown.length > 0 ? shown : [...measures];
}

/** A sentence that explains the figures of a table or plot. */
export function captionOf(study: StudyData, measures: readonly string[]): string {
  const isOfCalls = measures.some((name) => /^(calls|window\.calls|workload)\.\w+Ms$/.test(name));
  const leftOut = isOfCalls ? " Times leave out calls that failed or timed out." : "";
  return statisticOf(study, measures) + leftOut;
}

function statisticOf(study: StudyData, measures: readonly string[]): string {
  const { runs } = study;
  if (runs === 1) return "One run each.";
  const kinds = new Set(
    study.cells.flatMap((cell) => measures.flatMap((name) => cell.measures[name]?.of ?? [])),
  );
  if (!kinds.has("median")) return `Share of ${runs} runs, with 95 % confidence interval.`;
  if (runs >= 6)
    return `Median${kinds.has("share") ? " or share" : ""} of ${runs} runs, with 95 % confidence interval.`;
  return `Median and range of ${runs} runs${kinds.has("share") ? "; shares with 95 % interval" : ""}.`;
}

export function studyCsv({ rows }: StudyData): string {
  const keys = new Set<string>();
  for (const row of rows) for (const key of Object.keys(row)) keys.add(key);
  // A row has the counts of only those kinds of faults that began in its run.
  const isCount = (key: string): boolean => /^faults\.[a-z]+$/.test(key);
  const columns = [
    ...[...keys].filter((key) => !isCount(key)),
    ...[...keys].filter(isCount).sort(),
  ];
  const field = (value: unknown = 0): string =>
    value === null
      ? ""
      : typeof value === "number"
        ? String(value)
        : csvText(toSheetText(valueText(value)));
  const lines = [columns, ...rows.map((row) => columns.map((key) => row[key]))];
  return lines.map((line) => `${line.map((value) => field(value)).join(",")}\n`).join("");
}
