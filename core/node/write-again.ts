/**
 * When two nodes have written as one actor, the other members may hold either node's transaction under a given version
 * number, and never ask for the other one. So a node that has taken a fresh actor writes its versions again under the
 * new one. They keep their timestamps, so they overwrite nothing that was written since.
 *
 * Increments of counters are left out: they are in the totals of the shared actor, and would count twice.
 */
import type { ActorId } from "../base/ids.ts";
import { inRegionOf } from "./region.ts";
import { type CellWrite, decodeChanges, encodeChunks, type RowChange } from "../wire/changes.ts";
import type { Chunk, Store, StoreSummary } from "./store.ts";

/** How many versions are read at a time. */
const windowVersions = 256;
/** The most payload bytes to write again. Older versions are left to row repair. */
const maxBytes = 32 * 1024 * 1024;

/**
 * @param sinceMs only versions timestamped at or after this time
 * @param seal signs a chunk, where versions are signed
 * @returns the new versions, as if they had been committed now
 */
export function writeAgain(
  store: Store,
  former: ActorId,
  sinceMs: number,
  wallMs: number,
  seal: (chunk: Chunk) => Chunk = (chunk) => chunk,
): { readonly chunks: readonly Chunk[]; readonly summary: StoreSummary }[] {
  // The node wrote regional tables under a second actor.
  const actors = [
    [former, store.actor],
    [inRegionOf(store.regionalActor, former), store.regionalActor],
  ] as const;
  const again = actors.flatMap(([from, to]) =>
    writtenSince(store, from, sinceMs).map((chunks, i) => {
      return chunks.map((chunk) => seal(renumbered(chunk, to, i + 1)));
    }),
  );
  if (again.length === 0) return [];
  const { summary } = store.receive(wallMs, again.flat(), []);
  return again.map((chunks) => ({ chunks, summary }));
}

/** The actor's versions since `sinceMs`, ascending. */
function writtenSince(store: Store, actor: ActorId, sinceMs: number): Chunk[][] {
  const versions = new Map<number, Chunk[]>();
  let bytes = 0;
  let to = store.holdings().find((holdings) => holdings.actor === actor)?.head ?? 0;
  while (to >= 1 && bytes < maxBytes) {
    const from = Math.max(1, to - windowVersions + 1);
    const { chunks } = store.serve([{ actor, from, to }], Number.MAX_SAFE_INTEGER);
    const late = chunks.filter(({ hlc }) => hlc.ms >= Math.floor(sinceMs));
    for (const chunk of late) {
      bytes += chunk.payload.length;
      const others = versions.get(chunk.version);
      if (others === undefined) versions.set(chunk.version, [chunk]);
      else others.push(chunk);
    }
    if (late.length < chunks.length) break;
    to = from - 1;
  }
  return [...versions].sort(([a], [b]) => a - b).map(([, chunks]) => chunks);
}

/** The generations keep their names, so that they are the same as in the original, which some members may hold. */
function renumbered(chunk: Chunk, actor: ActorId, version: number): Chunk {
  const { index, count, hlc } = chunk;
  const rows = decodeChanges(chunk.payload, chunk);
  const isSame = rows.every(
    ({ inserter, cells }) => inserter === undefined && !cells.some(isIncrement),
  );
  if (isSame) return { actor, version, index, count, hlc, payload: chunk.payload };
  const kept = rows.map((row): RowChange => {
    return { ...row, cells: row.cells.filter((cell) => !isIncrement(cell)) };
  });
  const payload = encodeChunks(kept, Number.MAX_SAFE_INTEGER)[0] as Uint8Array;
  return { actor, version, index, count, hlc, payload };
}

function isIncrement(cell: CellWrite): boolean {
  return "add" in cell;
}
