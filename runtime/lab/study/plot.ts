/** Plots a study (a parameter sweep). The first varied key that is not along x gives the lines, and the others give panels. */
import { extent } from "../plot/axes.ts";
import { drawForPaper } from "../plot/draw.ts";
import type { Axis, Panel, Series } from "../plot/figure.ts";
import { colours, shapes } from "../plot/palette.ts";
import { readObject, readOneOf, ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { cdfCharts, type Chart, keyCharts, type Plotted, timeCharts } from "./charts.ts";
import { seriesLabels } from "./course.ts";
import { valueText } from "./design.ts";
import { shownMeasures, type StudyCell } from "./summary.ts";

/** What `Study.plot` draws. Without `cdf` and `overTime`, it draws each measure against the first varied key. */
export interface PlotOptions {
  /** Titles with units, by the name of a key, measure or series: `{ "metrics.lag": "lag (ms)" }`. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Dashed curves beside a measure or series. `at` gets the place along x and the values of the varied keys. */
  readonly theory?: readonly {
    readonly measure: string;
    readonly label: string;
    at(x: number, values: Readonly<Record<string, unknown>>): number;
  }[];
  /** Draws cumulative distributions. */
  readonly cdf?: boolean;
  /** The series to draw over time, or `["all"]`. */
  readonly overTime?: readonly string[];
}

export const usualLabels: Readonly<Record<string, string>> = {
  ...seriesLabels,
  time: "time (s)",
  latency: "time of a call (ms)",
  "cdf.calls": "share of calls, cumulative",
  "cdf.runs": "share of runs, cumulative",
  ok: "runs that passed (share)",
  converged: "runs that converged (share)",
  convergedAfterMs: "time to converge (ms)",
  "window.bytesPerNodeSec": "traffic of a node (bytes/s)",
  "window.spread.medianMs": "write to last node, median (ms)",
  "window.spread.p99Ms": "write to last node, 99th percentile (ms)",
  "workload.availability": "operations that succeeded (share)",
  "workload.medianMs": "time of an operation, median (ms)",
  "workload.p99Ms": "time of an operation, 99th percentile (ms)",
  "workload.messagesPerOp": "messages for each operation",
};

/** @throws ScenarioError if the options name something that the plot does not have */
export function studyPlot(study: Plotted, title: string, options: PlotOptions = {}): string {
  readObject(options, "", ["labels", "theory", "cdf", "overTime"]);
  const { cdf = false, overTime, theory = [] } = options;
  const all = Object.keys(study.vary);
  const keys = all.filter((key) => (study.vary[key] as unknown[]).length > 1);
  const charts = [
    ...(overTime ? timeCharts(study, overTime) : []),
    ...(cdf ? cdfCharts(study) : []),
  ];
  if (charts.length === 0) {
    const key = keys.shift() ?? all[0];
    if (key === undefined) throw new ScenarioError("vary", "a plot needs a key to vary");
    charts.push(...keyCharts(study, key));
  }
  for (const { measure } of theory)
    readOneOf(
      measure,
      "theory",
      charts.map(({ name }) => name),
    );
  const panels = charts.flatMap((chart) => panelsOf(chart, study.cells, keys, options));
  const failed = study.cells.reduce((sum, cell) => sum + cell.failed, 0);
  const empty =
    overTime && !cdf ? [] : study.measures.filter((name) => !shownMeasures(study).includes(name));
  const notes = new Set([
    "Simulated.",
    ...charts.flatMap((chart) => chart.notes),
    empty.length > 0 && `No run has a value for ${empty.join(", ")}.`,
    failed > 0 && `${failed} of ${study.rows.length} runs failed a check.`,
  ]);
  const columns = [3, 3 * charts.length].includes(panels.length) ? 3 : Math.min(2, panels.length);
  return drawForPaper({ title, subtitle: [...notes].filter(Boolean).join(" "), columns, panels });
}

type Line = Series & Pick<StudyCell, "values">;

function panelsOf(
  chart: Chart,
  all: readonly StudyCell[],
  keys: readonly string[],
  { labels = {}, theory = [] }: PlotOptions,
): Panel[] {
  const labelOf = (name: string): string =>
    labels[name] ??
    usualLabels[name] ??
    name.replace(/^metrics\./, "").replace(/^state\.(.*)/, "$1, mean of the nodes");
  const by = (cells: readonly StudyCell[], some: readonly string[]) => [
    ...Map.groupBy(cells, ({ values }) =>
      some.map((key) => `${labelOf(key)} = ${valueText(values[key])}`).join(", "),
    ),
  ];
  const hues = Object.values(colours);
  const groups = by(all, keys.slice(1)).map(([title, cells]) => ({
    title,
    lines: by(cells, keys.slice(0, 1)).map(
      ([name, own], i, { length }): Line => ({
        name: name || (theory.length > 0 ? "simulated" : ""),
        values: (own[0] as StudyCell).values,
        colour: hues[i % hues.length] as string,
        shape: shapes[i % shapes.length] as Series["shape"] & string,
        kind: chart.kind,
        dashed: chart.kind === "curve" && i >= hues.length,
        nudge: chart.kind === "curve" ? 0 : (i - (length - 1) / 2) * Math.min(5, 18 / length),
        points: chart.points(own),
      }),
    ),
  }));
  const xs = groups.flatMap(({ lines }) =>
    lines.flatMap(({ points }) => points.map(({ x }) => Number(x))),
  );
  const x = titled(chart.xAxis ?? axisOf(chart.x, xs), labelOf(chart.x));
  const curves = theory.filter(({ measure }) => measure === chart.name);
  if (curves.length > 0 && x.scale === "band")
    throw new ScenarioError("theory", `needs two or more numbers along x, and ${chart.x} has not`);
  const [from, to] = extent(xs);
  const places = Array.from({ length: 101 }, (_, i) =>
    x.scale === "log" ? from * (to / from) ** (i / 100) : from + ((to - from) * i) / 100,
  );
  const panels = groups.map(({ title, lines }) => ({
    title,
    series: [...curves.flatMap((curve) => theorySeries(curve, lines, chart.x, places)), ...lines],
  }));
  const ys = panels
    .flatMap(({ series }) => series.flatMap(({ points }) => points))
    .flatMap(({ y, low = y, high = y }) => [low, y, high]);
  const y = titled(axisOf(chart.y, ys), labelOf(chart.y));
  return panels.map((panel) => ({ ...panel, x, y, shaded: chart.shaded }));
}

/** One grey curve, or one beside each line if the theory depends on the lines' key. */
function theorySeries(
  curve: NonNullable<PlotOptions["theory"]>[number],
  lines: readonly Line[],
  xName: string,
  places: readonly number[],
): Series[] {
  const own = lines.map(({ colour, values }): Series => {
    const points = places.map((x) => ({ x, y: curve.at(x, { ...values, [xName]: x }) }));
    return { name: "", colour, kind: "curve", dashed: true, points };
  });
  const grey = { ...(own[0] as Series), name: curve.label, colour: colours.reference };
  const isOne = new Set(own.map(({ points }) => JSON.stringify(points))).size === 1;
  return isOne ? [grey] : [{ ...grey, points: [] }, ...own];
}

function titled(axis: Omit<Axis, "label">, label: string): Axis {
  return { ...axis, label: axis.scale === "log" ? `${label}, log scale` : label };
}

function axisOf(name: string, values: readonly number[]): Omit<Axis, "label"> {
  if (/^(ok$|converged$|sometimes\.|cdf\.|(calls|workload)\.availability)/.test(name))
    return { scale: "linear", domain: [0, 1.05] };
  const [least, most] = extent(values);
  if (least > 0 && most / least > 50 && !name.startsWith("state"))
    return { scale: "log", domain: [least / 1.25, most * 1.25] };
  return {
    scale: "linear",
    domain: [Math.min(0, least), Math.max(0, most) * 1.08 || 1],
    // One unit for all ticks, not 8,000 below 10k.
    ...(most >= 9000 &&
      most < 9e5 && { format: (value: number) => (value === 0 ? "0" : `${value / 1000}k`) }),
  };
}
