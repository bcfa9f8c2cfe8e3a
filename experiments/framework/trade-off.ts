/** The time to detect a crash against false failure reports, for each detector at several timeouts. Part of experiments 01 and 02. */
import type { Panel } from "../../runtime/lab/plot/figure.ts";
import { quantile } from "../../runtime/lab/plot/statistics.ts";
import { lanLatencyMs } from "../../sim/labs/swim/lab.ts";
import { range } from "../../sim/built-in/parts.ts";
import phiAccrual from "../examples/phi-accrual.ts";
import { lifeguardParts, plainSwim } from "./detectors.ts";
import { above, atMost, exactly, target } from "./bounds.ts";
import { allOf, type Claim, claim } from "./claim.ts";
import { seconds, whole } from "./units.ts";
import { type Experiment, type Flat, type Size, withSeeds } from "./experiment.ts";
import { Fleet } from "./fleet.ts";
import { Outages } from "./outages.ts";
import { markdownTable } from "./page.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";

/**
 * `loss`: a fifth of all packets is lost, and hosts pause for a second in turn.
 * `slow`: the network of four members is blocked for 8 s, again and again.
 */
type Strain = "loss" | "slow";

/** `timeout` is the suspicion factor α, and for Patina `silentAfterMs`. */
type Cell = Readonly<{ detector: Detector; timeout: number; strain: Strain; seed: string }>;
type Row = Readonly<{ detectedMs: number; falseVerdicts: number }>;

export interface TradeOff {
  readonly tradeOff: readonly (Pick<Cell, "detector" | "timeout"> & Row)[];
}

const detectors = {
  SWIM: { timeouts: [1, 2, 5], colour: colours.second, shape: "square" },
  Lifeguard: { timeouts: [1, 2, 5], colour: colours.third, shape: "diamond" },
  "φ accrual": { timeouts: [1, 2, 5], colour: colours.reference, shape: "cross" },
  Patina: { timeouts: [1000, 3000, 0], colour: colours.patina, shape: "star" },
} as const;
type Detector = keyof typeof detectors;

const nodes = 32;
const seeds = 5;
const slowNodes = range(0, 4);
const blockedMs = 8192;
const openMs = 64;
const strainMs = 60_000;

/** Adds the cells of the trade-off to an experiment. */
export function withTradeOff(strain: Strain, base: Experiment): Experiment {
  const isOwn = (cell: Flat): cell is Cell & Row => "detector" in cell;
  return {
    ...base,
    spotChecks: [...base.spotChecks, { detector: "Patina" }],
    cells: (size, seed) => [...base.cells(size, seed), ...cellsOf(strain, size, seed)],
    weight: (cell) => (isOwn(cell) ? 1 : (base.weight?.(cell) ?? 1)),
    runCell: (cell) => (isOwn(cell) ? measure(cell) : base.runCell(cell)),
    summarise: (rows) => ({
      ...base.summarise(rows.filter((row) => !isOwn(row))),
      ...summarise(rows.filter(isOwn)),
    }),
    claims: (summary, size) => [...base.claims(summary, size), ...claims(summary as TradeOff)],
    values: (summary) => ({ ...base.values(summary), tradeOff: table(summary as TradeOff) }),
  };
}

function cellsOf(strain: Strain, size: Size, seed: string): Cell[] {
  const settings = (Object.keys(detectors) as Detector[]).flatMap((detector) => {
    const timeouts = detectors[detector].timeouts.slice(0, size === "full" ? undefined : 1);
    return timeouts.map((timeout) => ({ detector, timeout, strain }));
  });
  return withSeeds(settings, seed, () => (size === "full" ? seeds : 1));
}

function measure(cell: Cell): Row {
  const calm = fleetOf(cell, 0, []);
  const crash = new Outages(calm);
  // Long enough for φ to learn the intervals, and for Patina's probes to relax.
  crash.observe(15_000);
  const detectedMs = crash.crash([nodes - 1], 30_000).allMs;
  const isSlow = cell.strain === "slow";
  const strained = isSlow ? fleetOf(cell, 0, blockings()) : fleetOf(cell, 0.2, pauses());
  const { wronglyMissing } = new Outages(strained, isSlow ? slowNodes : []).observe(strainMs);
  return { detectedMs, falseVerdicts: wronglyMissing };
}

function pauses(): object[] {
  return range(10, strainMs / 1000 - 10).flatMap((second) => [
    { kind: "pause", atMs: 1000 * second, node: second % nodes },
    { kind: "resume", atMs: 1000 * (second + 1), node: second % nodes },
  ]);
}

function blockings(): object[] {
  const faults: object[] = [];
  for (let atMs = 10_000; atMs + blockedMs < strainMs; atMs += blockedMs + openMs) {
    for (const node of slowNodes)
      faults.push({ kind: "block", atMs, node }, { kind: "unblock", atMs: atMs + blockedMs, node });
  }
  return faults;
}

function fleetOf({ detector, timeout, seed }: Cell, loss: number, faults: object[]): Fleet {
  const swim =
    detector === "Patina"
      ? { silentAfterMs: timeout }
      : { ...plainSwim, ...(detector === "Lifeguard" && lifeguardParts), suspicionFactor: timeout };
  const network = { latencyMs: lanLatencyMs, loss };
  const scenario = {
    nodes,
    durationMs: 3_600_000,
    start: "warm",
    network,
    faults,
    settings: { swim },
  };
  return new Fleet(scenario, seed, detector === "φ accrual" ? phiAccrual : undefined);
}

function summarise(rows: readonly (Cell & Row)[]): TradeOff {
  const groups = Map.groupBy(rows, ({ detector, timeout }) => `${detector} ${timeout}`);
  const tradeOff = Array.from(groups.values(), (group) => {
    const { detector, timeout } = group[0] as Cell;
    const detectedMs = quantile(Float64Array.from(group, (row) => row.detectedMs).sort(), 0.5);
    const falseVerdicts = group.reduce((sum, row) => sum + row.falseVerdicts, 0);
    return { detector, timeout, detectedMs, falseVerdicts };
  });
  return { tradeOff };
}

/** Results of earlier releases have no such rows. */
function claims({ tradeOff }: TradeOff): Claim[] {
  const own = tradeOff.find(({ detector }) => detector === "Patina");
  if (own === undefined) return [];
  const others = tradeOff.filter(({ detector }) => detector !== "Patina");
  const soonestMs = Math.min(...others.map(({ detectedMs }) => detectedMs));
  return [
    allOf(
      claim(
        "With its watch, Patina has a crashed host out of all answers after {}",
        own.detectedMs / 1000,
        seconds,
        target(atMost(2)),
      ),
      claim(
        "Under strain it makes {} false failure reports",
        own.falseVerdicts,
        whole,
        target(exactly(0)),
      ),
      claim(
        "The quickest other detector takes {}",
        soonestMs / 1000,
        seconds,
        above(own.detectedMs / 1000, "Patina's {}"),
      ),
    ),
  ];
}

function table({ tradeOff }: TradeOff): string {
  const rows = tradeOff.map(({ detector, timeout, detectedMs, falseVerdicts }) => [
    `${detector}, ${detector === "Patina" ? "`silentAfterMs`" : "α"} = ${timeout}`,
    (detectedMs / 1000).toFixed(1),
    falseVerdicts.toLocaleString("en"),
  ]);
  return markdownTable([
    ["detector", "until all know of a crash, s", "false failure reports"],
    ...rows,
  ]);
}

/** Where 0 is drawn on a logarithmic scale. */
const foot = 0.5;

export function tradeOffPanels(title: string, { tradeOff = [] }: Partial<TradeOff>): Panel[] {
  if (tradeOff.length === 0) return [];
  const series = Object.entries(detectors).map(([detector, { colour, shape }]) => ({
    name: `${detector}, by timeout`,
    kind: "line" as const,
    colour,
    shape,
    points: tradeOff
      .filter((line) => line.detector === detector)
      .map((line) => ({ x: line.detectedMs / 1000, y: Math.max(foot, line.falseVerdicts) })),
  }));
  const format = (value: number): string => (value < 1 ? "0" : value.toLocaleString("en"));
  const x = { label: "seconds until all know of a crash", scale: "linear" } as const;
  const y = {
    label: "false failure reports",
    scale: "log",
    ticks: [foot, 10, 100, 1000, 1e4],
    format,
  } as const;
  return [{ title, x, y, series }];
}
