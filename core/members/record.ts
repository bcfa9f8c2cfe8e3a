/** What a node records about a member that is not running, or that it has not seen yet (`DESIGN.md`). */
import { hashText } from "../base/hash.ts";
import { type Address, type NodeId, stemOf } from "../base/ids.ts";
import type { AbsentMember, RetiredMember } from "../node/event.ts";

/** A member's epoch (which identifies one run of its process), and its SWIM incarnation within that run. */
export type FullIncarnation = Pick<RetiredMember, "epoch" | "incarnation">;

/** Whom a record or an entry of the member list is about. The files of earlier releases hold only parts of it. */
export interface Known {
  readonly address: Address;
  readonly name?: string | undefined;
  readonly nodeId: NodeId | null;
}

export interface Absence extends Known, Pick<AbsentMember, "region" | "era" | "protocol"> {
  /**
   * `unmet`: it was a member in the node's last run, and there is no news of it in this one. `moved`: it has been seen at
   * another address since, and the record only accounts for this one.
   */
  readonly state: "down" | "left" | "unmet" | "moved";
  readonly sinceMs: number;
  /** The full incarnation in which it was last listed; absent if that is not known. */
  readonly fullIncarnation?: FullIncarnation;
  /** Whether it was listed as running or down when the node stopped, and has not been listed since. */
  readonly isFormer?: boolean;
}

/** A member that was listed as running or down when the node stopped. */
export interface FormerMember extends Pick<AbsentMember, "protocol"> {
  readonly address: Address;
  readonly nodeId: NodeId;
  readonly name?: string | undefined;
  readonly region?: string | undefined;
  /** The member's epoch; 0 if the node's member list may have been incomplete. */
  readonly epoch: number;
}

/** What a record keeps of a member's release. */
export function releaseOf({ protocol }: Pick<Absence, "protocol">): Pick<Absence, "protocol"> {
  return protocol === undefined ? {} : { protocol };
}

/** Equal for all runs and addresses of a member (SW39); undefined if a part of its identity is not known. */
export function identityKeyOf({ name, nodeId }: Known | RetiredMember): string | undefined {
  return name === undefined || nodeId == null ? undefined : `${stemOf(nodeId)} ${name}`;
}

/**
 * A member's id in the lists of voting members (TU14); undefined if its identity is unknown. A host that has lost its disk gets
 * another.
 */
export function electorOf(member: Known): number | undefined {
  const identity = identityKeyOf(member);
  return identity === undefined ? undefined : hashText(identity).hi >>> 0;
}

export function isLater(a: FullIncarnation, b: FullIncarnation): boolean {
  return a.epoch === b.epoch ? a.incarnation > b.incarnation : a.epoch > b.epoch;
}
