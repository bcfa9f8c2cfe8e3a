/** fast-check's arbitraries for clusters, networks and faults. They shrink towards few nodes and a calm network. */
import * as fc from "fast-check";
import {
  readArray,
  readInteger,
  readObject,
  readOneOf,
} from "../../../sim/scenario/json-reader.ts";
import type { Fault, OfFile, ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { isHostFaultKind, sicknesses } from "../../../sim/scenario/host-faults.ts";

/** The `network` of a scenario file. */
export type Network = NonNullable<ScenarioFile["network"]>;

const harmlessKinds = ["partition", "link", "pause", "crash", "clock"] as const;
const faultKinds = [
  ...harmlessKinds,
  "power-loss",
  "disk-loss",
  ...sicknesses,
  "idle-migration",
] as const;

/**
 * A kind of fault to draw. `crash` keeps the disk. `power-loss` and `disk-loss` may lose acknowledged writes, and must
 * be asked for. So must those from `full-disk` on, which need a test with `wholeNodes`.
 */
export type FaultName = (typeof faultKinds)[number];

/** Limits on what `faults` draws. */
export interface FaultConstraints {
  /** The kinds of faults to draw. Default: `partition`, `link`, `pause`, `crash` and `clock`. */
  readonly kinds?: readonly FaultName[];
  /** The maximum number of faults. Default: 3. */
  readonly maxFaults?: number;
  /** The duration of a run, in ms. Default: 3000. */
  readonly durationMs?: number;
}

/** Limits on what `clusters` draws. */
export interface ClusterConstraints extends FaultConstraints {
  /** The minimum number of nodes. Default: 2. */
  readonly minNodes?: number;
  /** The maximum number of nodes. Default: 3, or `minNodes` if that is more. */
  readonly maxNodes?: number;
  /** The network, or an arbitrary that draws one. Default: `networks()`. */
  readonly network?: fc.Arbitrary<Network> | Network;
}

/**
 * A fault that fits any number of nodes, so that fast-check shrinks the fault and the node count
 * independently.
 */
interface Plan {
  readonly kind: FaultName;
  /** When the fault starts, in steps (see `steps`). */
  readonly from: number;
  readonly length: number;
  readonly node: number;
  readonly variant: number;
}

/** Times lie on a coarse grid: things often happen at once, and shrinking has few values to try. */
export const steps = 30;
const faultKeys = ["kinds", "maxFaults", "durationMs"];
const jumpsMs = [5000, -5000, 3_600_000, -3_600_000];

/** Draws networks, from a LAN without loss to one with 200 ms one-way latency and 20% packet loss. */
export function networks(): fc.Arbitrary<Network> {
  return fc.record(
    {
      latencyMs: fc.constantFrom({ min: 1, max: 5 }, { min: 10, max: 40 }, { min: 50, max: 200 }),
      loss: fc.constantFrom(0, 0.01, 0.05, 0.2),
      duplicate: fc.constantFrom(0, 0.05),
    },
    { noNullPrototype: true },
  );
}

/** Draws the `faults` of a scenario with the given number of nodes. @throws ScenarioError */
export function faults(
  constraints: FaultConstraints & { readonly nodes: number },
): fc.Arbitrary<OfFile<Fault>[]> {
  readObject(constraints, "faults", ["nodes", ...faultKeys]);
  const nodes = readInteger(constraints.nodes, "faults.nodes", 1, 1000);
  const durationMs = durationOf(constraints);
  return plans(constraints, nodes).map((all) => faultsOf(all, nodes, durationMs));
}

/**
 * Draws scenarios without schema and workload: nodes that know each other, a network, faults and a seed.
 * @throws ScenarioError
 */
export function clusters(constraints: ClusterConstraints = {}): fc.Arbitrary<ScenarioFile> {
  readObject(constraints, "clusters", ["minNodes", "maxNodes", "network", ...faultKeys]);
  const { network = networks(), maxNodes } = constraints;
  const min = readInteger(constraints.minNodes ?? Math.min(2, maxNodes ?? 2), "minNodes", 1, 1000);
  const max = readInteger(maxNodes ?? Math.max(3, min), "maxNodes", min, 1000);
  const durationMs = durationOf(constraints);
  const parts = fc.tuple(
    plans(constraints, max),
    fc.integer({ min, max }),
    arbitraryOf(network),
    fc.nat(99),
  );
  return parts.map(([all, nodes, drawn, seed]) => ({
    nodes,
    durationMs,
    start: "warm",
    network: drawn,
    faults: faultsOf(all, nodes, durationMs),
    seed,
  }));
}

export function isArbitrary<T>(given: fc.Arbitrary<T> | T): given is fc.Arbitrary<T> {
  // Not `instanceof`: fast-check 4 may be loaded twice, by `import` and by `require`.
  return typeof (given as Partial<fc.Arbitrary<T>> | undefined)?.generate === "function";
}

export function arbitraryOf<T>(given: fc.Arbitrary<T> | T): fc.Arbitrary<T> {
  return isArbitrary(given) ? given : fc.constant(given);
}

function durationOf({ durationMs = 3000 }: FaultConstraints): number {
  return readInteger(durationMs, "durationMs", steps, 86_400_000);
}

function plans(constraints: FaultConstraints, nodes: number): fc.Arbitrary<Plan[]> {
  const kinds = readArray(constraints.kinds ?? harmlessKinds, "kinds").map((kind, i) =>
    readOneOf(kind, `kinds[${i}]`, faultKinds),
  );
  const maxLength = readInteger(constraints.maxFaults ?? 3, "maxFaults", 0, 1000);
  if (kinds.length === 0) return fc.constant([]);
  const plan = fc.record({
    kind: fc.constantFrom(...kinds),
    from: fc.nat(steps - 1),
    length: fc.integer({ min: 1, max: steps }),
    node: fc.nat(nodes - 1),
    variant: fc.nat(4 * nodes - 1),
  });
  return fc.array(plan, { maxLength, size: "max" });
}

function faultsOf(all: readonly Plan[], nodes: number, durationMs: number): OfFile<Fault>[] {
  const timeOf = (step: number): number => Math.round((Math.min(step, steps) * durationMs) / steps);
  /** Until when each node is paused or down. */
  const awayMs = new Map<number, number>();
  const sorted = all.toSorted((a, b) => a.from - b.from);
  return sorted.flatMap(({ kind, from, length, variant, ...plan }): OfFile<Fault>[] => {
    const [atMs, untilMs, node] = [timeOf(from), timeOf(from + length), plan.node % nodes];
    const round = Array.from({ length: nodes }, (_, i) => (node + i) % nodes);
    const [flavour, size] = [variant % 4, 1 + (Math.floor(variant / 4) % (nodes - 1))];
    if (isHostFaultKind(kind)) return [{ kind, atMs, untilMs, node }];
    if (kind === "clock") return [{ kind, atMs, untilMs, node, jumpMs: jumpsMs[flavour] }];
    if (kind === "partition") {
      const groups = [round.slice(0, size), round.slice(size)].map((g) => g.sort((a, b) => a - b));
      return nodes < 2 ? [] : [{ kind, atMs, untilMs, groups, oneway: flavour === 3 }];
    }
    if (kind === "link") {
      const slow = { latencyMs: { min: 300, max: 800 } };
      const trouble = [{ cut: true }, { loss: 0.5 }, slow, { cut: true }][flavour];
      return nodes < 2 ? [] : [{ kind, atMs, untilMs, from: node, to: round[size], ...trouble }];
    }
    if (atMs <= (awayMs.get(node) ?? -1)) return [];
    awayMs.set(node, untilMs);
    const disk = kind === "crash" ? "kept" : kind === "power-loss" ? "torn" : "lost";
    return [
      kind === "pause" ? { kind, atMs, node } : { kind: "crash", atMs, node, disk },
      { kind: kind === "pause" ? "resume" : "restart", atMs: untilMs, node },
    ];
  });
}
