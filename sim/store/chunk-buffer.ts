/** Buffers the chunks of a version that a memory store receives, until the version is complete. */
import { IntervalSet } from "../../core/base/interval-set.ts";
import { compareHlc } from "../../core/clock/hlc.ts";
import type { Chunk } from "../../core/node/store.ts";
import { maxChunksPerVersion } from "../../core/wire/limits.ts";
import type { Batch } from "./batch.ts";
import type { BufferedVersion, VersionLog } from "./version-log.ts";

/**
 * @returns all chunks of the version if this one completes it. Otherwise null, and `batch` records
 * the outcome.
 */
export function assemble(log: VersionLog, chunk: Chunk, batch: Batch): readonly Chunk[] | null {
  const { actor, version, index, count } = chunk;
  if (log.held.has(version)) {
    batch.known(actor, version);
    return null;
  }
  if (index >= count || count < 1 || count > maxChunksPerVersion) {
    batch.versions.push({ type: "rejected", actor, version, why: "chunk index past its count" });
    return null;
  }
  if (count === 1 && !log.partials.has(version)) return [chunk];
  const partial = buffer(log, chunk, batch);
  if (partial === null || partial.have.count < count) return null;
  log.dropPartial(version);
  const whole: Chunk[] = [];
  for (let i = 0; i < count; i++) whole.push(partial.chunks.get(i) as Chunk);
  return whole;
}

/** If the chunk contradicts the buffered ones, drops them all and returns null: either could be wrong. */
function buffer(log: VersionLog, chunk: Chunk, batch: Batch): BufferedVersion | null {
  const { actor, version, index, count, hlc } = chunk;
  let partial = log.partials.get(version);
  if (partial === undefined) {
    const have = new IntervalSet();
    partial = { log, version, count, hlc, chunks: new Map(), have, listed: false };
    log.addPartial(partial);
  } else if (partial.count !== count || compareHlc(partial.hlc, hlc) !== 0) {
    log.dropPartial(version);
    const why = "chunks of one version contradict each other";
    batch.versions.push({ type: "rejected", actor, version, why });
    return null;
  }
  if (partial.have.add(index) === 1) partial.chunks.set(index, chunk);
  if (!partial.listed) batch.touch(partial);
  partial.listed = true;
  return partial;
}

/** Call at the end of a batch: reports the versions that got chunks and are still incomplete. */
export function reportBuffered(batch: Batch): void {
  for (const { version, count: of, have, log } of batch.touched) {
    const partial = log.partials.get(version);
    if (partial === undefined) continue;
    partial.listed = false;
    batch.versions.push({ type: "buffered", actor: log.actor, version, have: have.count, of });
  }
}
