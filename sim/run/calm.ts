/**
 * Decides whether a simulated cluster has settled: equal data and version trackers on all nodes, and accurate member lists. A
 * tracker may list a partial version whose other chunks were lost with a disk, provided that all trackers do. Under permanent
 * faults, data is compared within each side, and member lists are not checked.
 */
import { membershipProblems } from "../check/membership.ts";
import { regionalProblem } from "../check/regional.ts";
import type { SimNode } from "../host/node.ts";
import type { SimWorld } from "../world/world.ts";
import { waitingProblem } from "../check/waiting.ts";

export function isCalm(world: SimWorld): boolean {
  const { nodes } = world;
  if (nodes.some((node) => node.leaving) || sameDataSinceUs(world) < 0) return false;
  if (world.sides !== null) return true;
  return waitingProblem(nodes) === null && membershipProblems(nodes, 1).length === 0;
}

/** Since when the live nodes of each side have held the same data; −1 if they do not, or a version is still on its way. */
export function sameDataSinceUs({ agreement, nodes, sides }: SimWorld): number {
  // A node that cannot store is in no side, so even a single side may not be all nodes.
  if (sides !== null && nodes.some((node) => node.live && sides[0]?.includes(node) !== true)) {
    const isEqual = (side: readonly SimNode[]): boolean =>
      new Set(side.map(({ summary }) => summary.hash)).size === 1 && holdSameVersions(side);
    return sides.every(isEqual) ? Math.max(agreement.changedUs, agreement.regionalUs) : -1;
  }
  if (agreement.sinceUs < 0 || !holdSameVersions(nodes)) return -1;
  return Math.max(agreement.sinceUs, agreement.regionalUs);
}

function holdSameVersions(nodes: readonly SimNode[]): boolean {
  let books: Readonly<{ hi: number; lo: number }> | null = null;
  for (const node of nodes) {
    if (node.replica === null || !node.live) continue;
    const { ledger: tracker } = node.replica;
    if (books === null) books = { ...tracker.hash };
    else if (books.hi !== tracker.hash.hi || books.lo !== tracker.hash.lo) return false;
  }
  return regionalProblem(nodes) === null;
}
