/** How long a commit takes to reach all nodes of a world-wide cluster. */
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { claims } from "./claims.ts";
import { type Cell, fleetNodes, measure, nameOf, profile, type Row } from "./measure.ts";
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
  const full = { ...base, nodes: fleetNodes, writers: fleetNodes, commits: 600 };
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
    lines: Array.from(Map.groupBy(rows, keyOf).values(), (group) => {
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
  profiles: [profile],
  spotChecks: [{ nodes: 160 }],
  cells,
  weight: ({ nodes, commits, mode }) => nodes * (commits + 100) * (mode === "flood" ? 6 : 1),
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
