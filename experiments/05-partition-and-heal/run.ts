/** How soon, and with how many bytes, two halves of a cluster become one again. */
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { claims, longCutSec } from "./claims.ts";
import { type Cell, measure, type Row } from "./measure.ts";
import { plot } from "./plot.ts";

type Setting = Omit<Cell, "seed">;

export interface Line extends Setting {
  readonly healedMs: Estimate;
  readonly contactMs: Estimate;
  readonly differenceBytes: Estimate;
  readonly sentBytes: Estimate;
  /** Bytes sent, divided by bytes missing. */
  readonly ratio: Estimate;
  /** Summed over the runs. */
  readonly statesShown: number;
  readonly neverExisted: number;
  /** In how many runs a running member was declared down after the heal, and how late at the most. */
  readonly falseDownRuns: number;
  readonly lastFalseDownMs: number;
}

export interface Summary {
  readonly lines: readonly Line[];
}

const base: Setting = { kind: "rows", nodes: 16, cutSec: 60, perSec: 20 };
const members: Setting = { kind: "members", nodes: 100, cutSec: 120, perSec: 0 };
/** Cuts about as long as a suspicion, which heal while members are being declared down. */
const shortCuts: readonly Setting[] = [7, 8, 9, 10, 11, 12].map((cutSec) => ({
  ...members,
  cutSec,
}));
const fullSettings: readonly Setting[] = [
  { ...members, nodes: 1000 },
  { ...base, nodes: 64 },
  { ...base, cutSec: 300 },
  { ...base, perSec: 100 },
  base,
  { ...base, kind: "hot" },
  { ...base, kind: "hot", cutSec: 300 },
  { ...base, cutSec: 10 },
  ...[1, 2, 3, 5, 8].map((cutSec) => ({ ...base, cutSec })),
  ...[1, 3, 8].map((cutSec) => ({ ...base, nodes: 4, cutSec, perSec: 1 })),
  { ...base, perSec: 2 },
  { ...base, nodes: 4 },
  members,
  ...shortCuts,
];
const quickSettings: readonly Setting[] = [
  { ...base, nodes: 4, cutSec: 10 },
  { ...base, nodes: 4, cutSec: 3 },
  { ...base, nodes: 4, kind: "hot" },
  { ...members, nodes: 20 },
  { ...members, nodes: 20, cutSec: 8 },
];

function cells(size: Size, seed: string): Cell[] {
  if (size === "quick") return withSeeds(quickSettings, seed, () => 1);
  return withSeeds(fullSettings, seed, ({ kind, nodes, cutSec }) => {
    if (kind === "members") return nodes === 1000 ? 3 : 6;
    // Short cuts are cheap, and differ more from run to run.
    return cutSec < longCutSec ? 20 : 6;
  });
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const groups = Map.groupBy(
    rows,
    ({ kind, nodes, cutSec, perSec }) => `${kind}/${nodes}/${cutSec}/${perSec}`,
  );
  const lines = Array.from(groups.values(), (group): Line => {
    const { kind, nodes, cutSec, perSec } = group[0] as Cell;
    const of = (key: keyof Row): Estimate => estimate(group.map((row) => row[key]));
    // Rows of 0.4.0 do not count states.
    const total = (key: keyof Row): number => group.reduce((sum, row) => sum + (row[key] ?? 0), 0);
    return {
      kind,
      nodes,
      cutSec,
      perSec,
      healedMs: of("healedMs"),
      contactMs: of("contactMs"),
      differenceBytes: of("differenceBytes"),
      sentBytes: of("sentBytes"),
      ratio: estimate(group.map((row) => row.sentBytes / Math.max(1, row.differenceBytes))),
      statesShown: total("statesShown"),
      neverExisted: total("neverExisted"),
      falseDownRuns: group.filter((row) => row.falseDowns > 0).length,
      lastFalseDownMs: Math.max(...group.map((row) => row.lastFalseDownMs)),
    };
  });
  return { lines };
}

function values({ lines }: Summary): Record<string, string> {
  const text = ({ median, low, high }: Estimate, scale: number, digits: number): string =>
    `${(median / scale).toFixed(digits)} (${(low / scale).toFixed(digits)}–${(high / scale).toFixed(digits)})`;
  const table = markdownTable([
    [
      "cluster",
      "cut, s",
      "writes/s",
      "runs",
      "first news, ms",
      "healed, ms",
      "lacked, kB",
      "sent, kB",
      "sent / lacked",
      "states that never existed",
    ],
    ...lines.map((line) => [
      `${line.kind}, ${line.nodes.toLocaleString("en")} nodes`,
      String(line.cutSec),
      String(line.perSec),
      String(line.healedMs.n),
      text(line.contactMs, 1, 0),
      text(line.healedMs, 1, 0),
      ...(line.kind === "members"
        ? ["", "", "", ""]
        : [
            text(line.differenceBytes, 1000, 0),
            text(line.sentBytes, 1000, 0),
            text(line.ratio, 1, 2),
            `${line.neverExisted.toLocaleString("en")} of ${line.statesShown.toLocaleString("en")}`,
          ]),
    ]),
  ]);
  return { table };
}

export default experiment<Cell, Row, Summary>({
  name: "05-partition-and-heal",
  title: "Partition and heal",
  question:
    "How soon after a partition heals do all nodes hold the same data again, and how many " +
    "bytes does that take?",
  measured: [],
  profiles: ["lan"],
  spotChecks: [
    { kind: "rows", nodes: 16, cutSec: 10 },
    { kind: "hot", cutSec: 60 },
    { kind: "members", cutSec: 9 },
  ],
  cells,
  weight: ({ kind, nodes, cutSec, perSec }) =>
    nodes * cutSec * (kind === "members" ? 1 : perSec) * 1e-4 + 0.1,
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
