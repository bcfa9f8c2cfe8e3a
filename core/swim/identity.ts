/**
 * A member's identity. Membership is keyed by address. An identity is (epoch, node id), and at one address the larger
 * identity wins. A node takes a higher epoch when it restarts, so it overrides all claims about its earlier identity.
 */
import { mix32 } from "../base/hash.ts";
import { type ActorId, type Address, compareIds, type NodeId } from "../base/ids.ts";
import { maxAddressBytes } from "../wire/limits.ts";
import { protocolVersion, readProtocolVersion, writeProtocolVersion } from "./protocol-version.ts";
import { Reader } from "../wire/reader.ts";
import { WireError } from "../wire/wire-error.ts";
import type { Writer } from "../wire/writer.ts";

/** Who a member is. Of two identities at one address, the one with the larger epoch wins, then the larger node id. */
export interface Identity {
  readonly address: Address;
  readonly nodeId: NodeId;
  /** A safe integer below `epochCeiling`. It increases whenever the node starts or takes a new identity. */
  readonly epoch: number;
  readonly actor: ActorId;
  /** The node's name; at most 63 bytes of UTF-8. */
  readonly name: string;
  readonly region: string;
  /** The version of the protocol that the member speaks, if it is not this release's. */
  readonly protocol?: number;
}

export function protocolOf({ protocol }: Pick<Identity, "protocol">): number {
  return protocol ?? protocolVersion;
}

/** The limit for epochs. A claim above it is treated as corrupt, so that a correct node can always take a higher epoch. */
export const epochCeiling = 2 ** 52;

/**
 * The limit for incarnations. At the limit a node takes a new epoch and counts from 0. A claim above it is treated as
 * corrupt.
 */
export const incarnationCeiling = 0xffff_fff0;

export const maxNameLength = 63;

/** The largest encoded identity: both ids, the epoch, and the address and labels with their lengths. */
export const maxIdentityBytes = 16 + 16 + 8 + (2 + maxAddressBytes) + 2 * (1 + maxNameLength);

/** Positive if `a` wins an address against `b`. Zero only for the same epoch and node. */
export function compareIdentity(a: Identity, b: Identity): number {
  if (a.epoch !== b.epoch) return a.epoch - b.epoch;
  return compareIds(a.nodeId, b.nodeId);
}

export function writeIdentity(w: Writer, identity: Identity): void {
  const start = w.length;
  w.varint(identity.epoch);
  w.id(identity.nodeId);
  w.id(identity.actor);
  w.string(identity.address);
  w.string(identity.name);
  w.string(identity.region);
  // Every release refuses a longer identity. Only an epoch that no clock gives can use up the room.
  if (w.length - start < maxIdentityBytes) writeProtocolVersion(w, protocolOf(identity));
}

/** @throws WireError */
export function readIdentity(bytes: Uint8Array): Identity {
  const r = new Reader(bytes);
  const epoch = r.varint();
  if (epoch >= epochCeiling) throw new WireError("epoch out of range");
  const nodeId = r.id() as NodeId;
  const actor = r.id() as ActorId;
  const address = r.string(maxAddressBytes) as Address;
  if (address.length === 0) throw new WireError("empty address");
  const name = r.string(maxNameLength);
  const region = r.string(maxNameLength);
  const protocol = readProtocolVersion(r);
  const identity = { address, nodeId, epoch, actor, name, region };
  return protocol === protocolVersion ? identity : { ...identity, protocol };
}

/**
 * A 48-bit hash that stands for an identity on the wire. Headers carry only 32 bits (`lo`), since the address is known
 * there; rumors carry all 48. Two lanes of MurmurHash3's mixing over the encoded identity. At 10,000 members, about one
 * cluster in five million has a collision.
 */
export interface Tag {
  hi: number;
  lo: number;
}

export function tagOf(bytes: Uint8Array, into: Tag): void {
  let a = 0x243f6a88 ^ bytes.length;
  let b = 0x85a308d3 ^ bytes.length;
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i] as number;
    a = Math.imul(a ^ byte, 0xcc9e2d51);
    a = (a << 15) | (a >>> 17);
    b = Math.imul(b ^ byte, 0x1b873593);
    b = (b << 13) | (b >>> 19);
  }
  into.lo = mix32(a) >>> 0;
  into.hi = mix32(b ^ a) & 0xffff;
}
