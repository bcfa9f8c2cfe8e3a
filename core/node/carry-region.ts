/**
 * When a node is rebuilt from a snapshot of another node's database, it keeps its own regional rows: it copies all
 * versions of them into the snapshot. That is safe, because tombstones of regional rows are never forgotten. The regional
 * rows that came with the snapshot are dropped.
 */
import type { ActorId } from "../base/ids.ts";
import { isOfRegion, markOf } from "./region.ts";
import type { Store, VersionRange, Want } from "./store.ts";

/** Payload bytes copied at a time. */
const windowBytes = 8 * 1024 * 1024;

/**
 * @param from the node's former store
 * @param into the snapshot, under an author that has written nothing yet
 */
export function carryRegion(from: Store, into: Store, wallMs: number): void {
  if (regionalHoldings(from).length === 0 && into.region === from.region) return;
  into.enterRegion(from.region);
  copyRegion(from, into, wallMs);
}

/** Merges all regional versions of `from` into a store of the same region. */
export function copyRegion(from: Store, into: Store, wallMs: number): void {
  const held = regionalHoldings(from);
  const overwritten: VersionRange[] = [];
  for (const { actor, head } of held) overwritten.push(...carry(from, into, wallMs, actor, head));
  // Last, since they count as held only together with the versions that have overwritten them.
  if (overwritten.length > 0) into.receive(wallMs, [], overwritten);
}

function regionalHoldings(store: Store): ReturnType<Store["holdings"]> {
  const mark = markOf(store.region);
  return store.holdings().filter(({ actor }) => isOfRegion(actor, mark));
}

/** Copies one author's versions. @returns those whose content was overwritten */
function carry(
  from: Store,
  into: Store,
  wallMs: number,
  actor: ActorId,
  head: number,
): readonly VersionRange[] {
  const overwritten: VersionRange[] = [];
  let wants: readonly Want[] = [{ actor, from: 1, to: head }];
  while (wants.length > 0) {
    const served = from.serve(wants, windowBytes);
    if (served.chunks.length > 0) into.receive(wallMs, served.chunks, []);
    overwritten.push(...served.overwritten);
    wants = served.rest;
  }
  return overwritten;
}
