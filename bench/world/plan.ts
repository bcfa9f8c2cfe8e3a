/** The layout and the phases that real and simulated nodes both go through. */
import { createRng } from "../../sim/kernel/rng.ts";
import { regionIndex, regionKilometres } from "../../sim/network/regions.ts";

export interface Plan {
  /** The region of each node. */
  readonly regions: readonly string[];
  /** Of each directed link. */
  readonly bytesPerSec: number;
  readonly perSecond: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
}

export interface Phase {
  readonly rowBytes?: number;
  /** The share of packets between regions that are lost. */
  readonly loss?: number;
  /** The phase begins with one transaction of this many rows of `largeRowBytes`, at the last node. */
  readonly largeRows?: number;
  /** The last node's region is cut off during the phase, and times count from the end of the cut. */
  readonly isCut?: boolean;
  /** The nodes that are killed as the phase begins. */
  readonly killed?: readonly number[];
}

export const largeRowBytes = 2000;

/** In the order in which they run: killed nodes do not come back. */
export const phases: Readonly<Record<string, Phase>> = {
  calm: {},
  "3kB": { rowBytes: 3000 },
  "16kB": { rowBytes: 16_000 },
  "4MB": { largeRows: 2000 },
  loss: { loss: 0.02 },
  heal: { isCut: true },
  crash: { killed: [1, 2] },
};

export interface Measured {
  /** For each small write, the time until all living nodes had it; Infinity if that took over `patienceMs`. */
  readonly ms: readonly number[];
  readonly largeMs: number | undefined;
  /** Of all nodes together. */
  readonly bytes: number;
  readonly cpuMs?: number;
}

export const patienceMs = 60_000;

/** One way, in fibre that is half as long again as the great circle. Light travels 200 km in a millisecond there. */
export function delayMs({ regions }: Plan, from: number, to: number): number {
  const indexOf = (node: number): number => regionIndex(regions[node] as string);
  return (1.5 * regionKilometres(indexOf(from), indexOf(to))) / 200;
}

export function living({ regions }: Plan, { killed = [] }: Phase): number[] {
  return [...regions.keys()].filter((node) => !killed.includes(node));
}

/** The last node's region, and all other nodes. */
export function sides({ regions }: Plan): number[][] {
  return [...Map.groupBy(regions.keys(), (node) => regions[node] === regions.at(-1)).values()];
}

/** A Poisson process at random nodes, the same for every system. */
export function writesOf(plan: Plan, phase: Phase): { atMs: number; node: number }[] {
  const rng = createRng("world");
  const nodes = living(plan, phase);
  return Array.from({ length: Math.ceil(plan.perSecond * plan.seconds) }, () => ({
    atMs: rng.below(Math.ceil(1000 * plan.seconds)),
    node: nodes[rng.below(nodes.length)] as number,
  })).sort((a, b) => a.atMs - b.atMs);
}
