/** How soon a failed instance leaves the answers, and what both sides of a cut answer. */
import { drawFigure } from "../../runtime/lab/plot/draw.ts";
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import type { Panel } from "../../runtime/lab/plot/figure.ts";
import { markdownTable } from "../framework/page.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { claims } from "./claims.ts";
import { type Cell, type Event, events, measure, type Row } from "./measure.ts";

type Time = `${Event}${"Half" | "All"}`;

const kinds = Object.keys(events) as Event[];

type Line = Omit<Cell, "seed"> & { readonly missing: Readonly<Record<Event, number>> } & Readonly<
    Record<Time, Estimate>
  >;

export interface Summary {
  readonly lines: readonly Line[];
  readonly runs: readonly Row[];
}

function cells(size: Size, seed: string): Cell[] {
  if (size === "quick")
    return withSeeds([{ nodes: 40, profile: "lan", loss: 0.01 } as const], seed, () => 1);
  const settings = [
    { nodes: 800, profile: "wan", loss: 0.01 },
    { nodes: 800, profile: "lan", loss: 0.01 },
    { nodes: 800, profile: "lan", loss: 0.05 },
    { nodes: 40, profile: "lan", loss: 0.01 },
  ] as const;
  return withSeeds(settings, seed, () => 1);
}

function nameOf({ nodes, profile, loss }: Omit<Cell, "seed">): string {
  return `${nodes}, ${profile}, ${loss * 100} %`;
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const times = kinds.flatMap((kind): Time[] => [`${kind}Half`, `${kind}All`]);
  const lines = Array.from(Map.groupBy(rows, nameOf).values(), (group) => {
    const { nodes, profile, loss } = group[0] as Cell;
    const estimates = times.map((time) => [time, estimate(group.map((row) => row[time]))]);
    const missing = Object.fromEntries(
      kinds.map((kind) => [kind, group.reduce((sum, row) => sum + row[`${kind}Missing`], 0)]),
    );
    return { nodes, profile, loss, missing, ...Object.fromEntries(estimates) } as Line;
  });
  return { lines, runs: rows };
}

function duration(ms: number): string {
  return ms < 1000 ? `${ms.toFixed(0)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

function plot({ lines }: Summary): string {
  const categories = lines.map(nameOf);
  const panel = (kind: Event): Panel => {
    const unitMs = kind === "check" ? 1 : 1000;
    const bars = (name: string, colour: string, time: Time) => ({
      name,
      colour,
      kind: "bars" as const,
      points: lines.map((line) => {
        const { median, least, most } = line[time];
        return { x: nameOf(line), y: median / unitMs, low: least / unitMs, high: most / unitMs };
      }),
    });
    return {
      title: `After ${events[kind]}`,
      x: { label: "nodes, profile and loss", scale: "band", categories },
      y: { label: kind === "check" ? "milliseconds" : "seconds", scale: "linear" },
      series: [
        bars("half of the nodes", colours.second, `${kind}Half`),
        bars("all nodes", colours.patina, `${kind}All`),
      ],
    };
  };
  return drawFigure({
    title: "Time until the answers are right",
    subtitle: "The nodes are spread over 40 regions.",
    columns: 2,
    panels: kinds.map(panel),
  });
}

function values({ lines }: Summary): Record<string, string> {
  const table = markdownTable([
    ["until half of the nodes, and all, answer rightly", ...lines.map(nameOf), "wrongly missing"],
    ...kinds.map((kind) => [
      events[kind],
      ...lines.map(
        (line) => `${duration(line[`${kind}Half`].median)}, ${duration(line[`${kind}All`].median)}`,
      ),
      lines.map(({ missing }) => missing[kind]).join(", "),
    ]),
  ]);
  return { table };
}

export default experiment<Cell, Row, Summary>({
  name: "10-service-discovery",
  title: "Service discovery",
  question:
    "How soon does a failed instance leave the answers of 800 nodes in 40 regions, and what do both sides answer during a cut?",
  measured: [],
  profiles: ["lan", "wan"],
  spotChecks: [{ nodes: 40 }],
  cells,
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
