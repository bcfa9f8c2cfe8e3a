/**
 * When a node is rebuilt from a snapshot of another node's database, the snapshot lacks versions that only this node
 * has: its own, and those of nodes that no other node could reach. If tombstones were forgotten in between, they might
 * bring deleted rows back. So their changes are written again as versions of the node's fresh author, with their old
 * stamps, and only as far as CT06 allows. The rest is listed (`left-out.ts`).
 */
import type { ActorId } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { isCopyStamp } from "../crdt/copy-stamp.ts";
import { recreatesTables } from "../schema/schema-history.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import { idOf } from "../crdt/schema.ts";
import { VersionSet } from "../sync/version-set.ts";
import { encodeChunks, type RowChange } from "../wire/changes.ts";
import { targetChunkBytes } from "../wire/limits.ts";
import { type LeftOut, LeftOutList, type LeftOutReason } from "./left-out.ts";
import { allStable } from "./collection.ts";
import { findPurgedDeletes } from "./purged-deletes.ts";
import { knownTo, mayBeReceipt, receiptFor } from "./receipts.ts";
import { rowNameOf, type UnseenRow, UnseenRows } from "./unseen-rows.ts";
import type { Chunk, Store, StoreSummary, VersionRange } from "./store.ts";
import { readUnseen, tableOf, type UnseenVersion } from "./unseen-versions.ts";
import { bracket } from "../order/brackets.ts";

const lastCounter = 0xffff;
/** Peers hold a version in memory while they apply it. */
const deletesPerVersion = 10_000;

export interface CarriedOver {
  /** New versions, as if they had been committed now. */
  readonly versions: readonly {
    readonly chunks: readonly Chunk[];
    readonly summary: StoreSummary;
  }[];
  readonly leftOut: readonly LeftOut[];
}

export interface UnseenOptions {
  /** The versions to consider. Default: all, of which none may be regional. */
  readonly versions?: VersionSet;
  /** The snapshot's fresh author for these versions. */
  readonly author?: ActorId;
  /** Signs a chunk, where versions are signed. */
  readonly seal?: (chunk: Chunk) => Chunk;
  /** The authors of void versions that `from` has applied. */
  readonly revoked?: ReadonlySet<ActorId>;
}

/** @param from the store that was left behind. @param into a snapshot of another node's store */
export function writeUnseen(
  from: Store,
  into: Store,
  wallMs: number,
  options: UnseenOptions = {},
): CarriedOver {
  const {
    versions: held = VersionSet.heldIn(from.holdings()),
    author: actor = into.actor,
    seal = (chunk) => chunk,
    revoked = new Set<ActorId>(),
  } = options;
  const known = knownTo(into, from.holdings());
  const missing = held.without(known);
  const unseen = readUnseen(from, into, missing.ranges());
  const hasPurgedApart =
    missing.common(VersionSet.of(allStable(from.collection))).ranges().length > 0;
  const rows = new UnseenRows(from, into, unseen, { held, known, hasPurgedApart, revoked });
  const sorting = new Sorting(into, rows);
  const rebuildAt = unseen.findIndex((version) => version.rows.some(recreatesTables));
  const again: CarriedOver["versions"][number][] = [];
  const dealtWith = VersionSet.of(missing.ranges());
  let last: Hlc | null = null;
  const store = (chunks: readonly Chunk[]): void => {
    again.push({ chunks, summary: into.receive(wallMs, chunks, []).summary });
  };
  // Overwritten changes are not written again, so only all versions together make a state that existed (OR03).
  const writeBracket = (): void => {
    if (unseen.length > 1) store([seal(bracket(actor, again.length + 1, wallMs))]);
  };
  const write = (hlc: Hlc, changes: readonly RowChange[]): void => {
    if (again.length === 0) writeBracket();
    last = last !== null && compareHlc(hlc, last) <= 0 ? after(last) : hlc;
    const head = { actor, version: again.length + 1, hlc: last };
    const payloads = encodeChunks(changes, targetChunkBytes);
    const count = payloads.length;
    store(payloads.map((payload, index) => seal({ ...head, index, count, payload })));
  };
  for (const [at, one] of unseen.entries()) {
    const { hlc, version } = one;
    const isCopy = isCopyStamp(hlc, wallMs);
    const isOfRebuild = rebuildAt >= 0 && (at >= rebuildAt || isCopy);
    const { kept, isWhole } = sorting.sort(one, isCopy, isOfRebuild);
    if (kept.length === 0) {
      // Another node that holds the version may know more about its rows.
      if (!isWhole) dealtWith.remove({ actor: one.actor, from: version, to: version });
      continue;
    }
    write(hlc, kept);
  }
  if (hasPurgedApart) {
    const found = findPurgedDeletes(from, into, held);
    // A purged delete has no author any more, and may be a revoked member's.
    const { proven, suspected } =
      revoked.size === 0 ? found : { proven: [], suspected: [...found.proven, ...found.suspected] };
    // The time of these deletes went with their tombstones.
    const now = { actor, hlc: { ms: Math.floor(wallMs), counter: 0 } };
    for (let at = 0; at < proven.length; at += deletesPerVersion)
      write(now.hlc, proven.slice(at, at + deletesPerVersion));
    for (const change of suspected) {
      const name = rowNameOf(change);
      sorting.leftOut.add(name, rows.get(name, change), now, change, "maybe deleted");
    }
  }
  if (again.length > 0) writeBracket();
  const authors = new Set(unseen.map((one) => one.actor));
  // The receipts of an earlier rebuild stay as they are.
  const receipts = dealtWith
    .ranges()
    .map(
      (range): VersionRange =>
        mayBeReceipt(range) && !authors.has(range.actor) ? range : receiptFor(range),
    );
  if (receipts.length > 0) into.receive(wallMs, [], receipts);
  return { versions: again, leftOut: sorting.leftOut.entries };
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
   * @param isCopy it has a copy stamp: no client wrote its rows, so they are not listed
   * @param isOfRebuild it is part of, or comes after, a new key or merge policy. That is left out, since its copies
   *   would bring deleted rows back.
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
        // Schema rows with a copy stamp record the node's schema files. Earlier changes build on them, so they are
        // kept.
        if (isCopy || !isOfRebuild) return change;
        this.leftOut.addSchema(version, change);
        return [];
      }
      const name = rowNameOf(change);
      const row = this.#rows.get(name, change);
      // A change with a lower causal length has lost on this node too.
      if (change.causalLength !== row.causalLength) return [];
      const list = (part: RowChange, reason: LeftOutReason): void => {
        isWhole = false;
        if (!isCopy) this.leftOut.add(name, row, version, part, reason);
      };
      return this.#keptOf(change, row, isOfRebuild, list);
    });
    return { kept, isWhole };
  }

  #keptOf(
    change: RowChange,
    { verdict }: UnseenRow,
    isOfRebuild: boolean,
    list: (part: RowChange, reason: LeftOutReason) => void,
  ): RowChange[] {
    // Unknown tables and columns wait in quarantine for their schema, unless that schema change is left out.
    const columns = tableOf(this.#into, change.table)?.columns.map(idOf);
    if (columns === undefined) {
      list(change, "schema changed");
      return isOfRebuild ? [] : [change];
    }
    if (verdict === "done") return [];
    if (verdict !== "new" && verdict !== "merge" && verdict !== "reinserted") {
      list(change, verdict);
      return [];
    }
    const unknown = change.cells.filter(({ column }) => !columns.includes(column));
    // As in `write-again.ts`, increments might count twice.
    const added = change.cells.filter((cell) => "add" in cell && !unknown.includes(cell));
    if (unknown.length > 0) list({ ...change, cells: unknown }, "schema changed");
    if (added.length > 0) list({ ...change, cells: added }, "counter");
    const cells = change.cells.filter(
      (cell) => !("add" in cell) && !(isOfRebuild && unknown.includes(cell)),
    );
    if (verdict === "reinserted") list({ ...change, cells }, "maybe deleted");
    // An insert creates its row even if none of its cells is kept.
    const isEmpty = cells.length === 0 && change.cells.length > 0 && verdict !== "new";
    return isEmpty ? [] : [{ ...change, cells }];
  }
}

function after({ ms, counter }: Hlc): Hlc {
  return counter < lastCounter ? { ms, counter: counter + 1 } : { ms: ms + 1, counter: 0 };
}
