/** Copies a rebuilt node's revocations of members into its new database, and identifies the versions that they cancel (void). */
import { nodePrefixOf } from "../../../../core/node/region.ts";
import { VoidVersions } from "../../../../core/revoke/void-versions.ts";
import { ownerOf } from "../../security/credential-owner.ts";
import { readRevocations, writeRevocation } from "../../store/database/revocation-table.ts";
import { readStripped } from "../../store/database/stripped-versions.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";

export function carryRevocations(
  from: SqliteStore,
  into: SqliteStore,
  clusterId: number,
): VoidVersions | undefined {
  const revocations = readRevocations(from.engine.db);
  if (revocations.length === 0) return undefined;
  for (const one of revocations) writeRevocation(into.engine.db, one);
  const owners = from.credentials().flatMap((bytes) => ownerOf(clusterId, bytes) ?? []);
  const names = new Map(owners.map(({ actor, name }) => [nodePrefixOf(actor), name]));
  return new VoidVersions(
    revocations,
    (actor) => names.get(nodePrefixOf(actor)),
    () => from.region,
  );
}

/**
 * Drops the credentials of revoked actors of which only markers are left. A snapshot's sender may hold such markers without
 * knowing whose they are. They change no row, but with the credential this node would believe after every rebuild that it holds
 * void writes.
 */
export function dropVoidActors(store: SqliteStore, voided: VoidVersions, clusterId: number): void {
  const drop = store.engine.db.prepare("DELETE FROM patina_credential WHERE credential = ?");
  const taint = voided.among(VersionSet.heldIn(store.holdings()).ranges()).ranges();
  for (const prefix of new Set(taint.map(({ actor }) => nodePrefixOf(actor)))) {
    const own = store.holdings().filter(({ actor }) => nodePrefixOf(actor) === prefix);
    const wants = own.map(({ actor, head }) => ({ actor, from: 1, to: head }));
    if (store.serve(wants, 1).chunks.length > 0) continue;
    if (readStripped(store.engine).some(({ actor }) => nodePrefixOf(actor) === prefix)) continue;
    for (const bytes of store.credentials())
      if (ownerOf(clusterId, bytes)?.actor.startsWith(prefix)) drop.run(bytes);
  }
}
