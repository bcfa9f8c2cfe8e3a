/**
 * Translates messages to and from release 0.6.0, so that a cluster can be upgraded node by node. The state machines know nothing
 * of it. This file can go once a cluster need not run that release beside this one; `oldestProtocolVersion` then rises.
 */
import type { Address } from "../../../../../core/base/ids.ts";
import type { Now } from "../../../../../core/node/event.ts";
import type { Replica } from "../../../../../core/node/replica.ts";
import { protocolOf } from "../../../../../core/swim/identity.ts";
import { mayAnswer } from "../../../../../core/migration-lock/patience.ts";
import { ReplicaView } from "../../../../../core/migration-lock/replica-view.ts";
import { encodeHost, type HostMessage, hostKinds } from "../../../../../core/wire/host-messages.ts";
import type { MemberStatus } from "../../../../../core/members/member-view.ts";

const previousProtocolVersion = 1;

/** Release 0.6.0 expects these kinds of message as the tail of an `askSchema` whose id is beyond those of real questions. */
const disguises = [
  { kind: hostKinds.ranges, head: encodeHost({ kind: "askSchema", id: 2 ** 48 }) },
  { kind: hostKinds.migration, head: encodeHost({ kind: "askSchema", id: 2 ** 48 + 1 }) },
];

/** Whether the peer may run release 0.6.0. An unknown peer is assumed to, since this release understands the old form too. */
export function mayRunPrevious({ membership }: Replica, peer: Address): boolean {
  const identity = membership.identityOf(peer);
  return identity === undefined || protocolOf(identity) === previousProtocolVersion;
}

/** As `encodeHost`, in the form that the peer understands. */
export function encodeForPeer(replica: Replica, to: Address, message: HostMessage): Uint8Array {
  if (!mayRunPrevious(replica, to)) return encodeHost(message);
  if (message.kind === "askApplied" && message.version === 0 && message.seen === undefined) {
    // Release 0.6.0 answers a question about no version only once it holds the actor's first.
    const written = replica.ledger.actors().find(({ held }) => held.has(1));
    return encodeHost({ ...message, actor: written?.actor ?? message.actor });
  }
  const bytes = encodeHost(message);
  const disguise = disguises.find(({ kind }) => kind === bytes[1]);
  return disguise === undefined ? bytes : Buffer.concat([disguise.head, bytes.subarray(2)]);
}

/** Restores the proper kind of a `host` channel message that arrived in release 0.6.0's form (see `disguises`). */
export function withoutDisguise(bytes: Uint8Array): Uint8Array {
  const disguise = disguises.find(({ head }) => head.every((byte, i) => byte === bytes[i]));
  if (disguise === undefined) return bytes;
  const { kind, head } = disguise;
  return Buffer.concat([head.subarray(0, 1), Uint8Array.of(kind), bytes.subarray(head.length)]);
}

/** Release 0.6.0 has no session locks, so its running members are not asked for any (LK02). */
export class ViewForLocks extends ReplicaView {
  override members(now: Now): MemberStatus[] {
    return super
      .members(now)
      .filter((one) => !(mayAnswer(one) && mayRunPrevious(this.replica, one.address)));
  }
}
