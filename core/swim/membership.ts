/**
 * Cluster membership and failure detection: SWIM (Das, Gupta, Motivala, DSN 2002) with Lifeguard (Dadgar, Phillips,
 * Currey, DSN 2018), as a deterministic state machine. It takes messages and timer events, and pushes messages to send,
 * timers to set and notices to `out`. The rules are section SW of `core/SPEC.md`.
 */
import { assert, unreachable } from "../base/assert.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, MemberState, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import { decodeSwim } from "../wire/swim-messages.ts";
import { Claims } from "./claims.ts";
import type { SwimConfig } from "./config.ts";
import {
  Context,
  type Counters,
  timerGossip,
  timerJoin,
  timerLeave,
  timerPeriod,
  timerProbe,
  timerReconnect,
  timerRelay,
  timerSuspicion,
} from "./context.ts";
import { MessageHandler } from "./message-handler.ts";
import type { Directory } from "./directory.ts";
import { Exchange } from "./exchange.ts";
import { Gossiper } from "./gossiper.ts";
import type { Identity } from "./identity.ts";
import { Joiner } from "./joiner.ts";
import { Refutation } from "./refutation.ts";
import { OwnDetector } from "./own-detector.ts";
import { Prober } from "./prober.ts";
import type { MemberKey } from "./whereabouts.ts";
import { maxRelays, Relays } from "./relay.ts";
import { Retention } from "./retention.ts";
import type { Member } from "./member-list.ts";
import { aliveByRegion, type ByRegion } from "./by-region.ts";
import type { ViewDefinition } from "./member-views.ts";

export interface MembershipOptions {
  readonly self: Identity;
  readonly config: SwimConfig;
  readonly rng: Rng;
  readonly directory: Directory;
}

export interface QueueSize {
  readonly name: string;
  readonly size: number;
  readonly max: number;
}

export interface MembershipStats {
  readonly queues: readonly QueueSize[];
  readonly alive: number;
  readonly suspect: number;
  readonly down: number;
  readonly left: number;
  readonly health: number;
  readonly counters: Readonly<Counters>;
}

type Phase = "new" | "running" | "leaving" | "left";

/** A timer that is late by this many periods means that the process stalled. */
const stallPeriods = 0.5;

/** A node hears an ack or a heartbeat in each period, or each second if periods are shorter. */
const overduePeriods = 3;

export class Membership {
  readonly #context: Context;
  #heardPeerMs = -Infinity;
  readonly #address: Address;
  readonly #own: Refutation;
  readonly #claims: Claims;
  readonly #prober: Prober;
  readonly #detector: OwnDetector | undefined;
  readonly #relays: Relays;
  readonly #gossiper: Gossiper;
  readonly #joiner: Joiner;
  readonly #retention: Retention;
  readonly #messages: MessageHandler;
  #phase: Phase = "new";
  /** The time up to which stalls have been accounted for. */
  #stalledMs = -Infinity;
  #byRegion: (() => ByRegion) | undefined;

  constructor(options: MembershipOptions) {
    const { config, directory, rng, self } = options;
    assert(
      config.probeTimeoutMs + config.nackTimeoutMs < config.periodMs,
      "nacks are due within the period",
    );
    const context = new Context(config, directory, rng, self);
    this.#context = context;
    this.#address = self.address;
    this.#own = new Refutation(context);
    this.#retention = new Retention(context);
    this.#claims = new Claims(context, this.#own, this.#retention);
    this.#prober = new Prober(context, this.#claims);
    this.#detector =
      config.detector && new OwnDetector(config.detector, context, this.#claims, this.#prober);
    this.#relays = new Relays(context, this.#prober);
    this.#gossiper = new Gossiper(context);
    this.#joiner = new Joiner(context, this.#claims, this.#prober);
    this.#messages = new MessageHandler(context, {
      own: this.#own,
      claims: this.#claims,
      prober: this.#prober,
      relays: this.#relays,
      exchange: new Exchange(context, this.#claims),
      joiner: this.#joiner,
    });
  }

  /**
   * Starts probing, and joins through `bootstrapNodes` and `known` (members remembered from the last run). With neither, this
   * node is the first of its cluster.
   */
  start(
    now: Now,
    bootstrapNodes: readonly Address[],
    out: Effect[],
    known: readonly Address[] = [],
    former: readonly MemberKey[] = [],
  ): void {
    assert(this.#phase === "new", "a membership starts once");
    const context = this.#context;
    this.#phase = "running";
    context.changedMs = now.monoMs;
    context.rumors.add(context.memberList.selfSlot, true);
    // A random offset, so that nodes started together do not probe at the same moment.
    context.arm(timerPeriod, now, context.timingRng.unit() * context.config.periodMs, out);
    this.#detector?.start(now, out);
    this.#joiner.start(now, bootstrapNodes, known, former, out);
    this.#settle(now, out);
  }

  /** Replaces the bootstrap nodes. */
  reseed(now: Now, bootstrapNodes: readonly Address[], out: Effect[]): void {
    if (this.#phase === "left" || this.#phase === "new") return;
    this.#joiner.reseed(now, bootstrapNodes, out);
    this.#settle(now, out);
  }

  /** A warm start: takes these members as alive at incarnation 0 without any message. */
  seedMembers(now: Now, identities: readonly Identity[], out: Effect[]): void {
    const { directory, memberList } = this.#context;
    this.#context.rumors.remove(memberList.selfSlot);
    const entries = directory.internAll(identities);
    memberList.seedAll(entries);
    for (const entry of entries) directory.release(entry);
    this.#context.changedMs = now.monoMs;
    this.#settle(now, out);
  }

  /** Handles a membership message from another node. Invalid bytes are counted and dropped. */
  message(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): void {
    const context = this.#context;
    if (this.#phase === "left" || this.#phase === "new" || from === this.#address) return;
    const decoded = decodeSwim(bytes);
    switch (decoded.type) {
      case "message":
        if (decoded.unknownField) {
          context.counters.unknownFields++;
          notify({ type: "unknown", from, what: "field" }, out);
        }
        this.#messages.handle(now, from, decoded.message, out);
        this.#detector?.heard(now, from, decoded.message.kind, out);
        this.#settle(now, out, context.directory.slotOf(from));
        return;
      case "unknownKind":
        if (this.#detector?.takes(now, from, bytes, out)) {
          this.#settle(now, out);
          return;
        }
        context.counters.unknownKinds++;
        notify({ type: "unknown", from, what: "kind" }, out);
        return;
      case "rejected":
        context.counters.rejected++;
        notify({ type: "rejected", from, plane: "swim", why: decoded.why }, out);
        return;
      default:
        unreachable(decoded);
    }
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (this.#phase === "left" || this.#phase === "new") return;
    const context = this.#context;
    const late = this.#lateness(now, token);
    const timer = context.expire(token);
    if (timer < 0) return;
    const { periodMs, noticeStalls } = context.config;
    if (noticeStalls) context.pace.timerFired(now, late);
    if (noticeStalls && late > periodMs * stallPeriods) this.#stalled(now, late, out);
    this.#due(now, timer, out);
    this.#settle(now, out);
  }

  /**
   * A reliable message could not be delivered. This is only counted: a probe decides by its own timeout, and a join is
   * retried by its timer.
   */
  unreachable(_now: Now, _to: Address, _out: Effect[]): void {
    this.#context.counters.unreachable++;
  }

  /** Switches to another actor. This creates a new identity that replaces the current one. */
  rename(now: Now, actor: ActorId, out: Effect[]): void {
    if (this.#phase !== "running") return;
    this.#own.rename(now, actor, out);
    this.#settle(now, out);
  }

  /** Sets the region. It takes effect when the node next takes a new identity. */
  move(region: string): void {
    this.#own.region = region;
  }

  /** Treats a member as left if it is down, and tells the others. */
  dismiss(now: Now, address: Address, out: Effect[]): void {
    if (this.#phase !== "running" || this.stateOf(address) !== "down") return;
    this.#claims.dismiss(now, this.#context.directory.slotOf(address), out);
    this.#settle(now, out);
  }

  /** Announces that this node is leaving. The notice `left` follows once the others have had time to receive it. */
  leave(now: Now, out: Effect[]): void {
    if (this.#phase !== "running") return;
    const context = this.#context;
    const { memberList } = context;
    this.#phase = "leaving";
    context.leaving = true;
    const slot = memberList.selfSlot;
    const incarnation = memberList.incarnationAt(slot);
    memberList.set(slot, context.selfEntry, "left", incarnation, context.probeRng);
    memberList.setNote(slot, context.clockSec(now));
    context.rumors.add(slot, false);
    context.fresh = true;
    context.arm(timerLeave, now, memberList.peers > 0 ? context.config.leaveLingerMs : 0, out);
    this.#settle(now, out);
  }

  /** Pings a member for the watch (the fast failure detector, `core/watch`). Every release answers; silence raises no suspicion. */
  ping(now: Now, address: Address, out: Effect[]): void {
    if (this.isPeer(address))
      this.#prober.pingBare(now, this.#context.directory.slotOf(address), out);
  }

  /** Call with true while the watch would notice a crash. SWIM then probes less often. */
  relax(isWatched: boolean): void {
    this.#prober.isWatched = isWatched;
  }

  /** Call when a silent member answers again. If it is a suspect, its suspicion timeout starts over. */
  reprieve(now: Now, address: Address, out: Effect[]): void {
    if (this.stateOf(address) === "suspect")
      this.#claims.reprieve(now, this.#context.directory.slotOf(address), out);
  }

  /** Asks that a member from which the watch has not heard be probed next. */
  probeNext(address: Address): void {
    this.#prober.probeNext(this.#context.directory.slotOf(address));
  }

  get identity(): Identity {
    return this.#context.self;
  }

  get incarnation(): number {
    return this.#context.memberList.incarnationAt(this.#context.memberList.selfSlot);
  }

  /** Digest of the whole list: two members with equal lists have equal digests. */
  get digest(): number {
    return this.#context.memberList.root;
  }

  /** Members alive or suspect, this node included. */
  get size(): number {
    return this.#context.memberList.size;
  }

  /** How many times slower than configured this node runs, because timers or answers are late. Normally 1. */
  get pace(): number {
    return this.#context.pace.factor;
  }

  /** Whether the node sheds work because its own timers are late. */
  get isOverloaded(): boolean {
    return this.#context.pace.isOverloaded;
  }

  /** Whether a custom detector is in place of the probes (SW40). */
  get hasOwnDetector(): boolean {
    return this.#detector?.isOn === true;
  }

  /** Whether the node is still waiting for a bootstrap node to answer. */
  get joining(): boolean {
    return this.#joiner.joining;
  }

  /** Call when anything has arrived from a peer, whatever the class of the message. */
  heardPeer(now: Now): void {
    this.#heardPeerMs = now.monoMs;
  }

  /** For how long no peer has been heard, if several probes and heartbeats are overdue; otherwise 0. */
  unheardMs(nowMs: number): number {
    const quietMs = nowMs - this.#heardPeerMs;
    return quietMs > overduePeriods * Math.max(this.#context.config.periodMs, 1000) ? quietMs : 0;
  }

  /** Lets a joining node ask any living member. Call when it has got the cluster's data: all its bootstrap nodes may be gone. */
  trustPeers(): void {
    this.#joiner.trustsPeers = true;
  }

  get leaving(): boolean {
    return this.#context.leaving;
  }

  stateOf(address: Address): MemberState | undefined {
    const { directory, memberList } = this.#context;
    const slot = directory.slotOf(address);
    return memberList.entryAt(slot) < 0 ? undefined : memberList.stateAt(slot);
  }

  /** Whether another member at this address is alive or suspect. */
  isPeer(address: Address): boolean {
    const state = this.stateOf(address);
    return (state === "alive" || state === "suspect") && address !== this.#address;
  }

  /** The other members that are alive or suspect, in no order. A new array at each call. */
  peerAddresses(): Address[] {
    const { directory, memberList } = this.#context;
    const addresses: Address[] = [];
    for (let i = 0; i < memberList.peers; i++)
      addresses.push(directory.addressOf(memberList.peerAt(i)));
    return addresses;
  }

  /** The identity known at an address, in any state. */
  identityOf(address: Address): Identity | undefined {
    const { directory, memberList } = this.#context;
    const entry = memberList.entryAt(directory.slotOf(address));
    return entry < 0 ? undefined : directory.identityOf(entry);
  }

  /** The region of the member at an address, or the empty string if none is known. */
  regionOf(address: Address): string {
    return this.identityOf(address)?.region ?? "";
  }

  memberOf(address: Address): Member | undefined {
    const { directory, memberList } = this.#context;
    const slot = directory.slotOf(address);
    return memberList.entryAt(slot) < 0 ? undefined : memberList.memberAt(slot);
  }

  get aliveCount(): number {
    return this.#context.memberList.aliveCount;
  }

  /** The other alive member at `index`, in code unit order. */
  aliveAt(index: number): Address {
    return this.#context.memberList.aliveAt(index);
  }

  /** The other alive members, in code unit order. Returns the same array until they change, and never modifies it. */
  aliveAddresses(): readonly Address[] {
    return this.#context.memberList.aliveAddresses();
  }

  /** The alive members, this node included. Returns the same object until they change. */
  aliveByRegion(): ByRegion {
    this.#byRegion ??= this.view(aliveByRegion);
    return this.#byRegion();
  }

  /** Returns a function that gives the current view: the same object until its members change. */
  view<View extends object>(definition: ViewDefinition<View>): () => View {
    return this.#context.memberList.view(definition);
  }

  /** All known members, this node included, by address in code unit order. A new array at each call. */
  members(): Member[] {
    const { memberList } = this.#context;
    const members: Member[] = [];
    for (let slot = 0; slot < memberList.capacity; slot++) {
      if (memberList.entryAt(slot) >= 0) members.push(memberList.memberAt(slot));
    }
    return members.sort((a, b) => (a.address < b.address ? -1 : a.address > b.address ? 1 : 0));
  }

  stats(): MembershipStats {
    const { memberList, suspicions, rumors, config, health, counters } = this.#context;
    const max = config.maxMembers;
    return {
      queues: [
        { name: "members", size: memberList.known, max },
        { name: "rumors", size: rumors.size, max },
        { name: "suspicions", size: suspicions.size, max },
        { name: "relays", size: this.#relays.size, max: maxRelays },
      ],
      alive: memberList.size - memberList.suspects,
      suspect: memberList.suspects,
      down: memberList.downs,
      left: memberList.lefts,
      health,
      counters: { ...counters },
    };
  }

  /** Releases this member list's identities in the directory. For hosts that keep running after they stop a replica. */
  dispose(): void {
    this.#phase = "left";
    this.#context.memberList.dispose();
  }

  #due(now: Now, timer: number, out: Effect[]): void {
    switch (timer) {
      case timerPeriod:
        this.#context.told.clear();
        this.#setPace(now, out);
        this.#retention.sweep(now, out);
        this.#own.renewIfDue(now, out);
        if (this.#detector?.isOn) this.#detector.period(now, out);
        else this.#prober.tick(now, out);
        return;
      case timerProbe:
        if (this.#detector?.isOn) this.#detector.tick(now, out);
        else this.#prober.timeout(now, out);
        return;
      case timerGossip:
        this.#gossiper.tick(now, out);
        return;
      case timerSuspicion:
        this.#claims.expire(now, out);
        return;
      case timerRelay:
        this.#relays.timer(now, out);
        return;
      case timerReconnect:
        this.#joiner.reconnect(now, out);
        return;
      case timerJoin:
        this.#joiner.ask(now, out);
        return;
      case timerLeave:
        this.#phase = "left";
        notify({ type: "left" }, out);
        return;
      default:
        assert(false, "the timer is one of membership's timers");
    }
  }

  /** Runs after every event: sends pending pings and news, and sets timers. */
  #settle(now: Now, out: Effect[], from = -1): void {
    const context = this.#context;
    if (this.#phase === "left") return;
    this.#ask(now, out);
    if (context.fresh) {
      context.fresh = false;
      this.#gossiper.soon(now, from, out);
    } else if (context.rumors.size > 0) {
      this.#gossiper.later(now, out);
    }
    this.#joiner.ensureReconnect(now, out);
  }

  #ask(now: Now, out: Effect[]): void {
    const { questions, memberList } = this.#context;
    for (const slot of questions)
      if (memberList.entryAt(slot) >= 0 && memberList.isPeer(slot))
        this.#prober.pingOnce(now, slot, out);
    questions.length = 0;
  }

  #setPace(now: Now, out: Effect[]): void {
    const { pace, config } = this.#context;
    pace.tick(now);
    // Refutations travel more slowly while membership is slowed down, so suspicion timeouts are extended to match.
    if (pace.sheds) this.#claims.postpone(now, config.periodMs * (1 - 1 / pace.factor), out);
  }

  #lateness(now: Now, token: number): number {
    const due = this.#context.dueOf(token);
    return due < Infinity ? now.monoMs - Math.max(due, this.#stalledMs) : 0;
  }

  #stalled(now: Now, late: number, out: Effect[]): void {
    this.#context.counters.stalls++;
    this.#stalledMs = now.monoMs;
    this.#prober.abandon();
    // Adds one period to hear refutations, since the late timer may itself be the suspicion timer.
    this.#claims.postpone(now, late + this.#context.config.periodMs, out);
  }
}
