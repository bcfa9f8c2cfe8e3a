/**
 * Nodes all over the world that commit at random, and how long each commit takes to reach all of
 * them.
 */
import { createLatencyModel } from "../../sim/network/latency.ts";
import { regionIndex, regionNames } from "../../sim/network/regions.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { Fleet, reachedMs } from "../framework/fleet.ts";
import { quantile, rounded } from "../../runtime/lab/plot/statistics.ts";
import type { Line } from "./run.ts";

export type Cell = Readonly<{
  mode: "tree" | "flood";
  nodes: number;
  loss: number;
  commits: number;
  /** How many of the nodes commit: all, or the first. */
  writers: number;
  /** The size of the committed row. */
  characters: number;
  /** Whether nodes batch versions, as they do by default at this rate. */
  batches: boolean;
  seed: string;
}>;

/** Milliseconds from the commit, over all commits: until half, 99 % and all of the nodes had it. */
export type Row = Readonly<{
  halfP50: number;
  halfP99: number;
  mostP50: number;
  mostP99: number;
  allP50: number;
  allP99: number;
  allMax: number;
  /** Of all pairs of commit and node. */
  pairP50: number;
  pairP99: number;
  /** The lower bound in this model: directly from the writer to the furthest node, without loss. */
  boundP50: number;
  boundP99: number;
  /** Pushes that arrived, per node and commit. */
  copies: number;
  /** How often pushes woke a node, per node and commit. */
  wakeUps: number;
  /** Bytes for broadcast, per node and commit. */
  bytes: number;
  /** Share of pairs of commit and node that came at all, and that came by broadcast. */
  delivered: number;
  byBroadcast: number;
}>;

export const profile = "wan";
/** The size of all fleets but a small one. */
export const fleetNodes = 800;
const perSecond = 200;
const afterMs = 8000;

export function measure(cell: Cell): Row {
  const { mode, nodes, loss, commits, writers, characters, batches, seed } = cell;
  const fleet = new Fleet(
    {
      nodes: Array.from({ length: nodes }, (_, i) => ({ name: `n${i}`, region: regionOf(i) })),
      durationMs: 3_600_000,
      network: { latencyMs: { geo: "world" }, loss },
      profile,
      broadcast: mode,
      start: "warm",
      settings: { gossip: batches ? {} : { batchMs: 0 } },
    },
    seed,
  );
  let atMs = 1000;
  fleet.runUntil(atMs);
  const before = fleet.mark();
  const rng = createRng(seed).fork("writers");
  for (let i = 0; i < commits; i++, atMs += 1000 / perSecond) {
    fleet.runUntil(atMs);
    fleet.write(rng.below(writers), undefined, characters);
  }
  fleet.runUntil(atMs + afterMs);
  return figures(fleet, before);
}

function regionOf(node: number): string {
  return regionNames[node % regionNames.length] as string;
}

function figures(fleet: Fleet, before: ReturnType<Fleet["mark"]>): Row {
  const { writes } = fleet;
  const others = fleet.nodes.length - 1;
  const after = fleet.mark();
  const bounds = boundsMs(fleet.nodes.length);
  const until = (share: number) => {
    const count = Math.ceil(share * others);
    return ascending(writes.map((write) => reachedMs(write, count) ?? afterMs));
  };
  const [half, most, all] = [until(0.5), until(0.99), until(1)];
  const pairs = Float64Array.from(
    writes.flatMap(({ committedUs, appliedUs }) =>
      appliedUs.map((us) => (us - committedUs) / 1000),
    ),
  ).sort();
  const bound = ascending(writes.map(({ node }) => bounds[node] as number));
  const byGossip = writes.reduce((sum, write) => sum + write.byGossip, 0);
  const ms = (sorted: ArrayLike<number>, share: number): number =>
    rounded(quantile(sorted, share), 1);
  return {
    halfP50: ms(half, 0.5),
    halfP99: ms(half, 0.99),
    mostP50: ms(most, 0.5),
    mostP99: ms(most, 0.99),
    allP50: ms(all, 0.5),
    allP99: ms(all, 0.99),
    allMax: ms(all, 1),
    pairP50: ms(pairs, 0.5),
    pairP99: ms(pairs, 0.99),
    boundP50: ms(bound, 0.5),
    boundP99: ms(bound, 0.99),
    copies: rounded((after.pushes - before.pushes) / others / writes.length, 3),
    wakeUps: rounded((after.wakeUps - before.wakeUps) / others / writes.length, 3),
    bytes: rounded((after.bytes - before.bytes) / fleet.nodes.length / writes.length, 0),
    delivered: rounded(pairs.length / others / writes.length, 6),
    byBroadcast: rounded(byGossip / pairs.length, 6),
  };
}

/** The delay from each node to the furthest one in this model, without queueing. */
function boundsMs(nodes: number): number[] {
  const model = createLatencyModel({ geo: "world" }, (n) => regionIndex(regionOf(n)));
  return Array.from({ length: nodes }, (_, from) => {
    let furthest = 0;
    for (let to = 0; to < nodes; to++) {
      if (to !== from) furthest = Math.max(furthest, model.typicalUs(from, to));
    }
    return furthest / 1000;
  });
}

function ascending(values: readonly number[]): Float64Array {
  return Float64Array.from(values).sort();
}

/** The label that distinguishes a line from the others. */
export function nameOf({ mode, loss, writers, nodes, characters, batches }: Line): string {
  const parts = [`${mode}, ${loss * 100} %`];
  if (nodes !== fleetNodes) parts.push(`${nodes} nodes`);
  if (!batches) parts.push("no batches");
  if (writers < nodes) parts.push("one writer");
  if (characters > 100) parts.push(`${characters.toLocaleString("en-US")} characters`);
  return parts.join(", ");
}
