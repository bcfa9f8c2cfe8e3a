/** How soon, and with how many bytes, two halves of a cluster become one again. */
import { type Claim, experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { rangeText } from "../../runtime/lab/plot/figure-text.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate, groupBy } from "../../runtime/lab/plot/statistics.ts";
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

/** Shorter cuts may end before anybody is declared down. */
const longCutSec = 10;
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

/** By members: how soon all lists are to agree after a cut of 120 s, in seconds. */
const predictions: Readonly<Record<number, number>> = { 100: 10, 1000: 30 };

function cells(size: Size, seed: string): Cell[] {
  if (size === "quick") return withSeeds(quickSettings, seed, () => 1);
  return withSeeds(fullSettings, seed, ({ kind, nodes, cutSec }) => {
    if (kind === "members") return nodes === 1000 ? 3 : 6;
    // Short cuts are cheap, and differ more from run to run.
    return cutSec < longCutSec ? 20 : 6;
  });
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const groups = groupBy(
    rows,
    ({ kind, nodes, cutSec, perSec }) => `${kind}/${nodes}/${cutSec}/${perSec}`,
  );
  const lines = Array.from(groups.values(), (group): Line => {
    const { kind, nodes, cutSec, perSec } = group[0] as Cell;
    const of = (key: keyof Row): Estimate => estimate(group.map((row) => row[key]));
    const total = (key: keyof Row): number => group.reduce((sum, row) => sum + row[key], 0);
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

function claims({ lines }: Summary, size: Size): Claim[] {
  const data = lines.filter(({ kind }) => kind !== "members");
  const rows = lines.filter(({ kind, cutSec }) => kind === "rows" && cutSec >= longCutSec);
  const hot = lines.filter(({ kind }) => kind === "hot");
  const healed = (of: readonly Line[]): Claim => {
    const worst = Math.max(...of.map(({ healedMs }) => healedMs.most));
    const lengths = of.map(({ cutSec }) => cutSec);
    return {
      text: `After cuts of ${Math.min(...lengths)} to ${Math.max(...lengths)} s every cluster holds the same data again within ${(Math.ceil(worst / 100) / 10).toFixed(1)} s of simulated time, in every run.`,
      holds: worst < 3000,
    };
  };
  const [least, most] = [
    Math.min(...rows.map(({ ratio }) => ratio.least)),
    Math.max(...rows.map(({ ratio }) => ratio.most)),
  ];
  const ofMembers = lines.filter(({ kind }) => kind === "members");
  const sum = (of: (line: Line) => number): number =>
    ofMembers.reduce((total, line) => total + of(line), 0);
  const early = sum(({ falseDownRuns }) => falseDownRuns);
  const latest = Math.max(...ofMembers.map(({ lastFalseDownMs }) => lastFalseDownMs));
  const cuts = ofMembers.map(({ cutSec }) => cutSec);
  const always: Claim[] = [
    healed(data.filter(({ cutSec }) => cutSec < longCutSec)),
    healed(data.filter(({ cutSec }) => cutSec >= longCutSec)),
    {
      text:
        `When every write creates a new row and the cut lasts ${longCutSec} s or more, the ` +
        `nodes send ${rangeText(least, most, 2)} times the bytes that they lack.`,
      holds: most < 2,
    },
    {
      text:
        "When the same hundred rows are written repeatedly, overwritten versions are not " +
        "sent: the nodes send at most " +
        `${Math.max(...hot.map(({ ratio }) => ratio.most)).toFixed(2)} times the bytes of all ` +
        "missed versions.",
      holds: hot.every(({ ratio }) => ratio.most < 1),
    },
    orderClaim(data),
    {
      text:
        early === 0
          ? "No running member is declared down while member lists converge after cuts of " +
            `${Math.min(...cuts)} to ${Math.max(...cuts)} s.`
          : `While member lists converge after cuts of ${Math.min(...cuts)} to ` +
            `${Math.max(...cuts)} s, running members are declared down in ${early} of ` +
            `${sum(({ healedMs }) => healedMs.n)} runs, and only in the first ` +
            `${Math.ceil(latest)} ms (the prediction is 50 ms, before an answer could arrive).`,
      holds: latest < 50,
    },
  ];
  if (size === "quick") return always;
  return [
    ...always,
    ...ofMembers
      .filter(({ cutSec }) => cutSec === members.cutSec)
      .map(({ nodes, healedMs }): Claim => {
        const predicted = predictions[nodes] as number;
        return {
          text:
            `With ${nodes.toLocaleString("en")} members split into halves for 120 s, all ` +
            `member lists agree ${(healedMs.median / 1000).toFixed(1)} s after the heal (the ` +
            `prediction is ${predicted} s).`,
          holds: healedMs.median / 1000 <= predicted,
        };
      }),
  ];
}

function orderClaim(lines: readonly Line[]): Claim {
  const shown = lines.reduce((sum, line) => sum + line.statesShown, 0);
  const neverExisted = lines.reduce((sum, line) => sum + line.neverExisted, 0);
  return {
    text:
      `While they catch up, the nodes show ${shown.toLocaleString("en")} states, of which ` +
      `${neverExisted.toLocaleString("en")} never existed (the prediction is 0).`,
    holds: shown > 0 && neverExisted === 0,
  };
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
  cells,
  weight: ({ kind, nodes, cutSec, perSec }) =>
    nodes * cutSec * (kind === "members" ? 1 : perSec) * 1e-4 + 0.1,
  runCell: measure,
  summarise,
  claims,
  plot,
  values,
});
