/**
 * Messages of anti-entropy. Two nodes that agree exchange one digest. Otherwise one sends a hash per bucket of actors, gets back
 * the holdings (the versions held) of the actors in the buckets that differ, and then requests versions in windows of bounded
 * size.
 */
import type { ActorId } from "../base/ids.ts";
import type { Interval } from "../base/interval-set.ts";
import type { Chunk, VersionRange, Want } from "../node/store.ts";
import { readChunk, readSeal, writeChunk } from "./chunk.ts";
import { beginMessage, type DecoderTable, decoderTable } from "./envelope.ts";
import { maxChunksPerVersion, maxFrameBytes } from "./limits.ts";
import type { Reader } from "./reader.ts";
import { readHash, type WireHash, writeHash } from "./wire-hash.ts";
import { type RepairMessage, repairDecoders } from "./repair-messages.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";
import { type KnownMember, readKnownMembers, writeKnownMembers } from "./known-members.ts";

/** A summary of a node's holdings. All three hashes describe the same moment. */
export interface Digest {
  /** The hash of all versions held, whole or in part. */
  readonly holdings: WireHash;
  /** The hash of all live rows with their merge metadata. */
  readonly state: WireHash;
  readonly schema: WireHash;
  /** Whether some versions are quarantined. If so, equal holdings need not mean equal state hashes. */
  readonly quarantined: boolean;
  /** Whether this digest is itself a reply, which gets no digest in return. */
  readonly reply: boolean;
  /** Whether the sender's new versions came by sync, so that no broadcast will bring them. */
  readonly news: boolean;
  /** Whether the sender has stranded versions (see `HoldingsEntry.stranded`), which its holdings do not show. */
  readonly hasStranded?: true;
}

/** What a peer holds of an actor. One actor may span several entries. */
export interface HoldingsEntry {
  readonly actor: ActorId;
  /** Versions held whole: ascending, disjoint. */
  readonly held: readonly Interval[];
  readonly partial: readonly {
    readonly version: number;
    readonly count: number;
    readonly have: readonly Interval[];
  }[];
  /** Versions that the peer has but cannot apply, because they wait for a write that no member seems to hold (OR06). */
  readonly stranded?: readonly Interval[];
}

export type SyncMessage =
  | ({ readonly type: "digest" } & Digest)
  | {
      readonly type: "ask";
      readonly token: number;
      readonly holdings: WireHash;
      /** The hashes of 2^n buckets of actors, each as two 32-bit halves. */
      readonly buckets: Int32Array;
    }
  | {
      readonly type: "tell";
      readonly token: number;
      readonly page: number;
      readonly last: boolean;
      /** The hash of all that the peer holds, as of this page. */
      readonly holdings: WireHash;
      readonly entries: readonly HoldingsEntry[];
      readonly members?: readonly KnownMember[];
    }
  | {
      readonly type: "request";
      readonly id: number;
      readonly maxBytes: number;
      readonly wants: readonly Want[];
    }
  | { readonly type: "chunks"; readonly id: number; readonly chunks: readonly Chunk[] }
  | {
      readonly type: "done";
      readonly id: number;
      /** Whether the peer could not serve the request now. If so, the other fields are meaningless. */
      readonly failed: boolean;
      readonly overwritten: readonly VersionRange[];
      /** Versions that the peer holds but that did not fit in `maxBytes`. They must be requested again. */
      readonly rest: readonly Want[];
      /** Hashes of the regional tables and columns that the receiver must have dropped to accept `overwritten` (RG12). */
      readonly drops?: readonly number[];
    }
  | RepairMessage;

/** The most wanted ranges in one request, and the most ranges in one answer. */
export const maxWants = 1024;
export const maxOverwrittenRanges = 65_536;
/** The most drops in one answer. Overflow policy: the rest are not named, and so not waited for. */
export const maxDrops = 16_384;
/** The most ranges in one holdings entry or want; further ranges go into another. */
export const maxRangesPerEntry = 4096;
const maxEntriesPerPage = 4096;
/** The highest version number accepted; see `maxVersion` of the version tracker. */
export const versionBound = 2 ** 48;
/** 2^6 buckets at the most. */
const maxBucketBits = 6;

/** The byte that marks the last page of a listing. */
const lastPage = { plain: 2, withMembers: 3 };

const writer = new Writer(64 * 1024);
const noSeal = new Uint8Array(0);

export function encodeDigest(digest: Digest): Uint8Array {
  beginMessage(writer, "syncDigest");
  const { reply, quarantined, news, hasStranded } = digest;
  writer.u8((reply ? 1 : 0) | (quarantined ? 2 : 0) | (news ? 4 : 0) | (hasStranded ? 8 : 0));
  writeHash(writer, digest.holdings);
  writeHash(writer, digest.state);
  writeHash(writer, digest.schema);
  return writer.finish();
}

/** @param buckets 2^n hashes, each as two 32-bit halves */
export function encodeAsk(token: number, holdings: WireHash, buckets: Int32Array): Uint8Array {
  beginMessage(writer, "syncSummary");
  writer.u8(0);
  writer.varint(token);
  writeHash(writer, holdings);
  writer.u8(31 - Math.clz32(buckets.length / 2));
  for (const lane of buckets) writer.u32(lane >>> 0);
  return writer.finish();
}

/** A page of holdings, written entry by entry until it is full. */
export class HoldingsPageWriter {
  readonly #body = new Writer(4096);
  readonly #entry = new Writer(1024);
  #count = 0;

  get bytes(): number {
    return this.#body.length;
  }

  add(entry: HoldingsEntry): void {
    const w = this.#entry;
    w.reset();
    w.id(entry.actor);
    writeRanges(w, entry.held, 1);
    w.varint(entry.partial.length);
    for (const { version, count, have } of entry.partial) {
      w.varint(version);
      w.varint(count);
      writeRanges(w, have, 0);
    }
    if (entry.stranded !== undefined) writeRanges(w, entry.stranded, 1);
    this.#body.bytes(w.finish());
    this.#count++;
  }

  /** Returns the message and empties the page. */
  finish(
    token: number,
    page: number,
    last: boolean,
    holdings: WireHash,
    members: readonly KnownMember[] = [],
  ): Uint8Array {
    beginMessage(writer, "syncSummary");
    writer.u8(1);
    writer.varint(token);
    writer.varint(page);
    const end = members.length > 0 ? lastPage.withMembers : lastPage.plain;
    writer.u8(last ? end : 0);
    writeHash(writer, holdings);
    writer.varint(this.#count);
    writer.raw(this.#body.finish());
    if (members.length > 0) writeKnownMembers(writer, members);
    this.#body.reset();
    this.#count = 0;
    return writer.finish();
  }
}

export function encodeRequest(id: number, maxBytes: number, wants: readonly Want[]): Uint8Array {
  beginMessage(writer, "syncRequest");
  writer.varint(id);
  writer.varint(maxBytes);
  writeWants(writer, wants);
  return writer.finish();
}

/** Whether any chunk has a seal (signature data). Sealed chunks travel in a message kind of their own. */
export function hasSeals(chunks: readonly Chunk[]): boolean {
  return chunks.some(({ seal }) => seal !== undefined);
}

export function encodeChunks(id: number, chunks: readonly Chunk[]): Uint8Array {
  const sealed = hasSeals(chunks);
  beginMessage(writer, sealed ? "sealedChunks" : "syncChunks");
  writer.varint(id);
  writer.varint(chunks.length);
  for (const chunk of chunks) {
    writeChunk(writer, chunk);
    if (sealed) writer.bytes(chunk.seal ?? noSeal);
  }
  return writer.finish();
}

export function encodeDone(
  id: number,
  failed: boolean,
  overwritten: readonly VersionRange[],
  rest: readonly Want[],
  drops: readonly number[] = [],
): Uint8Array {
  beginMessage(writer, "syncDone");
  writer.varint(id);
  writer.u8(failed ? 1 : 0);
  writer.varint(overwritten.length);
  for (const { actor, from, to } of overwritten) {
    writer.id(actor);
    writer.varint(from);
    writer.varint(to - from);
  }
  writeWants(writer, rest);
  if (drops.length > 0) writer.varint(drops.length);
  for (const drop of drops) writer.u32(drop);
  return writer.finish();
}

function writeWants(w: Writer, wants: readonly Want[]): void {
  w.varint(wants.length);
  for (const { actor, from, to, chunks } of wants) {
    w.id(actor);
    w.varint(from);
    w.varint(to - from);
    writeRanges(w, chunks ?? [], 0);
  }
}

/** Ascending, disjoint ranges as differences: distance from the end of the previous range, length − 1. */
export function writeRanges(w: Writer, ranges: readonly Interval[], lowest: number): void {
  w.varint(ranges.length);
  let next = lowest;
  for (const [from, to] of ranges) {
    w.varint(from - next);
    w.varint(to - from);
    next = to + 1;
  }
}

export function readRanges(r: Reader, lowest: number, bound: number): Interval[] {
  const count = r.count(2, maxRangesPerEntry);
  const ranges: Interval[] = [];
  let next = lowest;
  for (let i = 0; i < count; i++) {
    const from = next + r.varint();
    const to = from + r.varint();
    if (to > bound) throw new WireError("range out of bounds");
    ranges.push([from, to]);
    next = to + 1;
  }
  return ranges;
}

function readVersion(r: Reader): number {
  const version = r.varint();
  if (version < 1 || version > versionBound) throw new WireError("version out of range");
  return version;
}

function readWants(r: Reader): Want[] {
  // Each want takes at least 19 bytes: an id, the first version, the length and a count of chunk ranges.
  const count = r.count(19, maxWants);
  const wants: Want[] = [];
  for (let i = 0; i < count; i++) {
    const actor = r.id() as ActorId;
    const from = readVersion(r);
    const to = from + r.varint();
    if (to > versionBound) throw new WireError("version out of range");
    const chunks = readRanges(r, 0, maxChunksPerVersion - 1);
    if (chunks.length === 0) wants.push({ actor, from, to });
    else if (from === to) wants.push({ actor, from, to, chunks });
    else throw new WireError("chunks of several versions");
  }
  return wants;
}

function readSummary(r: Reader): SyncMessage {
  const part = r.u8();
  const token = r.varint();
  if (part === 0) {
    const holdings = readHash(r);
    const bits = r.u8();
    if (bits > maxBucketBits) throw new WireError("too many buckets");
    const buckets = new Int32Array(2 << bits);
    for (let i = 0; i < buckets.length; i++) buckets[i] = r.u32();
    return { type: "ask", token, holdings, buckets };
  }
  if (part !== 1) throw new WireError("message is neither a request nor a reply");
  const page = r.varint();
  const end = r.u8();
  const holdings = readHash(r);
  // Each entry takes at least 19 bytes: a length, an id and two counts.
  const count = r.count(19, maxEntriesPerPage);
  const entries: HoldingsEntry[] = [];
  for (let i = 0; i < count; i++) {
    const outer = r.enter(r.remaining);
    entries.push(readEntry(r));
    r.leave(outer);
  }
  const tell = { type: "tell", token, page, last: end !== 0, holdings, entries } as const;
  return end === lastPage.withMembers ? { ...tell, members: readKnownMembers(r) } : tell;
}

function readEntry(r: Reader): HoldingsEntry {
  const actor = r.id() as ActorId;
  const held = readRanges(r, 1, versionBound);
  const partial = r.list(3, maxRangesPerEntry, () => {
    const version = readVersion(r);
    const chunks = r.varint();
    if (chunks < 1 || chunks > maxChunksPerVersion) throw new WireError("invalid chunk count");
    return { version, count: chunks, have: readRanges(r, 0, chunks - 1) };
  });
  if (r.remaining === 0) return { actor, held, partial };
  return { actor, held, partial, stranded: readRanges(r, 1, versionBound) };
}

function readChunks(r: Reader, read: (r: Reader) => Chunk): SyncMessage {
  const id = r.varint();
  // Each chunk takes at least 28 bytes: an id, three varints, a timestamp and a payload length.
  const chunks = r.list(28, maxChunksPerVersion, () => read(r));
  return { type: "chunks", id, chunks };
}

function readDone(r: Reader): SyncMessage {
  const id = r.varint();
  const failed = r.u8() !== 0;
  const overwritten = r.list(18, maxOverwrittenRanges, () => {
    const actor = r.id() as ActorId;
    const from = readVersion(r);
    const to = from + r.varint();
    if (to > versionBound) throw new WireError("version out of range");
    return { actor, from, to };
  });
  const done = { type: "done", id, failed, overwritten, rest: readWants(r) } as const;
  const length = r.remaining === 0 ? 0 : r.count(4, maxDrops);
  return length === 0 ? done : { ...done, drops: Array.from({ length }, () => r.u32()) };
}

export const syncDecoders: DecoderTable<SyncMessage> = decoderTable<SyncMessage>({
  syncDigest: (r) => {
    const flags = r.u8();
    const holdings = readHash(r);
    const state = readHash(r);
    const schema = readHash(r);
    const quarantined = (flags & 2) !== 0;
    const [reply, news] = [(flags & 1) !== 0, (flags & 4) !== 0];
    const digest = { type: "digest", holdings, state, schema, quarantined, reply, news } as const;
    return (flags & 8) === 0 ? digest : { ...digest, hasStranded: true };
  },
  syncSummary: readSummary,
  syncRequest: (r) => ({
    type: "request",
    id: r.varint(),
    maxBytes: r.varint(),
    wants: readWants(r),
  }),
  syncChunks: (r) => readChunks(r, readChunk),
  sealedChunks: (r) => readChunks(r, (from) => readSeal(from, readChunk(from))),
  syncDone: readDone,
  ...repairDecoders,
});

/** The longest anti-entropy message. */
export const maxSyncBytes = maxFrameBytes;
