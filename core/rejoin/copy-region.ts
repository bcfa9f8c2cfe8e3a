/** Copies the regional rows of one store into another of the same region, with the versions that they come from. */
import { VersionSet } from "../sync/version-set.ts";
import { type RegionEra, withRegion } from "../node/purge-state.ts";
import { isOfRegion, markOf } from "../node/region.ts";
import type { Store, VersionRange, Want } from "../node/store.ts";

/** Payload bytes copied at a time, unless the store says otherwise. */
const windowBytes = 8 * 1024 * 1024;

/** The regional versions that a store holds in full. */
export function regionalVersions(store: Store): readonly VersionRange[] {
  const mark = markOf(store.region);
  return VersionSet.heldIn(
    store.holdings().filter(({ actor }) => isOfRegion(actor, mark)),
  ).ranges();
}

/**
 * @param region the last purge of these rows; omitted if no purge round has covered them. Otherwise `into` must have their tables.
 * @param next like `region`, for a purge round that is agreed but has not begun
 */
export function copyRegion(
  from: Store,
  into: Store,
  wallMs: number,
  region?: RegionEra,
  next?: RegionEra,
): void {
  const all = regionalVersions(from);
  if (region === undefined) {
    copyVersions(from, into, wallMs, all);
    if (next !== undefined) into.keepCollection(withRegion(into.collection, region, next));
    return;
  }
  // The versions still mention rows whose tombstones are purged.
  const waiting = from.waitingVersions();
  const applied = VersionSet.of(all).without(VersionSet.of(waiting)).ranges();
  into.copyStripped(from, wallMs, "regional");
  into.asCopyOf(from, () => copyVersions(from, into, wallMs, applied));
  into.keepCollection(withRegion(into.collection, region, next));
  copyVersions(from, into, wallMs, VersionSet.of(all).common(VersionSet.of(waiting)).ranges());
}

export function copyVersions(
  from: Store,
  into: Store,
  wallMs: number,
  versions: readonly VersionRange[],
): void {
  const overwritten: VersionRange[] = [];
  const baseline = into.baseline;
  // Quarantined versions come last and in their order, so that none overtakes one that it stays behind (OR05).
  const all = VersionSet.of(versions);
  const waiting = from.waitingVersions().filter((range) => all.hasAll(range));
  const applied = all.without(VersionSet.of(waiting)).ranges();
  for (let wants: readonly Want[] = [...applied, ...waiting]; wants.length > 0; ) {
    const served = from.serve(wants, from.copyBytes ?? windowBytes);
    if (served.chunks.length > 0) into.receive(wallMs, served.chunks, []);
    for (const range of served.overwritten) overwritten.push(range);
    wants = served.rest;
  }
  // Markers (versions without content) come last: they count as held only together with the versions that overwrote them.
  if (overwritten.length > 0) into.receive(wallMs, [], overwritten);
  into.setBaseline([...baseline, ...VersionSet.of(from.baseline).common(all).ranges()]);
}
