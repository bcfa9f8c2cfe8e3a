/**
 * Carries over the versions of a rebuilt node that cannot be taken as they are (`rejoin.ts`). Their changes are written again
 * as versions of the node's fresh actor, with their old timestamps, and only as far as CT06 allows. The rest is listed
 * (`left-out.ts`).
 */
import type { Hlc } from "../clock/hlc.ts";
import { isCopyTimestamp } from "../crdt/copy-timestamp.ts";
import { recreatesTables } from "../schema/schema-history.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import { idOf } from "../crdt/schema.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { RowChange } from "../wire/changes.ts";
import { LeftOutList, type LeftOutReason } from "../node/left-out.ts";
import { findPurgedGenerations } from "./purged-generations.ts";
import { mayBeReceipt, receiptFor } from "../sync/receipts.ts";
import type { CarriedOver, Unseen } from "./unseen.ts";
import { rowNameOf, type UnseenRow, type UnseenRows } from "./unseen-rows.ts";
import type { Store, VersionRange } from "../node/store.ts";
import { writeCensus } from "./write-census.ts";
import { tableOf, type UnseenVersion } from "./unseen-versions.ts";

export function writeUnseen(unseen: Unseen): CarriedOver {
  const { from, into, wallMs, versions, rows, fresh } = unseen;
  const sorting = new Sorting(into, rows);
  const rebuildAt = versions.findIndex((version) => version.rows.some(recreatesTables));
  // After its clock was set back, an actor's later versions have earlier timestamps (HL10).
  const rebuilds = versions.filter((one) => one.version > 0 && one.rows.some(recreatesTables));
  const followsRebuild = ({ actor, version }: UnseenVersion): boolean =>
    rebuilds.some((rebuild) => rebuild.actor === actor && rebuild.version < version);
  const dealtWith = VersionSet.of(unseen.missing.ranges());
  // Overwritten changes are not written again, so only all versions together make a state that existed (OR03).
  let isOpen = false;
  const open = (): void => {
    if (isOpen || versions.length < 2) return;
    isOpen = true;
    fresh.bracket();
  };
  const write = (hlc: Hlc, changes: readonly RowChange[]): void => {
    open();
    fresh.write(hlc, changes);
  };
  for (const [at, one] of versions.entries()) {
    const { hlc, version } = one;
    const isCopy = isCopyTimestamp(hlc, wallMs);
    const isOfRebuild = rebuildAt >= 0 && (at >= rebuildAt || isCopy || followsRebuild(one));
    const { kept, isWhole } = sorting.sort(one, isCopy, isOfRebuild);
    if (kept.length === 0) {
      // Another node that holds the version may know more about its rows.
      if (!isWhole) dealtWith.remove({ actor: one.actor, from: version, to: version });
      continue;
    }
    write(hlc, kept);
  }
  // A purged delete has no actor any more, and may be a revoked member's.
  const isSure = unseen.revoked.size === 0;
  if (unseen.hasPurgedApart || unseen.purgedUnnamed.length + unseen.maybePurged.length > 0) {
    const deletes = [
      ...unseen.purgedUnnamed,
      ...findPurgedGenerations(from, into, unseen.isRegional),
    ];
    if (isSure && deletes.length > 0) {
      open();
      fresh.writeDeletes(deletes);
    }
    listSuspected(unseen, [...(isSure ? [] : deletes), ...unseen.maybePurged], sorting.leftOut);
  }
  if (isSure && rebuildAt < 0) writeCensus(unseen);
  if (isOpen) fresh.bracket();
  const actors = new Set(versions.map((one) => one.actor));
  // A receipt records that versions were dealt with. The receipts of an earlier rebuild stay as they are.
  const receipts = dealtWith
    .ranges()
    .map(
      (range): VersionRange =>
        mayBeReceipt(range) && !actors.has(range.actor) ? range : receiptFor(range),
    );
  if (receipts.length > 0) into.receive(wallMs, [], receipts);
  return { versions: fresh.written, leftOut: sorting.leftOut.entries };
}

/** Lists deletes that the node may have made and purged. */
export function listSuspected(
  { into, rows, fresh }: Unseen,
  deletes: readonly RowChange[],
  list: LeftOutList,
): void {
  const now = { actor: into.actor, hlc: fresh.now };
  for (const change of deletes)
    list.add(rowNameOf(change), rows.get(change), now, change, "maybe deleted");
}

/** Sorts the changes of each version into those to write again and those to list. */
class Sorting {
  readonly leftOut = new LeftOutList();
  readonly #into: Store;
  readonly #rows: UnseenRows;

  constructor(into: Store, rows: UnseenRows) {
    this.#into = into;
    this.#rows = rows;
  }

  /**
   * @param isCopy whether a schema change copied the version's rows. No client wrote them, so they are not listed.
   * @param isOfRebuild it is part of, or comes after, a new key or merge policy. That is left out, since its copies would bring
   *   deleted rows back.
   */
  sort(
    version: UnseenVersion,
    isCopy: boolean,
    isOfRebuild: boolean,
  ): { readonly kept: RowChange[]; readonly isWhole: boolean } {
    let isWhole = true;
    const kept = version.rows.flatMap((change) => {
      // Rows of the cluster's schema are never deleted.
      if (change.table === schemaTable) {
        // Schema rows with a copy timestamp record the node's schema files. Earlier changes build on them, so they are
        // kept.
        if (isCopy || !isOfRebuild) return change;
        this.leftOut.addSchema(version, change);
        return [];
      }
      const name = rowNameOf(change);
      const row = this.#rows.get(change);
      // A change with a lower causal length has lost on this node too.
      if (change.causalLength !== row.causalLength) return [];
      const list = (part: RowChange, reason: LeftOutReason): void => {
        // The node adds its listed increments by itself (CT40).
        isWhole &&= reason === "counter";
        if (!isCopy) this.leftOut.add(name, row, version, part, reason);
      };
      return this.#keptOf(change, row, isOfRebuild, list);
    });
    return { kept, isWhole };
  }

  #keptOf(
    change: RowChange,
    { decision }: UnseenRow,
    isOfRebuild: boolean,
    list: (part: RowChange, reason: LeftOutReason) => void,
  ): RowChange[] {
    // Unknown tables and columns wait in quarantine for their schema, unless that schema change is left out.
    const columns = tableOf(this.#into, change.table)?.columns.map(idOf);
    if (columns === undefined) {
      list(change, "schema changed");
      return isOfRebuild ? [] : [change];
    }
    if (decision === "done") return [];
    if (decision !== "new" && decision !== "merge") {
      list(change, decision);
      return [];
    }
    const unknown = change.cells.filter(({ column }) => !columns.includes(column));
    // Increments would count twice if another node brought them at the same time.
    const added = change.cells.filter((cell) => "add" in cell && !unknown.includes(cell));
    if (unknown.length > 0) list({ ...change, cells: unknown }, "schema changed");
    if (added.length > 0) list({ ...change, cells: added }, "counter");
    const cells = change.cells.filter(
      (cell) => !("add" in cell) && !(isOfRebuild && unknown.includes(cell)),
    );
    // An insert creates its row even if none of its cells is kept.
    const isEmpty = cells.length === 0 && change.cells.length > 0 && decision !== "new";
    // The version that inserted a new generation is not carried over, so its changes must not wait for it.
    const isInsert = decision === "new" && change.inserter !== undefined;
    return isEmpty ? [] : [{ ...change, cells, isInsert }];
  }
}
