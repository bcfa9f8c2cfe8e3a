/**
 * The messages of membership. All but the rare ones are small: an idle ping is 18 bytes and its ack 14. Headers name an identity
 * by the low 32 bits of its tag (a 48-bit hash). Together with the sender's address, that is enough to notice that the identity
 * has changed.
 *
 * All messages are decoded into one reused object, so copy whatever you keep. `core/swim` writes the same layouts through the
 * functions here.
 */
import {
  beginMessage,
  type Decoded,
  decodeMessage,
  type Decoder,
  decoderTable,
  type DecoderTable,
} from "./envelope.ts";
import { maxFrameBytes } from "./limits.ts";
import type { Reader } from "./reader.ts";
import { maxRecords, readUpdates, RecordBatch } from "./swim-records.ts";
import { WireError } from "./wire-error.ts";
import type { Writer } from "./writer.ts";

export type SwimKind =
  | "ping"
  | "ack"
  | "nack"
  | "pingReq"
  | "gossip"
  | "memberDigest"
  | "memberGroups"
  | "join"
  | "joinReply";

/** ping: answer over the reliable path. */
export const flagReliable = 1;
/** ack: relayed by a helper, so its digest is not the target's. */
export const flagRelayed = 1;
/** ack, gossip: the sender does not know the receiver, which should introduce itself. */
export const flagIntroduce = 2;
/** memberGroups: these are all members of the groups (hash buckets) listed; answer with what differs. */
export const flagListing = 4;

/** log2 of the most groups that a digest has. */
export const maxDepth = 8;

/** The object that the decoders fill. Which fields are valid depends on `kind`. */
export class SwimMessage {
  kind: SwimKind = "ping";
  flags = 0;
  /** The sequence number of a ping, repeated in its ack, nack and pingReq. */
  seq = 0;
  /** The low tag of the sender; in a relayed ack, of the member that was reached. */
  source = 0;
  /** The low tag of the target, and its high part if the message has it. */
  target = 0;
  targetHi = 0;
  /** The digest of the sender's whole member list. */
  root = 0;
  /** The sender's estimate of the cluster's size; 0 if the message has none. */
  size = 0;
  /** log2 of the number of groups. */
  depth = 0;
  /** The digest of each group (hash bucket of members). */
  readonly digests = new Uint32Array(1 << maxDepth);
  /** 1 for each group that is listed. */
  readonly listed = new Uint8Array(1 << maxDepth);
  readonly records = new RecordBatch();
  /** The identity tags that the sender asks for, as pairs of high and low halves. */
  readonly wants: number[] = [];
}

const message = new SwimMessage();

function begin(kind: SwimKind): SwimMessage {
  message.kind = kind;
  message.flags = 0;
  message.size = 0;
  message.root = 0;
  message.records.clear();
  message.wants.length = 0;
  return message;
}

function readPing(r: Reader): SwimMessage {
  const m = begin("ping");
  m.flags = r.u8();
  m.seq = r.u16();
  m.source = r.u32();
  m.target = r.u32();
  m.root = r.u32();
  m.size = readUpdates(r, m.records);
  return m;
}

function readAck(r: Reader): SwimMessage {
  const m = begin("ack");
  m.flags = r.u8();
  m.seq = r.u16();
  m.source = r.u32();
  m.root = r.u32();
  m.size = readUpdates(r, m.records);
  return m;
}

function readNack(r: Reader): SwimMessage {
  const m = begin("nack");
  m.seq = r.u16();
  return m;
}

function readPingReq(r: Reader): SwimMessage {
  const m = begin("pingReq");
  m.seq = r.u16();
  m.source = r.u32();
  m.targetHi = r.u16();
  m.target = r.u32();
  return m;
}

function readGossip(r: Reader): SwimMessage {
  const m = begin("gossip");
  m.flags = r.u8();
  m.source = r.u32();
  m.size = readUpdates(r, m.records);
  return m;
}

function readDepth(r: Reader): number {
  const depth = r.u8();
  if (depth > maxDepth) throw new WireError("too many groups");
  return depth;
}

function readMemberDigest(r: Reader): SwimMessage {
  const m = begin("memberDigest");
  m.source = r.u32();
  m.depth = readDepth(r);
  const groups = 1 << m.depth;
  for (let i = 0; i < groups; i++) m.digests[i] = r.u32();
  return m;
}

function readMemberGroups(r: Reader): SwimMessage {
  const m = begin("memberGroups");
  m.flags = r.u8();
  m.source = r.u32();
  m.depth = readDepth(r);
  const groups = 1 << m.depth;
  m.listed.fill(0);
  const listed = r.count(1, groups);
  for (let i = 0; i < listed; i++) {
    const group = r.u8();
    if (group >= groups) throw new WireError("no such group");
    m.listed[group] = 1;
  }
  m.size = readUpdates(r, m.records);
  const wants = r.count(6, maxRecords);
  for (let i = 0; i < wants; i++) m.wants.push(r.u16(), r.u32());
  return m;
}

function readJoin(r: Reader): SwimMessage {
  const m = begin("join");
  m.size = readUpdates(r, m.records);
  return m;
}

function readJoinReply(r: Reader): SwimMessage {
  const m = begin("joinReply");
  m.flags = r.u8();
  m.source = r.u32();
  m.size = readUpdates(r, m.records);
  return m;
}

const decoders: Readonly<Record<SwimKind, Decoder<SwimMessage>>> = {
  ping: readPing,
  ack: readAck,
  nack: readNack,
  pingReq: readPingReq,
  gossip: readGossip,
  memberDigest: readMemberDigest,
  memberGroups: readMemberGroups,
  join: readJoin,
  joinReply: readJoinReply,
};

const table: DecoderTable<SwimMessage> = decoderTable(decoders);

/** The result is valid until the next call. */
export function decodeSwim(bytes: Uint8Array): Decoded<SwimMessage> {
  return decodeMessage(bytes, table, maxFrameBytes);
}

export function beginPing(
  w: Writer,
  flags: number,
  seq: number,
  source: number,
  target: number,
  root: number,
): void {
  beginMessage(w, "ping");
  w.u8(flags);
  w.u16(seq);
  w.u32(source);
  w.u32(target);
  w.u32(root);
}

export function beginAck(
  w: Writer,
  flags: number,
  seq: number,
  source: number,
  root: number,
): void {
  beginMessage(w, "ack");
  w.u8(flags);
  w.u16(seq);
  w.u32(source);
  w.u32(root);
}

export function writeNack(w: Writer, seq: number): void {
  beginMessage(w, "nack");
  w.u16(seq);
}

export function writePingReq(
  w: Writer,
  seq: number,
  source: number,
  targetHi: number,
  targetLo: number,
): void {
  beginMessage(w, "pingReq");
  w.u16(seq);
  w.u32(source);
  w.u16(targetHi);
  w.u32(targetLo);
}

/** Writes the header that gossip and joinReply messages share. */
export function beginNews(
  w: Writer,
  kind: "gossip" | "joinReply",
  flags: number,
  source: number,
): void {
  beginMessage(w, kind);
  w.u8(flags);
  w.u32(source);
}

/** Writes the header of a digest message. The caller then writes the 2^depth group digests. */
export function beginMemberDigest(w: Writer, source: number, depth: number): void {
  beginMessage(w, "memberDigest");
  w.u32(source);
  w.u8(depth);
}

/**
 * Writes the header of a memberGroups message. The caller then writes the records and wanted tags. `listed`: a byte for
 * each of the 2^depth groups, or null if none is listed.
 */
export function beginMemberGroups(
  w: Writer,
  source: number,
  depth: number,
  listed: Uint8Array | null,
): void {
  beginMessage(w, "memberGroups");
  w.u8(listed === null ? 0 : flagListing);
  w.u32(source);
  w.u8(depth);
  let count = 0;
  const groups = listed === null ? 0 : 1 << depth;
  for (let i = 0; i < groups; i++) count += listed?.[i] ?? 0;
  w.varint(count);
  for (let i = 0; i < groups; i++) if (listed?.[i] === 1) w.u8(i);
}
