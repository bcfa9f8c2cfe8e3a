/**
 * Schedules anti-entropy: decides with which peers to compare holdings (the versions that each node holds), and when:
 * - a random member, periodically
 * - a member that appeared, came back or refuted a suspicion, at once
 * - a peer whose broadcast connection broke, a few times
 * - the peer whose push left a gap
 * - a few members after a pull brought new versions, so that these spread like a rumor
 * - now and then a member believed to be down, which finds a healed partition regardless of the member list.
 *
 * The intervals grow while nothing changes, so a cluster that agrees is quiet.
 */
import type { Rng } from "../base/rng.ts";
import type { Address } from "../base/ids.ts";
import type { MemberState, Now } from "../node/event.ts";
import { areFew } from "../swim/scale.ts";
import type { ActorVersions } from "./actor-versions.ts";
import type { SyncConfig } from "./config.ts";

export interface Members {
  readonly aliveCount: number;
  /** The other alive member at `index`, in code unit order. */
  aliveAt(index: number): Address;
  /** How many times slower than configured the node runs (SW31). Default: 1. */
  readonly pace?: number;
}

/** The most members queued for immediate contact. Overflow policy: more are ignored; the periodic digest finds them. */
export const maxUrgent = 32;
/** The most down members remembered for a retry. Overflow policy: a random one is replaced. */
export const maxDown = 256;
/** The most suspects remembered. Overflow policy: further suspects are not recorded, so they may be chosen for a digest. */
const maxSuspects = 1024;
/** About how many nodes of the cluster contact a member that appeared. */
const contactsPerJoin = 8;
/** The most actors whose gaps are tracked. Overflow policy: more are ignored; the periodic digest finds them. */
const maxGaps = 256;
/** How many urgent members are contacted at once. The rest follow after `urgentPauseMs`. */
const urgentAtOnce = 3;
const urgentPauseMs = 25;
/** Maximum attempts to pick a suitable random member. */
const draws = 16;
/**
 * How many digests are sent to a peer whose broadcast connection broke, one per digest interval. A longer partition
 * causes a suspicion, and the end of that triggers a comparison.
 */
const digestsPerBreak = 3;
/** The digest interval stops growing while more than one member in this many is suspect. */
const troubled = 8;
const nobody: readonly Address[] = [];

export class Contacts {
  readonly #self: Address;
  readonly #config: SyncConfig;
  readonly #rng: Rng;
  readonly #members: Members;
  readonly #down: Address[] = [];
  readonly #urgent: Address[] = [];
  readonly #suspects = new Set<Address>();
  /** Peers that may have missed pushes, with the digests left for each. Overflow policy: as for `#urgent`. */
  readonly #broken = new Map<Address, { left: number; dueMs: number }>();
  #urgentFromMs = 0;
  #intervalMs: number;
  #gapPeer: Address | null = null;
  #gapDueMs = Infinity;
  /** Per actor, the version up to which there are gaps. */
  readonly #gaps = new Map<ActorVersions, number>();
  #missed = false;
  #news = false;
  #hintFromMs = 0;

  constructor(self: Address, config: SyncConfig, rng: Rng, members: Members) {
    this.#self = self;
    this.#config = config;
    this.#rng = rng;
    this.#members = members;
    this.#intervalMs = config.digestIntervalMs;
  }

  get #pace(): number {
    return this.#members.pace ?? 1;
  }

  /** The pause between unscheduled contacts. An overloaded node makes them no more often than periodic ones. */
  #pauseMs(usualMs: number): number {
    return this.#pace === 1 ? usualMs : this.#config.digestIntervalMs * this.#pace;
  }

  get urgentCount(): number {
    return this.#urgent.length;
  }

  get downCount(): number {
    return this.#down.length;
  }

  /** The delay until the next periodic digest, in ms. Jittered by a quarter so that nodes do not synchronise. */
  nextDelayMs(): number {
    const spread = this.#intervalMs / 4;
    return (this.#intervalMs - spread / 2 + this.#rng.unit() * spread) * this.#pace;
  }

  /** Resets the digest interval, because versions came in or a peer's holdings differ. */
  quicken(): void {
    this.#intervalMs = this.#config.digestIntervalMs;
  }

  /** Members for a periodic digest, after which the interval grows. */
  periodic(): Address[] {
    const chosen: Address[] = [];
    const peer = this.randomAlive(null);
    if (peer !== null) chosen.push(peer);
    const down = this.#randomDown();
    if (down !== null) chosen.push(down);
    // While many members are suspect, most digests go to dead nodes, so do not back off.
    if (this.#suspects.size * troubled <= this.#members.aliveCount) {
      const { digestIntervalMaxMs } = this.#config;
      this.#intervalMs = Math.min(this.#intervalMs * 1.5, digestIntervalMaxMs);
    }
    return chosen;
  }

  memberChanged(about: Address, state: MemberState): void {
    if (about === this.#self) return;
    const at = this.#down.indexOf(about);
    if (state !== "alive") this.#broken.delete(about);
    if (state === "down") {
      this.#suspects.delete(about);
      if (at >= 0) return;
      if (this.#down.length < maxDown) this.#down.push(about);
      else this.#down[this.#rng.below(maxDown)] = about;
    } else {
      if (at >= 0) {
        this.#down[at] = this.#down[this.#down.length - 1] as Address;
        this.#down.pop();
      }
      if (state === "suspect") {
        if (this.#suspects.size < maxSuspects) this.#suspects.add(about);
      } else {
        this.#suspects.delete(about);
        if (state === "alive") this.#appeared(about);
      }
    }
  }

  /**
   * Handles a new member, or one that was down or suspect and so may have been cut off. When half a cluster appears,
   * each of its nodes needs only a few contacts.
   */
  #appeared(about: Address): void {
    const alive = this.#members.aliveCount;
    if (alive <= contactsPerJoin || this.#rng.below(alive) < contactsPerJoin) this.soon(about);
  }

  discard(about: Address): void {
    this.#broken.delete(about);
    this.#suspects.delete(about);
    const at = this.#down.indexOf(about);
    if (at >= 0) this.#down.splice(at, 1);
  }

  /** Queues a comparison with `peer` ahead of the periodic ones. */
  soon(peer: Address): void {
    if (peer === this.#self || this.#urgent.includes(peer)) return;
    if (this.#urgent.length < maxUrgent) this.#urgent.push(peer);
  }

  /** Call when pushes to `peer` were lost. Membership may never notice a short interruption. */
  broke(now: Now, peer: Address): void {
    if (this.#suspects.has(peer) || this.#down.includes(peer)) return;
    const known = this.#broken.get(peer);
    if (known !== undefined) known.left = digestsPerBreak;
    else if (this.#broken.size < maxUrgent) {
      this.#broken.set(peer, { left: digestsPerBreak, dueMs: now.monoMs });
    }
  }

  /** The peers with a broken connection that are due for a digest. */
  takeBroken(now: Now): readonly Address[] {
    if (this.#broken.size === 0) return nobody;
    const chosen: Address[] = [];
    for (const [peer, digests] of this.#broken) {
      if (now.monoMs < digests.dueMs) continue;
      chosen.push(peer);
      digests.dueMs = now.monoMs + this.#config.digestIntervalMs * this.#pace;
      if (--digests.left === 0) this.#broken.delete(peer);
    }
    return chosen;
  }

  /** A push from `peer` left versions up to `to` missing. They are requested unless they arrive soon. */
  gap(now: Now, peer: Address, tracker: ActorVersions, to: number): void {
    const known = this.#gaps.get(tracker);
    if (known === undefined && this.#gaps.size >= maxGaps) return;
    this.#gaps.set(tracker, Math.max(known ?? 0, to));
    this.#noteGap(now, peer);
  }

  /** Call when a message that `peer` announced did not arrive. */
  missed(now: Now, peer: Address): void {
    this.#missed = true;
    this.#noteGap(now, peer);
  }

  /** The peer to ask about gaps, if the delay is over and gaps remain. */
  takeGap(now: Now): Address | null {
    if (now.monoMs < this.#gapDueMs) return null;
    this.#gapDueMs = Infinity;
    let left = this.#missed;
    this.#missed = false;
    for (const [tracker, to] of this.#gaps) left ||= tracker.wanting(1, to).length > 0;
    this.#gaps.clear();
    return left ? this.#gapPeer : null;
  }

  #noteGap(now: Now, peer: Address): void {
    this.#gapPeer = peer;
    this.#gapDueMs = Math.min(this.#gapDueMs, now.monoMs + this.#config.gapDelayMs);
  }

  /** Call when a pull brought versions that broadcast had missed. */
  news(): void {
    this.#news = true;
  }

  /** The members to send a hint to now. */
  takeHints(now: Now): Address[] {
    if (!this.#news || now.monoMs < this.#hintFromMs) return [];
    this.#news = false;
    this.#hintFromMs = now.monoMs + this.#pauseMs(this.#config.hintIntervalMs);
    const chosen: Address[] = [];
    for (let i = 0; i < this.#config.hintFanout; i++) {
      const peer = this.randomAlive(null);
      if (peer !== null && !chosen.includes(peer)) chosen.push(peer);
    }
    return chosen;
  }

  takeUrgent(now: Now): Address[] {
    if (this.#urgent.length === 0 || now.monoMs < this.#urgentFromMs) return [];
    this.#urgentFromMs = now.monoMs + this.#pauseMs(urgentPauseMs);
    const chosen: Address[] = [];
    while (chosen.length < urgentAtOnce && this.#urgent.length > 0) {
      const at = this.#rng.below(this.#urgent.length);
      chosen.push(this.#urgent[at] as Address);
      this.#urgent[at] = this.#urgent[this.#urgent.length - 1] as Address;
      this.#urgent.pop();
    }
    return chosen;
  }

  /** Monotonic time at which something is due; Infinity if nothing is. */
  nextDueMs(): number {
    let due = this.#gapDueMs;
    if (this.#news) due = Math.min(due, this.#hintFromMs);
    if (this.#urgent.length > 0) due = Math.min(due, this.#urgentFromMs);
    if (this.#broken.size > 0) {
      for (const { dueMs } of this.#broken.values()) due = Math.min(due, dueMs);
    }
    return due;
  }

  /** A random member other than this node and `but`; null if there is none. */
  randomAlive(but: Address | null): Address | null {
    const count = this.#members.aliveCount;
    if (count === 0) return null;
    // A draw may hit this node or `but`; a few draws nearly always find another member. Suspects are the last choice:
    // after a mass crash nearly all members are suspect.
    let suspect: Address | null = null;
    for (let i = 0; i < draws; i++) {
      const peer = this.#members.aliveAt(this.#rng.below(count));
      if (peer === this.#self || peer === but) continue;
      if (!this.#suspects.has(peer)) return peer;
      suspect = peer;
    }
    return suspect;
  }

  /** Picks a down member, so rarely that the whole cluster stays within `downDigestsPerSec`. */
  #randomDown(): Address | null {
    if (this.#down.length === 0) return null;
    const alive = Math.max(1, this.#members.aliveCount);
    if (areFew(this.#down.length, alive)) return null;
    const chance = (this.#config.downDigestsPerSec * this.#intervalMs) / 1000 / alive;
    if (this.#rng.unit() >= chance) return null;
    return this.#down[this.#rng.below(this.#down.length)] as Address;
  }
}
