/**
 * Who is a member, and who is absent (MR08). Migrations, locks, sequences, waits, purges, readiness and the catalog all ask here.
 * The answers are computed at each call from the detectors: membership, the watch, stalls and the records.
 *
 * Only `statuses`, `stateOf` and `describe` use the watch, which reports silent hosts within seconds and may be wrong. That is
 * good enough to stop waiting for an answer, but not to leave a member out of a purge, or of `wait=all`.
 */
import type { ActorId, Address, NodeId } from "../base/ids.ts";
import type { AbsentMember, MemberState, Silence } from "../node/event.ts";
import type { AllocatorView } from "../sequence/peers.ts";
import type { StallOf } from "../stall/stall.ts";
import type { Membership } from "../swim/membership.ts";
import type { Member } from "../swim/member-list.ts";
import {
  lastAddressOf,
  placeholderOf,
  shownMembers,
  withoutFormerAddresses,
} from "../swim/whereabouts.ts";
import type { MemberRecords } from "./member-records.ts";
import { type Absence, electorOf, type FormerMember, type Known, releaseOf } from "./record.ts";

export interface Detectors {
  readonly membership: Membership;
  readonly records: MemberRecords;
  readonly silenceOf: (member: Address) => Silence | null;
  readonly stallOf: StallOf;
}

export interface MemberStatus {
  readonly address: Address;
  readonly name: string;
  readonly state: "up" | "silent" | "down" | "stopped";
  /** Set if the member has been absent since before this node's start. */
  readonly isRecalled?: boolean;
  readonly isSuspect?: boolean;
  /** A hash of the member's identity, under which it counts in majorities (`electorOf`). */
  readonly elector?: number | undefined;
}

export interface MemberDescription
  extends Pick<Member, "name" | "state" | "incarnation" | "region" | "epoch"> {
  readonly addr: Address;
  readonly actorId: ActorId;
  readonly silence: Silence | null;
}

/**
 * This many latest ends (records of removed members) are always reported, so that no peer's list brings them back. Others follow
 * later.
 */
const latestEnds = 256;
/** For this long a node takes over the absences of its peers (MR04), so it may not have seen them begin. */
const startingMs = 60_000;

export class MemberView {
  readonly #membership: Membership;
  readonly #records: MemberRecords;
  readonly #detectors: Detectors;
  /** Set for good once no member of the last run is missed. */
  #hasMetAll = false;

  constructor(detectors: Detectors) {
    this.#membership = detectors.membership;
    this.#records = detectors.records;
    this.#detectors = detectors;
  }

  /** The members that are alive, this node included. All lists of `Member` are in order of address. */
  alive(): Member[] {
    return this.#membership.members().filter(({ state }) => state === "alive");
  }

  alivePeers(): Member[] {
    return this.alive().filter(({ address }) => !this.#isSelf(address));
  }

  /** The members that are alive or suspect, this node included. */
  running(): Member[] {
    return this.#membership.members().filter(isRunning);
  }

  /** Also those that are down: they may be running beyond a partition. */
  possiblyRunning(): Member[] {
    return this.#membership.members().filter(({ state }) => state !== "left");
  }

  /** The other members that are listed in any state and have not ended, each at its present address. */
  others(): Member[] {
    return withoutFormerAddresses(this.#membership.members()).filter(({ address }) =>
      this.#isOther(address),
    );
  }

  /** The members that are down or stopped, and may return. The longest absence comes first. */
  absent(nowMs: number): AbsentMember[] {
    return this.#records.absentMembers(nowMs).filter(({ hasMoved }) => hasMoved !== true);
  }

  /** The absent members that the member list lacks. It is empty after a restart, and drops those that are away for long. */
  unlisted(nowMs: number): AbsentMember[] {
    return this.absent(nowMs).filter(({ address }) => !this.#membership.memberOf(address));
  }

  /**
   * The members of the node's last run that it has not seen since. Without them, a node that restarts in a partition
   * would mistake its side for the whole cluster.
   */
  unmet(nowMs: number): Address[] {
    return addressesOf(this.#unmet(nowMs));
  }

  /**
   * A bootstrap node or a remembered peer of which the node has no news at all. Stricter than `unmet`, since a purge would leave
   * it behind.
   */
  uncontacted(nowMs: number): Address | undefined {
    const records = this.#records;
    if (nowMs - records.startedMs >= records.patience.purgeMs) return undefined;
    const known = records.absences().find((one) => one.state === "unmet");
    if (known !== undefined) return known.address;
    const listed = new Set(addressesOf(this.#membership.members()));
    const bootstrapNodes = records.bootstrapNodes.filter(
      (address) => !listed.has(address) && !records.accountsFor(address),
    );
    // Members that are not bootstrap nodes may be these bootstrap nodes under other names.
    const others = [...listed].filter((address) => !records.bootstrapNodes.includes(address));
    return bootstrapNodes.length > others.length ? bootstrapNodes[0] : undefined;
  }

  /** Whether the member at this address or placeholder is gone for good. */
  hasEnded(address: Address): boolean {
    return this.#records.hasEnded(address);
  }

  /** All other members that run or may return, as a majority counts them (MR06). */
  statuses(nowMs: number): MemberStatus[] {
    const listed = this.#membership.members();
    const found = new Map<Address, MemberStatus>();
    const add = (known: Known & { state: MemberState }, more: Partial<MemberStatus> = {}): void => {
      const { address, name = address } = known;
      if (!this.#isOther(address)) return;
      const state = this.stateOf(known);
      found.set(address, { address, name, state, elector: electorOf(known), ...more });
    };
    for (const address of this.unmet(nowMs)) add({ address, nodeId: null, state: "down" });
    const recalledByMs = this.#records.startedMs + startingMs;
    for (const one of this.absent(nowMs))
      add(one, { isRecalled: one.awayMs >= nowMs - recalledByMs });
    for (const { address } of listed) found.delete(address);
    for (const member of shownMembers(withoutFormerAddresses(listed)))
      add(member, { isSuspect: member.state === "suspect" });
    return [...found.values()];
  }

  stateOf({ address, state }: Pick<Member, "address" | "state">): MemberStatus["state"] {
    if (state === "down") return "down";
    if (state === "left") return "stopped";
    return this.#detectors.silenceOf(address) === null ? "up" : "silent";
  }

  /** One entry of the member list, as the catalog and clients see it. */
  describe(addr: Address): MemberDescription | undefined {
    const member = this.#membership.memberOf(addr);
    if (member === undefined) return undefined;
    const { name, actor: actorId, state, incarnation, region, epoch } = member;
    const silence = this.#detectors.silenceOf(addr);
    return { name, actorId, addr, state, incarnation, region, epoch, silence };
  }

  /**
   * For sequences. They store addresses and follow moves by themselves, so a member's former addresses are included.
   * @param away see `AllocatorOutput.away`
   */
  addressLists(
    away: readonly Address[],
  ): Required<Pick<AllocatorView, "members" | "up" | "stalled" | "down" | "left" | "forgotten">> {
    const { stallOf } = this.#detectors;
    const members = this.#membership.members();
    const others = members.filter(({ address }) => this.#isOther(address));
    const running = addressesOf(others.filter(isRunning));
    const latest = this.#records.ends
      .list()
      .slice(-latestEnds)
      .flatMap(({ address, name }) => [address, placeholderOf(lastAddressOf(address), name)]);
    return {
      members,
      up: running.filter((address) => !stallOf(address)),
      stalled: running.filter((address) => stallOf(address)),
      down: addressesOf(others.filter(({ state }) => state === "down")),
      left: addressesOf(others.filter(({ state }) => state === "left")),
      forgotten: [...new Set([...latest, ...away])].filter((address) => this.hasEnded(address)),
    };
  }

  /** The members to save for the next run's `start` event, as `former`; null until this run has started. */
  toSave(nowMs: number): FormerMember[] | null {
    if (!this.#records.hasStarted) return null;
    const unmet = this.#unmet(nowMs).map((one) => ({ ...one, epoch: 0 }));
    const listed = this.possiblyRunning().filter(({ address }) => !this.#isSelf(address));
    return [...unmet, ...listed].map(({ address, name, region, nodeId, epoch, ...rest }) => ({
      address,
      name,
      region,
      nodeId: nodeId as NodeId,
      epoch: unmet.length > 0 ? 0 : epoch,
      ...releaseOf(rest),
    }));
  }

  #unmet(nowMs: number): Absence[] {
    const records = this.#records;
    if (this.#hasMetAll || records.former.length === 0) return [];
    records.followMoves();
    const isMissed = ({ isFormer, sinceMs }: Absence): boolean =>
      isFormer === true && nowMs - sinceMs < records.patience.decisionMs;
    const unmet = this.#hasWitness() ? [] : records.absences().filter(isMissed).toArray();
    this.#hasMetAll = unmet.length === 0;
    return unmet;
  }

  /** Whether a member has been running since before this node stopped. Then those not listed have left meanwhile. */
  #hasWitness(): boolean {
    if (this.#membership.joining) return false;
    return this.#records.former.some(({ address, nodeId, epoch }) => {
      const member = this.#membership.memberOf(address);
      return member?.state === "alive" && member.nodeId === nodeId && member.epoch === epoch;
    });
  }

  #isSelf(address: Address): boolean {
    return address === this.#membership.identity.address;
  }

  #isOther(address: Address): boolean {
    return !this.#isSelf(address) && !this.hasEnded(address);
  }
}

export function isRunning({ state }: Pick<Member, "state">): boolean {
  return state === "alive" || state === "suspect";
}

export function addressesOf(members: readonly Pick<Known, "address">[]): Address[] {
  return members.map(({ address }) => address);
}
