/** Leads purge rounds (`round.ts`). The leader is the live member with the first address. */
import { Backoff } from "../base/backoff.ts";
import { assert, unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Effect, MemberNotice, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import { lastRoundOf, type Participant, type RegionRound } from "../node/purge-state.ts";
import { markOf } from "../node/region.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { PurgeAnswer, PurgeOrder, RegionOrder } from "../wire/purge-messages.ts";
import { type PurgerOptions, type StoredPurgeState, leaderOf } from "./context.ts";
import { Electorate } from "./electorate.ts";
import { type RegionTally, Round, roundsPerMs } from "./round.ts";

/** A round that takes longer is abandoned. */
const roundMs = 20_000;
/** The minimum and maximum delay before a region's request starts another round. It doubles while rounds fail. */
const [minPauseMs, maxPauseMs] = [10_000, 120_000];

/** Sends an order to these members; the leader also carries it out itself. */
type Give = (now: Now, order: PurgeOrder, to: readonly Participant[], out: Effect[]) => void;

export class Leader {
  readonly #options: PurgerOptions;
  readonly #kept: StoredPurgeState;
  readonly #give: Give;
  readonly #electorate: Electorate;
  readonly #timer: TimerSlot;
  #round: Round | null = null;
  /** The highest round number that this node has seen. */
  #latest: number;
  #triedMs = -Infinity;
  readonly #pause = new Backoff(minPauseMs, maxPauseMs);

  constructor(options: PurgerOptions, kept: StoredPurgeState, give: Give) {
    this.#options = options;
    this.#kept = kept;
    this.#give = give;
    this.#electorate = new Electorate(options);
    this.#timer = new TimerSlot(options.ids);
    this.#latest = Math.max(kept.value.era, kept.agreed);
  }

  /** The round that this node leads; 0 if there is none. */
  get round(): number {
    return this.#round?.id ?? 0;
  }

  start(): void {
    this.#electorate.started();
  }

  /** Every member tracks absent members, since a new leader may not know of them. */
  whyWait(now: Now, present: readonly Participant[]): string | null {
    return this.#electorate.whyWait(now, present, this.#kept.value);
  }

  heardOf(round: number): void {
    if (round > this.#latest) this.#latest = round;
  }

  memberChanged(now: Now, notice: MemberNotice, out: Effect[]): void {
    const { about, state } = notice;
    const { self, membership } = this.#options;
    if (about !== self) this.#electorate.memberChanged(notice, membership.aliveCount);
    const round = this.#round;
    if (round === null || round.step === "begin" || state === "alive") return;
    if (round.members.some(({ address }) => address === about)) {
      this.#giveUp(now, `${about} is ${state}`, out);
    }
  }

  /** Begins a round if this node is the leader and a round may begin. */
  collect(now: Now, out: Effect[]): void {
    const { members, membership, state, self, forgetAfterMs } = this.#options;
    if (this.#round !== null || forgetAfterMs === 0) return;
    if (leaderOf(members) !== self) return;
    if (membership.joining) {
      tell(0, this.#electorate.whyAlone(), out);
      return;
    }
    this.#triedMs = now.monoMs;
    const participants = this.#electorate.participants(now, this.#kept.value);
    if (!participants.ok || state.quarantined) {
      tell(0, participants.ok ? "versions are waiting to be applied" : participants.why, out);
      return;
    }
    const stalled = this.#whoIsStalled(participants.members);
    if (stalled !== null) return tell(0, stalled, out);
    const round = new Round(this.#nextRound(now), participants.members);
    this.#round = round;
    this.heardOf(round.id);
    this.#timer.arm(now.monoMs, roundMs, out);
    const order = { type: "close", round: round.id, era: this.#kept.value.era } as const;
    this.#give(now, { ...order, members: round.members }, round.members, out);
  }

  /**
   * Handles a member's request for a round, because its region has many tombstones. Begins one, unless it could not
   * cover that region.
   */
  wished(now: Now, by: Address, out: Effect[]): void {
    const { members, membership } = this.#options;
    const name = membership.identityOf(by)?.region;
    if (name === undefined || now.monoMs - this.#triedMs < this.#pause.ms) return;
    const mark = markOf(name);
    const present = members.alive().filter(({ region }) => region === name);
    const last = lastRoundOf(this.#kept.value, mark);
    if (this.#electorate.speakFor(now, mark, present, last)) this.collect(now, out);
  }

  /** While a round lasts, its members take no data from newcomers. So none waits for a stalled member (CT21). */
  stallChanged(now: Now, out: Effect[]): void {
    const stalled = this.#round && this.#whoIsStalled(this.#round.members);
    if (stalled !== null && this.#round?.step !== "begin") this.#giveUp(now, stalled, out);
  }

  #whoIsStalled(members: readonly Participant[]): string | null {
    const stalled = members.find(({ address }) => this.#options.stallOf?.(address));
    return stalled === undefined ? null : `${stalled.address} is stalled`;
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (!this.#timer.take(token)) return;
    const [silent = "a member"] = this.#round?.waiting.keys() ?? [];
    this.#giveUp(now, `${silent} has not answered`, out);
  }

  answered(now: Now, from: Address, answer: PurgeAnswer, out: Effect[]): void {
    const round = this.#round;
    if (round === null || round.id !== answer.round) return;
    // A member may also leave the round after it has answered.
    if (!round.waiting.has(from) && answer.type !== "refused") return;
    switch (answer.type) {
      case "refused":
        if (round.step !== "begin") this.#giveUp(now, `${from} refused: ${answer.why}`, out);
        return;
      case "held":
        if (round.step !== "close") return;
        round.held(from, answer);
        if (round.waiting.size === 0) this.#decide(now, round, out);
        return;
      case "agreed":
        if (round.step !== "agree") return;
        round.waiting.delete(from);
        if (round.waiting.size > 0) return;
        round.next("begin");
        this.#give(now, { type: "begin", round: round.id }, round.members, out);
        return;
      case "begun":
        if (round.step !== "begin") return;
        round.waiting.delete(from);
        if (round.waiting.size > 0) return;
        assert(this.#kept.value.era >= round.id, "the leader frees only an era that it has begun");
        this.end();
        this.#pause.reset();
        tell(round.members.length, null, out);
        this.#give(now, { type: "free", round: round.id }, round.members, out);
        return;
      default:
        unreachable(answer);
    }
  }

  end(): void {
    this.#round = null;
    this.#timer.disarm();
  }

  #decide(now: Now, round: Round, out: Effect[]): void {
    const { stable, all, isTorn } = round.tally;
    if (isTorn) {
      this.#giveUp(now, "a version is still in transit", out);
      return;
    }
    round.next("agree");
    const covered = [...round.regions].filter(([mark, told]) => this.#covers(now, mark, told));
    const regions: RegionRound[] = covered.map(([mark, { members }]) => ({
      mark,
      era: round.id,
      members,
    }));
    for (const last of this.#kept.value.regions ?? []) {
      if (lastRoundOf({ regions }, last.mark) !== undefined) continue;
      // Once the members of the region's last round are long gone, other members may purge for the region.
      const isRemembered = round.regions.has(last.mark) || this.#electorate.isRemembered(now, last);
      regions.push(isRemembered ? last : { ...last, members: [] });
    }
    const inRegions = new Set(covered.flatMap(([, { members }]) => members));
    const groups: [RegionOrder | null, readonly Participant[]][] = [
      [null, round.members.filter((member) => !inRegions.has(member))],
    ];
    for (const [, { tally, members }] of covered)
      groups.push([{ stable: tally.stable, all: tally.all }, members]);
    for (const [region, to] of groups) {
      // This node's own answer may have ended the round.
      if (this.#round !== round) return;
      const order = { round: round.id, stable, all, regions, region, beganMs: round.beganMs };
      this.#give(now, { type: "agree", ...order }, to, out);
    }
  }

  /** Whether the round covers a region's versions. If not, the region does not delay the other members. */
  #covers(now: Now, mark: string, { members, eras, tally }: RegionTally): boolean {
    if (eras.size > 1 || tally.isTorn || tally.stable.length === 0) return false;
    return this.#electorate.speakFor(now, mark, members, lastRoundOf(this.#kept.value, mark));
  }

  #giveUp(now: Now, why: string, out: Effect[]): void {
    const round = this.#round;
    if (round === null) return;
    this.end();
    this.#pause.double();
    tell(round.members.length, why, out);
    // Some member may have begun the era, so the round cannot be cancelled; the next one continues from there.
    if (round.step === "begin") return;
    this.#give(now, { type: "cancel", round: round.id }, round.members, out);
  }

  /**
   * A round number above all known ones. The random part keeps two leaders on either side of a partition from choosing
   * the same.
   */
  #nextRound({ wallMs }: Now): number {
    const byClock = Math.min(Math.max(0, Math.floor(wallMs)), 2 ** 42) * roundsPerMs;
    return Math.max(this.#latest, byClock) + 1 + this.#options.rng.below(roundsPerMs - 1);
  }
}

function tell(members: number, why: string | null, out: Effect[]): void {
  notify({ type: "collected", members, why }, out);
}
