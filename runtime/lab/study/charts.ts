/** Makes the charts of a study (a parameter sweep): a measure against a varied key, its distribution, or a series over time. */
import { readOneOf, ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { Axis, Panel, Point } from "../plot/figure.ts";
import { quantile } from "../plot/statistics.ts";
import type { Course } from "./course.ts";
import { valueText } from "./design.ts";
import { captionOf, shownMeasures, type StudyCell, type StudyData } from "./summary.ts";

/** A study's data. `courses` has each run's time series, by the number of the run, and is absent if they were not recorded. */
export type Plotted = StudyData & { readonly courses?: Readonly<Record<number, Course>> };

export interface Chart {
  /** The measure or series. */
  readonly name: string;
  /** The names of what is along the axes. */
  readonly x: string;
  readonly y: string;
  /** Chosen from the points if absent. */
  readonly xAxis?: Omit<Axis, "label">;
  readonly kind: "line" | "dots" | "curve";
  readonly notes: readonly (string | false)[];
  points(cells: readonly StudyCell[]): Point[];
  readonly shaded?: Panel["shaded"];
}

export function keyCharts(study: StudyData, key: string): Chart[] {
  const xAxis = keyAxis(study.vary[key] ?? []);
  const isBand = xAxis.scale === "band";
  return shownMeasures(study).map((name, _, names) => ({
    name,
    x: key,
    y: name,
    xAxis,
    kind: isBand ? "dots" : "line",
    notes: [
      captionOf(study, names),
      study.cells.some(({ measures, runs }) => (measures[name]?.n ?? 0) < runs) &&
        "Hollow or missing marks: runs without a value.",
    ],
    points(cells) {
      const points = cells.flatMap(({ values, runs, measures }) => {
        const one = measures[name];
        const x = isBand ? valueText(values[key]) : (values[key] as number);
        return one ? [{ x, y: one.value, low: one.low, high: one.high, hollow: one.n < runs }] : [];
      });
      return isBand ? points : points.sort((a, b) => Number(a.x) - Number(b.x));
    },
  }));
}

function keyAxis(values: readonly unknown[]): Omit<Axis, "label"> {
  if (values.length < 2 || !values.every((value) => typeof value === "number"))
    return { scale: "band", categories: values.map(valueText) };
  const sorted = values.toSorted((a, b) => a - b);
  // Chooses the scale on which the two closest values are further apart.
  const gap = (at: (value: number) => number): number =>
    Math.min(...sorted.slice(1).map((value, i) => at(value) - at(sorted[i] as number))) /
    (at(sorted.at(-1) as number) - at(sorted[0] as number));
  const [linear, log] = [gap(Number), (sorted[0] as number) > 0 ? gap(Math.log) : 0];
  const isLog = log > 1.5 * linear;
  const hasRoom = (isLog ? log : linear) >= 0.1;
  return { scale: isLog ? "log" : "linear", ...(hasRoom && { ticks: sorted, format: String }) };
}

/** The distribution of the time of all calls, and of each measure over the runs. */
export function cdfCharts(study: Plotted): Chart[] {
  const chart = (name: string, y: string, lacking: string, points: Chart["points"]): Chart => {
    const isShort = study.cells.some((cell) => points([cell]).at(-1)?.y !== 1);
    const notes = [
      study.runs > 1 && `Each distribution has ${study.runs} runs.`,
      isShort && `A curve ends below 1 by the share of ${lacking}.`,
    ];
    return { name, x: name, y, kind: "curve", notes, points };
  };
  const ofCalls = chart("latency", "cdf.calls", "calls that failed or timed out", (cells) => {
    const courses = coursesOf(study, cells);
    const made = courses.reduce((sum, { calls }) => sum + calls, 0);
    return stairs(
      courses.flatMap(({ latencies }) => latencies),
      made,
    );
  });
  const ofRuns = shownMeasures(study).map((name) =>
    chart(name, "cdf.runs", "runs without a finite value", (cells) => {
      const values = rowsOf(study, cells).map((row) => Number(row[name] ?? Number.NaN));
      return stairs(
        values.filter(Number.isFinite).map((value) => [value, 1]),
        values.length,
      );
    }),
  );
  return coursesOf(study, study.cells).some(({ calls }) => calls > 0)
    ? [ofCalls, ...ofRuns]
    : ofRuns;
}

function stairs(
  counts: readonly (readonly [value: number, count: number])[],
  total: number,
): Point[] {
  const sums = new Map<number, number>();
  for (const [x, count] of counts) sums.set(x, (sums.get(x) ?? 0) + count);
  let below = 0;
  return [...sums]
    .sort(([a], [b]) => a - b)
    .flatMap(([x, count]) => [
      { x, y: below / total },
      { x, y: (below += count) / total },
    ]);
}

/** @throws ScenarioError if no run has such a series */
export function timeCharts(study: Plotted, wanted: readonly string[]): Chart[] {
  const all = coursesOf(study, study.cells);
  if (all.length < study.rows.length)
    throw new ScenarioError(
      "",
      "the runs have no series over time: run them with --over-time, or series: true",
    );
  const known = [
    ...new Set([...all.flatMap(({ series }) => Object.keys(series)), "messagesPerSec"]),
  ];
  const names = wanted.flatMap((name) =>
    name === "all" ? known : readOneOf(name, "series", known),
  );
  const isAlike = new Set(all.map(({ faults }) => faults.join())).size === 1;
  const stepsMs = [...new Set(all.map(({ stepMs }) => stepMs))].join(" or ");
  const lengths = all.map(({ series }) => series["messagesPerSec"]?.length ?? 0);
  const end = all.reduce(
    (most, { stepMs }, i) => Math.max(most, (stepMs * (lengths[i] as number)) / 1000),
    0,
  );
  return names.map((name) => ({
    name,
    x: "time",
    y: name,
    xAxis: { scale: "linear", domain: [0, end || 1] },
    kind: "curve",
    notes: [
      `${study.runs > 1 ? `Median of up to ${study.runs} runs` : "One run"} in steps of ${stepsMs} ms.`,
      isAlike
        ? all[0]?.faults.length !== 0 && "Shaded: faults."
        : "Faults differ between the runs, and are not shaded.",
      /^calls.*Ms$/.test(name) && "Times leave out calls that failed or timed out.",
    ],
    shaded: isAlike ? all[0]?.faults : [],
    points(cells) {
      const courses = coursesOf(study, cells);
      const length = courses.reduce(
        (most, { series }) => Math.max(most, series[name]?.length ?? 0),
        0,
      );
      // A state is read at the end of its step, and a rate belongs to the middle.
      const offset = name.startsWith("state") ? 1 : 0.5;
      return Array.from({ length }, (_, i) => {
        const values = courses
          .flatMap(({ series }) => series[name]?.[i] ?? [])
          .sort((a, b) => a - b);
        const x = ((i + offset) * (courses[0] as Course).stepMs) / 1000;
        return { x, y: values.length === 0 ? Number.NaN : quantile(values, 0.5) };
      });
    },
  }));
}

function rowsOf(
  { rows, runs, cells: all }: StudyData,
  cells: readonly StudyCell[],
): StudyData["rows"] {
  return cells.flatMap((cell) =>
    rows.slice(all.indexOf(cell) * runs, (all.indexOf(cell) + 1) * runs),
  );
}

function coursesOf(study: Plotted, cells: readonly StudyCell[]): Course[] {
  return rowsOf(study, cells).flatMap(({ run }) => study.courses?.[run as number] ?? []);
}
