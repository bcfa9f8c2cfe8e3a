/** Sums over the grid, and what each set-up leaves of SWIM's. */
import type { Io } from "../../sim/labs/swim/lifeguard.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { type Cell, configs, isLong } from "./grid.ts";

export type Row = Readonly<{ byHealthy: number; byAny: number }>;

/** One set-up's results at the points where members stall for longer than a suspicion lasts. */
export interface Line {
  readonly io: Io;
  readonly parts: string;
  readonly points: number;
  /**
   * Healthy members declared down by healthy ones, and by any member: sums over the grid, one per
   * seed.
   */
  readonly byHealthy: Estimate;
  readonly byAny: Estimate;
  readonly runs: number;
  /** Runs in which a healthy member reported any. */
  readonly runsByHealthy: number;
  /** The mean over seeds, by number of slow members and by the time between stalls. */
  readonly bySlow: readonly Share[];
  readonly byOpenMs: readonly Share[];
}

export type Share = readonly [value: number, byAny: number, byHealthy: number];

export interface Summary {
  readonly lines: readonly Line[];
  /** The same, summed over all shorter stalls; for SWIM, when activities stall. */
  readonly short: Row & { readonly points: number };
}

export function summarise(rows: readonly (Cell & Row)[]): Summary {
  const groups = Map.groupBy(rows.filter(isLong), ({ io, parts }) => `${io}/${parts}`);
  const short = rows.filter((row) => !isLong(row));
  return {
    lines: Array.from(groups.values(), summariseLine).toSorted((a, b) => rank(a) - rank(b)),
    short: { points: short.length, byAny: sum(short, "byAny"), byHealthy: sum(short, "byHealthy") },
  };
}

/** Parts in the order in which they are listed. */
function rank({ parts }: Line): number {
  return Object.keys(configs).indexOf(parts);
}

function summariseLine(rows: readonly (Cell & Row)[]): Line {
  const { io, parts } = rows[0] as Cell;
  const bySeed = Array.from(Map.groupBy(rows, ({ seed }) => seed).values());
  const shares = (key: "members" | "openMs"): Share[] =>
    Array.from(
      Map.groupBy(rows, (row) => row[key]),
      ([value, some]) => [
        value,
        sum(some, "byAny") / bySeed.length,
        sum(some, "byHealthy") / bySeed.length,
      ],
    );
  return {
    io,
    parts,
    points: rows.length / bySeed.length,
    byHealthy: estimate(bySeed.map((some) => sum(some, "byHealthy"))),
    byAny: estimate(bySeed.map((some) => sum(some, "byAny"))),
    runs: rows.length,
    runsByHealthy: rows.filter(({ byHealthy }) => byHealthy > 0).length,
    bySlow: shares("members"),
    byOpenMs: shares("openMs"),
  };
}

function sum(rows: readonly Row[], key: keyof Row): number {
  return rows.reduce((total, row) => total + row[key], 0);
}

export type Told = "byAny" | "byHealthy";

export function lineOf({ lines }: Summary, io: Io, parts: string): Line {
  const line = lines.find((each) => each.io === io && each.parts === parts);
  if (line === undefined) throw new RangeError(`no line ${io} ${parts}`);
  return line;
}

/** What is left of SWIM's false positives, in the medians. */
export function left(summary: Summary, io: Io, parts: string, told: Told): number {
  return lineOf(summary, io, parts)[told].median / lineOf(summary, io, "SWIM")[told].median;
}

export function percent(share: number): string {
  const value = Number.isNaN(share) ? 0 : share * 100;
  return `${value === 0 ? "0" : value < 0.1 ? value.toPrecision(1) : value < 10 ? value.toFixed(1) : value.toFixed(0)} %`;
}

export function count(n: number): string {
  return n.toLocaleString("en", { maximumFractionDigits: 0 });
}
