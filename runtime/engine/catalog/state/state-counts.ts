/** Counts the service instances of one node by health (passing, warning or critical), for the catalog's status. */
import { type Status, worse } from "../records.ts";
import type { CatalogState } from "./catalog-state.ts";
import { livenessOf, noHost } from "./listing.ts";

/** Call within a snapshot. @returns null if the node has no instances */
export function countInstances(state: CatalogState, node: string): Record<Status, number> | null {
  const { reader } = state.file;
  const ids = reader.instanceIds(node);
  if (ids.length === 0) return null;
  // As in `catalog_health`, an instance whose node has no row is critical.
  const liveness = livenessOf(state.nodes.get(node) ?? noHost, state.members);
  const reachable = { up: () => ids, silent: () => state.neededOn(node), down: () => [] }[
    liveness
  ]();
  const worst = new Map<string, Status>();
  for (const { instance, status } of reachable.length === 0 ? [] : reader.failingChecks(node))
    worst.set(instance, worse(worst.get(instance) ?? "passing", status));
  const counts = { passing: 0, warning: 0, critical: Math.max(0, ids.length - reachable.length) };
  for (const id of reachable)
    counts[worse(worst.get("") ?? "passing", worst.get(id) ?? "passing")]++;
  return counts;
}
