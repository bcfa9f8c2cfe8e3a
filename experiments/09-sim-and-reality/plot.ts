import { drawFigure } from "../../runtime/lab/plot/draw.ts";
import type { Axis, Panel, Series } from "../../runtime/lab/plot/figure.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";
import type { Line, Summary, What, World } from "./run.ts";

const looks: Readonly<Record<World, Pick<Series, "name" | "colour" | "dashed">>> = {
  simulated: { name: "simulator", colour: colours.patina },
  quic: { name: "simulator, connections: quic", colour: colours.third },
  real: { name: "real processes", colour: colours.second, dashed: true },
};

export function plot({ lines }: Summary): string {
  const panels = [
    panelOf(
      lines,
      "crash",
      "A node is killed: until all others declare it down",
      { label: "seconds", scale: "linear" },
      1000,
    ),
    panelOf(
      lines,
      "spread",
      "A commit: until all nodes have it",
      { label: "milliseconds", scale: "log" },
      1,
    ),
    cutPanel(lines),
  ];
  return drawFigure({
    title: "The same scenario simulated and with real processes",
    subtitle:
      "Nodes on loopback. Above: the share of observations that took at most this long. " +
      "Below: medians with 95 % intervals.",
    columns: 2,
    panels: panels.filter(({ series }) => series.length > 0),
  });
}

function cutPanel(lines: readonly Line[]): Panel {
  const series = (["simulated", "quic", "real"] as const).map(
    (world): Series => ({
      ...looks[world],
      kind: "line",
      points: lines.flatMap(({ what, world: of, cutSec, ms }) =>
        what === "cut" && of === world && ms !== null
          ? [{ x: cutSec, y: ms.median, low: ms.low, high: ms.high }]
          : [],
      ),
    }),
  );
  return {
    title: "A cut heals: until a row is on the other side",
    x: { label: "cut, seconds (0: no cut)", scale: "linear" },
    y: { label: "milliseconds", scale: "linear" },
    series: series.filter(({ points }) => points.length > 0),
  };
}

function panelOf(lines: readonly Line[], what: What, title: string, x: Axis, unit: number): Panel {
  const series = lines
    .filter((line) => line.what === what && line.values.length > 0)
    .map(
      (line): Series => ({ ...looks[line.world], kind: "curve", points: steps(line.values, unit) }),
    );
  return { title, x, y: { label: "% of observations", scale: "linear", domain: [0, 102] }, series };
}

/** The distribution as stairs. `values` ascend. */
function steps(values: readonly number[], unit: number): { x: number; y: number }[] {
  return values.flatMap((value, i) => [
    { x: value / unit, y: (i / values.length) * 100 },
    { x: value / unit, y: ((i + 1) / values.length) * 100 },
  ]);
}
