/**
 * The messages that broadcast new versions (Plumtree: Leitão, Pereira, Rodrigues, SRDS 2007). A push is a hop count, a byte of
 * flags, a chunk and, if a flag says so, its seal (signature data). With this order a forwarder only copies the bytes and patches
 * the hop count, and a duplicate is recognised without reading the payload.
 */
import type { ActorId } from "../base/ids.ts";
import { Slab } from "../base/slab.ts";
import type { Chunk } from "../node/store.ts";
import { readChunk, readSeal, writeChunk } from "./chunk.ts";
import { beginMessage, type DecoderTable, decoderTable, envelopeBytes } from "./envelope.ts";
import { maxChunksPerVersion, maxFrameBytes, targetChunkBytes } from "./limits.ts";
import { Reader } from "./reader.ts";
import { cachedId } from "./short-text.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";

/** Names one message of the broadcast: a chunk of a version. */
export interface ChunkRef {
  readonly actor: ActorId;
  readonly version: number;
  readonly index: number;
  readonly count: number;
}

/** A chunk that the sender has. */
export interface Announcement extends ChunkRef {
  /** How long the sender has had the chunk, in ms. A push would have arrived that much earlier than this message. */
  readonly ageMs: number;
}

export type GossipMessage =
  | { readonly type: "push"; readonly hops: number; readonly chunk: Chunk }
  | { readonly type: "ihave"; readonly have: readonly Announcement[] }
  /** Requests the chunks in `refs`, if any, and makes the link eager. */
  | { readonly type: "graft"; readonly refs: readonly ChunkRef[] }
  /** Makes the link lazy, so that it carries only announcements. */
  | { readonly type: "prune" };

/** The hop count of a spare copy: a second copy of a push, sent to another member of a region in case the first is late. */
export const expressHops = 0;

/** Higher hop counts are clamped to this. */
const maxHops = 255;

/** Higher ages are clamped to this. */
const maxAgeMs = 0xffff;

/** The most chunk references in one ihave or graft; more go into further messages. */
export const maxRefs = 1024;

/** Flag of a push: a seal follows the chunk. */
const sealed = 1;
/** Flag of a push: it may wait in batches on its way. */
const untimed = 2;
/** Flag of a push: its actor sent it along the computed routes. */
const routed = 4;

/** The offset of the hop count in a push. */
export const hopsAt = envelopeBytes;
const flagsAt = envelopeBytes + 1;
const chunkAt = envelopeBytes + 2;
/** The smallest encoded chunk reference: an id and three one-byte varints. */
const minRefBytes = 19;

const writer = new Writer(4096);
/** Pushes are kept to answer later requests, so they get slabs of their own. */
const pushes = new Slab(64 * 1024);

export function encodePush(chunk: Chunk, hops: number): Uint8Array {
  beginMessage(writer, "push");
  writer.u8(Math.min(hops, maxHops));
  writer.u8(chunk.seal === undefined ? 0 : sealed);
  writeChunk(writer, chunk);
  if (chunk.seal !== undefined) writer.bytes(chunk.seal);
  return writer.finish(pushes);
}

/** A push with another hop count; all other bytes, known or not, are unchanged. */
export function copyPush(push: Uint8Array, hops: number): Uint8Array {
  const copy = pushes.copy(push, 0, push.length);
  copy[hopsAt] = Math.min(hops, maxHops);
  return copy;
}

/** Call before the push is sent. */
export function markUntimed(push: Uint8Array): void {
  push[flagsAt] = (push[flagsAt] as number) | untimed;
}

/** Call before the push is sent. */
export function markRouted(push: Uint8Array): void {
  push[flagsAt] = (push[flagsAt] as number) | routed;
}

export function isRouted(push: Uint8Array): boolean {
  return ((push[flagsAt] as number) & routed) !== 0;
}

/** Makes a spare copy (see `expressHops`). It is useful only when the first copy is late, so it never waits in a batch. */
export function spareCopy(push: Uint8Array): Uint8Array {
  const copy = copyPush(push, expressHops);
  copy[flagsAt] = (copy[flagsAt] as number) & ~untimed;
  return copy;
}

/** Whether a push belongs to a large version, whose time depends on bandwidth more than on distance. */
export function isBulk(push: Uint8Array): boolean {
  return push.length > targetChunkBytes || (peekPush(push)?.count ?? 1) > 1;
}

export function isUntimed(push: Uint8Array): boolean {
  return ((push[flagsAt] as number) & untimed) !== 0;
}

/** @param atMs when each of `have` arrived, on the same clock as `nowMs`. */
export function encodeIhave(
  nowMs: number,
  have: readonly (ChunkRef & { readonly atMs: number })[],
): Uint8Array {
  beginMessage(writer, "ihave");
  writer.varint(have.length);
  for (const ref of have) {
    writeRef(ref);
    writer.u16(Math.min(Math.max(0, Math.round(nowMs - ref.atMs)), maxAgeMs));
  }
  return writer.finish();
}

export function encodeGraft(refs: readonly ChunkRef[]): Uint8Array {
  beginMessage(writer, "graft");
  writer.varint(refs.length);
  for (const ref of refs) writeRef(ref);
  return writer.finish();
}

export function encodePrune(): Uint8Array {
  beginMessage(writer, "prune");
  return writer.finish();
}

function writeRef(ref: ChunkRef): void {
  writer.id(ref.actor);
  writer.varint(ref.version);
  writer.varint(ref.index);
  writer.varint(ref.count);
}

/** @throws WireError */
function readRef(r: Reader): ChunkRef {
  const actor = r.id() as ActorId;
  const version = r.varint();
  const index = r.varint();
  const count = r.varint();
  checkRef(version, index, count);
  return { actor, version, index, count };
}

/** @throws WireError */
function readAnnouncement(r: Reader): Announcement {
  const actor = r.id() as ActorId;
  const version = r.varint();
  const index = r.varint();
  const count = r.varint();
  checkRef(version, index, count);
  return { actor, version, index, count, ageMs: r.u16() };
}

/** @throws WireError */
function checkRef(version: number, index: number, count: number): void {
  if (version === 0) throw new WireError("version 0");
  if (count > maxChunksPerVersion) throw new WireError("too many chunks in a version");
  if (index >= count) throw new WireError("chunk index out of range");
}

/** The fields before the payload of a push. Each `peekPush` overwrites them. */
export interface PushHeader {
  hops: number;
  actor: ActorId;
  version: number;
  index: number;
  count: number;
}

const header: PushHeader = { hops: 0, actor: "" as ActorId, version: 0, index: 0, count: 0 };
let peekAt = 0;

/** Reads the header of a push into a reused object. Null if the header is malformed; `decodeMessage` then says why. */
export function peekPush(bytes: Uint8Array): Readonly<PushHeader> | null {
  if (bytes.length < chunkAt + minRefBytes) return null;
  header.hops = bytes[hopsAt] as number;
  header.actor = cachedId(bytes, chunkAt) as ActorId;
  peekAt = chunkAt + 16;
  header.version = peekVarint(bytes);
  header.index = peekVarint(bytes);
  header.count = peekVarint(bytes);
  if (header.version < 1 || header.index < 0 || header.count <= header.index) return null;
  return header;
}

/** Reads a varint of the push header; −1 if the bytes hold no valid one. */
function peekVarint(bytes: Uint8Array): number {
  let value = 0;
  let scale = 1;
  while (peekAt < bytes.length) {
    const byte = bytes[peekAt++] as number;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return value <= Number.MAX_SAFE_INTEGER ? value : -1;
    scale *= 128;
    if (scale > 2 ** 49) return -1;
  }
  return -1;
}

export const gossipDecoders: DecoderTable<GossipMessage> = decoderTable<GossipMessage>({
  push: (r) => {
    const hops = r.u8();
    const flags = r.u8();
    const chunk = readChunk(r);
    return { type: "push", hops, chunk: (flags & sealed) === 0 ? chunk : readSeal(r, chunk) };
  },
  ihave: (r) => {
    const count = r.count(minRefBytes + 2, maxRefs);
    const have: Announcement[] = [];
    // Allocate the exact size at once. That is safe: the count was checked against the bytes.
    have.length = count;
    for (let i = 0; i < count; i++) have[i] = readAnnouncement(r);
    return { type: "ihave", have };
  },
  graft: (r) => {
    const refs = r.list(minRefBytes, maxRefs, () => readRef(r));
    return { type: "graft", refs };
  },
  prune: () => ({ type: "prune" }),
});

/** The longest broadcast message. */
export const maxGossipBytes = maxFrameBytes;
