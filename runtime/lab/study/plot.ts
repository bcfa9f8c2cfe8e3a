/** A study as a figure: the first key along x, the second as lines, a panel for each measure and value of the others. */
import { drawForPaper } from "../plot/draw.ts";
import type { Axis, Panel, Point, Series } from "../plot/figure.ts";
import { colours, shapes } from "../plot/palette.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { cellText, valueText } from "./design.ts";
import { captionOf, shownMeasures, type StudyCell, type StudyData } from "./summary.ts";

const labels: Readonly<Record<string, string>> = {
  ok: "runs that passed (share)",
  converged: "runs that converged (share)",
  convergedAfterMs: "time to converge (ms)",
  "window.bytesPerNodeSec": "traffic of a node (bytes/s)",
  "window.spread.medianMs": "write to last node, median (ms)",
  "window.spread.p99Ms": "write to last node, 99th percentile (ms)",
  "calls.medianMs": "time of a call, median (ms)",
  "calls.p99Ms": "time of a call, 99th percentile (ms)",
};

/** @throws ScenarioError if nothing is varied */
export function studyPlot(study: StudyData, title: string): string {
  const all = Object.keys(study.vary);
  const varied = all.filter((key) => (study.vary[key] as unknown[]).length > 1);
  const [xKey = all[0], lineKey, ...panelKeys] = varied;
  if (xKey === undefined) throw new ScenarioError("vary", "a plot needs a key to vary");
  const x = xAxis(xKey, study.vary[xKey] ?? []);
  const by = (cells: readonly StudyCell[], keys: readonly string[]) => [
    ...Map.groupBy(cells, ({ values }) =>
      cellText(Object.fromEntries(keys.map((key) => [key, values[key]]))).replaceAll("=", " = "),
    ),
  ];
  const pointsOf = (cells: readonly StudyCell[], name: string): Point[] => {
    const points = cells.flatMap(({ values, runs, measures }) => {
      const one = measures[name];
      const at = x.scale === "band" ? valueText(values[xKey]) : (values[xKey] as number);
      return one
        ? [{ x: at, y: one.value, low: one.low, high: one.high, hollow: one.n < runs }]
        : [];
    });
    return x.scale === "band" ? points : points.sort((a, b) => Number(a.x) - Number(b.x));
  };
  const measures = shownMeasures(study);
  const groups = by(study.cells, panelKeys);
  const panels = measures.flatMap((name) => {
    const y = yAxis(name, pointsOf(study.cells, name), groups.length > 1);
    return groups.map(([heading, cells]): Panel => {
      const series = by(cells, lineKey === undefined ? [] : [lineKey]).map(
        ([line, own], i, { length }): Series => ({
          name: line,
          colour: Object.values(colours)[i % Object.keys(colours).length] as string,
          shape: shapes[i % shapes.length] as Series["shape"] & string,
          kind: x.scale === "band" ? "dots" : "line",
          nudge: (i - (length - 1) / 2) * Math.min(5, 18 / length),
          points: pointsOf(own, name),
        }),
      );
      return { title: heading, x, y, series };
    });
  });
  const lacks = study.cells.some((cell) =>
    measures.some((name) => (cell.measures[name]?.n ?? 0) < cell.runs),
  );
  const failed = study.cells.reduce((sum, cell) => sum + cell.failed, 0);
  const subtitle = [
    `Simulated. ${captionOf(study, measures)}`,
    ...(lacks ? ["Hollow or missing marks: runs without a value."] : []),
    ...(failed > 0 ? [`${failed} of ${study.rows.length} runs failed a check.`] : []),
  ].join("\n");
  const columns = groups.length === 3 || panels.length === 3 ? 3 : Math.min(2, panels.length);
  return drawForPaper({ title, subtitle, columns, panels });
}

function xAxis(label: string, values: readonly unknown[]): Axis {
  if (values.length < 2 || !values.every((value) => typeof value === "number"))
    return { label, scale: "band", categories: values.map(valueText) };
  const sorted = values.toSorted((a, b) => a - b);
  // Chooses the scale on which the two closest values are further apart.
  const gap = (at: (value: number) => number): number =>
    Math.min(...sorted.slice(1).map((value, i) => at(value) - at(sorted[i] as number))) /
    (at(sorted.at(-1) as number) - at(sorted[0] as number));
  const [linear, log] = [gap(Number), (sorted[0] as number) > 0 ? gap(Math.log) : 0];
  const isLog = log > 1.5 * linear;
  const hasRoom = (isLog ? log : linear) >= 0.1;
  return {
    label: isLog ? `${label} (log scale)` : label,
    scale: isLog ? "log" : "linear",
    ...(hasRoom && { ticks: sorted, format: String }),
  };
}

/** @param isShared whether several panels share the axis, and so must use the same range */
function yAxis(name: string, points: readonly Point[], isShared: boolean): Axis {
  const label = labels[name] ?? name.replace(/^metrics\./, "");
  if (/^(ok$|converged$|sometimes\.)/.test(name))
    return { label, scale: "linear", domain: [0, 1.05] };
  if (points.length === 0) return { label, scale: "linear", domain: [0, 1] };
  const least = Math.min(...points.map(({ low }) => low as number));
  const most = Math.max(...points.map(({ high }) => high as number));
  const isLog = least > 0 && most / least > 50;
  const domain = isLog
    ? ([least / 1.25, most * 1.25] as const)
    : ([Math.min(0, least), Math.max(0, most) * 1.08 || 1] as const);
  return {
    label: isLog ? `${label}, log scale` : label,
    scale: isLog ? "log" : "linear",
    ...(isShared && { domain }),
    // One unit for all ticks, not 8,000 below 10k.
    ...(!isLog &&
      most >= 9000 &&
      most < 9e5 && { format: (value: number) => (value === 0 ? "0" : `${value / 1000}k`) }),
  };
}
