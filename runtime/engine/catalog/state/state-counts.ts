/** Counts the instances by state. A change costs only the instances that it concerns. */
import type { Status } from "../records.ts";
import type { CatalogState, Instance } from "./catalog-state.ts";

/** @returns counts that stay current for as long as the state exists */
export function countInstances(state: CatalogState): Readonly<Record<Status, number>> {
  const counts = { passing: 0, warning: 0, critical: 0 };
  const counted = new Map<Instance, Status>();
  const recount = (instance: Instance): void => {
    const before = counted.get(instance);
    if (before !== undefined) counts[before]--;
    if (state.nodes.get(instance.node)?.instances.get(instance.id) !== instance)
      return void counted.delete(instance);
    // As in `catalog_health`, an instance whose node has no row is critical.
    const status = state.listing(instance)?.status ?? "critical";
    counted.set(instance, status);
    counts[status]++;
  };
  for (const { instances } of state.nodes.values()) instances.forEach(recount);
  state.onChange(({ listings }) => listings.forEach((instances) => instances.forEach(recount)));
  return counts;
}
