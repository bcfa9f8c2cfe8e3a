/**
 * The watch is a fast failure detector: it says within two seconds whether a request may be sent to a member. Each member watches
 * its successor in a ring, and reports it as silent if a second member, the witness, agrees. Whether it is still a member is
 * SWIM's slower question. `DESIGN.md` gives the reasons; the rules are section WA of `core/SPEC.md`.
 */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, MemberNotice, Now, Silence } from "../node/event.ts";
import type { IdSource } from "../node/ids.ts";
import { notify } from "../node/notify.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { SwimConfig } from "../swim/config.ts";
import type { Membership } from "../swim/membership.ts";
import {
  decodeWatch,
  hostSubject,
  isRegion,
  type FailureReport,
  type WatchMessage,
} from "../wire/watch-messages.ts";
import { Contacts } from "./contacts.ts";
import { Courier } from "./courier.ts";
import type { WatchParts } from "./probe.ts";
import { Ring } from "./ring.ts";
import { Rulings } from "./rulings.ts";
import { SilentMembers } from "./silent-members.ts";
import { freshMs, healingMs, heartbeatMs, quickRoundMs } from "./timing.ts";
import { Watcher } from "./watcher.ts";
import { Witness } from "./witness.ts";

export interface WatchOptions {
  readonly members: Membership;
  readonly config: SwimConfig;
  readonly rng: Rng;
  readonly ids: IdSource;
  /** Called when writes must go around a member, or may go through it again. */
  readonly reroute: (about: Address, isSilent: boolean) => void;
}

/** A custom detector would hear the answers to the watch's pings, and would not be measured alone. */
export function hasWatch({ silentAfterMs, detector }: SwimConfig): boolean {
  return silentAfterMs > 0 && detector === undefined;
}

export class Watch {
  readonly #parts: WatchParts;
  readonly #reroute: WatchOptions["reroute"];
  readonly #timer: TimerSlot;
  readonly #silent: SilentMembers;
  readonly #courier: Courier;
  readonly #rulings: Rulings;
  readonly #watcher: Watcher;
  readonly #witness: Witness;
  readonly #health = {
    changes: 0,
    isSuspended: () => false,
    isSilent: (member: Address) => this.#silent.isSilent(member),
    silentMembers: () => this.#silent.list(),
  };
  #beatDueMs = Infinity;
  /** Until then this node may not have read what arrived while it was late. */
  #lateUntilMs = 0;

  constructor({ members, config, rng, ids, reroute }: WatchOptions) {
    const ring = new Ring(members, this.#health.isSilent);
    this.#parts = { members, ring, rng, contacts: new Contacts(members, config.datagramBytes) };
    this.#reroute = reroute;
    this.#timer = new TimerSlot(ids);
    this.#silent = new SilentMembers(members, this.#silenceChanged.bind(this));
    this.#courier = new Courier(this.#parts, this.#health, this.#silent);
    this.#rulings = new Rulings(members.identity.address, this.#courier);
    this.#watcher = new Watcher(this.#parts, this.#rulings, config.silentAfterMs);
    this.#witness = new Witness(this.#parts);
  }

  start(now: Now, out: Effect[]): void {
    this.#beatDueMs = now.monoMs + this.#parts.rng.unit() * heartbeatMs;
    this.#watcher.dueMs = this.#beatDueMs + heartbeatMs;
    this.#arm(now, out);
  }

  get silentCount(): number {
    return this.#silent.count;
  }

  silenceOf(member: Address): Silence | null {
    return this.#silent.silenceOf(member);
  }

  rtt(peer: Address, rttMs: number): void {
    this.#parts.contacts.rtt(peer, rttMs);
  }

  wasApart(now: Now, member: Address): boolean {
    return this.#silent.wasApart(now, member);
  }

  /**
   * Call for every packet from a member, whatever it carries.
   * @returns whether it is the first sign of life of a member that was silent
   */
  heard(now: Now, from: Address, out: Effect[]): boolean {
    const hasReturned = this.#silent.isFirstContact(from);
    this.#witness.heard(from);
    if (this.#silent.isSilent(from)) this.#recant(now, from);
    this.#signOfLife(now, from, out);
    this.#courier.heard(now, from, out);
    return hasReturned;
  }

  message(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): void {
    const decoded = decodeWatch(bytes);
    if (decoded.type === "rejected")
      notify({ type: "rejected", from, plane: "swim", why: decoded.why }, out);
    if (decoded.type !== "message" || !this.#parts.members.isPeer(from)) return;
    if (decoded.unknownField) notify({ type: "unknown", from, what: "field" }, out);
    this.#handle(now, from, decoded.message, out);
    this.#arm(now, out);
  }

  memberChanged(now: Now, { about, state, incarnation }: MemberNotice, out: Effect[]): void {
    this.#health.changes++;
    this.#parts.ring.memberChanged();
    if (state === "alive" && incarnation === 0) this.#started(now, about, out);
    else if (state === "alive") this.#signOfLife(now, about, out);
    else if (state !== "suspect") this.#silent.gone(now, about, out);
  }

  /** A member that has just started has no failure reports: none that are stale, and none of this node's. */
  #started(now: Now, member: Address, out: Effect[]): void {
    this.#watcher.restarted(now, member);
    this.#signOfLife(now, member, out);
    this.#silent.trust(member);
    this.#rulings.repeatWithin(now, quickRoundMs);
  }

  forgotten(about: Address): void {
    this.#courier.discard(about);
    this.#silent.discard(about);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    const lateMs = now.monoMs - this.#timer.dueMs;
    const { members } = this.#parts;
    if (!this.#timer.take(token) || members.leaving) return;
    if (lateMs > quickRoundMs) this.#lateUntilMs = now.monoMs + Math.min(lateMs, freshMs);
    // Hosts round delays, so a timer may fire a little early.
    const at = lateMs < 0 ? { ...now, monoMs: now.monoMs - lateMs } : now;
    if (at.monoMs >= this.#beatDueMs) this.#beat(at, out);
    if (members.isOverloaded) this.#watcher.dueMs = this.#beatDueMs;
    else if (at.monoMs >= this.#watcher.dueMs) this.#watcher.round(at, this.#isPunctual(at), out);
    this.#accept(at, null, this.#rulings.take(at), out);
    if (at.monoMs >= this.#courier.dueMs) this.#courier.flush(at, this.#watcher.watched, out);
    members.relax(this.#watcher.isCalm(at) && this.#silent.count === 0);
    this.#arm(now, out);
  }

  #isPunctual(now: Now): boolean {
    const isOverdue = now.monoMs - this.#timer.dueMs > quickRoundMs;
    return !isOverdue && now.monoMs >= this.#lateUntilMs && !this.#parts.members.isOverloaded;
  }

  #beat(now: Now, out: Effect[]): void {
    const { members, ring, contacts } = this.#parts;
    const { predecessor } = ring;
    // An overloaded node sends no heartbeat. Its watcher pings it instead, unless the watcher is overloaded too.
    if (predecessor !== null && !members.isOverloaded)
      contacts.send(predecessor, { kind: "heartbeat" }, out);
    this.#beatDueMs = now.monoMs + heartbeatMs;
    contacts.sweep(now);
    this.#witness.sweep(now);
    this.#courier.sweep(now);
    // A node that hears nobody misses the repetitions of failure reports, so it must not let the reports expire.
    if (!contacts.isAlone(now)) this.#silent.sweep(now, out);
  }

  #handle(now: Now, from: Address, message: WatchMessage, out: Effect[]): void {
    switch (message.kind) {
      case "heartbeat":
        this.#watcher.heartbeat(now, from);
        break;
      case "inquiry":
        this.#witness.asked(now, from, message.subjects, this.#isPunctual(now), out);
        break;
      case "findings":
        for (const finding of message.findings) {
          if (finding.answered === null) this.#watcher.agreed(now, from, finding);
          else this.#signOfLife(now, finding.answered, out);
        }
        break;
      case "verdicts":
        this.#accept(now, from, message.failureReports, out);
        break;
      default:
        unreachable(message);
    }
  }

  /** The witness of a failure report on a host withdraws it too, since the watcher may have died meanwhile. */
  #recant(now: Now, member: Address): void {
    const { identity, isOverloaded } = this.#parts.members;
    const silence = this.silenceOf(member);
    if (silence?.cause === "host" && silence.witness === identity.address && !isOverloaded)
      this.#rulings.withdraw(now, hostSubject(member));
  }

  /** The member has been heard by this node or a witness, or has itself said that it is alive. */
  #signOfLife(now: Now, member: Address, out: Effect[]): void {
    this.#parts.contacts.heard(now, member);
    this.#watcher.heard(now, member);
    this.#silent.answered(now, member, out);
    this.#arm(now, out);
  }

  #accept(
    now: Now,
    from: Address | null,
    failureReports: readonly FailureReport[],
    out: Effect[],
  ): void {
    if (failureReports.length === 0) return;
    const news = failureReports.filter(
      (one) => (from === null || this.#isCredible(now, one)) && this.#courier.isNews(now, one),
    );
    const { changes } = this.#health;
    for (const failureReport of news) this.#apply(now, failureReport, out);
    const isShed =
      this.#parts.members.isOverloaded && from !== null && this.#health.changes === changes;
    if (news.length > 0 && !isShed) this.#courier.post(now, from, news);
  }

  #isCredible(now: Now, { subject, watcher, leaseMs }: FailureReport): boolean {
    const { members, ring } = this.#parts;
    if (!members.isPeer(watcher)) return false;
    if (leaseMs === 0) return true;
    const namesSelf = ring.subjectsOf(members.identity.address).includes(subject);
    return !namesSelf && !this.#silent.wasApart(now, watcher);
  }

  #apply(now: Now, { subject, watcher, witness, leaseMs }: FailureReport, out: Effect[]): void {
    const { ring, contacts } = this.#parts;
    const cause = isRegion(subject) ? "region" : "host";
    const covered = ring.membersOf(subject);
    if (leaseMs === 0) {
      for (const member of covered) {
        if (cause === "host") this.#silent.answered(now, member, out);
        else this.#silent.regionReturned(now, member, out);
      }
    } else if (covered.every((member) => contacts.silentMs(now, member) >= freshMs)) {
      const silence = { cause, watcher, witness } as const;
      for (const member of covered) this.#silent.silenced(now, member, silence, leaseMs, out);
    }
  }

  #silenceChanged(now: Now, about: Address, out: Effect[]): void {
    const { members } = this.#parts;
    const silence = this.silenceOf(about);
    this.#health.changes++;
    if (silence === null && members.isPeer(about)) {
      members.reprieve(now, about, out);
      this.#rulings.repeatWithin(now, healingMs);
    }
    this.#reroute(about, silence !== null);
    notify({ type: "silence", about, silence }, out);
  }

  #arm(now: Now, out: Effect[]): void {
    const dueMs = Math.min(
      this.#beatDueMs,
      this.#watcher.dueMs,
      this.#rulings.dueMs,
      this.#courier.dueMs,
    );
    // A timer that is overdue stays, since its lateness must be noticed.
    const isSooner = Math.max(dueMs, now.monoMs) < this.#timer.dueMs - 1;
    if (isSooner && this.#beatDueMs < Infinity && !this.#parts.members.leaving)
      this.#timer.arm(now.monoMs, Math.ceil(Math.max(0, dueMs - now.monoMs)), out);
  }
}
