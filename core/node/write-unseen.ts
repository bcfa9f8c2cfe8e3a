/**
 * When a node begins anew with an image of another node's database, the image lacks versions that only this node has: its
 * own, and those of nodes that nobody else could reach. If no tombstones were forgotten in between, they are copied as they
 * are. Otherwise they might bring deleted rows back, so their changes are written again one by one, as versions of the
 * node's fresh author:
 *
 * - with their old stamps, so that they overwrite nothing that was written since;
 * - without changes of rows that the image does not have, unless this node itself inserted them;
 * - without increments of counters, as in `write-again.ts`.
 */
import { type ActorId, compareIds } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { encodeKey } from "../crdt/key.ts";
import { schemaTable } from "../crdt/schema-rows.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeChanges, encodeChunks, type RowChange } from "../wire/changes.ts";
import { targetChunkBytes } from "../wire/limits.ts";
import { WireError } from "../wire/wire-error.ts";
import type { Chunk, Served, Store, StoreSummary, VersionRange } from "./store.ts";

/** Versions read at a time. */
const windowVersions = 256;
const lastCounter = 0xffff;

interface Version {
  readonly actor: ActorId;
  readonly hlc: Hlc;
  readonly chunks: Chunk[];
}

/**
 * @param from the store that was left behind
 * @param into an image of another's, under an author that has written nothing yet
 * @param seal signs a chunk, where versions are signed
 * @returns the new versions, as if they had been committed now
 */
export function writeUnseen(
  from: Store,
  into: Store,
  wallMs: number,
  seal: (chunk: Chunk) => Chunk = (chunk) => chunk,
): { readonly chunks: readonly Chunk[]; readonly summary: StoreSummary }[] {
  const again: { readonly chunks: readonly Chunk[]; readonly summary: StoreSummary }[] = [];
  let last: Hlc | null = null;
  const missing = missingIn(into, from);
  const inserts = from.ownInserts(missing);
  const unrecorded = VersionSet.of(inserts.unrecorded);
  for (const { hlc, chunks } of read(from, missing)) {
    const { actor: author, version } = chunks[0] as Chunk;
    const isOwnRow = (row: RowChange): boolean =>
      inserts.has(row.table, row.key, lifeMeantBy(row)) ||
      (unrecorded.has(author, version) && looksLikeInsert(from, row));
    const rows = chunks
      .flatMap(({ payload }) => decodeChanges(payload))
      .flatMap((row) => keptOf(into, row, isOwnRow(row)) ?? []);
    if (rows.length === 0) continue;
    last = last !== null && compareHlc(hlc, last) <= 0 ? after(last) : hlc;
    const stamp = last;
    const payloads = encodeChunks(rows, targetChunkBytes);
    const { actor } = into;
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
  return again;
}

/** Whether neither has forgotten a tombstone that the other may need, nor is about to. */
function isSameEra({ collection: a }: Store, { collection: b }: Store): boolean {
  return a.era === b.era && a.agreed === null && b.agreed === null;
}

/** As `writeUnseen`, but copies the versions as they are if no tombstones were forgotten in between. */
export function carryOver(...args: Parameters<typeof writeUnseen>): ReturnType<typeof writeUnseen> {
  const [from, into, wallMs] = args;
  if (!isSameEra(from, into)) return writeUnseen(...args);
  for (const { chunks, overwritten } of serve(from, missingIn(into, from))) {
    into.receive(wallMs, chunks, overwritten);
  }
  return [];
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

/** What is to be written again of a change; null: nothing. @param isOwnRow only this node knows of the row's insert */
function keptOf(into: Store, row: RowChange, isOwnRow: boolean): RowChange | null {
  // Rows of the cluster's schema are never deleted.
  if (row.table === schemaTable || tableOf(into, row) === undefined) return row;
  const cells = row.cells.filter((cell) => !("add" in cell));
  if (cells.length === 0 && row.cells.length > 0) return null;
  const life = lifeOf(into, row);
  const goesOn = life > 0 && (row.causalLength === life || row.causalLength === life + 1);
  return goesOn || (isOwnRow && row.causalLength > life) ? { ...row, cells } : null;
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

function lifeOf(store: Store, { table, key }: RowChange): number {
  try {
    const from = encodeKey(key);
    const to = new Uint8Array(from.length + 1);
    to.set(from);
    return store.readRows(table, from, to, 1).rows[0]?.causalLength ?? 0;
  } catch (error) {
    if (error instanceof WireError) return 0;
    throw error;
  }
}

function after({ ms, counter }: Hlc): Hlc {
  return counter < lastCounter ? { ms, counter: counter + 1 } : { ms: ms + 1, counter: 0 };
}
