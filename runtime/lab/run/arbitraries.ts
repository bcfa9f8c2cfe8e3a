/**
 * fast-check's arbitraries (random generators) for clusters, networks and faults. They shrink towards few nodes and a calm
 * network.
 */
import * as fc from "fast-check";
import {
  type Aim,
  callFaultsOf,
  callSkips,
  callStarts,
  callTimes,
  durationOf,
  harmlessKinds,
  leastLengthsMs,
  maxPlans,
  type Plans,
  programAims,
  steps,
  timedFaultsOf,
  timedKinds,
  usualDurationMs,
  usualLatenciesMs,
} from "../../../sim/built-in/fault-plans.ts";
import {
  readArray,
  readInteger,
  readObject,
  readOneOf,
} from "../../../sim/scenario/json-reader.ts";
import type { Fault, OfFile, ScenarioFile } from "../../../sim/scenario/scenario.ts";

/** The `network` of a scenario file. */
export type Network = NonNullable<ScenarioFile["network"]>;

/**
 * A kind of fault to draw. `call` strikes calls in flight, and `crash` keeps the disk. `power-loss` and `disk-loss` may lose
 * acknowledged writes, and must be asked for. So must the kinds from `full-disk` on, which need whole nodes (`wholeNodes`).
 */
export type FaultName = (typeof faultKinds)[number];

const faultKinds = ["call", ...timedKinds] as const;
export const usualKinds: readonly FaultName[] = ["call", ...harmlessKinds];
const faultKeys = ["kinds", "maxFaults", "durationMs"];

/** Limits on what `faults` draws. */
export interface FaultConstraints {
  /** The kinds of faults to draw. Default: `call`, `partition`, `link`, `pause`, `crash` and `clock`. */
  readonly kinds?: readonly FaultName[];
  /** The maximum number of faults. Default: six of the kind `call`, and three others. */
  readonly maxFaults?: number;
  /** The duration of a run, in ms. Default: 3000, to which `clusters` adds the time of a fault that outlasts a wait or a lease. */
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

/** Draws networks, from a LAN without loss to one with 200 ms one-way latency and 20% packet loss. */
export function networks(): fc.Arbitrary<Network> {
  return fc.record(
    {
      latencyMs: fc.constantFrom(...usualLatenciesMs),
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
  const durationMs = givenDurationOf(constraints) ?? usualDurationMs;
  return plans(constraints, nodes, programAims).map((all) =>
    faultsOf(all, nodes, durationMs, durationMs),
  );
}

/**
 * Draws scenarios without schema and workload: nodes that know each other, a network, faults and a seed.
 * @throws ScenarioError
 */
export function clusters(constraints: ClusterConstraints = {}): fc.Arbitrary<ScenarioFile> {
  return clustersWith(programAims, usualDurationMs, constraints);
}

/**
 * @param aims the kinds of calls and strikes that `call` faults are drawn from @param leastMs the duration of a run without long
 *   faults
 */
export function clustersWith(
  aims: readonly Aim[],
  leastMs: number,
  constraints: ClusterConstraints = {},
): fc.Arbitrary<ScenarioFile> {
  readObject(constraints, "clusters", ["minNodes", "maxNodes", "network", ...faultKeys]);
  const { network = networks(), maxNodes } = constraints;
  const min = readInteger(constraints.minNodes ?? Math.min(2, maxNodes ?? 2), "minNodes", 1, 1000);
  const max = readInteger(maxNodes ?? Math.max(3, min), "maxNodes", min, 1000);
  const givenMs = givenDurationOf(constraints);
  const parts = fc.tuple(
    plans(constraints, max, aims),
    fc.integer({ min, max }),
    arbitraryOf(network),
    fc.nat(99),
  );
  return parts.map(([all, nodes, drawn, seed]) => {
    const durationMs = givenMs ?? durationOf(all, leastMs);
    return {
      nodes,
      durationMs,
      start: "warm",
      network: drawn,
      faults: faultsOf(all, nodes, durationMs, givenMs ?? usualDurationMs),
      seed,
    };
  });
}

export function isArbitrary<T>(given: fc.Arbitrary<T> | T): given is fc.Arbitrary<T> {
  // Not `instanceof`: fast-check 4 may be loaded twice, by `import` and by `require`.
  return typeof (given as Partial<fc.Arbitrary<T>> | undefined)?.generate === "function";
}

export function arbitraryOf<T>(given: fc.Arbitrary<T> | T): fc.Arbitrary<T> {
  return isArbitrary(given) ? given : fc.constant(given);
}

function givenDurationOf({ durationMs }: FaultConstraints): number | undefined {
  return durationMs === undefined
    ? undefined
    : readInteger(durationMs, "durationMs", steps, 86_400_000);
}

function plans(
  constraints: FaultConstraints,
  nodes: number,
  aims: readonly Aim[],
): fc.Arbitrary<Plans> {
  const all = readArray(constraints.kinds ?? usualKinds, "kinds").map((kind, i) =>
    readOneOf(kind, `kinds[${i}]`, faultKinds),
  );
  const kinds = all.filter((kind) => kind !== "call");
  const { maxFaults } = constraints;
  if (maxFaults !== undefined) readInteger(maxFaults, "maxFaults", 0, 1000);
  const upTo = <T>(usual: number, plan: fc.Arbitrary<T>): fc.Arbitrary<T[]> =>
    fc.array(plan, { maxLength: maxFaults ?? usual, size: "max" });
  const timedPlan = () =>
    fc.record({
      kind: fc.constantFrom(...kinds),
      leastMs: fc.noBias(fc.constantFrom(...leastLengthsMs)),
      from: fc.nat(steps - 1),
      length: fc.integer({ min: 1, max: steps }),
      node: fc.nat(nodes - 1),
      variant: fc.nat(4 * nodes - 1),
    });
  const callPlan = fc.record({
    aim: fc.constantFrom(...aims),
    from: fc.constantFrom(...callStarts),
    times: fc.constantFrom(...callTimes),
    skip: fc.constantFrom(...callSkips),
  });
  const none = fc.constant([]);
  // fast-check's bias towards extreme values would undo the weights. Two lists are seldom both empty.
  const half = all.includes("call") ? fc.noBias(upTo(maxPlans.calls / 2, callPlan)) : none;
  return fc
    .tuple(kinds.length === 0 ? none : upTo(maxPlans.timed, timedPlan()), half, half)
    .map(([timed, first, second]) => ({
      timed,
      calls: [...first, ...second].slice(0, (maxFaults ?? Infinity) - timed.length),
    }));
}

/** @param spanMs the time within which the faults of calls begin to wait */
function faultsOf(
  { timed, calls }: Plans,
  nodes: number,
  durationMs: number,
  spanMs: number,
): OfFile<Fault>[] {
  return [...timedFaultsOf(timed, nodes, durationMs), ...callFaultsOf(calls, spanMs)];
}
