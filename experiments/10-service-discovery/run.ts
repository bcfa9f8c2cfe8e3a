/** How soon a failed instance leaves the answers, and what both sides of a cut answer. */
import { drawFigure } from "../../runtime/lab/plot/draw.ts";
import { type Claim, experiment, type Size, withSeeds } from "../framework/experiment.ts";
import type { Panel } from "../../runtime/lab/plot/figure.ts";
import { markdownTable } from "../framework/page.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";
import { type Estimate, estimate, groupBy } from "../../runtime/lab/plot/statistics.ts";
import { type Cell, measure, type Row } from "./measure.ts";

const events = {
  check: "a check fails",
  death: "a node dies",
  cut: "a cut begins",
  heal: "the cut heals",
} as const;

type Event = keyof typeof events;
type Time = `${Event}${"Half" | "All"}`;

const kinds = Object.keys(events) as Event[];

type Line = Omit<Cell, "seed"> & Readonly<Record<Time, Estimate>>;

interface Summary {
  readonly lines: readonly Line[];
  readonly runs: readonly Row[];
}

function cells(size: Size, seed: string): Cell[] {
  if (size === "quick") return withSeeds([{ nodes: 40, profile: "lan" } as const], seed, () => 1);
  const profiles = (["wan", "lan"] as const).map((profile) => ({ nodes: 800, profile }));
  return withSeeds(profiles, seed, () => 2);
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const times = kinds.flatMap((kind): Time[] => [`${kind}Half`, `${kind}All`]);
  const lines = Array.from(groupBy(rows, (row) => row.profile).values(), (group) => {
    const { nodes, profile } = group[0] as Cell;
    const estimates = times.map((time) => [time, estimate(group.map((row) => row[time]))]);
    return { nodes, profile, ...Object.fromEntries(estimates) } as Line;
  });
  return { lines, runs: rows };
}

function duration(ms: number): string {
  return ms < 1000 ? `${ms.toFixed(0)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

function claims({ lines, runs }: Summary): Claim[] {
  const each = (time: Time): string =>
    lines.map((line) => `${duration(line[time].median)} (\`${line.profile}\`)`).join(" or ");
  const leftOut = Math.max(...runs.map((run) => run.mostLeftOut));
  return [
    {
      text: `An instance whose check fails is out of the answers of all ${lines[0]?.nodes} nodes after ${each("checkAll")}: within a second.`,
      holds: lines.every((line) => line.checkAll.most < 1000),
    },
    {
      text: `An instance whose node dies is out of all answers after ${each("deathAll")}, without a write.`,
      holds: runs.every((run) => run.otherWrites === 0),
    },
    {
      text: `When a quarter of the regions is cut off, each side answers with exactly its own healthy instances after ${each("cutAll")}. Until then it also answers with instances that it cannot reach.`,
      holds: runs.every(
        (run) => run.largeAnswers === run.largeHealthy && run.smallAnswers === run.smallHealthy,
      ),
    },
    {
      text: `During the cut no node leaves out a healthy instance of its own side: the most at any look was ${leftOut}.`,
      holds: leftOut === 0,
    },
    {
      text: `After the cut, answers are complete again, and without the instances that failed meanwhile, after ${each("healAll")}: within a minute.`,
      holds: lines.every((line) => line.healAll.most < 60_000),
    },
  ];
}

function plot({ lines }: Summary): string {
  const categories = lines.map(({ profile }) => profile);
  const panel = (kind: Event): Panel => {
    const unitMs = kind === "check" ? 1 : 1000;
    const bars = (name: string, colour: string, time: Time) => ({
      name,
      colour,
      kind: "bars" as const,
      points: lines.map(({ profile: x, [time]: { median, least, most } }) => ({
        x,
        y: median / unitMs,
        low: least / unitMs,
        high: most / unitMs,
      })),
    });
    return {
      title: `After ${events[kind]}`,
      x: { label: "profile of membership", scale: "band", categories },
      y: { label: kind === "check" ? "milliseconds" : "seconds", scale: "linear" },
      series: [
        bars("half of the nodes", colours.second, `${kind}Half`),
        bars("all nodes", colours.patina, `${kind}All`),
      ],
    };
  };
  return drawFigure({
    title: "Time until the answers are right",
    subtitle: `${lines[0]?.nodes ?? 0} nodes in 40 regions. Whiskers: least and most of the runs.`,
    columns: 2,
    panels: kinds.map(panel),
  });
}

function values({ lines, runs }: Summary): Record<string, string> {
  const table = markdownTable([
    [
      "until half of the nodes, and all, answer rightly",
      ...lines.map((line) => `\`${line.profile}\``),
    ],
    ...kinds.map((kind) => [
      events[kind],
      ...lines.map(
        (line) => `${duration(line[`${kind}Half`].median)}, ${duration(line[`${kind}All`].median)}`,
      ),
    ]),
  ]);
  return {
    table,
    seeds: String(lines[0]?.checkAll.n),
    large: String(runs[0]?.largeAnswers),
    small: String(runs[0]?.smallAnswers),
  };
}

export default experiment<Cell, Row, Summary>({
  name: "10-service-discovery",
  title: "Service discovery",
  question:
    "How soon does a failed instance leave the answers of 800 nodes in 40 regions, and what do both sides answer during a cut?",
  measured: [],
  cells,
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
