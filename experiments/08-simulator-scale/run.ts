/** How large and how fast simulated clusters can be. */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { simEngineOptions, simYoungMiB } from "../../runtime/lab/run/sim-engine.ts";
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { markdownTable } from "../framework/page.ts";
import { readable } from "../../runtime/lab/plot/axes.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { claims } from "./claims.ts";
import { plot } from "./plot.ts";

export type Kind = "membership" | "control" | "split-heal" | "random-nemesis";

export type Cell = Readonly<{
  kind: Kind;
  nodes: number;
  virtualSec: number;
  /** With all the checks of a run, or none. */
  checked: boolean;
  /** Runs that are measured, after at least twice as many that are not: 1 is a single, cold one. */
  runs: number;
  seed: string;
}>;

/** Sums over the runs that were measured. */
export type Row = Readonly<{
  messages: number;
  virtualMs: number;
  cpuSeconds: number;
  peakMb: number;
  /** Size of the engine's young generation. */
  youngMiB: number;
}>;

export interface Line extends Omit<Cell, "seed"> {
  /** Of one run. */
  readonly messages: Estimate;
  /** Messages a second of processor time. */
  readonly rate: Estimate;
  /** Virtual time divided by CPU time. */
  readonly speed: Estimate;
  readonly peakMb: Estimate;
  readonly youngMiB: number;
}

export interface Summary {
  readonly lines: readonly Line[];
}

/** For 14,000 nodes. */
const maxOldSpaceMb = 12_000;

function cells(size: Size, seed: string): Cell[] {
  const membership = (nodes: number, virtualSec: number) => ({
    kind: "membership" as Kind,
    nodes,
    virtualSec,
    checked: false,
    runs: 1,
  });
  const data = (kind: Kind, nodes: number, virtualSec: number, runs: number) =>
    [false, true].map((checked) => ({ kind, nodes, virtualSec, checked, runs }));
  const full = [
    membership(14_000, 6),
    membership(10_000, 60),
    membership(4000, 20),
    membership(1000, 60),
    membership(100, 60),
    ...(["control", "split-heal", "random-nemesis"] as const).flatMap((kind) =>
      [data(kind, 5, 20, 80), data(kind, 50, 20, 4)].flat(),
    ),
  ];
  const quick = [membership(200, 10), ...data("split-heal", 5, 12, 2)];
  if (size === "quick") return withSeeds(quick, seed, () => 1);
  return withSeeds(full, seed, () => 3);
}

function runCell(cell: Cell): Row {
  const script = fileURLToPath(new URL("./one-run.ts", import.meta.url));
  const engine = [...simEngineOptions(cell.nodes), `--max-old-space-size=${maxOldSpaceMb}`];
  const args = [...engine, script, JSON.stringify(cell)];
  const child = spawnSync(process.execPath, args, {
    stdio: ["ignore", "pipe", "inherit"],
    encoding: "utf8",
  });
  if (child.status !== 0) {
    const how = child.error?.message ?? child.signal ?? `exit code ${child.status}`;
    throw new Error(`the run of ${cell.nodes} nodes failed: ${how}`);
  }
  const measured = JSON.parse(child.stdout) as Omit<Row, "youngMiB">;
  return { ...measured, youngMiB: simYoungMiB(cell.nodes) };
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const groups = Map.groupBy(rows, ({ kind, nodes, checked }) => `${kind}/${nodes}/${checked}`);
  const lines = Array.from(groups.values(), (group): Line => {
    const { kind, nodes, virtualSec, checked, runs, youngMiB } = group[0] as Cell & Row;
    return {
      kind,
      nodes,
      virtualSec,
      checked,
      runs,
      messages: estimate(group.map((row) => row.messages / row.runs)),
      rate: estimate(group.map((row) => row.messages / row.cpuSeconds)),
      speed: estimate(group.map((row) => row.virtualMs / 1000 / row.cpuSeconds)),
      peakMb: estimate(group.map((row) => row.peakMb)),
      youngMiB,
    };
  });
  return { lines };
}

function values({ lines }: Summary): Record<string, string> {
  const text = ({ median, least, most }: Estimate, format: (n: number) => string): string =>
    least === most ? format(median) : `${format(median)} (${format(least)}–${format(most)})`;
  const table = markdownTable([
    [
      "scenario, nodes",
      "checks",
      "processes × runs",
      "virtual, s",
      "messages",
      "messages/s",
      "× real time",
      "peak MB",
      "young MiB",
    ],
    ...lines.map((line) => [
      `${line.kind}, ${line.nodes.toLocaleString("en")}`,
      line.checked ? "all" : "none",
      `${line.rate.n} × ${line.runs}`,
      String(line.virtualSec),
      readable(line.messages.median),
      text(line.rate, readable),
      text(line.speed, (n) => (n < 100 ? n.toPrecision(3) : readable(Math.round(n)))),
      text(line.peakMb, (n) => n.toFixed(0)),
      String(line.youngMiB),
    ]),
  ]);
  return { table };
}

export default experiment<Cell, Row, Summary>({
  name: "08-simulator-scale",
  title: "Scale of the simulator",
  question:
    "How many messages per second does the simulator handle, and how large can a cluster be?",
  measured: ["cpuSeconds", "peakMb", "youngMiB"],
  profiles: ["lan"],
  spotChecks: [],
  cells,
  weight: ({ kind, nodes, virtualSec }) =>
    kind === "membership" ? nodes * (virtualSec + 10) : 20_000,
  runCell,
  summarise,
  claims,
  plot,
  values,
});
