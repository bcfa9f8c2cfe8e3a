/** Three ways of broadcasting: reach, time, copies, and what loss and crashes do to them. */
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { claims } from "./claims.ts";
import { type Cell, crashNodes, measure, type Row } from "./measure.ts";
import { plot } from "./plot.ts";

export interface Line extends Omit<Cell, "seed"> {
  readonly reached: Estimate;
  readonly delivered: Estimate;
  readonly copies: Estimate;
  readonly lastHop: Estimate;
  readonly lastP50: Estimate | null;
  readonly lastP99: Estimate | null;
}

export interface Summary {
  readonly lines: readonly Line[];
}

type Setting = Omit<Cell, "seed">;

const fleetWays = ["tree", "flood"] as const;

function settings(size: Size): Setting[] {
  const full = size === "full";
  const sizes = full ? [500, 100] : [50];
  const losses = full ? [0.2, 0.1, 0.01] : [];
  const shares = full ? [0.1, 0.3, 0.5, 0.7, 0.9] : [0.5];
  const plain = { loss: 0, crashed: 0 };
  const rounds = full ? [100, 1000, 10_000] : [100, 1000];
  return [
    ...sizes.flatMap((nodes) => fleetWays.map((way) => ({ way, nodes, ...plain }))),
    ...losses.flatMap((loss) => fleetWays.map((way) => ({ way, nodes: 100, loss, crashed: 0 }))),
    ...shares.flatMap((crashed) =>
      [...fleetWays, "eager" as const].map((way) => ({
        way,
        nodes: full ? crashNodes : 50,
        loss: 0,
        crashed,
      })),
    ),
    ...rounds.flatMap((nodes) =>
      (["push", "pushPull", "eager"] as const).map((way) => ({ way, nodes, ...plain })),
    ),
  ];
}

function cells(size: Size, seed: string): Cell[] {
  const isFleet = ({ way }: Setting): boolean => way === "tree" || way === "flood";
  return withSeeds(settings(size), seed, (setting) => {
    if (size === "quick") return isFleet(setting) ? 1 : 5;
    return isFleet(setting) ? 6 : 30;
  });
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const groups = Map.groupBy(
    rows,
    ({ way, nodes, loss, crashed }) => `${way}/${nodes}/${loss}/${crashed}`,
  );
  const lines = Array.from(groups.values(), (group): Line => {
    const { way, nodes, loss, crashed } = group[0] as Cell;
    const times = (key: "lastP50" | "lastP99"): Estimate | null => {
      const known = group.map((row) => row[key]).filter((value) => value !== null);
      return known.length === 0 ? null : estimate(known);
    };
    return {
      way,
      nodes,
      loss,
      crashed,
      reached: estimate(group.map((row) => row.reached)),
      delivered: estimate(group.map((row) => row.delivered)),
      copies: estimate(group.map((row) => row.copies)),
      lastHop: estimate(group.map((row) => row.lastHop)),
      lastP50: times("lastP50"),
      lastP99: times("lastP99"),
    };
  });
  return { lines };
}

function values({ lines }: Summary): Record<string, string> {
  const text = ({ median, low, high }: Estimate, digits: number, scale = 1): string =>
    low === high
      ? (median * scale).toFixed(digits)
      : `${(median * scale).toFixed(digits)} (${(low * scale).toFixed(digits)}–${(high * scale).toFixed(digits)})`;
  const table = markdownTable([
    [
      "method, nodes",
      "loss",
      "crashed",
      "runs",
      "reached by broadcast, %",
      "in the end, %",
      "copies",
      "last hop or rounds",
      "last node p50, ms",
      "p99, ms",
    ],
    ...lines.map((line) => [
      `${line.way}, ${line.nodes.toLocaleString("en")}`,
      `${line.loss * 100} %`,
      `${line.crashed * 100} %`,
      String(line.reached.n),
      text(line.reached, 2, 100),
      text(line.delivered, 2, 100),
      text(line.copies, 2),
      text(line.lastHop, 1),
      line.lastP50 === null ? "" : text(line.lastP50, 1),
      line.lastP99 === null ? "" : text(line.lastP99, 1),
    ]),
  ]);
  return { table, crashNodes: String(crashNodes) };
}

export default experiment<Cell, Row, Summary>({
  name: "03-broadcast",
  title: "Broadcast",
  question:
    "How far, how fast and with how many copies do flooding, eager gossip and a tree " +
    "deliver a message, under packet loss and when many nodes crash at once?",
  measured: [],
  profiles: ["lan"],
  spotChecks: [
    { way: "tree", nodes: 100, loss: 0.1 },
    { way: "eager", nodes: 1000 },
  ],
  cells,
  weight: ({ way, nodes }) => (way === "tree" ? nodes : way === "flood" ? 8 * nodes : nodes / 500),
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
