/**
 * All that a rolling upgrade from release 0.6.0 needs on the wire. The state machines know nothing of it. This file can
 * go once a cluster need not run that release beside this one; `oldestProtocolVersion` then rises.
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

/** That release expects these kinds as the tail of an `askSchema` whose id is beyond those of real questions. */
const disguises = [
  { kind: hostKinds.ranges, head: encodeHost({ kind: "askSchema", id: 2 ** 48 }) },
  { kind: hostKinds.migration, head: encodeHost({ kind: "askSchema", id: 2 ** 48 + 1 }) },
];

/** A peer that is not listed may run that release, and this one understands it too. */
export function mayRunPrevious({ membership }: Replica, peer: Address): boolean {
  const identity = membership.identityOf(peer);
  return identity === undefined || protocolOf(identity) === previousProtocolVersion;
}

/** As `encodeHost`, in the form that the peer understands. */
export function encodeForPeer(replica: Replica, to: Address, message: HostMessage): Uint8Array {
  if (!mayRunPrevious(replica, to)) return encodeHost(message);
  if (message.kind === "askApplied" && message.version === 0 && message.seen === undefined) {
    // That release answers a question about no version only once it holds the actor's first.
    const written = replica.ledger.actors().find(({ held }) => held.has(1));
    return encodeHost({ ...message, actor: written?.actor ?? message.actor });
  }
  const bytes = encodeHost(message);
  const disguise = disguises.find(({ kind }) => kind === bytes[1]);
  return disguise === undefined ? bytes : Buffer.concat([disguise.head, bytes.subarray(2)]);
}

/** A message of the channel `host`, with its proper kind. */
export function withoutDisguise(bytes: Uint8Array): Uint8Array {
  const disguise = disguises.find(({ head }) => head.every((byte, i) => byte === bytes[i]));
  if (disguise === undefined) return bytes;
  const { kind, head } = disguise;
  return Buffer.concat([head.subarray(0, 1), Uint8Array.of(kind), bytes.subarray(head.length)]);
}

/** That release has no locks of sessions, so its running members are not asked for any (LK02). */
export class ViewForLocks extends ReplicaView {
  override members(now: Now): MemberStatus[] {
    return super
      .members(now)
      .filter((one) => !(mayAnswer(one) && mayRunPrevious(this.replica, one.address)));
  }
}
