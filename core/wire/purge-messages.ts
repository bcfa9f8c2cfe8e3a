/**
 * Messages of the rounds in which all members agree on the tombstones that may be purged (`core/purge`). They decide what a node
 * deletes, so each carries a checksum, and damaged messages are rejected. The leader of a round sends four orders. `close`: report
 * the versions that you hold. `agree`: fetch all that any member held, and store the *stable* versions, which all held. `begin`:
 * all have agreed, so a new era (count of purges) starts. `free`: the tombstones may be dropped.
 */
import type { ActorId, Address, NodeId } from "../base/ids.ts";
import type { Interval } from "../base/interval-set.ts";
import type { Participant, RegionRound } from "../node/purge-state.ts";
import { type RecordMessage, readRecordMessage, writeRecordMessage } from "./record-messages.ts";
import type { RegionMark } from "../node/region.ts";
import type { VersionRange } from "../node/store.ts";
import { beginMessage, decoderTable, type DecoderTable, envelopeBytes } from "./envelope.ts";
import { messageKinds, type MessageKind } from "./kinds.ts";
import { maxAddressBytes, maxChunksPerVersion } from "./limits.ts";
import { Reader } from "./reader.ts";
import { readRanges, versionBound, writeRanges } from "./sync-messages.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";

/** The versions of one actor that a node reports in a round. */
export interface HeldOfActor {
  readonly actor: ActorId;
  readonly held: readonly Interval[];
  /** Versions held in part, or being written to the store. */
  readonly coming: readonly Interval[];
}

/** A version that a node holds in part, and chunks of it that the node lacks. */
export interface HeldPart {
  readonly actor: ActorId;
  readonly version: number;
  readonly lacks: readonly Interval[];
}

/** The regional versions that a node reports in a round. */
export interface HeldOfRegion {
  readonly mark: RegionMark;
  /** The era (the last purge round) of the node's regional rows. */
  readonly era: number;
  readonly actors: readonly HeldOfActor[];
}

/** What the members of one region agree to; the fields are the same as for the cluster. */
export interface RegionOrder {
  readonly stable: readonly VersionRange[];
  readonly all: readonly VersionRange[];
}

/**
 * Describes a round to a node that missed it, so that the two can decide whose history prevails (`core/purge/seniority.ts`). The
 * older one does: `beganMs`, here and below, is when the oldest of the databases concerned was last empty.
 */
export interface RoundHistory {
  /** See `PurgeState`. */
  readonly beganMs: number;
  readonly stable: readonly VersionRange[];
}

/** Which rounds a node has agreed to or takes part in; 0 means none. */
export interface Standing {
  readonly type: "standing";
  /** Whether the sender wants the receiver to report its rounds in return. */
  readonly asks: boolean;
  /** Whether the sender has just started with an empty database, and so knows only what others have reported. */
  readonly fresh: boolean;
  readonly era: number;
  /**
   * `agreed`: the round that the sender has agreed to and whose era has not begun. `closing`: the round that it takes
   * part in.
   */
  readonly agreed: number;
  readonly closing: number;
  /** In an answer: the round that the asking node had agreed to. 0 if there was none, or nobody asked. */
  readonly about: number;
  /** The history of the latest round that the sender has agreed to. It is added for a node that is behind the sender. */
  readonly history?: RoundHistory;
  /** A round that the receiver must disregard, because the sender's data goes back further than that of the round's members. */
  readonly overrules?: number;
}

/** A request from a round's leader to all members, itself included. */
export type PurgeOrder =
  | {
      readonly type: "close";
      readonly round: number;
      readonly era: number;
      readonly members: readonly Participant[];
    }
  | {
      readonly type: "agree";
      readonly round: number;
      readonly stable: readonly VersionRange[];
      /** The versions that any member held. A member must hold them all before it agrees. */
      readonly all: readonly VersionRange[];
      /** The last round of each region, this one included. */
      readonly regions: readonly RegionRound[];
      /** The order for the receiver's region; null if the round does not cover its regional rows. */
      readonly region: RegionOrder | null;
      /** The earliest `beganMs` that any member reported. */
      readonly beganMs?: number;
    }
  | { readonly type: "begin" | "free" | "cancel"; readonly round: number };

export type PurgeAnswer =
  | {
      readonly type: "held";
      readonly round: number;
      readonly actors: readonly HeldOfActor[];
      /** The sender's regional versions; null if it has no regional rows that a round could cover. */
      readonly region: HeldOfRegion | null;
      /** See `PurgeState`. */
      readonly beganMs?: number;
      /** The versions held in part, both shared and regional. Sent only with `beganMs`, and not by earlier releases. */
      readonly parts?: readonly HeldPart[];
    }
  | { readonly type: "agreed" | "begun"; readonly round: number }
  | { readonly type: "refused"; readonly round: number; readonly why: string };

/** Asks the leader for a round: the sender's region has many tombstones, which the leader cannot see. */
export interface Wish {
  readonly type: "wish";
  /** The sender's era. */
  readonly round: number;
}

export type PurgeMessage = Standing | RecordMessage | PurgeOrder | PurgeAnswer | Wish;

const maxParticipants = 65_536;
const maxMarkBytes = 12;
const maxActorsTold = 65_536;
const maxRangesTold = 1_048_576;
/** The size limit of a reason: enough for a sentence that contains an address. */
const maxWhyBytes = maxAddressBytes + 100;
const types = [
  "close",
  "agree",
  "begin",
  "free",
  "cancel",
  "held",
  "agreed",
  "begun",
  "refused",
  "wish",
] as const;

const [asksBit, freshBit, explainsBit, historyBit, overrulesBit] = [1, 2, 4, 8, 16];

const writer = new Writer(4096);
const body = new Writer(4096);

export function kindOfPurge({ type }: PurgeMessage): MessageKind {
  if (type === "standing" || type === "retired") return type;
  return types.indexOf(type) < types.indexOf("held") ? "collectOrder" : "collectAnswer";
}

export function encodePurge(message: PurgeMessage): Uint8Array {
  body.reset();
  if (message.type === "standing") {
    writeStanding(message);
  } else if (message.type === "retired") {
    writeRecordMessage(body, message);
  } else {
    body.u8(types.indexOf(message.type));
    body.varint(message.round);
    writeFields(message);
    if ("beganMs" in message && message.beganMs !== undefined) body.varint(message.beganMs);
    if (message.type === "held" && message.parts !== undefined) writeParts(message.parts);
  }
  beginMessage(writer, kindOfPurge(message));
  writer.u32(checksum(body.view()));
  writer.append(body);
  return writer.finish();
}

function writeStanding(standing: Standing): void {
  const { asks, fresh, history, overrules } = standing;
  body.u8(
    (asks ? asksBit : 0) |
      (fresh ? freshBit : 0) |
      // Release 0.6.0 overrules no node without this bit.
      explainsBit |
      (history === undefined ? 0 : historyBit) |
      (overrules === undefined ? 0 : overrulesBit),
  );
  body.varint(standing.era);
  body.varint(standing.agreed);
  body.varint(standing.closing);
  body.varint(standing.about);
  if (history !== undefined) {
    body.varint(history.beganMs);
    writeVersions(history.stable);
  }
  if (overrules !== undefined) body.varint(overrules);
}

function writeFields(message: Exclude<PurgeMessage, Standing>): void {
  if (message.type === "close") {
    body.varint(message.era);
    writeParticipants(message.members);
  } else if (message.type === "agree") {
    writeVersions(message.stable);
    writeVersions(message.all);
    body.list(message.regions, ({ mark, era, members }) => {
      body.string(mark);
      body.varint(era);
      writeParticipants(members);
    });
    body.u8(Number(message.region !== null));
    if (message.region === null) return;
    writeVersions(message.region.stable);
    writeVersions(message.region.all);
  } else if (message.type === "held") {
    writeHeld(message.actors);
    body.u8(Number(message.region !== null));
    if (message.region === null) return;
    body.string(message.region.mark);
    body.varint(message.region.era);
    writeHeld(message.region.actors);
  } else if (message.type === "refused") {
    body.string(message.why);
  }
}

function writeParticipants(members: readonly Participant[]): void {
  body.list(members, ({ address, nodeId }) => {
    body.string(address);
    body.id(nodeId);
  });
}

function writeHeld(actors: readonly HeldOfActor[]): void {
  body.list(actors, ({ actor, held, coming }) => {
    body.id(actor);
    writeRanges(body, held, 1);
    writeRanges(body, coming, 1);
  });
}

function writeParts(parts: readonly HeldPart[]): void {
  body.list(parts, ({ actor, version, lacks }) => {
    body.id(actor);
    body.varint(version);
    writeRanges(body, lacks, 0);
  });
}

function readParts(r: Reader): { readonly parts?: readonly HeldPart[] } {
  if (r.remaining === 0) return {};
  const parts = r.list(18, maxActorsTold, () => ({
    actor: r.id() as ActorId,
    version: r.varint(),
    lacks: readRanges(r, 0, maxChunksPerVersion),
  }));
  return { parts };
}

function writeVersions(ranges: readonly VersionRange[]): void {
  body.list(ranges, ({ actor, from, to }) => {
    body.id(actor);
    body.varint(from);
    body.varint(to - from);
  });
}

function readVersions(r: Reader): VersionRange[] {
  return r.list(18, maxRangesTold, () => {
    const actor = r.id() as ActorId;
    const from = r.varint();
    const to = from + r.varint();
    if (from < 1 || to > versionBound) throw new WireError("version out of range");
    return { actor, from, to };
  });
}

function readParticipants(r: Reader): Participant[] {
  return r.list(17, maxParticipants, () => {
    const address = r.string(maxAddressBytes) as Address;
    return { address, nodeId: r.id() as NodeId };
  });
}

function readHeld(r: Reader): HeldOfActor[] {
  return r.list(18, maxActorsTold, () => {
    const actor = r.id() as ActorId;
    const held = readRanges(r, 1, versionBound);
    return { actor, held, coming: readRanges(r, 1, versionBound) };
  });
}

function readRegions(r: Reader): RegionRound[] {
  return r.list(3, maxParticipants, () => {
    return { mark: r.string(maxMarkBytes), era: r.varint(), members: readParticipants(r) };
  });
}

function readRegionOrder(r: Reader): RegionOrder | null {
  return r.u8() === 0 ? null : { stable: readVersions(r), all: readVersions(r) };
}

function readHeldOfRegion(r: Reader): HeldOfRegion | null {
  if (r.u8() === 0) return null;
  return { mark: r.string(maxMarkBytes), era: r.varint(), actors: readHeld(r) };
}

/** Release 0.2.0 ends its messages before this field. */
function readBegan(r: Reader): { readonly beganMs?: number } {
  return r.remaining > 0 ? { beganMs: r.varint() } : {};
}

function readStep(r: Reader): PurgeMessage {
  const type = types[r.u8()];
  const round = r.varint();
  switch (type) {
    case "close":
      return { type, round, era: r.varint(), members: readParticipants(r) };
    case "agree":
      return {
        type,
        round,
        stable: readVersions(r),
        all: readVersions(r),
        regions: readRegions(r),
        region: readRegionOrder(r),
        ...readBegan(r),
      };
    case "held":
      return {
        type,
        round,
        actors: readHeld(r),
        region: readHeldOfRegion(r),
        ...readBegan(r),
        ...readParts(r),
      };
    case "refused":
      return { type, round, why: r.string(maxWhyBytes) };
    case undefined:
      throw new WireError("unknown step of a purge round");
    default:
      return { type, round };
  }
}

/** Skips the checksum, which `isIntact` verifies, and reads the message. */
function behindChecksum(read: (r: Reader) => PurgeMessage): (r: Reader) => PurgeMessage {
  return (r) => {
    r.u32();
    return read(r);
  };
}

export const purgeDecoders: DecoderTable<PurgeMessage> = decoderTable<PurgeMessage>({
  standing: behindChecksum((r) => {
    const bits = r.u8();
    return {
      type: "standing",
      asks: (bits & asksBit) !== 0,
      fresh: (bits & freshBit) !== 0,
      era: r.varint(),
      agreed: r.varint(),
      closing: r.varint(),
      about: r.varint(),
      ...((bits & historyBit) !== 0 && {
        history: { beganMs: r.varint(), stable: readVersions(r) },
      }),
      ...((bits & overrulesBit) !== 0 && { overrules: r.varint() }),
    };
  }),
  collectOrder: behindChecksum(readStep),
  collectAnswer: behindChecksum(readStep),
  retired: behindChecksum(readRecordMessage),
});

/** Whether the message's kind belongs to purging. */
export function isPurge(bytes: Uint8Array): boolean {
  const kind = bytes[1] ?? 0;
  return kind >= messageKinds.standing && kind <= messageKinds.retired;
}

export function isIntact(bytes: Uint8Array): boolean {
  const at = envelopeBytes;
  if (bytes.length < at + 4) return false;
  return new Reader(bytes, at).u32() === checksum(bytes.subarray(at + 4));
}

/** The checksum is 32-bit FNV-1a. */
function checksum(bytes: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < bytes.length; i++) {
    hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  }
  return hash >>> 0;
}
