/** Imports the regional rows of a backup into a node of a reseeded cluster. */
import { idOf } from "../../../../core/crdt/schema.ts";
import { reseededEra } from "../../../../core/node/purge-state.ts";
import { copyRegion, regionalVersions } from "../../../../core/rejoin/copy-region.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { copyCredentials } from "../../store/database/credentials.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { asLongMerge } from "../../store/merge/long-merge.ts";

/**
 * Where a backup waits for the node's first snapshot. If its region has purged tombstones, its versions cannot wait
 * for the cluster's schema by themselves: only the backup shows which of their rows were deleted.
 */
export function waitingRegionOf(path: string): string {
  return `${path}-region`;
}

/** A waiting backup can be imported only once the node has regional tables. */
export function hasRegionalTables({ tables }: SqliteStore): boolean {
  return tables.some(({ regional }) => regional === true);
}

/**
 * @returns `held`: the node has all of it already. `refused`: the node has other rows of the region from before the reseed, or has
 *   purged tombstones since. Either could bring back what the backup has deleted, or the reverse. `unfit`: the node lacks a table
 *   or column for rows that cannot wait in quarantine, since a purge has emptied their versions.
 */
export function takeRegionBackup(
  from: SqliteStore,
  into: SqliteStore,
): "taken" | "held" | "refused" | "unfit" {
  const { region } = from.collection;
  const held = VersionSet.heldIn(into.holdings());
  const brought = VersionSet.of(regionalVersions(from));
  if (brought.without(held).ranges().length === 0) return "held";
  const isRelated = brought.common(held).ranges().length > 0;
  const hasPurged = into.collection.region !== undefined;
  if (region === undefined ? hasPurged && isRelated : hasPurged || isRelated) return "refused";
  if (region !== undefined && !hasColumnsOf(from, into)) return "unfit";
  // Copy the credentials: peers need them to check the signatures, and the first node may not know these actors.
  copyCredentials(from.engine, into.engine);
  asLongMerge(into.engine, () =>
    copyRegion(from, into, Date.now(), region && { ...region, era: reseededEra }),
  );
  return "taken";
}

function hasColumnsOf({ engine: from }: SqliteStore, { engine: into }: SqliteStore): boolean {
  return [...from.byId].every(([id, { schema, rules, known }]) => {
    if (schema.regional !== true || known === 0 || into.gone.has(id)) return true;
    const own = into.rules.get(id);
    const isKnown = (column: string) =>
      own?.position(column) !== undefined || own?.gone.has(column);
    return own !== undefined && rules.dataColumns.map(idOf).every(isKnown);
  });
}
