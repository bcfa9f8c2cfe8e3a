/** The messages of membership as plain data, for tests and transcripts. */
import type { MemberState } from "../../../../core/node/event.ts";
import { beginMessage } from "../../../../core/wire/envelope.ts";
import {
  beginAck,
  beginMemberDigest,
  beginMemberGroups,
  beginNews,
  beginPing,
  flagListing,
  type SwimKind,
  type SwimMessage,
  writeNack,
  writePingReq,
} from "../../../../core/wire/swim-messages.ts";
import { type RecordBatch, states, writeRecord } from "../../../../core/wire/swim-records.ts";
import type { Writer } from "../../../../core/wire/writer.ts";

/** A claim about a member. */
export interface MemberRecord {
  readonly tagHi: number;
  readonly tagLo: number;
  readonly state: MemberState;
  readonly incarnation: number;
  /** For a suspect: the low halves of the accusers' tags; 0 stands for a second-hand report. */
  readonly accusers: readonly number[];
  /** For a member that is down or has left: the seconds since then. */
  readonly ageSec: number;
  /** The encoded identity (`core/swim/identity.ts`), or null in a short record. */
  readonly body: Uint8Array | null;
}

/** A message that can be kept, unlike the reused object into which it was decoded. */
export interface SwimMessageText {
  readonly kind: SwimKind;
  readonly flags?: number;
  readonly seq?: number;
  readonly source?: number;
  readonly target?: number;
  readonly targetHi?: number;
  readonly root?: number;
  readonly size?: number;
  readonly depth?: number;
  readonly digests?: readonly number[];
  readonly listed?: readonly number[];
  readonly records?: readonly MemberRecord[];
  readonly wants?: readonly number[];
}

export function describe(m: SwimMessage): SwimMessageText {
  const records: MemberRecord[] = [];
  for (let i = 0; i < m.records.length; i++) records.push(recordAt(m.records, i));
  const news = { records, size: m.size };
  const { kind, flags, seq, source, root, depth } = m;
  const groups = 1 << depth;
  const listed = Array.from(m.listed.keys()).filter((group) => m.listed[group] === 1);
  switch (kind) {
    case "ping":
      return { kind, flags, seq, source, target: m.target, root, ...news };
    case "ack":
      return { kind, flags, seq, source, root, ...news };
    case "nack":
      return { kind, seq };
    case "pingReq":
      return { kind, seq, source, targetHi: m.targetHi, target: m.target };
    case "gossip":
    case "joinReply":
      return { kind, flags, source, ...news };
    case "memberDigest":
      return { kind, source, depth, digests: Array.from(m.digests.subarray(0, groups)) };
    case "memberGroups":
      return { kind, flags, source, depth, listed, wants: m.wants.slice(), ...news };
    case "join":
      return { kind, ...news };
  }
}

/** The inverse of `describe`. */
export function encodeSwim(w: Writer, m: SwimMessageText): Uint8Array {
  const { flags = 0, seq = 0, source = 0, target = 0, targetHi = 0, root = 0, depth = 0 } = m;
  switch (m.kind) {
    case "ping":
      beginPing(w, flags, seq, source, target, root);
      break;
    case "ack":
      beginAck(w, flags, seq, source, root);
      break;
    case "nack":
      writeNack(w, seq);
      return w.finish();
    case "pingReq":
      writePingReq(w, seq, source, targetHi, target);
      return w.finish();
    case "gossip":
    case "joinReply":
      beginNews(w, m.kind, flags, source);
      break;
    case "memberDigest":
      beginMemberDigest(w, source, depth);
      for (const digest of m.digests ?? []) w.u32(digest);
      return w.finish();
    case "memberGroups": {
      const listed = new Uint8Array(1 << depth);
      for (const group of m.listed ?? []) listed[group] = 1;
      beginMemberGroups(w, source, depth, (flags & flagListing) === 0 ? null : listed);
      break;
    }
    case "join":
      beginMessage(w, "join");
      break;
  }
  const records = m.records ?? [];
  w.varint(records.length);
  if (records.length > 0) w.varint(m.size ?? 0);
  for (const record of records) writeRecordObject(w, record);
  if (m.kind === "memberGroups") {
    const wants = m.wants ?? [];
    w.varint(wants.length / 2);
    wants.forEach((half, index) => (index % 2 === 0 ? w.u16(half) : w.u32(half)));
  }
  return w.finish();
}

/** Re-exported from `kinds.ts`. */

/** A copy that outlives the next message. */
function recordAt(batch: RecordBatch, index: number): MemberRecord {
  const accusers: number[] = [];
  for (let i = 0; i < (batch.accuserCounts[index] as number); i++) {
    accusers.push(batch.accuserAt(index, i));
  }
  return {
    tagHi: batch.tagHi[index] as number,
    tagLo: batch.tagLo[index] as number,
    state: batch.stateAt(index),
    incarnation: batch.incarnations[index] as number,
    accusers,
    ageSec: batch.agesSec[index] as number,
    body: batch.bodies[index]?.slice() ?? null,
  };
}

function writeRecordObject(w: Writer, record: MemberRecord): void {
  writeRecord(
    w,
    record.tagHi,
    record.tagLo,
    states.indexOf(record.state),
    record.incarnation,
    { accusersAt: () => record.accusers.length, accuserAt: (_, i) => record.accusers[i] ?? 0 },
    0,
    record.ageSec,
    record.body,
  );
}
