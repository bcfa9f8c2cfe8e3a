/**
 * Which nodes can still reach each other when faults are permanent. Each such side must converge by
 * itself.
 */
import type { SimNode } from "../host/node.ts";
import type { Fault } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";
import { isHostFault, stopsStore } from "../scenario/host-faults.ts";

/**
 * Null if no fault blocks messages between live nodes. Nodes that reach each other through others
 * are one side. A node that cannot store is in none: it takes no part in any agreement.
 */
export function sidesOf(world: SimWorld, faults: readonly Fault[]): SimNode[][] | null {
  if (!faults.some(separates)) return null;
  const sick = faults
    .filter(isHostFault)
    .filter(separates)
    .map(({ node }) => node);
  const { cuts } = world.network;
  const passes = (from: SimNode, to: SimNode): boolean =>
    from.runState === "running" &&
    !from.blocked &&
    cuts.between(from.n, to.n) === null &&
    cuts.loss(from.n, to.n) < 1;
  const left = new Set(world.nodes.filter((node) => node.live && !sick.includes(node.n)));
  const sides: SimNode[][] = [];
  for (const first of left) {
    left.delete(first);
    const side = [first];
    for (const node of side) {
      // A stream needs both directions.
      for (const other of left) {
        if (passes(node, other) && passes(other, node) && left.delete(other)) side.push(other);
      }
    }
    sides.push(side);
  }
  return sides;
}

function separates(fault: Fault): boolean {
  return isHostFault(fault) ? stopsStore(fault.kind) : !["crash", "clock"].includes(fault.kind);
}
