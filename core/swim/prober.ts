/**
 * The failure detector's probe cycle (SWIM, section 4.1; Lifeguard, section IV-A): one ping per period, then pings
 * through helpers and over the reliable path, then a suspicion. The local health score slows all this down when the
 * fault seems to be on this node.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import { beginPing, flagReliable, writePingReq } from "../wire/swim-messages.ts";
import type { Claims } from "./claims.ts";
import { type Context, timerPeriod, timerProbe } from "./context.ts";
import { untimedSeq } from "./pace.ts";

const seqs = 0x1_0000;

/**
 * While the watch (the fast failure detector, `core/watch`) is calm, this many probes a second are left out, to pay for its
 * heartbeats.
 */
const savedProbesPerSec = 0.8;
/** The longest time between two probes when some are left out. */
const relaxedPeriodMs = 5000;
/** Pings also compare member lists, so they stay frequent for this many periods after a change. */
const alertPeriods = 10;

export class Prober {
  /** Whether the watch would notice a crash. */
  isWatched = false;
  readonly #context: Context;
  readonly #claims: Claims;
  #seq = 0;
  /** The slot (number in the `Directory`) of the member being probed, or −1 once the probe is decided. */
  #slot = -1;
  #entry = -1;
  #probeSeq = 0;
  #begunMs = 0;
  /** Helpers that were asked; those that sent a nack are removed. */
  readonly #helpers: Address[] = [];
  #asked = 0;
  /** How many more periods to wait before the next probe. */
  #longer = 0;
  /** The slot of the member from which the watch has not heard, or −1. */
  #missed = -1;
  #relaxedPeriods = 0;
  /** Credit for skipping probes, in thousandths of a probe. It grows at the rate `savedProbesPerSec`. */
  #savings = 0;

  constructor(context: Context, claims: Claims) {
    this.#context = context;
    this.#claims = claims;
    this.#seq = context.probeRng.below(seqs);
  }

  nextSeq(): number {
    this.#seq = (this.#seq + 1) % seqs;
    return this.#seq;
  }

  /**
   * The period timer fired. Poor health stretches a period to several times its length. A ping that accuses nobody is then sent in
   * between, so that lists are still compared every period, unless the node is overloaded.
   */
  tick(now: Now, out: Effect[]): void {
    this.#savings =
      Math.min(this.#savings, 1000) + savedProbesPerSec * this.#context.config.periodMs;
    if (this.#savings >= 1000 && this.#relaxes(now)) {
      this.#savings -= 1000;
      this.#relaxedPeriods++;
      this.skip(now, false, out);
      return;
    }
    this.#relaxedPeriods = 0;
    if (this.#longer === 0) {
      this.#period(now, out);
      return;
    }
    this.#longer--;
    this.skip(now, true, out);
  }

  #relaxes(now: Now): boolean {
    const { config, memberList, rumors, changedMs } = this.#context;
    if (!this.isWatched || this.#slot >= 0 || this.#stretch() > 1) return false;
    if (memberList.suspects > 0 || rumors.size > 0) return false;
    if (now.monoMs - changedMs < alertPeriods * config.periodMs) return false;
    return (this.#relaxedPeriods + 1) * config.periodMs < relaxedPeriodMs;
  }

  /** Probes this member next, to make up for skipped probes. Profiles that skip none ignore this, or they would accuse early. */
  probeNext(slot: number): void {
    if (this.#context.config.periodMs < relaxedPeriodMs) this.#missed = slot;
  }

  /** Lets a period pass without a probe. */
  skip(now: Now, pings: boolean, out: Effect[]): void {
    const { memberList, config, probeRng, pace } = this.#context;
    this.#context.arm(timerPeriod, now, config.periodMs, out);
    if (pings && memberList.peers > 0 && !pace.sheds)
      this.pingOnce(now, memberList.peerAt(probeRng.below(memberList.peers)), out);
  }

  /** How many periods a probe takes. */
  #stretch(): number {
    return Math.max(this.#context.health + 1, this.#context.pace.factor);
  }

  #period(now: Now, out: Effect[]): void {
    if (this.#slot >= 0) this.#fail(now, out);
    // Read after the decision, so that a failure already stretches this period.
    this.#longer = this.#stretch() - 1;
    this.#context.arm(timerPeriod, now, this.#context.config.periodMs, out);
    this.#begin(now, out);
  }

  /** Call when the direct ping was not answered in time. */
  timeout(now: Now, out: Effect[]): void {
    const { memberList, directory, config, probeRng, selfTag, writer, pace } = this.#context;
    if (this.#slot < 0) {
      // One suspect makes more failures likely. This probe is decided, so start the next period early.
      if (memberList.suspects > 0 && this.#stretch() === 1) this.#period(now, out);
      return;
    }
    if (memberList.entryAt(this.#slot) !== this.#entry || !memberList.isPeer(this.#slot)) {
      this.#slot = -1;
      return;
    }
    if (pace.isSlow(now, this.#slot) || this.#isConfirmed(this.#slot)) {
      this.#done();
      return;
    }
    if (pace.allows("retry")) this.#ping(now, this.#slot, this.#probeSeq, true, out);
    if (pace.sheds) return;
    if (this.#longer === 0 && this.#detourMs > config.periodMs - config.probeTimeoutMs)
      this.#longer = 1;
    const hi = directory.tagHi(this.#entry);
    const lo = directory.tagLo(this.#entry);
    // Helpers are neighbours in the probe order, which is shuffled continually. A few may be unusable.
    const { peers } = memberList;
    const first = probeRng.below(peers);
    const tries = Math.min(peers, config.indirectProbes * 4);
    for (let i = 0; i < tries && this.#helpers.length < config.indirectProbes; i++) {
      const slot = memberList.peerAt((first + i) % peers);
      const helper = directory.addressOf(slot);
      if (slot === this.#slot || memberList.stateAt(slot) !== "alive" || pace.isSlow(now, slot))
        continue;
      this.#helpers.push(helper);
      writePingReq(writer, this.#probeSeq, selfTag, hi, lo);
      this.#context.send(helper, "pingReq", false, out);
    }
    this.#asked = this.#helpers.length;
  }

  /** How long an answer may take through a helper, or after a retransmission. */
  get #detourMs(): number {
    return 3 * this.#context.pace.roundTripMs;
  }

  /** Whether the member is one of a few suspects, and a further accuser would change nothing. */
  #isConfirmed(slot: number): boolean {
    const { memberList, suspicions, config } = this.#context;
    if (memberList.stateAt(slot) !== "suspect" || !this.#context.sparesSilent) return false;
    const wanted = config.suspicionConfirmations;
    return suspicions.confirmations(memberList.noteAt(slot), wanted) >= wanted;
  }

  /** Handles an ack with this sequence number and tag (identity hash). Returns whether the current probe awaited it. */
  acked(seq: number, tag: number): boolean {
    if (this.#slot < 0 || seq !== this.#probeSeq) return false;
    if (this.#context.directory.tagLo(this.#entry) !== tag) return false;
    this.#context.partners.probed(this.#slot);
    this.#done();
    this.#context.health = Math.max(0, this.#context.health - 1);
    return true;
  }

  /** A helper could not reach the target either. Once all helpers have said so, the probe fails early, unless they spoke too soon. */
  nacked(now: Now, from: Address, seq: number, out: Effect[]): void {
    if (this.#slot < 0 || seq !== this.#probeSeq) return;
    const at = this.#helpers.indexOf(from);
    if (at < 0) return;
    this.#helpers.splice(at, 1);
    const isFinal = this.#detourMs <= this.#context.config.nackTimeoutMs;
    if (this.#helpers.length === 0 && isFinal) this.#fail(now, out);
  }

  /** Cancels the current probe after this node was frozen, since its result would say nothing about the target. */
  abandon(): void {
    if (this.#slot < 0) return;
    this.#done();
    this.#worsen(1);
  }

  /** A single ping outside the probe cycle. Its answer is used only for the news it carries. */
  pingOnce(now: Now, slot: number, out: Effect[]): void {
    this.#ping(now, slot, this.nextSeq(), false, out);
  }

  /** A ping that is likely to be lost or late: it spends no rumors, and is not timed. */
  pingBare(now: Now, slot: number, out: Effect[]): void {
    const { memberList, directory, writer, selfTag } = this.#context;
    beginPing(
      writer,
      0,
      untimedSeq,
      selfTag,
      directory.tagLo(memberList.entryAt(slot)),
      memberList.root,
    );
    this.#context.warn(slot);
    this.#context.writeUpdates(now, 0);
    this.#context.send(directory.addressOf(slot), "ping", false, out);
  }

  #begin(now: Now, out: Effect[]): void {
    const { memberList, config, probeRng, urgent, pace } = this.#context;
    assert(this.#slot < 0, "one probe at a time");
    const missed = this.#missed;
    let slot = memberList.entryAt(missed) >= 0 && memberList.isPeer(missed) ? missed : -1;
    this.#missed = -1;
    while (slot < 0 && urgent.length > 0) {
      const next = urgent.shift() as number;
      const isSuspect = memberList.entryAt(next) >= 0 && memberList.stateAt(next) === "suspect";
      if (isSuspect && !pace.isSlow(now, next) && !this.#isConfirmed(next)) slot = next;
    }
    if (slot < 0) slot = memberList.nextProbe(probeRng);
    if (slot < 0) return;
    this.#slot = slot;
    this.#entry = memberList.entryAt(slot);
    this.#probeSeq = this.nextSeq();
    this.#begunMs = now.monoMs;
    this.#helpers.length = 0;
    this.#asked = 0;
    this.#ping(now, slot, this.#probeSeq, false, out);
    this.#context.arm(timerProbe, now, config.probeTimeoutMs * this.#stretch(), out);
  }

  #ping(now: Now, slot: number, seq: number, reliable: boolean, out: Effect[]): void {
    const { memberList, directory, writer, selfTag } = this.#context;
    const target = directory.tagLo(memberList.entryAt(slot));
    beginPing(writer, reliable ? flagReliable : 0, seq, selfTag, target, memberList.root);
    this.#context.pace.pinged(now, seq);
    this.#context.warn(slot);
    this.#context.writeUpdates(now, 1);
    this.#context.send(directory.addressOf(slot), "ping", reliable, out);
  }

  #fail(now: Now, out: Effect[]): void {
    const { memberList, counters, pace } = this.#context;
    const slot = this.#slot;
    const silent = this.#helpers.length;
    const asked = this.#asked;
    this.#done();
    // The ping may have left late, or its answer may be waiting to be read.
    if (pace.lateMs >= this.#begunMs || pace.isSlow(now, slot)) return;
    counters.probeFailures++;
    // Helpers that did not even send a nack: the fault may be on this side.
    this.#worsen(asked > 0 ? silent : 1);
    if (memberList.entryAt(slot) === this.#entry && memberList.isPeer(slot)) {
      this.#claims.accuse(now, slot, out);
    }
  }

  #done(): void {
    this.#slot = -1;
    this.#helpers.length = 0;
    this.#asked = 0;
  }

  #worsen(by: number): void {
    const { config, health } = this.#context;
    this.#context.health = Math.min(config.localHealthMax, health + by);
  }
}
