import { drawFigure } from "../../runtime/lab/plot/draw.ts";
import type { Panel, Series } from "../../runtime/lab/plot/figure.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";
import type { Line, Summary } from "./run.ts";

export function plot({ lines }: Summary): string {
  const all = lines.filter(({ kind }) => kind !== "members");
  const data = all.filter(({ cutSec }) => cutSec >= 10);
  const byLength = (nodes: number, perSec: number, colour: string): Series => ({
    name: `${nodes} nodes, ${perSec}/s`,
    kind: "line",
    colour,
    points: all
      .filter((line) => line.kind === "rows" && line.nodes === nodes && line.perSec === perSec)
      .toSorted((a, b) => a.cutSec - b.cutSec)
      .map(({ cutSec, healedMs: { median, low, high } }) => ({ x: cutSec, y: median, low, high })),
  });
  const lengths = [
    byLength(16, 20, colours.patina),
    byLength(4, 20, colours.third),
    byLength(4, 1, colours.second),
  ];
  const categories = data.map(nameOf);
  const x = { label: "", scale: "band", categories } as const;
  const bars = (name: string, colour: string, of: (line: Line) => Line["healedMs"]): Series => ({
    name,
    kind: "bars",
    colour,
    points: data.map((line) => {
      const { median, low, high } = of(line);
      return { x: nameOf(line), y: median, low, high };
    }),
  });
  const panels: Panel[] = [
    {
      title: "Time from healing until all nodes agree, by the length of the partition",
      x: { label: "cut, seconds", scale: "log", ticks: [1, 3, 10, 60, 300] },
      y: { label: "milliseconds", scale: "linear" },
      series: lengths.filter(({ points }) => points.length > 1),
    },
    {
      title: "From the heal until …",
      x,
      y: { label: "milliseconds", scale: "linear" },
      series: [
        bars("the first version crosses over", colours.sixth, (line) => line.contactMs),
        bars("all nodes agree", colours.patina, (line) => line.healedMs),
      ],
    },
    {
      title: "Bytes sent, by the size of the missing versions",
      x,
      y: { label: "sent / lacked", scale: "linear" },
      series: [bars("sent / lacked", colours.second, (line) => line.ratio)],
      limits: [{ axis: "y", at: 1, label: "each missing version once" }],
    },
  ];
  return drawFigure({
    title: "Healing a partition into two halves",
    subtitle:
      "Simulated LAN of 1–5 ms, both halves written to during the cut. Medians; whiskers: 95 % interval or range of the runs.",
    columns: 1,
    panels,
  });
}

function nameOf({ kind, nodes, cutSec, perSec }: Line): string {
  return `${nodes} nodes, ${cutSec} s, ${perSec}/s${kind === "hot" ? ", hot" : ""}`;
}
