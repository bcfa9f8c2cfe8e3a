/**
 * Checks regional tables: the nodes of a region hold the same rows, and none of another region. A node assigned to
 * another region must have moved there, unless no node stays behind to keep the rows it would drop.
 */
import type { ActorHoldings } from "../../core/node/store.ts";
import { isOfRegion, markOf } from "../../core/node/region.ts";
import type { SimNode } from "../host/node.ts";

/** Describes the first problem; null if there is none. */
export function regionalProblem(nodes: readonly SimNode[]): string | null {
  const live = nodes.filter(({ live: isLive, store }) => isLive && store !== null);
  const seen = new Map<string, { readonly name: string; readonly state: string }>();
  for (const node of live) {
    const state = stateOf(node);
    if (state === null) continue;
    const region = node.identity.region;
    const other = seen.get(region);
    if (other !== undefined && other.state !== state)
      return `${node.name} holds ${state} of region ${region}, and ${other.name} ${other.state}`;
    seen.set(region, { name: node.name, state });
    const isLast = !live.some((one) => one.identity.region === region && one.region === region);
    if (region !== node.region && !isLast)
      return `${node.name} is to be in ${node.region}, and is still in ${region}`;
  }
  return null;
}

function stateOf({ store, replica }: SimNode): string | null {
  const summary = store?.summary().regional;
  if (summary === undefined) return null;
  const books = replica?.regional?.tracker.hash;
  return `${summary.rows} rows (${summary.hash}, ${books?.hi}/${books?.lo})`;
}

/** The versions that the node holds and that every node must share, that is, without those of its region's actors. */
export function heldByAll({ store }: SimNode): readonly ActorHoldings[] {
  const holdings = store?.holdings() ?? [];
  if (store?.summary().regional === undefined) return holdings;
  const mark = markOf(store.region);
  return holdings.filter(({ actor }) => !isOfRegion(actor, mark));
}
