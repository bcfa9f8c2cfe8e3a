/** Encodes the members that a peer appends to its listing of versions, when a new node asks to learn of them (RD13). */
import type { Address, NodeId } from "../base/ids.ts";
import type { AbsentMember } from "../node/event.ts";
import { protocolOf } from "../swim/identity.ts";
import { protocolVersion } from "../swim/protocol-version.ts";
import { maxAddressBytes, maxNameBytes } from "./limits.ts";
import type { Reader } from "./reader.ts";
import type { Writer } from "./writer.ts";

/** A member as the receiver should record it, unless it has news of its own. */
export type KnownMember = Omit<AbsentMember, "era" | "hasMoved">;

export const maxKnownMembers = 128;

const flags = { hasLeft: 1, hasNodeId: 2 };
/** The bits above the flags hold the member's version of the protocol, less one. Release 0.6.0 ignores them, and sends 0. */
const flagBits = 2;

export function writeKnownMembers(w: Writer, members: readonly KnownMember[]): void {
  w.list(members, (member) => writeKnownMember(w, member));
}

export function writeKnownMember(w: Writer, member: KnownMember): void {
  const { address, region, name = "", nodeId, state, awayMs } = member;
  const bits = (state === "left" ? flags.hasLeft : 0) | (nodeId === null ? 0 : flags.hasNodeId);
  w.u8(bits | (Math.max(0, protocolOf(member) - 1) << flagBits));
  w.string(address);
  w.string(region);
  w.string(name);
  w.varint(Math.max(0, Math.floor(awayMs)));
  if (nodeId !== null) w.id(nodeId);
}

export function readKnownMembers(r: Reader): KnownMember[] {
  // Each takes at least 5 bytes: flags, three lengths and a time.
  return r.list(5, maxKnownMembers, () => readKnownMember(r));
}

export function readKnownMember(r: Reader): KnownMember {
  const bits = r.u8();
  const protocol = (bits >> flagBits) + 1;
  return {
    ...(protocol !== protocolVersion && { protocol }),
    state: (bits & flags.hasLeft) === 0 ? "down" : "left",
    address: r.string(maxAddressBytes) as Address,
    region: r.string(maxNameBytes),
    name: r.string(maxNameBytes) || undefined,
    awayMs: r.varint(),
    nodeId: (bits & flags.hasNodeId) === 0 ? null : (r.id() as NodeId),
  };
}
