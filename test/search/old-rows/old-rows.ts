/** Runs of the purging scenarios that begin from disks with rows that an earlier release inserted without a name. */
import { assert } from "../../../core/base/assert.ts";
import type { Rng } from "../../../core/base/rng.ts";
import { isOfRegion, markOf } from "../../../core/node/region.ts";
import type { Chunk, Op, Store } from "../../../core/node/store.ts";
import { sqliteStores } from "../../../runtime/lab/disk/sqlite-disk.ts";
import { type BuiltIn, buildScenario, findBuiltIn } from "../../../sim/built-in/built-in.ts";
import { range } from "../../../sim/built-in/parts.ts";
import { FinalRows } from "../../../sim/check/final-rows.ts";
import type { SimNode } from "../../../sim/host/node.ts";
import { createRng, pick } from "../../../sim/kernel/rng.ts";
import { createRun, type Run } from "../../../sim/run/run.ts";
import { randomOps } from "../../../sim/run/workload.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { memoryStores } from "../../../sim/store/memory-disk.ts";
import { upgrade, withUnnamedInserts } from "../../support/unnamed-inserts.ts";

export interface Plan {
  readonly seed: string;
  readonly scenario: Scenario;
  /** Which nodes have the first node's old rows. The others begin empty. */
  readonly holders: "all" | "all but the last" | "first" | "none";
  readonly store: "memory" | "sqlite";
}

export interface Verdict {
  /** The first violation, as `check: detail`; null if the run passes. */
  readonly failure: string | null;
  readonly rows: FinalRows["counts"];
  readonly rebuilds: number;
}

interface OldVersion {
  readonly ops: readonly Op[];
  readonly chunks: readonly Chunk[];
}

const scenarios = [
  "reused-keys",
  "reused-keys",
  "reused-keys",
  "left-behind",
  "emptied-nodes",
  "everything",
  "region-forgets",
];

/** One run in twenty is on SQLite files, which are much slower. */
export function planOf(seed: string): Plan {
  const rng = createRng(`plan/${seed}`);
  const builtIn = findBuiltIn(pick(rng, scenarios)) as BuiltIn;
  const nodes = Math.max(builtIn.minNodes, 3 + rng.below(4));
  const scenario = buildScenario(builtIn, nodes);
  const holders = pick(rng, ["all", "all", "first", "first", "none"] as const);
  const store = rng.below(20) === 0 ? "sqlite" : "memory";
  if (holders === "none" || rng.below(2) === 0) return { seed, scenario, holders, store };
  // The first node meets the others only after they have purged.
  if (holders === "first")
    return { seed, scenario: withNodeAlone(scenario, 0, 14_000), holders, store };
  // Nodes that have purged apart may then bring the rows to the last one at the same moment.
  const apart = withNodeAlone(scenario, nodes - 1, scenario.durationMs);
  return { seed, scenario: apart, holders: "all but the last", store };
}

function withNodeAlone(scenario: Scenario, n: number, untilMs: number): Scenario {
  const groups = [[n], range(0, scenario.nodes.length).filter((one) => one !== n)];
  const alone = { kind: "partition", atMs: 0, untilMs, groups, oneway: false } as const;
  return { ...scenario, faults: [alone, ...scenario.faults] };
}

export function verdictOf(plan: Plan, trace?: (line: string) => void): Verdict {
  const { seed, scenario } = plan;
  const files = plan.store === "sqlite" ? sqliteStores() : null;
  try {
    const storeFactory = files ?? memoryStores();
    const run = createRun(scenario, { seed, storeFactory, ...(trace && { trace }) });
    const { world } = run;
    if (plan.holders !== "none") addOldRows(run, plan);
    let rebuilds = 0;
    world.checks = [...world.checks, { adopting: () => void rebuilds++ }];
    run.step(Infinity);
    const { violations, converged } = run.result();
    const { counts } = world.checks.find((check) => check instanceof FinalRows) as FinalRows;
    const [violation] = violations;
    const otherwise = converged ? null : "the cluster does not settle";
    const failure = violation ? `${violation.check}: ${violation.detail}` : otherwise;
    return { failure, rows: counts, rebuilds };
  } finally {
    files?.dispose();
  }
}

/** Call before the run's first step. Writes the disks as an earlier release would, and starts their nodes again. */
function addOldRows({ world, faults }: Run, { scenario, holders, seed }: Plan): void {
  const first = world.nodes[0] as SimNode;
  const count = { all: Infinity, "all but the last": -1, first: 1, none: 0 }[holders];
  const nodes = world.nodes.slice(0, count);
  const wallMs = first.clock.read(0);
  const versions = write(first.store as Store, wallMs, scenario, createRng(seed));
  for (const { chunks } of versions) world.history.record(first.n, 0, chunks);
  for (const node of nodes) {
    const store = node.store as Store;
    const isFor = ({ chunks: [chunk] }: OldVersion): boolean =>
      node.region === first.region ||
      !isOfRegion(chunk?.actor ?? first.actor, markOf(first.region));
    if (node !== first)
      for (const { chunks } of versions.filter(isFor)) store.receive(wallMs, chunks, []);
    upgrade(store);
    store.checkpoint();
    world.crash(node, "kept");
  }
  for (const node of nodes) world.boot(node);
  const known = scenario.start === "warm" ? world.nodes.map(({ identity }) => identity) : [];
  for (const node of nodes) world.begin(node, faults.seedsOf(node), known);
  for (const { chunks, ops } of versions)
    for (const check of world.checks) check.committed?.(first, chunks, false, ops);
}

/** The scenario's own kinds of write, so that old rows are also updated, deleted and inserted again. */
function write(store: Store, wallMs: number, { workload }: Scenario, rng: Rng): OldVersion[] {
  const transactions = workload.flatMap((work) => {
    if (work.kind !== "random") return [];
    const table = store.tables.find(({ name }) => name === work.table);
    if (table === undefined) return [];
    return range(0, Math.min(3 * work.keys, 40)).map(() => randomOps(work, table, rng));
  });
  const versions = transactions.flatMap((ops) => {
    const outcome = withUnnamedInserts(() => store.commit(wallMs, ops));
    const chunks = outcome.type === "committed" ? outcome.chunks : [];
    return chunks.length === 0 ? [] : { ops, chunks };
  });
  assert(versions.length > 0, "the scenario has random writes");
  return versions;
}
