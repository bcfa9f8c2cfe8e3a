/** How soon a crash is detected, how soon all members know, and what monitoring costs. */
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { claims } from "./claims.ts";
import { type Cell, measure, type Row, type Setup } from "./measure.ts";
import { plot } from "./plot.ts";
import { paperNodes } from "./published.ts";
import { summarise, type Summary } from "./summary.ts";
import { tables } from "./tables.ts";
import { withTradeOff } from "../framework/trade-off.ts";

/** Seeds by size: small clusters are cheap, and their times differ more from run to run. */
const fullSeeds: Readonly<Record<number, number>> = {
  16: 100,
  32: 100,
  64: 100,
  100: 100,
  128: 100,
  256: 60,
  512: 40,
  1000: 30,
  2000: 15,
  4000: 8,
  10_000: 4,
};
const quickSeeds: Readonly<Record<number, number>> = { 16: 12, 64: 8, 128: 8, 256: 3 };
const phiSeeds = 10;
const mostPhiNodes = 1000;
const troubleSeeds = 6;
const troubleNodes = 1000;

function cells(size: Size, seed: string): Cell[] {
  const seeds = size === "full" ? fullSeeds : quickSeeds;
  const sizes = Object.keys(seeds)
    .map(Number)
    .toSorted((a, b) => b - a);
  const crash = (setup: Setup, nodes: number) => ({ setup, trouble: "crash", nodes }) as const;
  const parameters = [
    ...sizes.map((nodes) => crash("patina", nodes)),
    crash("swim", paperNodes),
    crash("lifeguard", paperNodes),
  ];
  const troubles = (["deaf", "loss"] as const).map(
    (trouble) => ({ setup: "patina", trouble, nodes: troubleNodes }) as const,
  );
  return [
    ...withSeeds(parameters, seed, ({ nodes }) => seeds[nodes] as number),
    ...(size === "full" ? withSeeds(troubles, seed, () => troubleSeeds) : []),
    ...withSeeds(
      sizes.filter((nodes) => nodes <= mostPhiNodes).map((nodes) => crash("phi", nodes)),
      seed,
      () => (size === "full" ? phiSeeds : 1),
    ),
  ];
}

const membershipAlone = experiment<Cell, Row, Summary>({
  name: "01-failure-detection",
  title: "Failure detection",
  question:
    "How soon is a crash detected, how soon do all members know, and what does monitoring cost?",
  measured: [],
  profiles: ["lan"],
  spotChecks: [{ setup: "patina", nodes: 128 }, { setup: "swim" }, { setup: "phi", nodes: 16 }],
  cells,
  // A simulated second costs the same whatever happens in it; a crash run takes about thirty of
  // them.
  weight: ({ nodes, trouble }) => nodes * (trouble === "crash" ? 1 : 5),
  runCell: measure,
  summarise,
  claims,
  plot,
  values: tables,
});

export default withTradeOff("loss", membershipAlone);
