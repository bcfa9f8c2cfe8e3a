/**
 * State shared by the parts of one membership: the member list, suspicions, rumors and timers. Also the only place where records
 * and messages are written. A member is named by its slot, the number of its address in the `Directory`.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, Now } from "../node/event.ts";
import type { MessageKind } from "../wire/kinds.ts";
import { writeRecord } from "../wire/swim-records.ts";
import { Writer } from "../wire/writer.ts";
import type { SwimConfig } from "./config.ts";
import type { Directory } from "./directory.ts";
import type { Identity } from "./identity.ts";
import { GossipPartners } from "./gossip-partners.ts";
import { Pace } from "./pace.ts";
import { MemberList } from "./member-list.ts";
import { Rumors } from "./rumors.ts";
import { areFew, retransmitLimit } from "./scale.ts";
import { Suspicions } from "./suspicions.ts";

/** A timer's token is (generation · 8 + timer) · 4. Rearming raises the generation; multiples of 4 are reserved for membership. */
export const timerPeriod = 0;
export const timerProbe = 1;
export const timerGossip = 2;
export const timerSuspicion = 3;
export const timerRelay = 4;
export const timerReconnect = 5;
export const timerJoin = 6;
export const timerLeave = 7;
const timerCount = 8;

/** The timer that a token belongs to, even if the token is stale. */
export function timerOf(token: number): number {
  return (token / 4) % timerCount;
}

/** Ages on the wire are relative, so the origin is arbitrary. It is large to allow ages greater than the uptime. */
const clockOriginSec = 2 ** 30;

/** How long a larger cluster size reported by a peer stays valid. */
const heardSizeMs = 30_000;

/** The most rumors considered for one message; more than fit in a datagram. */
const maxPicked = 160;

/** Maximum queued out-of-turn probes. Further suspects wait for their normal turn. */
const maxUrgent = 16;

/** The most records queued as answers to the sender of one message. */
const maxAnswers = 64;

/** Writers are emptied before each use and never held across a call out, so all memberships share them. */
const writer = new Writer(2048);
const recordWriter = new Writer(2048);
const picked = new Int32Array(maxPicked);

export interface Counters {
  rejected: number;
  unknownKinds: number;
  unknownFields: number;
  /** How many records named an unknown member only by its tag (identity hash). The digest exchange fetches those members. */
  unknownTags: number;
  /** How many records of new members were refused because the list was full. */
  refused: number;
  refutations: number;
  renewals: number;
  probeFailures: number;
  suspicionsRaised: number;
  exchanges: number;
  stalls: number;
  unreachable: number;
}

export class Context {
  readonly config: SwimConfig;
  readonly directory: Directory;
  readonly memberList: MemberList;
  readonly suspicions = new Suspicions();
  readonly rumors: Rumors;
  readonly partners = new GossipPartners();
  readonly pace: Pace;
  readonly writer = writer;
  readonly probeRng: Rng;
  readonly gossipRng: Rng;
  readonly timingRng: Rng;
  readonly counters: Counters = {
    rejected: 0,
    unknownKinds: 0,
    unknownFields: 0,
    unknownTags: 0,
    refused: 0,
    refutations: 0,
    renewals: 0,
    probeFailures: 0,
    suspicionsRaised: 0,
    exchanges: 0,
    stalls: 0,
    unreachable: 0,
  };

  /** Lifeguard's local health score: 0 is healthy. */
  health = 0;
  leaving = false;
  /** Whether there is news that has not been gossiped yet. */
  fresh = false;
  /** When the list last changed, and when a peer's list was last seen to equal it. */
  changedMs = 0;
  agreedMs = -Infinity;
  /** Slots whose records will be sent in answer to the sender of the current message. */
  readonly answers: number[] = [];
  /** Suspects to probe ahead of the normal order. */
  readonly urgent: number[] = [];
  /** Suspects to ping once the current event is handled. */
  readonly questions: number[] = [];
  /** Members whose record was already sent as an answer in this period: once each is enough. */
  readonly told = new Set<number>();

  /** The value of `memberList.selfChanges` for which the two cached fields below are valid. */
  #selfChanges = -1;
  #self: Identity;
  #selfTag = 0;
  #heardSize = 0;
  #heardMs = 0;
  readonly #forced: number[] = [];
  readonly #forcedFull: boolean[] = [];
  /** Each timer's generation, followed by each timer's due time. One array, because every event reads both. */
  readonly #timers: number[] = [];

  constructor(config: SwimConfig, directory: Directory, rng: Rng, self: Identity) {
    assert(
      config.retransmitFactor >= config.gossipFanout,
      "retransmitFactor is at least gossipFanout",
    );
    this.config = config;
    this.directory = directory;
    this.#self = self;
    this.memberList = new MemberList(directory, directory.intern(self));
    this.pace = new Pace(config);
    this.rumors = new Rumors(this.memberList);
    for (let timer = 0; timer < timerCount; timer++) this.#timers.push(0);
    for (let timer = 0; timer < timerCount; timer++) this.#timers.push(Infinity);
    this.probeRng = rng.fork("probe");
    this.gossipRng = rng.fork("gossip");
    this.timingRng = rng.fork("timing");
  }

  get selfEntry(): number {
    return this.memberList.selfEntry;
  }

  get self(): Identity {
    if (this.#selfChanges !== this.memberList.selfChanges) this.#lookUpSelf();
    return this.#self;
  }

  get selfTag(): number {
    if (this.#selfChanges !== this.memberList.selfChanges) this.#lookUpSelf();
    return this.#selfTag;
  }

  #lookUpSelf(): void {
    this.#selfChanges = this.memberList.selfChanges;
    this.#self = this.directory.identityOf(this.selfEntry);
    this.#selfTag = this.directory.tagLo(this.selfEntry);
  }

  clockSec(now: Now): number {
    return clockOriginSec + Math.floor(now.monoMs / 1000);
  }

  /** The size of this node's list, or a larger size that a peer reported recently. */
  clusterSize(now: Now): number {
    const fresh = now.monoMs - this.#heardMs <= heardSizeMs;
    return fresh ? Math.max(this.memberList.size, this.#heardSize) : this.memberList.size;
  }

  hearSize(now: Now, size: number): void {
    if (size >= this.#heardSize || now.monoMs - this.#heardMs > heardSizeMs) {
      this.#heardSize = size;
      this.#heardMs = now.monoMs;
    }
  }

  /** Whether to send as little as possible to suspects and down members, who may only be overloaded (SW35). */
  get sparesSilent(): boolean {
    const { suspects, downs, size } = this.memberList;
    return this.config.paceMax > 1 && areFew(suspects + downs, size);
  }

  /** Whether the cluster is too large for every member to stay connected to all others (SW36, SW37). */
  get isLarge(): boolean {
    return this.config.paceMax > 1 && this.memberList.size > 64;
  }

  /** How many times this member sends one rumor. */
  retransmitLimit(now: Now): number {
    return retransmitLimit(this.config.retransmitFactor, this.clusterSize(now));
  }

  /** Sets a timer. A pending timer of the same kind is ignored when it fires. */
  arm(timer: number, now: Now, delayMs: number, out: Effect[]): void {
    assert(delayMs >= 0 && delayMs < Infinity, "a delay is finite");
    const generation = (this.#timers[timer] as number) + 1;
    this.#timers[timer] = generation;
    this.#timers[timerCount + timer] = now.monoMs + delayMs;
    out.push({ type: "timer", token: (generation * timerCount + timer) * 4, delayMs });
  }

  disarm(timer: number): void {
    this.#timers[timer] = (this.#timers[timer] as number) + 1;
    this.#timers[timerCount + timer] = Infinity;
  }

  /** When the timer is due, or Infinity if it is not set. */
  dueMs(timer: number): number {
    return this.#timers[timerCount + timer] as number;
  }

  /** When the token's timer is due, or Infinity if the token is stale. */
  dueOf(token: number): number {
    const id = token / 4;
    const timer = id % timerCount;
    const current = (id - timer) / timerCount === this.#timers[timer];
    return current ? (this.#timers[timerCount + timer] as number) : Infinity;
  }

  /** Marks the token's timer as fired and returns it. Returns −1 if the token is stale. */
  expire(token: number): number {
    const id = token / 4;
    const timer = id % timerCount;
    if ((id - timer) / timerCount !== this.#timers[timer]) return -1;
    this.#timers[timerCount + timer] = Infinity;
    return timer;
  }

  send(to: Address, kind: MessageKind, reliable: boolean, out: Effect[]): void {
    this.sendBytes(to, kind, reliable, writer.finish(), out);
  }

  sendBytes(
    to: Address,
    kind: MessageKind,
    reliable: boolean,
    bytes: Uint8Array,
    out: Effect[],
  ): void {
    assert(reliable || bytes.length <= this.config.datagramBytes, "a datagram fits the path");
    out.push({ type: "send", to, plane: "swim", reliable, kind, bytes });
  }

  /** Puts this member's record in the next message, whether or not it is a rumor. */
  force(slot: number, full: boolean): void {
    this.#forced.push(slot);
    this.#forcedFull.push(full);
  }

  /** Lifeguard's buddy system: if this member is suspected, the next message to it includes the suspicion. */
  warn(slot: number): void {
    if (this.config.tellAccused && this.memberList.rankAt(slot) !== 0) this.force(slot, false);
  }

  /** Queues an early probe of a member whose death another node has reported. */
  probeSoon(slot: number): void {
    if (this.urgent.length < maxUrgent && !this.urgent.includes(slot)) this.urgent.push(slot);
  }

  /** Queues this member's record as an answer to the sender of the current message. */
  answer(slot: number): void {
    if (this.answers.length < maxAnswers && !this.answers.includes(slot)) this.answers.push(slot);
  }

  /**
   * Ends the message in the writer with the forced records and as many rumors as fit, each counted
   * as sent `copies` times; with 0 there are no rumors. Returns how many records it wrote.
   */
  writeUpdates(now: Now, copies: number): number {
    const records = recordWriter;
    records.reset();
    let count = 0;
    for (let i = 0; i < this.#forced.length; i++) {
      this.writeMember(records, this.#forced[i] as number, this.#forcedFull[i] as boolean, now);
      count++;
    }
    if (copies > 0 && this.rumors.size > 0) count += this.#writeRumors(now, copies);
    this.#forced.length = 0;
    this.#forcedFull.length = 0;
    writer.varint(count);
    if (count === 0) return 0;
    writer.varint(this.clusterSize(now));
    writer.append(records);
    return count;
  }

  /** Writes one record about a known member. */
  writeMember(w: Writer, slot: number, full: boolean, now: Now): void {
    const memberList = this.memberList;
    const entry = memberList.entryAt(slot);
    assert(entry >= 0, "an update is about a known member");
    const rank = memberList.rankAt(slot);
    const suspicion = rank === 1 ? memberList.noteAt(slot) : -1;
    writeRecord(
      w,
      this.directory.tagHi(entry),
      this.directory.tagLo(entry),
      rank,
      memberList.incarnationAt(slot),
      this.suspicions,
      suspicion,
      rank >= 2 ? Math.max(0, this.clockSec(now) - memberList.noteAt(slot)) : 0,
      full ? this.directory.bodyOf(entry) : null,
    );
  }

  #writeRumors(now: Now, copies: number): number {
    const records = recordWriter;
    const room = this.config.datagramBytes - writer.length - 8;
    const limit = this.retransmitLimit(now);
    const candidates = this.rumors.pick(picked, maxPicked);
    let count = 0;
    for (let i = 0; i < candidates; i++) {
      const slot = picked[i] as number;
      if (this.#forced.includes(slot)) continue;
      if (this.rumors.sent(slot) + copies > limit) {
        // These copies would exceed the limit: the rumor has been sent enough.
        this.rumors.remove(slot);
        continue;
      }
      const mark = records.length;
      this.writeMember(records, slot, this.rumors.isFull(slot), now);
      if (records.length > room) {
        records.rewind(mark);
        break;
      }
      this.rumors.advance(slot, copies, limit);
      count++;
    }
    return count;
  }
}
