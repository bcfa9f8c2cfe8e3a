/**
 * Simulated nodes neither sign nor check signatures. In a scenario with `signed`, every chunk that a node sends carries a blank
 * seal (signature block) of the real size, so that messages have as many bytes as those of real nodes.
 */
import type { Event } from "../../core/node/event.ts";
import type { Chunk } from "../../core/node/store.ts";

/** The format, the key's id, the link to the previous chunk, and an Ed25519 signature. */
export const blankSeal = new Uint8Array(1 + 8 + 24 + 64);

/** The event with a seal on each chunk that the replica may send. */
export function withSeals(event: Event): Event {
  if (event.type === "committed") return { ...event, chunks: event.chunks.map(sealed) };
  if (event.type !== "stored" || event.response.type !== "serve") return event;
  return { ...event, response: { ...event.response, chunks: event.response.chunks.map(sealed) } };
}

function sealed(chunk: Chunk): Chunk {
  return chunk.seal === undefined ? { ...chunk, seal: blankSeal } : chunk;
}
