/**
 * Retires members for good (CT15), and gossips the records of that, called *ends*. It also tells starting nodes of the absent
 * members that member lists lack (MR02, MR04). The gossip slows down but never stops, since a node that was away may wait for a
 * member long after the member lists have dropped it.
 */
import { Backoff } from "../base/backoff.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { sendPurge } from "../purge/context.ts";
import type { Effect, MemberNotice, Now } from "../node/event.ts";
import type { IdSource } from "../node/ids.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { Membership } from "../swim/membership.ts";
import { maxEndGroups, maxRecordsPerMessage, type RecordMessage } from "../wire/record-messages.ts";
import type { End } from "./ends.ts";
import type { MemberRecords } from "./member-records.ts";

/** Each round goes to this many members. The pause between rounds doubles while there is no news. */
const fanout = 2;
const pauseMs = { least: 100, most: 120_000 };
/** A new end is included in this many rounds. A member that misses them notices from the digest. */
const newsRounds = 3;
/** A node asks one peer at a time, so that a newcomer does not get all ends from each member that greets it. */
const askEveryMs = 1000;
const endsPerGroup = 4;
/** By then a node that restarts has usually met its members, and has no absences to hand on. */
const meetingMs = 1000;
/** For this long a node takes the absences of any peer, since each may remember others. */
const youngMs = 60_000;

export interface RetiredMembersOptions {
  readonly membership: Membership;
  readonly records: MemberRecords;
  readonly rng: Rng;
  readonly ids: IdSource;
}

export class RetiredMembers {
  /** Whether `settle` must be called. */
  isUnsettled = false;
  readonly #membership: Membership;
  readonly #records: MemberRecords;
  readonly #rng: Rng;
  readonly #timer: TimerSlot;
  readonly #pause = new Backoff(pauseMs.least, pauseMs.most);
  /** The news of the last rounds, the latest first. */
  #news: End[][] = [[]];
  #askedMs = -Infinity;
  #hasAbsences = false;

  constructor({ membership, records, rng, ids }: RetiredMembersOptions) {
    this.#membership = membership;
    this.#records = records;
    this.#rng = rng;
    this.#timer = new TimerSlot(ids);
  }

  /** Whether the member at this address or placeholder is gone for good. */
  has(address: Address): boolean {
    return this.#records.hasEnded(address);
  }

  /** For the `start` event of the next run. */
  list(): End[] {
    return this.#records.ends.list();
  }

  /** Call with the ends of the node's last run. */
  start(now: Now, ends: readonly End[], out: Effect[]): void {
    this.learn(now, ends, out, false);
  }

  /** Ends the member at an address, unless it is alive or suspect. */
  retire(now: Now, address: Address, out: Effect[]): void {
    const end = this.#records.endFor(now, address);
    if (end !== null) this.learn(now, [end], out);
  }

  learn(now: Now, ends: readonly End[], out: Effect[], isNews = true): void {
    const news = this.#records.learn(now, ends);
    if (news.length === 0) return;
    this.isUnsettled = true;
    if (isNews) this.#news[0]?.push(...news);
    this.#pause.reset();
    this.#timer.armBy(now.monoMs, 0, out);
  }

  message(now: Now, from: Address, message: RecordMessage, out: Effect[]): void {
    const { members, step, digests = [], absent = [], hasAbsent = false } = message;
    this.learn(now, members, out, step === "round");
    if (step === "ask") return this.#answer(now, from, message, out);
    const isYoung = now.monoMs - this.#records.startedMs < youngMs;
    if (absent.length > 0) {
      // A node that has been running knows the members better than one that was off.
      const news = absent.filter(
        ({ isUnmet, address }) =>
          isUnmet !== true ||
          (isYoung && (this.#records.absenceAt(address)?.nodeId ?? null) === null),
      );
      this.#records.hearOf(now.monoMs, news);
      this.#hasAbsences = true;
      this.#timer.armBy(now.monoMs, pauseMs.most, out);
    }
    if (step === "answer" || digests.length === 0) return;
    const { ends } = this.#records;
    const wantsAbsent = hasAbsent && (isYoung || !this.#hasAbsences);
    const isLevel = digests[0] === ends.digests(1)[0];
    if ((isLevel && !wantsAbsent) || now.monoMs - this.#askedMs < askEveryMs) return;
    this.#askedMs = now.monoMs;
    let groups = 1;
    while (groups < maxEndGroups && groups * endsPerGroup < ends.size) groups *= 2;
    const question = {
      step: "ask",
      digests: ends.digests(groups),
      hasAbsent: !wantsAbsent,
    } as const;
    sendPurge(from, { type: "retired", members: [], ...question }, out);
  }

  memberChanged(now: Now, { about, state, incarnation }: MemberNotice, out: Effect[]): void {
    this.isUnsettled ||= state === "down" && this.has(about);
    // A few members greet one that has just started. Refutations must cause no work, or they would feed a storm.
    const { aliveCount, identity } = this.#membership;
    const isNew = state === "alive" && incarnation === 0 && about !== identity.address;
    if (!isNew) return;
    const metByMs = this.#records.startedMs + meetingMs;
    if (now.monoMs < metByMs && this.#records.hasUnlisted(now.monoMs))
      this.#timer.armBy(now.monoMs, metByMs - now.monoMs, out);
    if (!this.#hasRecords(now)) return;
    if (this.#rng.unit() * aliveCount < 2 * fanout) this.#tell(now, about, [], out);
    if (!this.#timer.armed) this.#timer.arm(now.monoMs, pauseMs.most, out);
  }

  /** Marks the members that are down and have ended as left. */
  settle(now: Now, out: Effect[]): void {
    this.isUnsettled = false;
    for (const { address, state } of this.#membership.members())
      if (state === "down" && this.has(address)) this.#membership.dismiss(now, address, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (!this.#timer.take(token)) return;
    const { ends } = this.#records;
    ends.expire(now.wallMs);
    if (!this.#hasRecords(now)) return;
    const news = this.#news.flat().filter((end) => ends.holds(end));
    this.#news = [[], ...this.#news.slice(0, newsRounds - 1)];
    const alive = [...this.#membership.aliveAddresses()];
    for (let i = 0; i < fanout && alive.length > 0; i++)
      this.#tell(now, alive.splice(this.#rng.below(alive.length), 1)[0] as Address, news, out);
    this.#timer.arm(now.monoMs, this.#pause.next(), out);
  }

  #hasRecords(now: Now): boolean {
    return this.#records.ends.size > 0 || this.#hasAbsent(now);
  }

  #hasAbsent({ monoMs }: Now): boolean {
    return monoMs >= this.#records.startedMs + meetingMs && this.#records.hasUnlisted(monoMs);
  }

  #tell(now: Now, to: Address, news: readonly End[], out: Effect[]): void {
    const { ends } = this.#records;
    const members = news.slice(0, maxRecordsPerMessage);
    const summary = { digests: ends.digests(1), hasAbsent: this.#hasAbsent(now) };
    sendPurge(to, { type: "retired", members, step: "round", ...summary }, out);
  }

  #answer(now: Now, to: Address, { digests = [], hasAbsent }: RecordMessage, out: Effect[]): void {
    const records = this.#records;
    const ends = digests.length === 0 ? [] : records.ends.unlike(digests);
    const absent = hasAbsent === true ? [] : records.toHandOn(now.monoMs);
    for (let i = 0; i < Math.max(ends.length, absent.length); i += maxRecordsPerMessage) {
      const page = { members: pageOf(ends, i), absent: pageOf(absent, i) };
      sendPurge(to, { type: "retired", step: "answer", ...page }, out);
    }
  }
}

function pageOf<Item>(items: readonly Item[], from: number): Item[] {
  return items.slice(from, from + maxRecordsPerMessage);
}
