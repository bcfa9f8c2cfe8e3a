/** Three ways of broadcasting: reach, time, copies, and what loss and crashes do to them. */
import { type Claim, experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { atLeastText, rangeText } from "../../runtime/lab/plot/figure-text.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate, groupBy } from "../../runtime/lab/plot/statistics.ts";
import { type Cell, measure, type Row, theory, type Way } from "./measure.ts";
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
/** The cluster size for the runs with crashes. */
const crashNodes = 200;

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
  const groups = groupBy(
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

export function find(
  { lines }: Summary,
  way: Way,
  nodes: number,
  loss = 0,
  crashed = 0,
): Line | undefined {
  return lines.find(
    (line) =>
      line.way === way && line.nodes === nodes && line.loss === loss && line.crashed === crashed,
  );
}

/** r = 1 − e^(−fanout·r): the share that eager gossip reaches when it takes off. */
function eagerReach(fanout: number): number {
  let reach = 1;
  for (let i = 0; i < 50; i++) reach = 1 - Math.exp(-fanout * reach);
  return reach;
}

function claims(summary: Summary, size: Size): Claim[] {
  const { lines } = summary;
  const fleets = lines.filter(({ way }) => way === "tree" || way === "flood");
  const trees = fleets.filter(({ way, crashed }) => way === "tree" && crashed === 0);
  const lossless = trees.filter(({ loss }) => loss === 0).map(({ copies }) => copies);
  const [least, most] = [
    Math.min(...lossless.map((c) => c.least)),
    Math.max(...lossless.map((c) => c.most)),
  ];
  const always: Claim[] = [
    {
      text:
        `Without loss the tree sends ${rangeText(least, most, 2)} copies per node and message ` +
        `(predicted: 1.5, and 1.1 once settled); with packet loss, at most ${Math.max(...trees.map(({ copies }) => copies.most)).toFixed(2)}.`,
      holds: most < 1.5,
    },
    {
      text:
        "At every loss rate, and when up to 70 % of the nodes crash at once, every message " +
        "reaches every running node within a minute; when 90 % crash, " +
        `${atLeastText(least90(fleets).median)} deliveries are made.`,
      holds: fleets.every(({ delivered, crashed }) => crashed > 0.7 || delivered.least === 1),
    },
  ];
  if (size === "quick") return always;
  const big = (way: Way): Line => find(summary, way, 10_000) as Line;
  const [push, pushPull, eager] = [big("push"), big("pushPull"), big("eager")];
  const [tree, flood] = [find(summary, "tree", 100) as Line, find(summary, "flood", 100) as Line];
  const half = (way: Way): Line => find(summary, way, crashNodes, 0, 0.5) as Line;
  const reach = eagerReach(4);
  return [
    ...always,
    {
      text:
        `Push takes ${push.lastHop.median} rounds to reach all of 10,000 nodes, within 10 % ` +
        `of log2 n + ln n = ${theory("push", 10_000).toFixed(1)}; push-pull takes ` +
        `${pushPull.lastHop.median}, a few more than log3 n = ${theory("pushPull", 10_000).toFixed(1)}.`,
      holds:
        Math.abs(push.lastHop.median / theory("push", 10_000) - 1) < 0.1 &&
        pushPull.lastHop.median < theory("pushPull", 10_000) + 6,
    },
    {
      text:
        `Eager gossip to four peers reaches ${(eager.reached.median * 100).toFixed(2)} % of ` +
        `10,000 nodes, as r = 1 − e^(−4r) predicts (${(reach * 100).toFixed(2)} %), at ` +
        `${eager.copies.median.toFixed(2)} copies; the tree reaches all at ${tree.copies.median.toFixed(2)}.`,
      holds: Math.abs(eager.reached.median / reach - 1) < 0.01,
    },
    {
      text:
        `A 100-byte message reaches the last of 100 nodes after ${ms(tree.lastP50)} along the ` +
        `tree and ${ms(flood.lastP50)} by flooding, which takes ` +
        `${flood.copies.median.toFixed(1)} copies (predicted: flooding is faster, the tree is cheaper).`,
      holds:
        (flood.lastP50?.median ?? Infinity) < (tree.lastP50?.median ?? 0) &&
        tree.copies.median < flood.copies.median,
    },
    {
      text:
        `When half of ${crashNodes} nodes crash at once, broadcast alone still reaches ` +
        `${percent(half("tree").reached)} of the others along the tree and ` +
        `${percent(half("flood").reached)} by flooding, before any crash is detected; eager ` +
        `gossip to four peers reaches ${percent(half("eager").reached)}.`,
      holds: half("tree").reached.median > 0.5 && half("flood").reached.median > 0.5,
    },
  ];
}

/**
 * The smallest share delivered in a run in which 90 % of the nodes crashed; 1 if there is no such
 * run.
 */
function least90(fleets: readonly Line[]): Pick<Estimate, "median"> {
  const shares = fleets
    .filter(({ crashed }) => crashed > 0.7)
    .map(({ delivered }) => delivered.least);
  return { median: Math.min(1, ...shares) };
}

function ms(of: Estimate | null): string {
  return of === null ? "–" : `${of.median.toFixed(1)} ms`;
}

function percent({ median }: Pick<Estimate, "median">): string {
  return `${(median * 100).toFixed(1)} %`;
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
  cells,
  weight: ({ way, nodes }) => (way === "tree" ? nodes : way === "flood" ? 8 * nodes : nodes / 500),
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
