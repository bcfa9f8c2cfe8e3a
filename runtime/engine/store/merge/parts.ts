/** Keeps the received chunks ("parts") of a large version in `patina_part`, until all of its chunks have arrived. */
import { assert } from "../../../../core/base/assert.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import type { ActorLog } from "../log/actor-table.ts";
import { loadPayload, storePayload } from "../log/payload.ts";
import { headOf, withSeal } from "../log/version-log.ts";
import type { PartialVersion } from "../../../../core/node/held-versions.ts";

/** Parts are soon read again and deleted, so compression pays only where they would take many megabytes. */
const maxPlainParts = 256;

export function writeParts(engine: Engine, log: ActorLog, chunks: readonly Chunk[]): void {
  const insert = engine.statements.get(
    "INSERT INTO patina_part VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
  );
  for (const chunk of chunks) {
    const { version, index, count, hlc, payload, seal } = chunk;
    const { sum, bytes } = storePayload(
      payload,
      count <= maxPlainParts ? Infinity : engine.thresholds.compressFromBytes,
      headOf(log.n, chunk),
    );
    insert.run(log.n, version, index, count, hlc.ms, hlc.counter, sum, bytes, seal ?? null);
  }
}

/** @throws CorruptionError */
export function readPart(
  engine: Engine,
  { n: actorNumber, actor }: ActorLog,
  { version, count, hlc }: PartialVersion,
  index: number,
): Chunk {
  const row = engine.statements
    .get("SELECT sum, payload, seal FROM patina_part WHERE actor = ? AND version = ? AND idx = ?")
    .raw()
    .get(actorNumber, version, index);
  assert(row !== undefined, "a part that is held is in the file");
  const [sum, bytes, seal] = row as [number, Uint8Array, Uint8Array | null];
  const head = { actorNumber, version, index, count, ...hlc, seal };
  const payload = loadPayload(sum, bytes, head, `part ${index} of version ${version} of ${actor}`);
  return withSeal({ actor, version, index, count, hlc, payload }, seal);
}

/** Deletes the parts of a version whose index is less than `below`. */
export function deleteParts(engine: Engine, log: ActorLog, version: number, below: number): void {
  engine.statements
    .get("DELETE FROM patina_part WHERE actor = ? AND version = ? AND idx < ?")
    .run(log.n, version, below);
}
