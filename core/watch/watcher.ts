/**
 * Detects failures of the next member of the ring. When its heartbeat is missing, the watcher pings it, searches for the end of
 * the gap (the run of silent members), and asks other members (witnesses) to ping too. A failure report needs the member at the
 * end of the gap to agree, and nobody to object.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import {
  type Finding,
  hostSubject,
  isRegion,
  nameOf,
  regionSubject,
  type Subject,
} from "../wire/watch-messages.ts";
import { findGap, type Gap } from "./gap.ts";
import { leastPings, maxProbes, pingInTurn, Probe, type WatchParts } from "./probe.ts";
import type { Rulings } from "./rulings.ts";
import {
  answeringMs,
  findingMs,
  heartbeatMs,
  pingGapMs,
  quickRoundMs,
  slowRoundMs,
} from "./timing.ts";
import { Comeback } from "./comeback.ts";

/** The investigation of one host or region that may have failed. */
interface Case {
  readonly probe: Probe;
  /** When a subject (a host or a region) that had only paused would have been heard. */
  readonly overdueMs: number;
  /** When each witness last found the subject silent. */
  readonly agreedMs: Map<Address, number>;
  /** Set once a member of a silent region has answered. */
  comeback?: Comeback;
}

/** A pause may begin after a lost heartbeat and three lost pings, and the member needs a moment to resume. */
const marginMs = 3 * pingGapMs + 30;
/** Enough for a handshake across the world, and short enough for the answers to stay fresh. */
const prepareMs = 800;
/** Further witnesses get every second inquiry: enough for an objection to arrive in time despite a loss. */
const askAllEvery = 2;
/** Rounds stay quick for this long after a subject is overdue, or has returned. */
const quickForMs = 1500;

export class Watcher {
  /** When `round` must be called. */
  dueMs = 0;
  readonly #parts: WatchParts;
  readonly #rulings: Rulings;
  readonly #pauseMs: number;
  readonly #cases = new Map<Subject, Case>();
  /** The member whose heartbeats are expected, and when the last one came. */
  #watched: Address | null = null;
  #beatMs = -Infinity;
  /** How many hosts or regions the search for the end of the gap may probe at once. It doubles from `#widensMs` on. */
  #width = 1;
  #widensMs = 0;
  #quickUntilMs = 0;
  #preparedForMs = 0;
  #inquiries = 0;

  constructor(parts: WatchParts, rulings: Rulings, pauseMs: number) {
    this.#parts = parts;
    this.#rulings = rulings;
    this.#pauseMs = pauseMs;
  }

  /** Whether the watched member sends heartbeats, and nobody is missed. */
  isCalm(now: Now): boolean {
    return this.#cases.size === 0 && now.monoMs - this.#beatMs < 3 * heartbeatMs;
  }

  /** The next member of the ring that answers, if it is known. */
  get watched(): Address | null {
    return this.#watched;
  }

  heartbeat(now: Now, from: Address): void {
    if (from === this.#watched) this.#beatMs = now.monoMs;
  }

  /** A sign of life closes the member's case, and that of its region unless there is a failure report on it. */
  heard(now: Now, member: Address): void {
    if (this.#cases.size === 0) return;
    for (const subject of this.#parts.ring.subjectsOf(member)) {
      const known = this.#cases.get(subject);
      if (known === undefined) continue;
      if (!this.#rulings.isSilent(subject)) this.#cases.delete(subject);
      else if (isRegion(subject)) this.#heardInRegion(now, known, member);
      else this.#withdraw(now, subject);
    }
    if (this.#cases.size === 0) this.#width = 1;
  }

  restarted(now: Now, member: Address): void {
    const region = regionSubject(this.#parts.members.regionOf(member));
    const known = this.#cases.get(region);
    if (known !== undefined && this.#rulings.isSilent(region))
      (known.comeback ??= new Comeback(now)).restarted(member);
  }

  #heardInRegion(now: Now, known: Case, member: Address): void {
    const { subject } = known.probe;
    known.comeback ??= new Comeback(now);
    if (!known.comeback.heard(member)) return;
    const isBack = known.comeback.isComplete(this.#parts.ring.membersOf(subject));
    this.#withdraw(now, isBack ? subject : hostSubject(member));
  }

  #withdraw(now: Now, subject: Subject): void {
    this.#cases.delete(subject);
    this.#rulings.withdraw(now, subject);
    // The others have probably returned too.
    this.#quickUntilMs = Math.max(this.#quickUntilMs, now.monoMs + quickForMs);
    this.dueMs = Math.min(this.dueMs, now.monoMs + quickRoundMs);
  }

  #isJudged(subject: Subject): boolean {
    return this.#rulings.isSilent(subject) && this.#cases.get(subject)?.comeback === undefined;
  }

  agreed(now: Now, witness: Address, { subject }: Finding): void {
    this.#cases.get(subject)?.agreedMs.set(witness, now.monoMs);
  }

  /** @param isPunctual false if this node is late, so that answers may be waiting to be read */
  round(now: Now, isPunctual: boolean, out: Effect[]): void {
    const { ring, contacts } = this.#parts;
    if (this.#cases.size === 0) {
      const { successor } = ring;
      this.#watch(successor);
      const silentMs = successor === null ? 0 : contacts.silentMs(now, successor);
      this.dueMs = now.monoMs + Math.ceil(answeringMs - silentMs);
      if (silentMs < answeringMs) return;
    }
    const gap = findGap(this.#parts, now, this.#width, (one) => this.#isJudged(one));
    this.#closeCases(now, gap);
    for (const subject of gap.subjects) this.#openCase(now, subject);
    if (gap.end !== null && isPunctual) this.#judge(now, gap.end);
    this.#probe(now, gap, out);
    this.#widen(now, gap);
    if (gap.subjects.length === 0) {
      this.#watch(gap.end);
      this.#quickUntilMs = Math.min(this.#quickUntilMs, now.monoMs + 2 * quickRoundMs);
    }
    const nearest = this.#cases.get(gap.subjects[0] as Subject);
    if (nearest !== undefined) this.#anticipate(now, nearest, out);
    this.dueMs = this.#nextRoundMs(now, nearest);
  }

  #nextRoundMs({ monoMs }: Now, nearest: Case | undefined): number {
    if (nearest === undefined || nearest.overdueMs <= monoMs)
      return monoMs + (monoMs < this.#quickUntilMs ? quickRoundMs : slowRoundMs);
    const isWithinMargin = nearest.probe.pings < leastPings;
    return Math.min(monoMs + (isWithinMargin ? pingGapMs : quickRoundMs), nearest.overdueMs);
  }

  /** Once a failure report is likely, has SWIM probe the host, and opens the connections that will carry the report. */
  #anticipate(now: Now, { probe, overdueMs }: Case, out: Effect[]): void {
    if (probe.pings === 2 * leastPings && !isRegion(probe.subject))
      this.#parts.members.probeNext(nameOf(probe.subject) as Address);
    if (overdueMs - now.monoMs > prepareMs || overdueMs <= this.#preparedForMs) return;
    this.#preparedForMs = overdueMs + prepareMs;
    this.#rulings.prepare(now, out);
  }

  #watch(member: Address | null): void {
    if (member !== this.#watched) this.#beatMs = -Infinity;
    this.#watched = member;
  }

  #openCase(now: Now, subject: Subject): void {
    if (this.#cases.has(subject) || this.#cases.size >= maxProbes) return;
    const { ring, contacts } = this.#parts;
    const region = ring.regionOf(subject);
    const timeoutMs = contacts.timeoutMs(region);
    const isConnected = this.#watched !== null && subject === hostSubject(this.#watched);
    const answerMs = isConnected ? contacts.roundTripMs(region) : timeoutMs;
    const overdueMs = now.monoMs + this.#pauseMs + marginMs + answerMs;
    const probe = new Probe(this.#parts, subject);
    this.#cases.set(subject, { probe, overdueMs, agreedMs: new Map() });
    this.#quickUntilMs = Math.max(this.#quickUntilMs, overdueMs + quickForMs);
    if (this.#width === 1) this.#widensMs = now.monoMs + timeoutMs;
  }

  /** A failure report stays this node's concern until its subject answers or is down, even if the gap has closed before it. */
  #closeCases(now: Now, { subjects, end }: Gap): void {
    const { ring } = this.#parts;
    const rulings = this.#rulings;
    for (const [subject, { comeback }] of this.#cases) {
      const isBeyond = end !== null && !rulings.isSilent(subject) && !subjects.includes(subject);
      if (!isBeyond && comeback?.isOver(now) !== true && ring.membersOf(subject).length > 0)
        continue;
      this.#cases.delete(subject);
      rulings.drop(subject);
    }
  }

  #judge(now: Now, witness: Address): void {
    assert(!this.#cases.has(hostSubject(witness)), "a witness answers");
    for (const [subject, { probe, overdueMs, agreedMs, comeback }] of this.#cases) {
      if (comeback !== undefined) continue;
      const isAgreed = now.monoMs - (agreedMs.get(witness) ?? -Infinity) < findingMs;
      if (isAgreed && now.monoMs >= overdueMs && probe.hasFailed(now))
        this.#rulings.confirm(now, subject, witness);
    }
  }

  #probe(now: Now, gap: Gap, out: Effect[]): void {
    const { contacts } = this.#parts;
    const probes = Array.from(this.#cases.values(), ({ probe }) => probe);
    pingInTurn(now, probes, out);
    // Most often a heartbeat was lost or late, and the first pings settle it.
    if (!probes.some(({ pings }) => pings >= leastPings)) return;
    const subjects = probes.map(({ subject }) => subject);
    for (const witness of this.#witnesses(gap))
      contacts.send(witness, { kind: "inquiry", subjects }, out);
  }

  /** The end of the gap must agree. Now and then a near member and a distant one are asked too, and may object. */
  #witnesses({ end, likelyEnd }: Gap): Set<Address> {
    const { ring } = this.#parts;
    const opposite = ring.seatAt(ring.size >> 1)?.address ?? null;
    const further = this.#inquiries++ % askAllEvery === 0 ? [ring.predecessor, opposite] : [];
    return new Set([end ?? likelyEnd, ...further].filter((one) => one !== null));
  }

  /** The search takes in a second subject at once, and doubles when the first ping has timed out. */
  #widen(now: Now, { subjects, end }: Gap): void {
    if (subjects.length === 0) this.#width = 1;
    else if (end === null && (this.#width === 1 || now.monoMs >= this.#widensMs))
      this.#width = Math.min(2 * this.#width, maxProbes);
  }
}
