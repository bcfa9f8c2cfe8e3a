/** Takes the regional rows of a backup into a node of a reseeded cluster. */
import { reseededEra } from "../../../core/node/collection.ts";
import { copyRegion, regionalVersions } from "../../../core/node/copy-region.ts";
import { VersionSet } from "../../../core/sync/version-set.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";

/**
 * Where a backup waits for the node's first snapshot. If its region has forgotten tombstones, its versions cannot wait
 * for the cluster's schema by themselves: only the backup tells which of their rows are gone.
 */
export function waitingRegionOf(path: string): string {
  return `${path}-region`;
}

/**
 * Repeating this changes nothing.
 * @returns false if nothing was taken: both have forgotten tombstones, so each could bring back the other's deleted rows
 */
export function takeRegionBackup(from: SqliteStore, into: SqliteStore): boolean {
  const { region } = from.collection;
  const held = VersionSet.heldIn(into.holdings());
  if (VersionSet.of(regionalVersions(from)).without(held).ranges().length === 0) return true;
  if (region !== undefined && into.collection.region !== undefined) return false;
  // Peers need them to check the signatures, and the first node may never have heard of these authors.
  const credentials = from.engine.db.prepare("SELECT * FROM patina_credential").raw().all();
  const save = into.engine.db.prepare("INSERT OR IGNORE INTO patina_credential VALUES (?, ?)");
  into.engine.inTransaction(() => {
    for (const credential of credentials) save.run(credential);
  });
  copyRegion(from, into, Date.now(), region && { ...region, era: reseededEra });
  return true;
}
