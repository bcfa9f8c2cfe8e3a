/** How long a commit takes to reach all nodes of a world-wide cluster. */
import { type Claim, experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { shareText } from "../../runtime/lab/plot/figure-text.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate, groupBy } from "../../runtime/lab/plot/statistics.ts";
import { type Cell, measure, nameOf, type Row } from "./measure.ts";
import { plot } from "./plot.ts";

const columns = [
  "halfP50",
  "halfP99",
  "mostP50",
  "mostP99",
  "allP50",
  "allP99",
  "allMax",
  "pairP50",
  "pairP99",
  "boundP50",
  "boundP99",
  "copies",
  "wakeUps",
  "bytes",
  "delivered",
  "byBroadcast",
] as const satisfies readonly (keyof Row)[];

export type Line = Omit<Cell, "seed"> & Readonly<Record<keyof Row, Estimate>>;

export interface Summary {
  readonly lines: readonly Line[];
}

/** The predictions: p99 over commits of the time to every node, and copies per node and commit. */
const predictedMs = 400;
const predictedCopies = 1.3;

/** Loss of the main rows. */
const usual = 0.01;

function cells(size: Size, seed: string): Cell[] {
  const base = { mode: "tree", loss: usual, characters: 100, batches: true } as const;
  if (size === "quick") {
    const quick = { ...base, nodes: 80, writers: 80 };
    const two: Omit<Cell, "seed">[] = [
      { ...quick, commits: 100 },
      { ...quick, mode: "flood", commits: 50 },
    ];
    return withSeeds(two, seed, () => 1);
  }
  const full = { ...base, nodes: 800, writers: 800, commits: 600 };
  const all: Omit<Cell, "seed">[] = [
    full,
    { ...full, batches: false },
    { ...full, loss: 0 },
    { ...full, loss: 0.05 },
    { ...full, writers: 1 },
    { ...full, characters: 2000 },
    { ...full, mode: "flood", commits: 200 },
    { ...full, nodes: 160, writers: 160, commits: 100 },
  ];
  return withSeeds(all, seed, (cell) => (cell === full ? 6 : 3));
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const keyOf = (row: Cell): string =>
    [row.mode, row.nodes, row.loss, row.writers, row.characters, row.batches].join("/");
  return {
    lines: Array.from(groupBy(rows, keyOf).values(), (group) => {
      const { mode, nodes, loss, commits, writers, characters, batches } = group[0] as Cell;
      const estimates = columns.map((column) => [
        column,
        estimate(group.map((row) => row[column])),
      ]);
      const cell = { mode, nodes, loss, commits, writers, characters, batches };
      return { ...cell, ...Object.fromEntries(estimates) } as Line;
    }),
  };
}

/** The line in which all nodes commit short rows, unless `wanted` says otherwise. */
function find({ lines }: Summary, wanted: Partial<Omit<Cell, "seed">> = {}): Line {
  const line = lines.find((each) => {
    const { mode = "tree", loss = usual, writers = each.nodes, characters = 100 } = wanted;
    const same = each.mode === mode && each.loss === loss && each.writers === writers;
    return same && each.characters === characters && each.batches === (wanted.batches ?? true);
  });
  if (line === undefined) throw new RangeError(`no line ${JSON.stringify(wanted)}`);
  return line;
}

function claims(summary: Summary, size: Size): Claim[] {
  const tree = find(summary);
  const flood = find(summary, { mode: "flood" });
  const copies = tree.copies.most;
  const always: Claim[] = [
    {
      text:
        `Every commit reached every node, and ${shareText(tree.byBroadcast.median, 2)} of the ` +
        "deliveries came by broadcast, not by repair.",
      holds: summary.lines.every(({ delivered }) => delivered.least === 1),
    },
    {
      text: `The tree needs ${tree.copies.median.toFixed(2)} copies per node and commit, flooding ${flood.copies.median.toFixed(1)}.`,
      holds: copies < flood.copies.least,
    },
  ];
  if (size === "quick") return always;
  const single = find(summary, { batches: false });
  const lossy = find(summary, { loss: 0.05 });
  const one = find(summary, { writers: 1 });
  const long = find(summary, { characters: 2000 });
  return [
    ...always,
    {
      text:
        "At 1 % loss and 200 commits per second, a commit reaches the last of 800 nodes " +
        `within ${ms(tree.allP50)} (median) and ${ms(tree.allP99)} (99th percentile; predicted: ` +
        `${predictedMs} ms), with ${tree.copies.median.toFixed(2)} copies per node and commit ` +
        `(predicted: ${predictedCopies}).`,
      holds: tree.allP99.median < predictedMs && copies <= predictedCopies,
    },
    {
      text:
        `Batches wake a node ${tree.wakeUps.median.toFixed(2)} times per commit instead of ` +
        `${single.wakeUps.median.toFixed(2)} (predicted: 0.5). Without them the last node has a commit after ` +
        `${ms(single.allP50)} (median) and ${ms(single.allP99)} (99th percentile).`,
      holds: tree.wakeUps.most <= 0.5,
    },
    {
      text:
        `99 % of all deliveries (one commit to one node) take at most ${ms(tree.pairP99)} of ` +
        `simulated time, which is under ${predictedMs} ms.`,
      holds: tree.pairP99.median < predictedMs,
    },
    {
      text: `Half of the nodes have a commit after ${ms(tree.halfP50)}, 99 % of them after ${ms(tree.mostP50)} (medians over commits).`,
      holds: tree.halfP50.median < tree.mostP50.median,
    },
    {
      text:
        `The direct path from the writer to the furthest node takes ${ms(tree.boundP50)} ` +
        `(median) and ${ms(tree.boundP99)} (99th percentile); the broadcast takes ` +
        `${times(tree.allP50, tree.boundP50)} and ${times(tree.allP99, tree.boundP99)} times ` +
        `as long, and without batches ${times(single.allP50, single.boundP50)} and ` +
        `${times(single.allP99, single.boundP99)} times.`,
      holds: single.allP99.median < 2 * single.boundP99.median,
    },
    {
      text:
        "The prediction holds too at 5 % loss: the last node has 99 % of the commits within " +
        `${ms(lossy.allP99)}, with ${lossy.copies.median.toFixed(2)} copies.`,
      holds: lossy.allP99.median < predictedMs && lossy.copies.most <= predictedCopies,
    },
    {
      text:
        "When one node makes all commits, half of them reach all nodes within " +
        `${ms(one.allP50)} and 99 % within ${ms(one.allP99)}; rows too long for a datagram ` +
        `take ${ms(long.allP50)} and ${ms(long.allP99)} (predicted medians: 1.6 times the direct path).`,
      holds: [one, long].every(({ allP50, boundP50 }) => allP50.median <= 1.6 * boundP50.median),
    },
  ];
}

function times(time: Estimate, bound: Estimate): string {
  return (time.median / bound.median).toFixed(1);
}

function ms({ median }: Estimate): string {
  return `${median.toFixed(0)} ms`;
}

function values(summary: Summary): Record<string, string> {
  const text = ({ median, least, most, n }: Estimate, digits = 0): string =>
    n === 1
      ? median.toFixed(digits)
      : `${median.toFixed(digits)} (${least.toFixed(digits)}–${most.toFixed(digits)})`;
  const table = markdownTable([
    [
      "method, loss",
      "runs × commits",
      "50 % of nodes: p50, p99",
      "99 %: p50, p99",
      "all: p50",
      "all: p99",
      "pairs: p99",
      "bound: p50, p99",
      "copies",
      "wake-ups",
      "bytes",
    ],
    ...summary.lines.map((line) => [
      nameOf(line),
      `${line.allP99.n} × ${line.commits}`,
      `${text(line.halfP50)}, ${text(line.halfP99)}`,
      `${text(line.mostP50)}, ${text(line.mostP99)}`,
      text(line.allP50),
      text(line.allP99),
      text(line.pairP99),
      `${text(line.boundP50)}, ${text(line.boundP99)}`,
      text(line.copies, 2),
      text(line.wakeUps, 2),
      text(line.bytes),
    ]),
  ]);
  return { table };
}

export default experiment<Cell, Row, Summary>({
  name: "04-world-wide",
  title: "World-wide propagation",
  question:
    "How long does a commit take to reach half, 99 % and all of 800 nodes in 40 regions of " +
    "the world?",
  measured: [],
  cells,
  weight: ({ nodes, commits, mode }) => nodes * (commits + 100) * (mode === "flood" ? 6 : 1),
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
