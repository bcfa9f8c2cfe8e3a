/**
 * A participant in a purge round (`round.ts`), which resembles two-phase commit: it reports its versions, stores its agreement,
 * and begins the new era on the leader's order. Until it agrees nothing is on disk, and a restart harmlessly fails the round.
 */
import { assert, unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Interval } from "../base/interval-set.ts";
import type { Effect, MemberNotice, Now } from "../node/event.ts";
import { type AgreedRound, lastRoundOf, ownEra, type Participant } from "../node/purge-state.ts";
import type { VersionRange } from "../node/store.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import type { PurgeAnswer, PurgeOrder, HeldOfActor, HeldPart } from "../wire/purge-messages.ts";
import { maxRangesPerEntry } from "../wire/sync-messages.ts";
import { hasAbsentees, hasRetired } from "./awaited.ts";
import {
  type PurgerOptions,
  historyBeganMs,
  type StoredPurgeState,
  type OwnRegion,
} from "./context.ts";
import { olderMembers } from "./older-members.ts";

/** A member leaves a round that has not ended after this long. */
export const partMs = 30_000;

type Order<T extends PurgeOrder["type"]> = Extract<PurgeOrder, { type: T }>;

interface Part {
  readonly round: number;
  readonly leader: Address;
  readonly members: readonly Participant[];
  /** The members' epochs (ids of their process runs) when the round began. A change means that the member has restarted. */
  readonly epochs: ReadonlyMap<Address, number | undefined>;
  /**
   * The leader's `agree` order, while this node waits for the versions that it names. Null before it arrives and after
   * it is answered.
   */
  agree: Order<"agree"> | null;
  /** The region whose versions this node has reported, until it agrees or learns that the round does not cover them. */
  region: OwnRegion | null;
}

export interface FollowerOptions {
  readonly answer: (now: Now, to: Address, answer: PurgeAnswer, out: Effect[]) => void;
  /** Returns the round that this node leads, or 0 if it leads none. */
  readonly leads: () => number;
  /** Names an absent member that this node still waits for; null if there is none. */
  readonly whyWait: (now: Now, present: readonly Participant[]) => string | null;
  /** Called when this node joins a round. From then on, data is accepted only from these members. */
  readonly joined: (members: readonly Participant[], round: number) => void;
  /** Called when this node's part in the round is over. */
  readonly changed: () => void;
  /** Called when a leader is in a different era (its last completed purge round differs from this node's). */
  readonly elsewhere: (now: Now, from: Address, era: number, out: Effect[]) => void;
  /** Called when a leader asks for a round older than the one that this node takes part in. */
  readonly late: (from: Address, out: Effect[]) => void;
}

export class Follower {
  readonly #options: PurgerOptions;
  readonly #kept: StoredPurgeState;
  readonly #told: FollowerOptions;
  readonly #timer: TimerSlot;
  #part: Part | null = null;

  constructor(options: PurgerOptions, kept: StoredPurgeState, told: FollowerOptions) {
    this.#options = options;
    this.#kept = kept;
    this.#told = told;
    this.#timer = new TimerSlot(options.ids);
  }

  /** The round that this node takes part in; 0 if there is none. */
  get round(): number {
    return this.#part?.round ?? 0;
  }

  /** The round for which this node has reported its regional versions but not yet agreed; otherwise 0. */
  get closingRegion(): number {
    const part = this.#part;
    return part?.region != null && part.region === this.#options.region() ? part.round : 0;
  }

  /** Whether `settle` must be called: the round waits for versions that this node does not hold yet. */
  get waits(): boolean {
    return this.#part?.agree != null;
  }

  /** Leaves the round. Any stored agreement remains. */
  end(): void {
    this.#part = null;
    this.#timer.disarm();
    this.#told.changed();
  }

  timer(token: number): void {
    if (this.#timer.take(token)) this.end();
  }

  /**
   * Leaves the round if one of its members is gone or has restarted. Otherwise this node would keep refusing that
   * member's data.
   */
  memberChanged(now: Now, { about, state, epoch }: MemberNotice, out: Effect[]): void {
    const part = this.#part;
    if (part === null || !part.epochs.has(about)) return;
    const isGone = state === "down" || state === "left";
    if (!isGone && epoch === (part.epochs.get(about) ?? epoch)) return;
    this.end();
    const why = `${about} ${isGone ? "is gone" : "has restarted"}`;
    this.#told.answer(now, part.leader, { type: "refused", round: part.round, why }, out);
  }

  obey(now: Now, from: Address, order: PurgeOrder, out: Effect[]): void {
    const { round } = order;
    switch (order.type) {
      case "close": {
        const why = this.#whyNot(now, from, order, out);
        if (why === null) this.#close(now, from, order, out);
        else this.#told.answer(now, from, { type: "refused", round, why }, out);
        return;
      }
      case "agree":
        if (this.#part?.round !== round) {
          const why = "it is not part of this round";
          this.#told.answer(now, from, { type: "refused", round, why }, out);
          return;
        }
        this.#part.agree = order;
        if (order.region === null) this.#part.region = null;
        this.settle(now, out);
        return;
      case "begin":
        if (this.#kept.agreed !== round || (this.#part !== null && this.round !== round)) return;
        this.begin(this.#part === null ? null : from, out);
        return;
      case "free":
        if (this.#kept.value.era !== round || this.#kept.value.free) return;
        this.#kept.keep({ ...this.#kept.value, free: true }, out);
        return;
      case "cancel":
        if (this.round === round) this.end();
        if (this.#kept.agreed === round)
          this.#kept.keep({ ...this.#kept.value, agreed: null }, out);
        return;
      default:
        unreachable(order);
    }
  }

  /** Agrees once this node holds all versions that the leader has named. */
  settle(now: Now, out: Effect[]): void {
    const part = this.#part;
    const agree = part?.agree ?? null;
    if (part === null || agree === null || !holds(this.#options.tracker, agree.all)) return;
    // A node that has changed region since then agrees only for the shared tables.
    const own = this.closingRegion === 0 ? null : part.region;
    if (own !== null && !holds(own.tracker, agree.region?.all ?? [])) return;
    part.agree = null;
    const { round, stable, regions, beganMs = 0 } = agree;
    const refuse = (later: Now, why: string, effects: Effect[]): void =>
      this.#told.answer(later, part.leader, { type: "refused", round, why }, effects);
    if (this.#options.state.quarantined || own?.waiting === true) {
      refuse(now, "versions are waiting to be applied", out);
      return;
    }
    let agreed: AgreedRound = { round, stable, members: part.members, beganMs };
    if (hasAbsentees(this.#options.records, now.monoMs)) agreed = { ...agreed, hasAbsentees: true };
    if (hasRetired(this.#options.records)) agreed = { ...agreed, hasRetired: true };
    if (this.#erases(now, part)) agreed = { ...agreed, erases: true };
    if (regions.length > 0) agreed = { ...agreed, regions };
    if (own !== null && agree.region !== null) {
      agreed = { ...agreed, region: { mark: own.mark, era: round, stable: agree.region.stable } };
    }
    assert(round > this.#kept.value.era, "a member agrees only to a round after its era");
    part.region = null;
    this.#kept.keep({ ...this.#kept.value, agreed }, out, (later, ok, effects) => {
      // Meanwhile the round was cancelled, or left because a snapshot was taken of the database.
      if (!ok || this.#part !== part) refuse(later, "it could not store the agreement", effects);
      else this.#told.answer(later, part.leader, { type: "agreed", round }, effects);
    });
  }

  /** Whether the round may also erase old values (CT32). A member that membership does not list yet may run too old a release. */
  #erases(now: Now, part: Part): boolean {
    if (this.#kept.value.erases === true) return true;
    const { membership, members } = this.#options;
    const areKnown = part.members.every(
      ({ address }) => membership.identityOf(address) !== undefined,
    );
    return areKnown && olderMembers(members, now.monoMs).length === 0;
  }

  /**
   * Begins the era of the round that was agreed to.
   * @param leader gets the answer; null if this node has left the round since
   */
  begin(leader: Address | null, out: Effect[]): void {
    const { agreed } = this.#kept.value;
    if (agreed === null) return;
    const { round, ...rest } = agreed;
    assert(round > this.#kept.value.era, "eras rise");
    this.end();
    const region = agreed.region ?? this.#kept.value.region;
    const next = { ...rest, era: round, free: false, agreed: null, ...(region && { region }) };
    this.#kept.keep(next, out, (later, ok, effects) => {
      if (ok && leader !== null) {
        this.#told.answer(later, leader, { type: "begun", round }, effects);
      }
    });
  }

  #whyNot(
    now: Now,
    from: Address,
    { round, era, members }: Order<"close">,
    out: Effect[],
  ): string | null {
    const { state, forgetAfterMs } = this.#options;
    if (era !== this.#kept.value.era) {
      this.#told.elsewhere(now, from, era, out);
      return "it is in another era";
    }
    const leads = this.#told.leads();
    const isOther = leads !== 0 && leads !== round;
    if (isOther || round <= Math.max(era, this.#kept.agreed, this.round)) {
      this.#told.late(from, out);
      return "it is part of another round";
    }
    if (forgetAfterMs === 0) return "it has tombstone collection disabled";
    if (state.quarantined || this.#options.region()?.waiting === true)
      return "versions are waiting to be applied";
    const asked = new Set(members.map(({ address }) => address));
    const other = this.#options.members.running().find(({ address }) => !asked.has(address));
    return other === undefined
      ? this.#told.whyWait(now, members)
      : `it also knows ${other.address}`;
  }

  #close(now: Now, from: Address, { round, members }: Order<"close">, out: Effect[]): void {
    assert(round > this.round, "a member leaves a round only for a later one");
    const epochs = new Map(
      members.map(({ address }) => [address, this.#options.membership.identityOf(address)?.epoch]),
    );
    const own = this.#regionToTell();
    this.#part = { round, leader: from, members, epochs, agree: null, region: own };
    this.#timer.arm(now.monoMs, partMs, out);
    this.#told.joined(members, round);
    const region =
      own === null
        ? null
        : { mark: own.mark, era: ownEra(this.#kept.value, own.mark), actors: heldIn(own.tracker) };
    const actors = heldIn(this.#options.tracker);
    const parts = [this.#options.tracker, own?.tracker ?? []].flat().flatMap(partsIn);
    const beganMs = historyBeganMs(this.#options, this.#kept);
    this.#told.answer(
      now,
      from,
      { type: "held", round, actors, region, beganMs, ...(parts.length > 0 && { parts }) },
      out,
    );
  }

  /**
   * The region to report in this round, if any. A node whose regional rows have missed a round reports none while a
   * member of that round may return.
   */
  #regionToTell(): OwnRegion | null {
    const own = this.#options.region();
    if (own === null) return null;
    const last = lastRoundOf(this.#kept.value, own.mark);
    if (last === undefined || last.members.length === 0) return own;
    return last.era === ownEra(this.#kept.value, own.mark) ? own : null;
  }
}

function heldIn(tracker: VersionTracker): HeldOfActor[] {
  const told: HeldOfActor[] = [];
  for (const actor of tracker.actors()) {
    const held = actor.held.ranges();
    const coming = actor.coming();
    for (let i = 0; i < held.length || i < coming.length; i += maxRangesPerEntry) {
      const of = (ranges: readonly Interval[]): readonly Interval[] =>
        ranges.slice(i, i + maxRangesPerEntry);
      told.push({ actor: actor.actor, held: of(held), coming: of(coming) });
    }
  }
  return told;
}

function partsIn(tracker: VersionTracker): HeldPart[] {
  return tracker.actors().flatMap((one) =>
    one.partials().flatMap(({ version, count, have, pending }) => {
      const chunks = have.clone();
      chunks.addAll(pending);
      const lacks = chunks.gaps(0, count - 1).slice(0, maxRangesPerEntry);
      return chunks.isEmpty ? [] : { actor: one.actor, version, lacks };
    }),
  );
}

function holds(tracker: VersionTracker, versions: readonly VersionRange[]): boolean {
  return versions.every(
    ({ actor, from, to }) => tracker.get(actor)?.held.hasAll(from, to) === true,
  );
}
