/** The same scenario in the simulator and with real processes: the distributions laid over each other. */
import { NodeStartError } from "../../runtime/lab/cluster/node-process.ts";
import { experiment, type Size } from "../framework/experiment.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate, rounded } from "../../runtime/lab/plot/statistics.ts";
import { claims } from "./claims.ts";
import { plot } from "./plot.ts";
import { realCore, realCrashes, realCuts, realLink, realSpread } from "./real.ts";
import { scarcityTable } from "./scarcity.ts";
import { cutSecs, type Measured } from "./setup.ts";
import {
  simulatedCore,
  simulatedCrashes,
  simulatedCuts,
  simulatedLink,
  simulatedSpread,
} from "./simulated.ts";

/** `quic`: the simulator with `network.connections` set so. */
export type World = "simulated" | "quic" | "real";
/**
 * `crash`: a node is killed, until all others declare it down. `spread`: a commit, until all have
 * it. `cut`: from the end of a cut until a row that was written during it is on the other side.
 * `link` and `core`: a write, until all have it, over a slow link and on one shared core.
 */
export type What = "crash" | "spread" | "cut" | "link" | "core";

export type Cell = Readonly<{
  world: World;
  what: What;
  nodes: number;
  /** 0 where nothing is cut. */
  cutSec: number;
  /** Writes a second; 0 except on the shared core. */
  perSec: number;
  samples: number;
  seed: string;
}>;

export type Row = Readonly<{
  /** Milliseconds, ascending, separated by spaces. */
  values: string;
  /** See `Measured`. */
  used: number | null;
  /** Why there are none: processes that cannot run on this machine. */
  skipped: string | null;
}>;

export interface Line extends Omit<Cell, "seed" | "samples"> {
  readonly values: readonly number[];
  /** Null without values. */
  readonly ms: Estimate | null;
  readonly used: number | null;
  readonly skipped: string | null;
}

export interface Summary {
  readonly lines: readonly Line[];
}

/** Single versions, batches, and a core that is full. */
const coreRates = [20, 100, 400];

function cells(size: Size, seed: string): Cell[] {
  const full = size === "full";
  const usual = full ? 5 : 3;
  const cell = (world: World, what: What, samples: number, cutSec = 0): Cell => {
    const nodes = { crash: usual, spread: usual, cut: 4, link: 2, core: 3 }[what];
    return { world, what, nodes, cutSec, perSec: 0, samples, seed };
  };
  const cuts = (world: World, samples: number): Cell[] =>
    cutSecs.map((cutSec) => cell(world, "cut", samples, cutSec));
  const scarce = (world: World): Cell[] => [
    cell(world, "link", full ? 6 : 1),
    ...coreRates.map((perSec) => ({ ...cell(world, "core", full ? 40 : 5), perSec })),
  ];
  const simulated = [
    cell("simulated", "crash", full ? 60 : 6),
    cell("simulated", "spread", full ? 200 : 20),
    ...cuts("simulated", full ? 100 : 2),
    ...cuts("quic", full ? 100 : 2),
    ...scarce("simulated"),
  ];
  // Real crashes and cuts take seconds each: not for a quick run.
  const slow = full ? [cell("real", "crash", 12), ...cuts("real", 8), ...scarce("real")] : [];
  return [...simulated, ...slow, cell("real", "spread", full ? 200 : 20)];
}

async function measure(cell: Cell): Promise<Measured> {
  const { world, what, nodes, cutSec, perSec, samples, seed } = cell;
  const isReal = world === "real";
  if (what === "link") return await (isReal ? realLink : simulatedLink)(samples, seed);
  if (what === "core")
    return await (isReal ? realCore : simulatedCore)(nodes, samples, perSec, seed);
  if (what === "cut") {
    const connections = world === "quic" ? "quic" : "simple";
    const cuts = isReal ? realCuts : simulatedCuts;
    return { ms: await cuts(nodes, samples, cutSec * 1000, connections, seed) };
  }
  const [real, simulated] =
    what === "crash" ? [realCrashes, simulatedCrashes] : [realSpread, simulatedSpread];
  return { ms: await (isReal ? real : simulated)(nodes, samples, seed) };
}

async function runCell(cell: Cell): Promise<Row> {
  let measured: Measured;
  try {
    measured = await measure(cell);
  } catch (error) {
    // Without a QUIC library for this platform, ports or `taskset`, the real runs are skipped and the
    // page says why.
    if (!(error instanceof NodeStartError)) throw error;
    return { values: "", used: null, skipped: error.message };
  }
  const sorted = measured.ms.map((ms) => rounded(ms, 3)).toSorted((a, b) => a - b);
  const used = measured.used === undefined ? null : rounded(measured.used, 3);
  return { values: sorted.join(" "), used, skipped: null };
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const lines = rows.map(({ world, what, nodes, cutSec, perSec, values, used, skipped }): Line => {
    const list = values === "" ? [] : values.split(" ").map(Number);
    return {
      world,
      what,
      nodes,
      cutSec,
      perSec,
      used,
      values: list,
      ms: list.length === 0 ? null : estimate(list),
      skipped,
    };
  });
  return { lines };
}

function values({ lines }: Summary): Record<string, string> {
  const cell = (ms: Estimate | null, of: (ms: Estimate) => number): string =>
    ms === null ? "–" : of(ms).toFixed(1);
  const table = markdownTable([
    ["scenario, world", "nodes", "observations", "median, ms", "95 % interval", "least", "most"],
    ...lines
      .filter(({ what }) => what === "crash" || what === "spread")
      .map(({ world, what, nodes, values: list, ms }) => [
        `${what}, ${world}`,
        String(nodes),
        String(list.length),
        cell(ms, ({ median }) => median),
        ms === null ? "–" : `${ms.low.toFixed(1)}–${ms.high.toFixed(1)}`,
        cell(ms, ({ least }) => least),
        cell(ms, ({ most }) => most),
      ]),
  ]);
  const healed = (world: World, cutSec: number): string => {
    const ms = lines.find(
      (line) => line.what === "cut" && line.world === world && line.cutSec === cutSec,
    )?.ms;
    return ms == null
      ? "–"
      : `${ms.median.toFixed(0)} (${ms.low.toFixed(0)}–${ms.high.toFixed(0)})`;
  };
  const cuts = markdownTable([
    ["cut", "simulated, ms", "simulated with `quic`, ms", "real, ms"],
    ...cutSecs.map((cutSec) => [
      cutSec === 0 ? "none" : `${cutSec} s`,
      ...(["simulated", "quic", "real"] as const).map((world) => healed(world, cutSec)),
    ]),
  ]);
  return { table, cuts, scarcity: scarcityTable({ lines }) };
}

export default experiment<Cell, Row, Summary>({
  name: "09-sim-and-reality",
  title: "Simulation and reality",
  question:
    "Does the same scenario take the same time in the simulator and with real processes on loopback?",
  measured: ["values", "used", "skipped"],
  profiles: ["lan"],
  spotChecks: [{ world: "simulated", what: "core", perSec: 400 }],
  mostlyWaits: ({ world, what }) => world === "real" && (what === "cut" || what === "link"),
  cells,
  weight: ({ world }) => (world === "real" ? 50 : 1),
  runCell,
  summarise,
  claims,
  plot,
  values,
});
