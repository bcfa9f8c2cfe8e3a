/**
 * Brings the versions of a node that has missed a purge into the cluster unchanged, with their signatures and increments (CT24).
 * That is safe because each change names its row's generation (insert): each member drops by itself the updates of generations
 * that it has purged. If the node has purged as well, it writes the deletes that it no longer has tombstones for.
 */
import { isCopyTimestamp } from "../crdt/copy-timestamp.ts";
import { birthOf } from "../crdt/generation.ts";
import { idOf } from "../crdt/schema.ts";
import { recreatesTables } from "../schema/schema-history.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import { VersionSet } from "../sync/version-set.ts";
import { encodeChunks, payloadFormats, type RowChange } from "../wire/changes.ts";
import { targetChunkBytes } from "../wire/limits.ts";
import { allStable } from "../node/purge-state.ts";
import { copyVersions } from "./copy-region.ts";
import { LeftOutList } from "../node/left-out.ts";
import { findPurgedGenerations } from "./purged-generations.ts";
import { KnownVersions, mayBeReceipt, receiptFor, sharesHistory } from "../sync/receipts.ts";
import type { Chunk } from "../node/store.ts";
import { unnamedDeletes } from "./unnamed-deletes.ts";
import type { CarriedOver, Seal, Unseen } from "./unseen.ts";
import { rowNameOf } from "./unseen-rows.ts";
import type { UnseenVersion } from "./unseen-versions.ts";
import { writeCensus } from "./write-census.ts";
import { listSuspected } from "./write-unseen.ts";

/** @returns null, having changed nothing, if the versions must be written again instead (`write-unseen.ts`) */
export function rejoin(unseen: Unseen): CarriedOver | null {
  const { from, into, wallMs, missing, versions, fresh } = unseen;
  if (!mayCopy(unseen)) return null;
  const leftOut = new LeftOutList();
  // The deletes come first. Otherwise a copied update could recreate a row that the cluster has deleted and purged.
  const deletes = [
    ...endUnnamedGenerations(unseen, leftOut),
    ...unseen.purgedUnnamed,
    ...unnamedDeletes(unseen),
  ].sort((a, b) => a.causalLength - b.causalLength);
  // A version names a slot once, and the last delete ends the earlier generations too.
  fresh.writeDeletes([...new Map(deletes.map((one) => [rowNameOf(one), one])).values()]);
  listSuspected(unseen, unseen.maybePurged, leftOut);
  const stable = VersionSet.of(allStable(from.collection));
  const isForeign =
    unseen.hasPurgedApart && !sharesHistory(VersionSet.heldIn(into.holdings()), stable);
  for (const version of versions)
    if (version.isAbridged)
      into.receive(wallMs, abridge(version).map(unseen.sealOf(version.actor) as Seal), []);
  copyVersions(from, into, wallMs, missing.ranges());
  // The cluster must keep rejecting the purges of this node's former side (`seniority.ts`), although it now holds their versions.
  if (isForeign)
    into.receive(
      wallMs,
      [],
      missing
        .ranges()
        .filter((one) => !mayBeReceipt(one))
        .map(receiptFor),
    );
  listDropped(unseen, leftOut);
  if (unseen.hasPurgedApart)
    fresh.writeDeletes(findPurgedGenerations(from, into, unseen.isRegional));
  writeCensus(unseen);
  return { versions: fresh.written, copied: versions.length, leftOut: leftOut.entries };
}

/** Whether the versions can be copied unchanged, without bringing back a deleted row or breaking an actor's order. */
function mayCopy({ into, held, missing, versions, revoked, rows, sealOf }: Unseen): boolean {
  if (revoked.size > 0) return false;
  if (versions.some(({ actor, isAbridged }) => isAbridged && sealOf(actor) === null)) return false;
  // An earlier rebuild has written some versions again. Their actors' later versions could not follow in order.
  const theirs = VersionSet.heldIn(into.holdings());
  if (held.without(theirs).count > missing.count) return false;
  const known = new KnownVersions(theirs);
  return versions.every(({ version, rows: changes }) => {
    // A schema change with a new key or merge policy copies all rows, which would bring deleted rows back.
    if (version === 0 || changes.some(recreatesTables)) return false;
    return changes.every((change) => {
      const birth = birthOf(change);
      if (birth === null)
        return change.table === schemaTable || rows.get(change).decision !== "newer row";
      // Members cannot tell that a generation is purged if it came to them in a version that was written again.
      return !known.hasOnlyReceipt(birth) || rows.get(change).theirs !== null;
    });
  });
}

/**
 * Members cannot tell that a generation without a name is purged, so a copied update would bring it back. Call before the
 * versions are copied.
 * @returns the deletes that end such generations again
 */
function endUnnamedGenerations({ versions, rows }: Unseen, list: LeftOutList): RowChange[] {
  const deletes = new Map<string, RowChange>();
  for (const version of versions) {
    for (const change of version.rows) {
      const { table, key, inserter, causalLength } = change;
      if (inserter !== undefined || table === schemaTable) continue;
      const row = rows.get(change);
      const { decision, longest } = row;
      if (decision === "maybe deleted" && causalLength === row.causalLength)
        list.add(rowNameOf(change), row, version, change, decision);
      // A tombstone in the snapshot will not do: another member may have its version abridged without it.
      if (longest % 2 === 1 && decision !== "new" && decision !== "merge")
        deletes.set(rowNameOf(change), { table, key, causalLength: longest + 1, cells: [] });
    }
  }
  return [...deletes.values()];
}

/** Rebuilds the chunks of a version whose content was dropped, from what the rows still show of it. */
function abridge({ actor, version, hlc, rows }: UnseenVersion): Chunk[] {
  const payloads = encodeChunks(rows, targetChunkBytes, { actor, version });
  const count = payloads.length;
  return payloads.map((payload, index) => {
    payload[0] = payloadFormats.abridged;
    return { actor, version, index, count, hlc, payload };
  });
}

/** Lists the writes to tables and columns that the cluster no longer has. Call once the versions are copied. */
function listDropped({ into, wallMs, versions, rows }: Unseen, list: LeftOutList): void {
  const columns = new Map(
    into.tables.map((table) => [idOf(table), new Set(table.columns.map(idOf))]),
  );
  for (const version of versions.filter(({ hlc }) => !isCopyTimestamp(hlc, wallMs))) {
    for (const change of version.rows.filter(({ table }) => table !== schemaTable)) {
      const known = columns.get(change.table);
      // An insert has a cell even for a column that it has left empty.
      const isUnset = (cell: RowChange["cells"][number]): boolean =>
        change.isInsert === true && "value" in cell && cell.value === null;
      const cells = change.cells.filter(
        (cell) => known === undefined || !(known.has(cell.column) || isUnset(cell)),
      );
      if (known !== undefined && cells.length === 0) continue;
      const row = rows.get(change);
      if (row.causalLength === change.causalLength)
        list.add(rowNameOf(change), row, version, { ...change, cells }, "schema changed");
    }
  }
}
