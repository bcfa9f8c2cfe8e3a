import { drawFigure } from "../../runtime/lab/plot/draw.ts";
import type { Panel, Series } from "../../runtime/lab/plot/figure.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";
import type { Estimate } from "../../runtime/lab/plot/statistics.ts";
import type { Line, Summary } from "./run.ts";

export function plot({ lines }: Summary): string {
  const members = lines
    .filter(({ kind }) => kind === "membership")
    .toSorted((a, b) => a.nodes - b.nodes);
  const data = lines.filter(({ kind }) => kind !== "membership");
  const series = (
    name: string,
    colour: string,
    of: (line: Line) => Estimate,
    scale = 1,
  ): Series => ({
    name,
    kind: "line",
    colour,
    points: members.map((line) => {
      const { median, least, most } = of(line);
      return { x: line.nodes, y: median * scale, low: least * scale, high: most * scale };
    }),
  });
  const x = { label: "nodes", scale: "log", ticks: [100, 1000, 4000, 10_000] } as const;
  const nameOf = ({ kind, nodes }: Line): string => `${kind}, ${nodes}`;
  const bars = (name: string, colour: string, checked: boolean): Series => ({
    name,
    kind: "bars",
    colour,
    points: data
      .filter((line) => line.checked === checked)
      .map((line) => {
        const { median, least, most } = line.rate;
        return { x: nameOf(line), y: median / 1000, low: least / 1000, high: most / 1000 };
      }),
  });
  const panels: Panel[] = [
    {
      title: "Speed with membership only, full member lists",
      x,
      y: { label: "times real time, on one core", scale: "log" },
      series: [series("speed", colours.patina, (line) => line.speed)],
      limits: [{ axis: "y", at: 1, label: "real time", labelAt: "left" }],
    },
    {
      title: "Memory of the process",
      x,
      y: { label: "peak GB", scale: "linear" },
      series: [series("memory", colours.second, (line) => line.peakMb, 1 / 1000)],
      limits: [{ axis: "y", at: 8, label: "target at 10,000" }],
    },
    {
      title: "Messages per second, with data",
      x: { label: "", scale: "band", categories: [...new Set(data.map(nameOf))] },
      y: { label: "thousands per second of CPU time", scale: "linear" },
      series: [bars("no checks", colours.third, false), bars("all checks", colours.fifth, true)],
    },
  ];
  return drawFigure({
    title: "How fast and how large the simulator runs",
    subtitle:
      "Each run in its own process; CPU time, so that other load matters little. Whiskers: " +
      "minimum and maximum.",
    columns: 2,
    panels,
  });
}
