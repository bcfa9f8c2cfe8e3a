/** Finds the nodes that permanent faults leave healthy and fully connected. They must keep serving (TigerBeetle's liveness mode). */
import type { Fault } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";
import type { LastingFault } from "./tolerance.ts";

export interface HealthyCore {
  readonly nodes: readonly number[];
  /** What is wrong with each of the other initial nodes; null for a milder fault, such as slowness. */
  readonly others: ReadonlyMap<number, LastingFault | null>;
}

export function healthyCore(world: SimWorld, staying: readonly Fault[]): HealthyCore {
  const all = [...world.scenario.nodes.keys()];
  const afflicted = new Set(
    staying.flatMap((fault) => ("node" in fault && fault.kind !== "clock" ? fault.node : [])),
  );
  const healthy = all.filter((n) => world.nodes[n]?.live === true && !afflicted.has(n));
  const nodes = world.network.cuts.active ? fullyConnected(world, healthy) : healthy;
  const outside = new Set(all).difference(new Set(nodes));
  return { nodes, others: new Map(outside.values().map((n) => [n, faultOf(world, n, nodes)])) };
}

/** Leaves out the node with the most bad links, until there are none. */
function fullyConnected({ network: { cuts } }: SimWorld, nodes: readonly number[]): number[] {
  const badLinks = new Map(nodes.map((a) => [a, nodes.filter((b) => cuts.apart(a, b)).length]));
  for (;;) {
    const [worst, count] = badLinks.entries().reduce((a, b) => (b[1] >= a[1] ? b : a), [-1, 0]);
    if (count === 0) return [...badLinks.keys()];
    badLinks.delete(worst);
    for (const [n, bad] of badLinks) if (cuts.apart(n, worst)) badLinks.set(n, bad - 1);
  }
}

function faultOf(world: SimWorld, n: number, core: readonly number[]): LastingFault | null {
  const node = world.nodes[n];
  if (node?.up !== true) return "crash";
  if (node.runState === "paused" || node.blocked) return "pause";
  const { cuts } = world.network;
  const isCut = (from: number, to: number): boolean =>
    cuts.between(from, to) !== null || cuts.loss(from, to) >= 1;
  const isMute = core.every((peer) => isCut(n, peer));
  const isDeaf = core.every((peer) => isCut(peer, n));
  if (isMute) return isDeaf ? "isolate" : "mute";
  if (isDeaf) return "deafen";
  return core.some((peer) => isCut(n, peer) || isCut(peer, n)) ? "unlink" : null;
}
