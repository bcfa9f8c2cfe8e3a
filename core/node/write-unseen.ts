/**
 * When a node is rebuilt from a snapshot of another node's database, the snapshot lacks versions that only this node has: its
 * own, and those of nodes that nobody else could reach. If tombstones were forgotten in between,
 * they might bring deleted rows back, so their changes are written again one by one, as versions of the
 * node's fresh author:
 *
 * - with their old stamps, so that they overwrite nothing that was written since;
 * - without changes of rows that the snapshot does not have, unless this node itself inserted them;
 * - without deletes of rows that were written whole afterwards: these may have been inserted again;
 * - without increments of counters, as in `write-again.ts`;
 * - without a new key or merge policy, and changes of the schema after that. Its copies would bring deleted rows back.
 */
import { type ActorId, compareIds } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { isCopyStamp } from "../crdt/copy-stamp.ts";
import { encodeKey } from "../crdt/key.ts";
import { recreatesTables } from "../crdt/schema-history.ts";
import { schemaTable } from "../crdt/schema-rows.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeChanges, encodeChunks, type RowChange } from "../wire/changes.ts";
import { targetChunkBytes } from "../wire/limits.ts";
import { decodeRowCells } from "../wire/row-state.ts";
import { WireError } from "../wire/wire-error.ts";
import { allStable } from "./collection.ts";
import type { Chunk, RowState, Served, Store, StoreSummary, VersionRange } from "./store.ts";

/** Versions read at a time. */
const windowVersions = 256;
const lastCounter = 0xffff;

interface Version {
  readonly actor: ActorId;
  readonly hlc: Hlc;
  readonly chunks: Chunk[];
}

export interface CarriedOver {
  /** New versions, as if they had been committed now. */
  readonly versions: readonly {
    readonly chunks: readonly Chunk[];
    readonly summary: StoreSummary;
  }[];
  /** How many row changes were left out, in whole or in part. */
  readonly leftOut: number;
}

export interface UnseenOptions {
  /** Default: all that the snapshot lacks, of which none may be regional. */
  readonly missing?: readonly VersionRange[];
  /** The snapshot's fresh author for these versions. */
  readonly author?: ActorId;
  /** The snapshot's side never had any of these rows, so all count as this node's own. */
  readonly isUnrelated?: boolean;
  /** Signs a chunk, where versions are signed. */
  readonly seal?: (chunk: Chunk) => Chunk;
}

/** @param from the store that was left behind. @param into a snapshot of another's */
export function writeUnseen(
  from: Store,
  into: Store,
  wallMs: number,
  options: UnseenOptions = {},
): CarriedOver {
  const {
    missing = missingIn(into, from),
    author: actor = into.actor,
    seal = (chunk) => chunk,
  } = options;
  const again: CarriedOver["versions"][number][] = [];
  let leftOut = 0;
  let last: Hlc | null = null;
  const inserts = from.ownInserts(missing);
  // If this node's side has collected too, it has dropped the record of those inserts, believing that everybody had them.
  const unrecorded = VersionSet.of([...inserts.unrecorded, ...allStable(from.collection)]);
  const unseen = read(from, missing);
  const rebuildAt = unseen.findIndex(({ chunks }) => changesIn(chunks).some(recreatesTables));
  for (const [at, { hlc, chunks }] of unseen.entries()) {
    const { actor: author, version } = chunks[0] as Chunk;
    const isOwnRow = (row: RowChange): boolean =>
      options.isUnrelated === true ||
      inserts.has(row.table, row.key, lifeMeantBy(row)) ||
      (unrecorded.has(author, version) && looksLikeInsert(from, row));
    const isCopy = isCopyStamp(hlc, wallMs);
    const isOfRebuild = rebuildAt >= 0 && (at >= rebuildAt || isCopy);
    const rows = changesIn(chunks).flatMap((row) => {
      // Rows of the cluster's schema are never deleted.
      if (row.table === schemaTable) {
        // With a copy stamp they record what the node's files said, which earlier changes build on.
        if (isCopy || !isOfRebuild) return row;
        leftOut++;
        return [];
      }
      const kept = keptOf(into, row, hlc, isOwnRow(row));
      const known = kept === null ? null : knownPart(into, kept);
      if (!isCopy && known?.cells.length !== row.cells.length) leftOut++;
      // Unknown tables and columns wait in quarantine for their schema, unless that schema change is left out.
      return (isOfRebuild ? known : kept) ?? [];
    });
    if (rows.length === 0) continue;
    last = last !== null && compareHlc(hlc, last) <= 0 ? after(last) : hlc;
    const stamp = last;
    const payloads = encodeChunks(rows, targetChunkBytes);
    const written = payloads.map((payload, index) =>
      seal({
        actor,
        version: again.length + 1,
        index,
        count: payloads.length,
        hlc: stamp,
        payload,
      }),
    );
    const { summary } = into.receive(wallMs, written, []);
    again.push({ chunks: written, summary });
  }
  return { versions: again, leftOut };
}

function missingIn(into: Store, from: Store): VersionRange[] {
  return VersionSet.heldIn(from.holdings()).without(VersionSet.heldIn(into.holdings())).ranges();
}

function* serve(from: Store, ranges: readonly VersionRange[]): Generator<Served> {
  for (const { actor, from: first, to: last } of ranges) {
    for (let at = first; at <= last; at += windowVersions) {
      const to = Math.min(last, at + windowVersions - 1);
      yield from.serve([{ actor, from: at, to }], Number.MAX_SAFE_INTEGER);
    }
  }
}

/** Those of the versions that still have content, in the order of their stamps. */
function read(from: Store, ranges: readonly VersionRange[]): Version[] {
  const versions = new Map<string, Version>();
  for (const { chunks } of serve(from, ranges)) {
    for (const chunk of chunks) {
      const { actor, hlc } = chunk;
      const name = `${actor}/${chunk.version}`;
      const version = versions.get(name);
      if (version === undefined) versions.set(name, { actor, hlc, chunks: [chunk] });
      else version.chunks.push(chunk);
    }
  }
  return [...versions.values()].sort(
    (a, b) => compareHlc(a.hlc, b.hlc) || compareIds(a.actor, b.actor),
  );
}

/** The part of a change to write again, or null. @param isOwnRow only this node knows of the row's insert */
function keptOf(into: Store, row: RowChange, hlc: Hlc, isOwnRow: boolean): RowChange | null {
  if (tableOf(into, row) === undefined) return row;
  const cells = row.cells.filter((cell) => !("add" in cell));
  const state = stateOf(into, row);
  const life = state?.causalLength ?? 0;
  const isNew = isOwnRow && row.causalLength > life;
  // An insert that sets only counters still makes its row.
  if (cells.length === 0 && row.cells.length > 0 && !isNew) return null;
  const deletes = life % 2 === 1 && row.causalLength % 2 === 0;
  if (deletes && !isOwnRow && state !== null && isAllLater(state, hlc)) return null;
  const goesOn = life > 0 && (row.causalLength === life || row.causalLength === life + 1);
  return goesOn || isNew ? { ...row, cells } : null;
}

function changesIn(chunks: readonly Chunk[]): RowChange[] {
  return chunks.flatMap(({ payload }) => decodeChanges(payload));
}

/** The change without the columns that the store lacks. Null if it lacks the table or all written columns. */
function knownPart(store: Store, row: RowChange): RowChange | null {
  const columns = tableOf(store, row)?.columns.map(idOf);
  if (columns === undefined) return null;
  const cells = row.cells.filter(({ column }) => columns.includes(column));
  return cells.length === 0 && row.cells.length > 0 ? null : { ...row, cells };
}

/** Whether all of the row was written after this stamp. */
function isAllLater(state: RowState, hlc: Hlc): boolean {
  const { sentinel, cells } = decodeRowCells(state.cells);
  const stamps = [sentinel, ...cells.map(({ base }) => base?.stamp ?? null)];
  return stamps.every((stamp) => stamp === null || compareHlc(stamp.hlc, hlc) > 0);
}

/** The causal length of the life that a change begins, changes or ends. */
function lifeMeantBy({ causalLength }: RowChange): number {
  return causalLength % 2 === 1 ? causalLength : causalLength - 1;
}

/** Whether the change writes all columns. */
function looksLikeInsert(store: Store, row: RowChange): boolean {
  const columns = tableOf(store, row)?.dataColumns.length ?? 0;
  return row.causalLength % 2 === 1 && row.cells.length >= columns;
}

function tableOf(store: Store, { table }: RowChange): TableSchema | undefined {
  return store.tables.find((one) => idOf(one) === table);
}

function stateOf(store: Store, { table, key }: RowChange): RowState | null {
  try {
    const from = encodeKey(key);
    const to = new Uint8Array(from.length + 1);
    to.set(from);
    return store.readRows(table, from, to, 1).rows[0] ?? null;
  } catch (error) {
    if (error instanceof WireError) return null;
    throw error;
  }
}

function after({ ms, counter }: Hlc): Hlc {
  return counter < lastCounter ? { ms, counter: counter + 1 } : { ms: ms + 1, counter: 0 };
}
