/**
 * Versions that must be applied together, such as the steps of a migration, stand between two *brackets* (OR03). A
 * bracket is a version without changes. It is stored and forwarded like any other.
 */
import type { Chunk } from "../node/store.ts";
import { emptyPayload } from "../wire/changes.ts";
import type { ActorId } from "../base/ids.ts";
import { copyTimestamp } from "../crdt/copy-timestamp.ts";

/** Makes a bracket. Its timestamp is backdated, so it advances no clock, and has a counter higher than any clock reaches. */
export function bracket(actor: ActorId, version: number, wallMs: number): Chunk {
  const hlc = copyTimestamp({ ms: Math.floor(wallMs), counter: 0xffff - (version % 0x8000) });
  return { actor, version, index: 0, count: 1, hlc, payload: emptyPayload };
}

export function isBracket({ count, payload }: Chunk): boolean {
  return count === 1 && payload.length === 1 && payload[0] === emptyPayload[0];
}
