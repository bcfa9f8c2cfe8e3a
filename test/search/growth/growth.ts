/** Runs each operation in a cluster and in a larger one, and finds the work that grows faster than its job. */
import { createRng, pick } from "../../../sim/kernel/rng.ts";
import { openSimulation, sleep } from "../../support/whole-cluster.ts";
import { type Dimension, foundFleet, schemaOf, type Shape, type Sizes } from "./fleet.ts";
import { type Meter, type Unit, units, type Work } from "./meter.ts";
import { conditions, frequent, type Operation, rare } from "./operations.ts";

/** Thirty members would take longer than all the other sizes together. */
const factors: Sizes = { rows: 10, tables: 10, instances: 10, liveQueries: 10, members: 4 };
/** Leaves room for logarithms, and for the peers of a member, whose number grows faster than that of the members. */
const tolerance = 2.5;
/** Less than a millisecond of work, or a few packets, in a cluster of three. Each member's periodic tasks may add their share. */
const negligible: Readonly<Record<Unit, number>> = { steps: 3000, blocks: 30_000, bytes: 5000 };
/** The least of these counts, since a periodic task may fall into any one. */
const repeats = 3;
/** Peers and live queries follow a write within this time. */
const aftermathMs = 300;

/** By the names of the operation and its condition. */
export type Measured = Map<string, { readonly operation: Operation; readonly work: Work }>;

export function draw(seed: string): { readonly shape: Shape; readonly sizes: Sizes } {
  const rng = createRng(seed);
  const shape: Shape = {
    key: pick(rng, ["INTEGER", "TEXT"] as const),
    tableOptions: pick(rng, ["", "STRICT", "WITHOUT ROWID"] as const),
    isWholeRows: rng.below(4) === 0,
    isOneService: rng.below(2) === 0,
  };
  const from = (least: number): number => least + rng.below(least);
  const sizes = { rows: from(300), tables: from(5), instances: from(100), liveQueries: from(4) };
  return { shape, sizes: { ...sizes, members: 3 } };
}

export function enlarged(sizes: Sizes, dimension: Dimension): Sizes {
  return { ...sizes, [dimension]: sizes[dimension] * factors[dimension] };
}

export async function measure(meter: Meter, seed: string, shape: Shape, sizes: Sizes) {
  const schema = schemaOf(shape, sizes);
  const { cluster, run, close } = openSimulation({ seed, schema, catalog: true });
  meter.watch(cluster.simulation);
  const measured: Measured = new Map();
  const script = async (): Promise<void> => {
    const fleet = await foundFleet(cluster, shape, sizes);
    meter.take();
    let bytesOfCondition = 0;
    const count = async (operation: Operation, name = operation.name, n = 0): Promise<void> => {
      await operation.run(fleet, n);
      await sleep(aftermathMs);
      const work = meter.take();
      bytesOfCondition += work.bytes.amount;
      const bytes = operation.fetchesAgain ? { amount: bytesOfCondition, dearest: "" } : work.bytes;
      measured.set(name, { operation, work: lesser({ ...work, bytes }, measured.get(name)?.work) });
    };
    let round = 0;
    for (const { name, begin, end } of conditions) {
      bytesOfCondition = 0;
      if (begin !== undefined) await count(begin);
      for (let i = 0; i < repeats; i++) {
        round++;
        for (const one of frequent) await count(one, `${one.name}, ${name}`, round);
      }
      if (end !== undefined) await count(end);
    }
    for (const operation of rare) await count(operation);
  };
  await run(script).finally(close);
  return measured;
}

function lesser(work: Work, other: Work = work): Work {
  const of = (unit: Unit) => (work[unit].amount <= other[unit].amount ? work : other)[unit];
  return { steps: of("steps"), blocks: of("blocks"), bytes: of("bytes") };
}

/** A line for each count that has grown too much. */
export function findings(small: Measured, large: Measured, dimension: Dimension): string[] {
  return [...large].flatMap(([name, { operation, work }]) => {
    const mayGrow = dimension === "members" || operation.growsWith?.includes(dimension) === true;
    const mostRatio = tolerance * (mayGrow ? factors[dimension] : 1);
    const shares = dimension === "members" ? factors.members : 1;
    return units.flatMap((unit) => {
      const before = small.get(name)?.work[unit].amount ?? 0;
      const { amount, dearest } = work[unit];
      if (amount <= mostRatio * before + shares * negligible[unit]) return [];
      const where = dearest === "" ? "" : `, most by ${dearest}`;
      return `${name}: ${factors[dimension]} times the ${dimension} take ${amount} ${unit} instead of ${before}${where}`;
    });
  });
}
