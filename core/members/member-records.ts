/**
 * Remembers the members that are not running, which SWIM soon drops but majorities and purges must still count (`DESIGN.md`). Each
 * has one record: an *absence* if it may return, or an *end* if it is gone for good.
 */
import type { Address } from "../base/ids.ts";
import type { AbsentMember, Event, MemberNotice, Now } from "../node/event.ts";
import { protocolOf } from "../swim/identity.ts";
import type { Membership } from "../swim/membership.ts";
import type { Member } from "../swim/member-list.ts";
import { isDisplaced, lastAddressOf, placeholderOf, Whereabouts } from "../swim/whereabouts.ts";
import type { KnownMember } from "../wire/known-members.ts";
import type { HandedAbsence } from "../wire/record-messages.ts";
import { type End, Ends, isExpired } from "./ends.ts";
import type { Patience } from "./patience.ts";
import {
  type Absence,
  identityKeyOf,
  isLater,
  type Known,
  type FullIncarnation,
  releaseOf,
} from "./record.ts";

export type Start = Extract<Event, { type: "start" }>;

/** `hasUnlisted` checks only this many of the oldest absences. Checking all would be slow when a large partition heals. */
const maxLookedAt = 64;
/** A member whose clock was set back takes the next epoch at each start. None of those may equal its end's, or the end would hold while it runs. */
const spareEpochs = 1000;

export class MemberRecords {
  readonly patience: Patience;
  readonly ends = new Ends();
  /** The bootstrap nodes at the start, and the members that the node remembered then. */
  bootstrapNodes: readonly Address[] = [];
  known: readonly Address[] = [];
  former: NonNullable<Start["former"]> = [];
  startedMs = 0;
  hasStarted = false;
  readonly #membership: Membership;
  readonly #era: () => number;
  /** By the member's address, or by its placeholder if another member has taken the address. In order of departure. */
  readonly #absences = new Map<Address, Absence>();

  constructor(membership: Membership, patience: Patience, era: () => number) {
    this.#membership = membership;
    this.patience = patience;
    this.#era = era;
  }

  /**
   * Restores the records of the last run. The time since the node was stopped does not count: one that was off for weeks must not
   * conclude that all other members are gone.
   */
  start(now: Now, { seeds: bootstrapNodes, known = [], absent = [], former = [] }: Start): void {
    const self = this.#membership.identity;
    this.startedMs = now.monoMs;
    this.hasStarted = true;
    this.former = former;
    this.bootstrapNodes = bootstrapNodes.filter((address) => address !== self.address);
    this.known = known.filter((address) => address !== self.address);
    for (const { awayMs, hasMoved, ...one } of absent) {
      const state = hasMoved === true ? "moved" : one.state;
      this.#absences.set(one.address, { ...one, state, sinceMs: now.monoMs - awayMs });
    }
    const unmet = { state: "unmet", sinceMs: now.monoMs, era: this.#era() } as const;
    for (const { address, nodeId, name, region = "", epoch = 0, ...rest } of former) {
      const absence = this.#absences.get(address) ?? { ...unmet, address, region, nodeId: null };
      const who = absence.nodeId === null ? { nodeId, name, ...releaseOf(rest) } : {};
      const when = epoch > 0 ? { fullIncarnation: { epoch, incarnation: 0 } } : {};
      this.#absences.set(address, { ...absence, ...who, ...when, isFormer: true });
    }
    // A warm start lists members without any notice.
    for (const { address, state } of this.#absences.values())
      if (state === "unmet" && address !== self.address && this.#membership.isPeer(address))
        this.#absences.delete(address);
    this.#displace(self);
    this.#absences.delete(self.address);
    for (const address of this.known)
      if (!this.#absences.has(address) && !this.#membership.isPeer(address))
        this.#absences.set(address, { ...unmet, address, region: "", nodeId: null });
  }

  /** Whether the member at this address or placeholder is gone for good. */
  hasEnded(address: Address): boolean {
    if (this.ends.size === 0) return false;
    const member = this.#membership.memberOf(address);
    if (member === undefined && this.#absences.has(address)) return false;
    return this.ends.of(member ?? { address, nodeId: null }).length > 0;
  }

  /** Whether the node knows what has become of the member at this address, which is not running. */
  accountsFor(address: Address): boolean {
    return (this.#absences.get(address)?.state ?? "unmet") !== "unmet" || this.hasEnded(address);
  }

  absenceAt(address: Address): Absence | undefined {
    return this.#absences.get(address);
  }

  /** In order of departure. Call `followMoves` first if it matters where they are. */
  absences(): IteratorObject<Absence> {
    return this.#absences.values();
  }

  /** For the `start` event of the next run, in order of departure. */
  absentMembers(nowMs: number): AbsentMember[] {
    this.followMoves();
    return [...this.#absences.values()]
      .filter((one) => !this.isPast(nowMs, one))
      .map((one) => toAbsentMember(nowMs, one))
      .sort((a, b) => b.awayMs - a.awayMs);
  }

  /** The absences to send to a node that has just started. An address without a node id is only a guess, and is not sent. */
  toHandOn(nowMs: number): HandedAbsence[] {
    return this.absentMembers(nowMs)
      .filter(({ nodeId, hasMoved }) => nodeId !== null && hasMoved !== true)
      .map((one) => ({ ...one, isUnmet: this.#absences.get(one.address)?.state === "unmet" }));
  }

  /** Whether a node that starts might not learn of some absent member from a member list. */
  hasUnlisted(nowMs: number): boolean {
    const isUnlisted = ({ address, nodeId }: Absence): boolean =>
      nodeId !== null && this.#membership.memberOf(address) === undefined;
    return this.absences()
      .filter((one) => one.state !== "moved" && !this.isPast(nowMs, one))
      .take(maxLookedAt)
      .some((one) => this.patience.isLong(nowMs, one) || isUnlisted(one));
  }

  /** Whether the record has expired. */
  isPast(nowMs: number, { sinceMs }: Pick<Absence, "sinceMs">): boolean {
    return nowMs - sinceMs >= this.patience.recordMs;
  }

  /** Records as absent the members that a peer has named and that this node knows nothing about (RD13, MR04). */
  hearOf(nowMs: number, members: readonly (KnownMember & { readonly era?: number })[]): void {
    const listed = new Whereabouts(this.#membership.members());
    for (const { awayMs, era = this.#era(), ...one } of members) {
      const { address, nodeId, name, region, state } = one;
      const isListed = listed.holders.has(listed.of(address, one)) || listed.holders.has(address);
      if (isListed || this.accountsFor(address) || this.ends.of(one).length > 0) continue;
      const heard = { address, nodeId, name, region, state, era, sinceMs: nowMs - awayMs };
      // A peer of an older release takes every member for one of its own release.
      const own = this.#absences.get(address);
      const isLaterHere = own?.nodeId === nodeId && protocolOf(own) > protocolOf(one);
      const { protocol: _, ...kept } = own ?? {};
      this.#absences.set(address, { ...kept, ...heard, ...releaseOf(isLaterHere ? own : one) });
    }
  }

  memberChanged(now: Now, { about, state, nodeId, epoch, incarnation }: MemberNotice): void {
    const identity = this.#membership.identityOf(about);
    const { name, region = "" } = identity ?? {};
    const member = { address: about, name, nodeId, state, epoch, incarnation };
    const hasEnded = this.#checkEnds(member, member);
    if (about === this.#membership.identity.address) return;
    this.#displace(member);
    const before = this.#absences.get(about);
    const lasts = before?.state === "down" || before?.state === "left";
    const isAbsent = !hasEnded && (state === "down" || state === "left");
    if (!lasts || !isAbsent) this.#absences.delete(about);
    if (!isAbsent) return;
    const { sinceMs, era } = lasts ? before : { sinceMs: now.monoMs, era: this.#era() };
    this.#absences.set(about, {
      address: about,
      name,
      nodeId,
      region,
      state,
      sinceMs,
      era,
      fullIncarnation: { epoch, incarnation },
      ...releaseOf(identity ?? {}),
    });
    // Bounds the records if nodes keep joining and leaving under new addresses.
    for (const oldest of this.#absences.values()) {
      if (!this.isPast(now.monoMs, oldest)) break;
      this.#absences.delete(oldest.address);
    }
  }

  /** Marks the records of the members that are listed or recorded at later addresses (SW39). */
  followMoves(): void {
    if (this.#absences.size === 0) return;
    const whereabouts = new Whereabouts(this.#membership.members());
    const unlisted: Absence[] = [];
    for (const one of this.#absences.values()) {
      const to = whereabouts.of(one.address, one);
      if (!whereabouts.holders.has(to)) unlisted.push(one);
      else if (to !== one.address) this.#markMoved(one);
    }
    // The list may never have had both addresses of a member.
    const current = unlisted.filter(({ state }) => state !== "moved");
    for (const [identity, all] of Map.groupBy(current, identityKeyOf))
      if (identity !== undefined)
        for (const one of all.sort(byAge).slice(0, -1)) this.#markMoved(one);
  }

  #markMoved(absence: Absence): void {
    this.#absences.set(absence.address, { ...absence, state: "moved", isFormer: false });
  }

  /**
   * The end to write for the member at an address; null if it is alive or suspect. It covers the member's other addresses
   * too, unless this is one that the member has moved from.
   */
  endFor(now: Now, address: Address): End | null {
    const member = this.#membership.memberOf(address);
    if (member?.state === "alive" || member?.state === "suspect") return null;
    this.followMoves();
    const atMs = Math.max(0, Math.floor(now.wallMs));
    const absence = this.#absences.get(address);
    const { epoch = epochAfter(absence?.fullIncarnation, atMs), incarnation = 0 } = member ?? {};
    const known = member ?? absence;
    const nodeId = absence?.state === "moved" ? undefined : (known?.nodeId ?? undefined);
    return { address, epoch, incarnation, atMs, name: known?.name, nodeId };
  }

  /** @returns the ends that are new to this node, and that no member has outlived */
  learn(now: Now, heard: readonly End[]): End[] {
    const news = heard.flatMap((one) =>
      isExpired(one, now.wallMs) ? [] : (this.ends.add(one) ?? []),
    );
    if (news.length === 0) return [];
    for (const member of this.#membership.members()) this.#checkEnds(member, member);
    for (const absence of this.#absences.values()) {
      if (this.#checkEnds(absence, absence.fullIncarnation)) this.#absences.delete(absence.address);
    }
    this.ends.expire(now.wallMs);
    return news.filter((end) => this.ends.holds(end));
  }

  /** Drops the ends that this member has outlived. @returns whether one holds */
  #checkEnds(
    known: Known & { readonly state: string },
    fullIncarnation: FullIncarnation | undefined,
  ): boolean {
    if (fullIncarnation !== undefined) this.ends.vacate(known);
    let hasEnded = false;
    for (const end of this.ends.of(known)) {
      const isHere = lastAddressOf(end.address) === lastAddressOf(known.address);
      const isAnotherRun = known.state === "alive" && fullIncarnation?.epoch !== end.epoch;
      if (fullIncarnation !== undefined && (isLater(fullIncarnation, end) || isAnotherRun)) {
        if (isHere) this.ends.delete(end);
        else this.ends.disown(end);
        continue;
      }
      hasEnded = true;
      // Lists of addresses may still name the member by this one.
      if (!isHere) this.ends.add({ ...end, address: known.address, nodeId: undefined });
    }
    return hasEnded;
  }

  /** Moves an absence to its placeholder when another member takes its address (SW38), even if the member list lacks it. */
  #displace(holder: Pick<Member, "address" | "nodeId"> & Pick<Known, "name">): void {
    const absence = this.#absences.get(holder.address);
    if (absence === undefined || !isDisplaced(absence, holder)) return;
    this.#absences.delete(holder.address);
    const address = placeholderOf(holder.address, absence.name);
    const state = absence.state === "unmet" ? "down" : absence.state;
    this.#absences.set(address, { ...absence, address, state });
  }
}

/**
 * An epoch that covers every full incarnation of a member that is not listed any more. An epoch is the time of a start, so the present
 * will do, unless one of the two clocks was wrong.
 */
function epochAfter(last: FullIncarnation | undefined, wallMs: number): number {
  return last === undefined || last.epoch < wallMs ? wallMs : last.epoch + spareEpochs;
}

/** A member that is unmet was last seen before this run, and so before any news that the run has brought. */
function byAge(a: Absence, b: Absence): number {
  return Number(b.state === "unmet") - Number(a.state === "unmet") || a.sinceMs - b.sinceMs;
}

function toAbsentMember(nowMs: number, absence: Absence): AbsentMember {
  const { address, nodeId, name, region, era, state, sinceMs } = absence;
  return {
    address,
    nodeId,
    name,
    region,
    era,
    ...releaseOf(absence),
    state: state === "down" || state === "unmet" ? "down" : "left",
    ...(state === "moved" && { hasMoved: true }),
    awayMs: nowMs - sinceMs,
  };
}
