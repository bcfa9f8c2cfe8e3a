/** Turns a local transaction's changes into the chunks of a version. */
import type { HybridClock } from "../../core/clock/hybrid-clock.ts";
import type { NetChange } from "../../core/crdt/net-change.ts";
import { OpError } from "../../core/crdt/op-values.ts";
import type { Chunk } from "../../core/node/store.ts";
import { encodeChunks } from "../../core/wire/changes.ts";
import { maxChunksPerVersion, maxPayloadBytes } from "../../core/wire/limits.ts";
import { latestOverwritten } from "./transaction.ts";
import type { VersionLog } from "./version-log.ts";

/** Anything that can fail runs before the clock advances. @returns at least one chunk. @throws OpError */
export function chunksOf(
  changes: readonly NetChange[],
  { actor, head }: VersionLog,
  clock: HybridClock,
  wallMs: number,
  chunkBytes: number,
): Chunk[] {
  const payloads = encodeChunks(
    changes.flatMap((change) => change.sent),
    chunkBytes,
    { actor, version: head + 1 },
  );
  const count = payloads.length;
  if (count > maxChunksPerVersion || payloads.some((bytes) => bytes.length > maxPayloadBytes)) {
    throw new OpError("SQLITE_TOOBIG", "a row or the transaction is too large to replicate");
  }
  const hlc = clock.tick(wallMs, latestOverwritten(changes));
  if (hlc === null) {
    throw new OpError(
      "SQLITE_RANGE",
      "a cell has the highest possible timestamp and cannot be written again",
    );
  }
  return payloads.map((payload, index) => ({
    actor,
    version: head + 1,
    index,
    count,
    hlc,
    payload,
  }));
}
