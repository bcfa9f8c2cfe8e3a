/**
 * Decides whether a purge round may begin, and who takes part: every member that is alive. A round needs a
 * majority, so during a long partition, at most one side purges tombstones. A member that was shut down counts like
 * one that failed: it can be started again where the others cannot see it.
 */
import { type Address, compareIds, stemOf } from "../base/ids.ts";
import { endKeptMs } from "../members/ends.ts";
import type { MemberRecords } from "../members/member-records.ts";
import type { Absence } from "../members/record.ts";
import type { MemberNotice, Now } from "../node/event.ts";
import type { PurgeState, Participant, RegionRound } from "../node/purge-state.ts";
import { markOf, type RegionMark } from "../node/region.ts";
import { awaitedAbsences, overdueMs } from "./awaited.ts";
import { wallMsOfRound } from "./round.ts";
import type { MemberView } from "../members/member-view.ts";
import type { PurgerOptions } from "./context.ts";

export type Participants =
  | { readonly ok: true; readonly members: readonly Participant[] }
  | { readonly ok: false; readonly why: string };

export class Electorate {
  readonly #members: MemberView;
  readonly #records: MemberRecords;
  readonly #witnesses: number;
  /** The largest number of other members that have been alive at the same time. */
  #maxOthers = 0;
  /** Other members that this node has ever known. At most `#witnesses` are recorded. */
  readonly #met = new Set<Address>();

  constructor({
    members,
    records,
    witnesses,
  }: Pick<PurgerOptions, "members" | "records" | "witnesses">) {
    this.#members = members;
    this.#records = records;
    this.#witnesses = witnesses;
  }

  /** Call when the records have started. */
  started(): void {
    const { known } = this.#records;
    this.#maxOthers = Math.max(this.#maxOthers, known.length);
    for (const address of known) this.#meet(address);
  }

  /** Call when the state of another member changes. @param aliveCount how many others are alive after the change */
  memberChanged({ about, state }: MemberNotice, aliveCount: number): void {
    this.#meet(about);
    this.#maxOthers = Math.max(this.#maxOthers, aliveCount + (state === "alive" ? 0 : 1));
  }

  participants(now: Now, collection: PurgeState): Participants {
    this.#records.followMoves();
    const running = this.#members.running();
    const suspect = running.find(({ state }) => state === "suspect");
    if (suspect !== undefined) return { ok: false, why: `${suspect.address} is suspect` };
    const present = running.map(({ address, nodeId }): Participant => ({ address, nodeId }));
    const why = this.whyWait(now, present, collection);
    if (why !== null) return { ok: false, why };
    // A node that was left behind needs this many members to confirm it.
    if (present.length < this.#witnesses && this.#mayManyReturn()) {
      return { ok: false, why: "too few members are present" };
    }
    const unmet = this.#members.uncontacted(now.monoMs);
    if (unmet !== undefined) return { ok: false, why: `${unmet} has not been contacted yet` };
    // Hosts that are lost one after another would otherwise add up to a majority (CT26).
    const isOverdue = now.monoMs >= overdueMs(this.#records, now.monoMs, present, collection);
    const beforeFirst = (): Address[] =>
      this.#missedBeforeFirstRound(present).filter(
        (one) => !isOverdue || this.#isAwaited(now, one),
      );
    // An unfinished first round still shows which members belong to the cluster.
    const tried = collection.agreed?.members ?? [];
    const last = this.#stillKnown(now, collection.era, collection.members, present);
    const mayBegin =
      this.#isMajority(now, present, last, beforeFirst) &&
      (collection.members.length > 0 || this.#isMajority(now, present, tried, beforeFirst));
    return mayBegin ? { ok: true, members: present } : { ok: false, why: "most members are gone" };
  }

  /** Names an absent member that a round must wait for; null if there is none. */
  whyWait(now: Now, present: readonly Participant[], collection: PurgeState): string | null {
    const records = this.#records;
    const [awaited] = awaitedAbsences(records, now.monoMs, present, collection);
    if (awaited === undefined) return null;
    if (now.monoMs >= overdueMs(records, now.monoMs, present, collection)) return null;
    const { address, state } = awaited;
    return state === "down" ? `${address} is down` : `${address} was stopped, and may come back`;
  }

  /** Why a node that is still joining begins no round, however long it has been trying. */
  whyAlone(): string {
    const [other = "a member"] = [...this.#records.known, ...this.#records.bootstrapNodes];
    return `no member has answered since this node started: waiting for ${other} or any other member`;
  }

  /** Whether these members may purge their region's tombstones. @param last the region's last round */
  speakFor(
    now: Now,
    mark: RegionMark,
    present: readonly Participant[],
    last?: RegionRound,
  ): boolean {
    const down = (): Address[] =>
      [...this.#records.absences()].flatMap(({ address, state, region }) =>
        state === "down" && markOf(region) === mark ? address : [],
      );
    return this.#isMajority(now, present, last?.members ?? [], down);
  }

  /** Whether any member of a region's last round may still come back and count. */
  isRemembered(now: Now, { members }: RegionRound): boolean {
    return members.some((one) => this.#mayVote(now, this.#absentAt(one) ?? one.address));
  }

  /** The address under which a member of an earlier round is recorded as absent. */
  #absentAt({ address, nodeId }: Participant): Address | undefined {
    const isIt = (one?: Absence): boolean =>
      (one?.state === "down" || one?.state === "left") && stemOf(one.nodeId) === stemOf(nodeId);
    if (isIt(this.#records.absenceAt(address))) return address;
    return this.#records.absences().find(isIt)?.address;
  }

  /** The members of a round. If it is older than records of removals are kept, members that are unknown by now count as removed. */
  #stillKnown(
    now: Now,
    round: number,
    members: readonly Participant[],
    present: readonly Participant[],
  ): readonly Participant[] {
    if (now.wallMs - wallMsOfRound(round) < endKeptMs) return members;
    const nodes = new Set(
      [...present, ...this.#records.absences()].map((one) => stemOf(one.nodeId)),
    );
    return members.filter(
      (one) => nodes.has(stemOf(one.nodeId)) || this.#records.absenceAt(one.address) !== undefined,
    );
  }

  #isAwaited(now: Now, address: Address): boolean {
    const absence = this.#records.absenceAt(address);
    return absence === undefined || now.monoMs < this.#records.patience.purgeEndMs(absence);
  }

  /** Whether so many members may return together that each would wait for another to confirm the round. */
  #mayManyReturn(): boolean {
    const records = this.#records;
    const known = new Set([...this.#met, ...records.absences().map(({ address }) => address)]);
    const { length } = [...known].filter((address) => !records.hasEnded(address));
    return Math.min(this.#met.size, length) >= this.#witnesses;
  }

  #meet(other: Address): void {
    if (this.#met.size < this.#witnesses) this.#met.add(other);
  }

  /**
   * Whether more than half of the voters are present, or half of them including the one with the first address.
   * @param members the last round's members, if there was a round. @param missed the absent voters if there was none
   */
  #isMajority(
    now: Now,
    present: readonly Participant[],
    members: readonly Participant[],
    missed: () => Address[],
  ): boolean {
    const addresses = new Set(present.map(({ address }) => address));
    const nodes = new Set(present.map(({ nodeId }) => stemOf(nodeId)));
    // A member may have a new address or a new disk.
    const isHere = (one: Participant): boolean =>
      nodes.has(stemOf(one.nodeId)) ||
      (addresses.has(one.address) && this.#absentAt(one) === undefined);
    const counts = (one: Participant): boolean =>
      !isHere(one) && this.#mayVote(now, this.#absentAt(one) ?? one.address);
    const electors = members.length > 0 ? members : present;
    const here = electors.filter(isHere).map(({ address }) => address);
    const votes =
      members.length > 0
        ? members.filter(counts).map(({ address }) => address)
        : missed().filter((address) => this.#mayVote(now, address));
    if (here.length !== votes.length) return here.length > votes.length;
    const [first] = [...here, ...votes].toSorted(compareIds);
    return first === undefined || here.includes(first);
  }

  /**
   * The absent voters before the first round: all members that are down, and as many of the others as have not been
   * replaced. Otherwise a fleet that replaces its machines daily would never have a majority.
   */
  #missedBeforeFirstRound(members: readonly Participant[]): Address[] {
    const present = new Set(members.map(({ address }) => address));
    const missed = [...this.#records.absences()]
      .filter(({ address, state }) => !present.has(address) && state !== "moved")
      .toReversed();
    // A member that was alive when this node stopped, and has not been seen since, may be up but unreachable.
    const isDown = ({ state }: Absence): boolean => state !== "left";
    const down = missed.filter(isDown);
    const places = Math.max(0, this.#maxOthers + 1 - present.size - down.length);
    const stopped = missed.filter((one) => !isDown(one)).slice(0, places);
    return [...down, ...stopped].map(({ address }) => address);
  }

  /**
   * Whether an absent member still counts. A member that this node never saw may have left just before this node
   * started.
   */
  #mayVote(now: Now, address: Address): boolean {
    const records = this.#records;
    const absence = records.absenceAt(address) ?? { sinceMs: records.startedMs };
    return !records.hasEnded(address) && !records.isPast(now.monoMs, absence);
  }
}
