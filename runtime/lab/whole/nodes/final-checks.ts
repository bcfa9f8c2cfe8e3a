/** The checks at the end of every run of whole nodes: the nodes have converged, and no acknowledged write is lost. */
import { isDeepStrictEqual } from "node:util";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { objectsOf } from "../../../../sim/module/statements.ts";
import type { Circumstances } from "./circumstances.ts";
import type { HostedNode } from "./hosted-node.ts";

/** Null if the healthy nodes that reach each other have caught up with each other. */
export function whyUnsettled(now: Circumstances): string | null {
  for (const node of now.members) {
    if (node.leaving) return `${node.name} is still stopping`;
    if (now.isHealthy(node) && !node.live) return `${node.name} has not started`;
  }
  for (const side of now.sides) {
    for (const node of side) {
      // Without a ready peer, a node may be unable to tell whether it has the cluster's data.
      const mustBeReady = side.length === now.members.length || side.some(({ isReady }) => isReady);
      if (mustBeReady && !node.isReady) return `${node.name} is not ready`;
      const other = side.find(
        ({ summary, region, heads }) =>
          summary.hash !== node.summary.hash ||
          (region === node.region && !isDeepStrictEqual(heads, node.heads)),
      );
      if (other !== undefined) return `${node.name} and ${other.name} hold different versions`;
    }
  }
  return null;
}

/** Compares the files themselves, since a state hash is only what a node claims. */
export function checkTables(now: Circumstances, tables: readonly TableSchema[]): void {
  for (const side of now.sides) {
    for (const { name, regional } of tables) {
      const rows = new Map(side.map((node) => [node, objectsOf(node.rowsOf(name))]));
      for (const node of side) {
        const first = side.find(({ region }) => !regional || region === node.region) as HostedNode;
        if (!isDeepStrictEqual(rows.get(node), rows.get(first)))
          now.report("equal-tables", "rows", node, `${name} has other rows than on ${first.name}`);
      }
    }
  }
}

/** Counts the acknowledged versions that their own node does not hold. Its peers have been compared with it. */
export function checkWrites(now: Circumstances): { lost: number; lostWithDisk: number } {
  const counts = { lost: 0, lostWithDisk: 0 };
  // A rebuild gives versions new numbers, and a move drops those of the former region.
  const nodes = now.hasHad("move") ? [] : now.sides.flat().filter(({ wasRebuilt }) => !wasRebuilt);
  for (const node of nodes) {
    for (const [i, { actor, version }] of node.acknowledged.entries()) {
      if ((node.heads[actor] ?? 0) >= (version ?? 0)) continue;
      if (i < (node.lostDiskAfter ?? 0)) counts.lostWithDisk++;
      else {
        counts.lost++;
        now.report("no-lost-write", "version", node, `version ${version} of ${actor} is missing`);
      }
    }
  }
  return counts;
}
