/**
 * A session's request for locks, in Ricart and Agrawala's mutual exclusion. It asks every member, is `blocked` while one
 * objects, and waits for the earlier holders' writes that they name. If those take too long it is `behind`, and
 * lets others go first.
 *
 *     blocked ◀──▶ asking ──▶ held
 *                    ▲▼
 *                  behind
 */
import { assert, unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import { digestOf, type Listing } from "../migration-lock/listing.ts";
import { answerMs, catchUpMs, isOverlong, renewMs } from "../migration-lock/patience.ts";
import type { Reach } from "../migration-lock/reach.ts";
import type { MigrationView } from "../migration-lock/port.ts";
import type { LockAnswer, LockFreed, Stance } from "../wire/lock-messages.ts";
import type { Head } from "../wire/migration-messages.ts";
import type { Carried } from "./carried.ts";
import type { LockEffect, LockOutcome, LockWish } from "./port.ts";
import type { Audience } from "./audience.ts";
import type { Takeovers } from "./takeovers.ts";

/** A request stays behind earlier waiters only this long, since they may be waiting for its own session. */
const queueMs = 1000;

export interface RequestHost {
  readonly view: MigrationView;
  readonly audience: Audience;
  readonly majority: Reach;
  readonly carried: Carried;
  readonly takeovers: Takeovers;
  nextQuestion(): number;
  /** Brings `audience` up to date. @returns whether a member has come */
  look(now: Now): boolean;
}

interface Question {
  readonly id: number;
  askedMs: number;
  /** When the oldest unanswered copy of this message was sent; null if there is none. */
  unansweredMs: number | null;
  /** The versions that the member has named in its agreement, which this node must apply before the grant. */
  heads: readonly Head[];
  /** The named versions that are not here yet; null until the member has agreed. */
  lacking: readonly Head[] | null;
}

export class LockRequest {
  phase: "asking" | "blocked" | "behind" | "held" | "over" = "asking";
  /** Whether it was granted without a majority. */
  isCutOff = false;
  /** Whether it is held, but waits for a member to say that it has not taken over during a pause (LK10). */
  isUnconfirmed = false;
  /** The sessions of this node that cannot go on before it is granted. */
  heldUp: readonly number[];
  readonly wish: LockWish;
  readonly rank: number;
  readonly #host: RequestHost;
  readonly #beganMs: number;
  /**
   * The exchange with each member: with all while asking, with the objectors while blocked, and with those not yet told once held.
   */
  readonly #questions = new Map<Address, Question>();
  /** Each member's takeover number (`takeovers.ts`) when it last agreed, unless 0. After a pause, it is asked about later ones. */
  readonly #takeovers = new Map<Address, number>();
  /** The members that have agreed since the last pause; null if there was none while it was held. */
  #confirmedBy: Set<Address> | null = null;
  #listing: Listing = { when: "never" };
  /** Since when it has waited for nothing but versions. */
  #lackingSinceMs: number | null = null;
  #wasBehind = false;

  constructor(host: RequestHost, nowMs: number, wish: LockWish, rank: number) {
    this.#host = host;
    this.#beganMs = nowMs;
    this.wish = wish;
    this.rank = rank;
    this.heldUp = [wish.owner];
    this.#beginRound();
  }

  /** Whether `advance` has nothing to do. */
  get isSettled(): boolean {
    return this.phase === "over" || (this.phase === "held" && this.#questions.size === 0);
  }

  /** The members whose answer, locks or versions it waits for. */
  get awaited(): Address[] {
    return [...this.#questions].flatMap(([member, { lacking }]) =>
      lacking?.length === 0 ? [] : member,
    );
  }

  /** Call when the member may have taken one of the locks, so that its earlier answer no longer counts. */
  doubt(member: Address): void {
    if (this.phase === "asking" || this.phase === "held")
      this.#questions.set(member, this.#newQuestion());
  }

  /** Call when the node has not run for so long that the members may have gone on without it. */
  paused(): void {
    if (this.phase === "held") this.#confirmedBy = new Set();
    for (const member of this.#host.audience.addresses) this.doubt(member);
  }

  /** Whether the holder has been paused since this member last agreed. */
  wasPausedFor(member: Address): boolean {
    return this.#confirmedBy?.has(member) === false;
  }

  answered(from: Address, answer: LockAnswer, out: LockEffect[]): void {
    const { question, taken, heads, takeovers } = answer;
    const asked = this.#questions.get(from);
    if (asked?.id !== question || this.phase === "behind") return;
    asked.unansweredMs = null;
    if (taken.length === 0) {
      if (takeovers > 0 && asked.lacking === null) this.#takeovers.set(from, takeovers);
      this.#confirmedBy?.add(from);
      if (this.phase !== "asking") this.#questions.delete(from);
      else if (asked.lacking === null) asked.lacking = asked.heads = heads;
    } else if (this.phase === "held") {
      this.phase = "over";
      out.push({ type: "lost", id: this.wish.id, to: from });
    } else if (!this.wish.waits) this.decide({ type: "refused", by: from, taken }, out);
    else {
      asked.lacking = null;
      this.phase = "blocked";
      for (const [member, { lacking }] of this.#questions)
        if (lacking !== null) this.#questions.delete(member);
    }
  }

  freed(from: Address, { question }: LockFreed): void {
    if (this.phase === "blocked" && this.#questions.get(from)?.id === question)
      this.#questions.delete(from);
  }

  decide(outcome: LockOutcome, out: LockEffect[]): void {
    assert(this.phase !== "held" && this.phase !== "over", "a request is decided once");
    this.phase = outcome.type === "granted" ? "held" : "over";
    out.push({ type: "decided", id: this.wish.id, outcome });
  }

  /** Call after any input, and at each tick. */
  advance(now: Now, out: LockEffect[]): void {
    switch (this.phase) {
      case "asking":
        return this.#collect(now, out);
      case "blocked":
        return this.#awaitHolders(now, out);
      case "behind":
        return this.#awaitVersions(now, out);
      case "held":
        return this.#announce(now.monoMs, out);
      case "over":
        return;
      default:
        return unreachable(this.phase);
    }
  }

  #collect(now: Now, out: LockEffect[]): void {
    const { monoMs: nowMs } = now;
    const { audience } = this.#host;
    for (const member of audience.addresses) if (!this.#questions.has(member)) this.doubt(member);
    const present = new Set<Address>();
    const absent: Address[] = [];
    let isAwaited = false;
    for (const [member, question] of this.#questions) {
      const hasAgreed = question.lacking !== null && audience.addresses.has(member);
      if (!hasAgreed) this.#askIfDue(nowMs, member, question, out);
      if (hasAgreed) present.add(member);
      else if (audience.givesUpOn(nowMs, member, question.unansweredMs)) absent.push(member);
      else isAwaited = true;
    }
    if (isAwaited) return;
    // A member that did not answer may have left its last writes with others. Ask again, and have all list every version they
    // hold.
    if (absent.length > 0 && present.size > 0 && this.#listing.when !== "always")
      return this.#askAgain(now, out, true);
    const ahead = this.#memberAhead();
    if (ahead !== undefined) return this.#limitCatchUp(nowMs, ahead, out);
    if (this.#host.look(now)) return this.#collect(now, out);
    const named = this.#questions.values().flatMap(({ heads }) => heads);
    const generation = this.#host.carried.add(named, absent.length > 0);
    this.isCutOff = !this.#host.majority.hasMajority(nowMs, present);
    const leftOut = audience.listed.filter((one) => !present.has(one));
    this.#host.takeovers.add(this.wish.locks, leftOut);
    this.decide({ type: "granted", generation }, out);
    this.#questions.clear();
    for (const member of absent) this.doubt(member);
  }

  /** A running member that has named versions which this node lacks. */
  #memberAhead(): Address | undefined {
    for (const [member, question] of this.#questions) {
      if (!this.#host.audience.addresses.has(member)) continue;
      question.lacking &&= question.lacking.filter((head) => !this.#host.view.holds(head));
      if (question.lacking !== null && question.lacking.length > 0) return member;
    }
    return undefined;
  }

  /** A node that cannot catch up is granted nothing, and does not block other nodes' requests (LK04). */
  #limitCatchUp(nowMs: number, ahead: Address, out: LockEffect[]): void {
    const { view } = this.#host;
    const stall = view.stallOf(view.self);
    const waitedMs = nowMs - (this.#lackingSinceMs ??= nowMs);
    const isStalled = stall !== null && isOverlong(nowMs, stall, true);
    if (!isStalled && waitedMs < catchUpMs(true, this.#wasBehind)) return;
    if (!this.wish.waits) return this.decide({ type: "refused", by: ahead, taken: [] }, out);
    this.phase = "behind";
    this.#wasBehind = true;
    this.#lackingSinceMs = nowMs;
  }

  #awaitVersions(now: Now, out: LockEffect[]): void {
    // The member that has them may be gone by now.
    const isDue = now.monoMs - (this.#lackingSinceMs ?? 0) >= answerMs(false);
    if (isDue || this.#memberAhead() === undefined) this.#askAgain(now, out);
  }

  #awaitHolders(now: Now, out: LockEffect[]): void {
    const { monoMs: nowMs } = now;
    const { audience } = this.#host;
    for (const [member, question] of this.#questions) {
      this.#askIfDue(nowMs, member, question, out);
      if (audience.givesUpOn(nowMs, member, question.unansweredMs)) this.#questions.delete(member);
    }
    if (this.#questions.size === 0) this.#askAgain(now, out);
  }

  /** Tells the members that were absent at the grant, since one of them may hold the locks too (LK05). */
  #announce(nowMs: number, out: LockEffect[]): void {
    const { audience } = this.#host;
    for (const [member, question] of this.#questions) {
      if (!audience.addresses.has(member)) this.#questions.delete(member);
      else this.#askIfDue(nowMs, member, question, out);
    }
    this.isUnconfirmed = [...this.#questions].some(
      ([member, { unansweredMs }]) =>
        this.wasPausedFor(member) && !audience.givesUpOn(nowMs, member, unansweredMs),
    );
  }

  #askAgain(now: Now, out: LockEffect[], listsAll = false): void {
    this.#beginRound(listsAll);
    this.#collect(now, out);
  }

  #beginRound(listsAll = false): void {
    const { view, audience } = this.#host;
    this.phase = "asking";
    this.#questions.clear();
    this.#lackingSinceMs = null;
    this.#listing =
      listsAll || audience.hasGivenUp
        ? { when: "always" }
        : { when: "different", digest: view.absentDigest() };
  }

  #newQuestion(): Question {
    const id = this.#host.nextQuestion();
    return { id, askedMs: -Infinity, unansweredMs: null, heads: [], lacking: null };
  }

  #askIfDue(nowMs: number, to: Address, question: Question, out: LockEffect[]): void {
    const { audience } = this.#host;
    if (nowMs - question.askedMs < renewMs) return;
    if (!audience.addresses.has(to)) return;
    // After a pause of this node, the answer may be waiting to be read.
    if (question.unansweredMs === null || nowMs - question.askedMs > 2 * renewMs)
      question.unansweredMs = nowMs;
    question.askedMs = nowMs;
    const message = {
      kind: "ask",
      request: this.wish.id,
      question: question.id,
      rank: this.rank,
      stance: this.#stance(nowMs),
      locks: this.wish.locks,
      digest: this.phase === "held" ? 0 : digestOf(this.#listing),
      since: this.wasPausedFor(to) ? (this.#takeovers.get(to) ?? 0) : null,
    } as const;
    out.push({ type: "send", to, message });
  }

  #stance(nowMs: number): Stance {
    if (this.phase === "held") return this.isCutOff ? "holdsCutOff" : "holds";
    if (!this.wish.waits) return "tries";
    return nowMs - this.#beganMs < queueMs ? "queues" : "overtakes";
  }
}
