/**
 * Slows membership down under overload (rules SW31 to SW35). SWIM answers a missing ack with more messages, which is right for a
 * crash and fatal for a fleet that is short of CPU. A crashed member never answers and makes no timer late, so lateness is
 * evidence of overload alone. Lateness slows this node down by a factor, called its pace.
 */
import type { Now } from "../node/event.ts";
import type { SwimConfig } from "./config.ts";

/** A timer counts as late after this part of a period. Garbage collection and an ordinary scheduler stay below it. */
const latePeriods = 0.1;
/** One period's lateness is capped at this multiple of the current pace, so that a single pause does not change the pace. */
const maxStep = 1.9;
/** The weights of a period in the smoothed lateness: it rises quickly, and halves in eleven calm periods. */
const riseWeight = 1 / 2;
const fallWeight = 1 / 16;
/** How many of the latest pings are timed. */
const timedPings = 64;
/** The sequence number of pings that are not timed. */
export const untimedSeq = 0xffff;

/** How many periods a member counts as slow. */
const slowPeriods = 10;
/** A member counts as slow from this many refutations on, unless `calmPeriods` lie between two. */
const slowRefutations = 3;
const calmPeriods = 30;
/** For this many periods after late answers, a node that hears nobody blames itself. Then it assumes a partition. */
const blockedPeriods = 60;
/** The most members whose lateness is remembered. Overflow policy: the others are treated as punctual. */
const maxRemembered = 256;

/** Under overload, a token bucket (the allowance) limits optional messages. These are the tokens that it must hold for each. */
const needs = { finalPing: 1, retry: 2, exchange: 2, reconnect: 3 } as const;
export const maxAllowance = needs.reconnect;

/** Lateness in multiples of what is tolerated, smoothed over periods. */
class Lateness {
  factor = 1;
  #worst = 0;
  #smoothed = 0;

  note(lateness: number): void {
    this.#worst = Math.max(this.#worst, lateness);
  }

  endPeriod(maxFactor: number): void {
    const change = Math.min(this.#worst, maxStep * this.factor, maxFactor) - this.#smoothed;
    this.#smoothed += change * (change > 0 ? riseWeight : fallWeight);
    this.#worst = 0;
    this.factor = Math.min(maxFactor, 1 + Math.floor(this.#smoothed));
  }
}

export class Pace {
  /** How many times slower than configured membership runs. Above 1 the node sheds work: it omits optional messages. */
  factor = 1;
  /** When a timer last fired later than the current pace tolerates. Probes that began before then prove nothing. */
  lateMs = -Infinity;
  /** The longest recent round trip of a ping that was answered in time. */
  roundTripMs = 0;
  readonly #config: SwimConfig;
  readonly #max: number;
  readonly #ofAll = new Lateness();
  readonly #ofTimers = new Lateness();
  #allowance: number = maxAllowance;
  /** When pings were sent, by sequence number. An overwritten time makes an answer seem less late, never more. */
  readonly #pingedMs = new Float64Array(timedPings).fill(Infinity);
  #lastLateSlot = -1;
  #pausedUntilMs = -Infinity;
  /** When any message last arrived, and when answers of several members last came late. */
  #heardMs = -Infinity;
  #answeredLateMs = -Infinity;
  readonly #members = new Map<number, { refutations: number; atMs: number }>();

  constructor(config: SwimConfig) {
    this.#config = config;
    this.#max = config.paceMax;
  }

  get sheds(): boolean {
    return this.factor > 1;
  }

  /** Whether this node itself is short of CPU. It also sheds work when only answers are late. */
  get isOverloaded(): boolean {
    return this.#ofTimers.factor > 1;
  }

  /** Call once a period. */
  tick(now: Now): void {
    this.#allowance = Math.min(maxAllowance, this.#allowance + 1 / this.factor);
    this.#ofAll.endPeriod(this.#max);
    this.#ofTimers.endPeriod(this.#max);
    this.factor = this.#ofAll.factor;
    if (this.#members.size === 0) return;
    for (const [slot, { atMs }] of this.#members)
      if (now.monoMs - atMs > calmPeriods * this.#config.periodMs) this.#members.delete(slot);
  }

  /** Whether a message besides the probes may be sent now. If so, it is counted. */
  allows(kind: keyof typeof needs): boolean {
    if (!this.sheds) return true;
    if (this.#allowance < needs[kind]) return false;
    this.#allowance--;
    return true;
  }

  timerFired(now: Now, lateMs: number): void {
    const lateness = lateMs / (latePeriods * this.#config.periodMs);
    if (lateness <= 1 || this.#max === 1) return;
    // One pause makes several timers late, and counts once.
    this.#ofTimers.note(lateness * Math.min(1, (now.monoMs - this.#pausedUntilMs) / lateMs));
    this.#pausedUntilMs = now.monoMs;
    this.#ofAll.note(lateness);
    if (lateness > this.factor) this.lateMs = now.monoMs;
  }

  /** A repeated ping is timed from the repetition, so that loss is not taken for lateness. */
  pinged(now: Now, seq: number): void {
    this.#pingedMs[seq % timedPings] = now.monoMs;
  }

  /** The member in `slot` has answered a ping itself. */
  acked(now: Now, slot: number, seq: number): void {
    if (seq === untimedSeq) return;
    const pingedMs = this.#pingedMs[seq % timedPings] as number;
    const lateness = (now.monoMs - pingedMs) / this.#config.probeTimeoutMs;
    if (lateness <= 1) {
      if (this.#max > 1)
        this.roundTripMs = Math.max(now.monoMs - pingedMs, this.roundTripMs * (1 - fallWeight));
      this.discard(slot);
      return;
    }
    this.refuted(now, slot, slowRefutations);
    // One slow member must not delay the detection of other members' crashes.
    if (slot !== this.#lastLateSlot) {
      this.#ofAll.note(lateness);
      if (this.#lastLateSlot >= 0 && this.#max > 1) this.#answeredLateMs = now.monoMs;
    }
    this.#lastLateSlot = slot;
  }

  heard(now: Now): void {
    this.#heardMs = now.monoMs;
  }

  /** Whether nothing arrives although answers recently came late, which suggests that messages are held up on this side. */
  seemsBlocked(now: Now): boolean {
    const { periodMs } = this.#config;
    const wasBlocked = now.monoMs - this.#answeredLateMs < blockedPeriods * periodMs;
    return wasBlocked && now.monoMs - this.#heardMs > periodMs;
  }

  /** The member has refuted an accusation. In a large cluster, that is all that most nodes see of its lateness. */
  refuted(now: Now, slot: number, times = 1): void {
    const known = this.#members.get(slot);
    if (this.#max === 1 || (known === undefined && this.#members.size >= maxRemembered)) return;
    this.#members.set(slot, { refutations: (known?.refutations ?? 0) + times, atMs: now.monoMs });
  }

  discard(slot: number): void {
    if (this.#members.size > 0) this.#members.delete(slot);
  }

  /** Whether the member has recently shown that it is alive but late. */
  isSlow(now: Now, slot: number): boolean {
    const known = this.#members.size === 0 ? undefined : this.#members.get(slot);
    if (known === undefined || known.refutations < slowRefutations) return false;
    return now.monoMs - known.atMs < slowPeriods * this.#config.periodMs;
  }
}
