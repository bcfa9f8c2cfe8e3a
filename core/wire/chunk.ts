/** A chunk on the wire: its actor, version, index and count, its timestamp, and the payload as its actor encoded it. */
import type { ActorId } from "../base/ids.ts";
import { inHeapBytes, Slab } from "../base/slab.ts";
import type { Hlc } from "../clock/hlc.ts";
import type { Chunk } from "../node/store.ts";
import { maxChunksPerVersion, maxPayloadBytes, maxSealBytes } from "./limits.ts";
import type { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import type { Writer } from "./writer.ts";

/** 48 bits of milliseconds and 16 of counter: 8 bytes, whose order is the order of the timestamps. */
export function writeHlc(w: Writer, timestamp: Hlc): void {
  w.u16(Math.floor(timestamp.ms / 0x1_0000_0000));
  w.u32(timestamp.ms % 0x1_0000_0000);
  w.u16(timestamp.counter);
}

/** @throws WireError */
export function readHlc(r: Reader): Hlc {
  const high = r.u16();
  const ms = high * 0x1_0000_0000 + r.u32();
  return { ms, counter: r.u16() };
}

/** The most bytes that a chunk's header takes: id 16, three varints, timestamp 8, payload length. */
export const maxChunkHeaderBytes = 16 + 8 + 3 + 3 + 8 + 4;

export function writeChunk(w: Writer, chunk: Chunk): void {
  w.id(chunk.actor);
  w.varint(chunk.version);
  w.varint(chunk.index);
  w.varint(chunk.count);
  writeHlc(w, chunk.hlc);
  w.bytes(chunk.payload);
}

/** Payloads live as long as a store keeps their versions. Separate slabs stop them from keeping whole messages alive. */
const payloads = new Slab(16 * 1024);

/** @throws WireError */
export function readChunk(r: Reader): Chunk {
  const actor = r.id() as ActorId;
  const version = r.varint();
  if (version === 0) throw new WireError("version 0");
  const index = r.varint();
  const count = r.varint();
  if (count > maxChunksPerVersion) throw new WireError("too many chunks in a version");
  if (index >= count) throw new WireError("chunk index out of range");
  const hlc = readHlc(r);
  return { actor, version, index, count, hlc, payload: ownPayload(r.bytes(maxPayloadBytes)) };
}

/** Seals (the signature data of chunks) are stored in their own slabs, like payloads. */
const seals = new Slab(16 * 1024);

/** Reads the seal that follows a chunk and attaches it, unless it is empty. @throws WireError */
export function readSeal(r: Reader, chunk: Chunk): Chunk {
  const seal = r.bytes(maxSealBytes);
  return seal.length === 0 ? chunk : { ...chunk, seal: seals.copy(seal, 0, seal.length) };
}

/** The maximum size of a chunk on the wire. */
export function chunkSize({ payload, seal }: Chunk): number {
  return (
    payload.length +
    maxChunkHeaderBytes +
    (seal === undefined ? 0 : seal.length + (seal.length < 128 ? 1 : 2))
  );
}

/** Copies a payload out of its buffer, unless it fills at least half of the buffer anyway. */
function ownPayload(payload: Uint8Array): Uint8Array {
  const size = payload.length;
  if (size <= inHeapBytes || size * 2 >= payload.buffer.byteLength) return payload;
  return payloads.copy(payload, 0, size);
}
