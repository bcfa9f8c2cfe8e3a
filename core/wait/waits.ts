/**
 * Tracks what a node's clients wait for: a version to be applied here, or a write to be applied by peers (`wait=N|all|decided`).
 * The node asks each peer, which answers once it has applied the write. With `decided`, this node must then also apply all that
 * the peer had written, so that it has seen every competing write. This file has both sides of the exchange. This state machine
 * runs beside the replica and only reads from it.
 */
import { Backoff } from "../base/backoff.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Replica } from "../node/replica.ts";
import type { Head } from "../wire/migration-messages.ts";
import { absentFrom, audienceOf, digestOf, isRegional, type PeersWanted } from "./audience.ts";
import { type MajorityCheck, MajorityChecks } from "./majority-checks.ts";
import type { Majority, WaitEffect, WaitMessage } from "./port.ts";
import { type Position, SeenVersions } from "./seen-versions.ts";
import type { JoinWatch } from "../life-cycle/join-watch.ts";
import { type Awaited, VersionWaits } from "./version-waits.ts";
import { cannotStore } from "../stall/stall.ts";

/** What to wait for. In a wait for peers, `version` may be 0, which means that the actor has not written yet. */
export interface WaitRequest extends Awaited {
  /** Which peers must apply the version; null if only this node must. */
  readonly peers: PeersWanted | null;
  /**
   * Set for a client's transaction. Peers must then also hold what it may have read (WT12), and `all` and `decided` need a
   * majority (WT13). The recovery of the voters leaves it unset, since it must work in a minority too.
   */
  readonly isOfClient?: boolean;
  readonly timeoutMs: number;
}

export interface WaitsOptions {
  readonly replica: Replica;
  readonly join: Pick<JoinWatch, "isCurrent">;
  readonly majority: Majority;
  /** Whether the store holds one of these versions without having applied it. */
  readonly isQuarantined: (actor: ActorId, from: number, to: number) => boolean;
  readonly rng: Rng;
}

/** A client's wait. */
interface Wait extends WaitRequest {
  readonly type: "client";
  readonly id: number;
  readonly untilMs: number;
  /** False for a `wait=decided` write that was made without knowing of earlier decisions, and so can never succeed. */
  readonly canBeMet: boolean;
  /**
   * The members asked so far, each with the id of its current process (`SeenVersions.runOf`). Null until the version is here: the
   * client may get its response before the replica sees the commit.
   */
  asked: Map<Address, string> | null;
  /** What this node held when it first asked, if the peers must hold that too. */
  seen: Position | null;
  readonly applied: Set<Address>;
  readonly again: Backoff;
  /** The most members to ask for now. It grows with each retry, so that a small `wait=N` does not ask the whole cluster. */
  breadth: number;
}

/** A wait that concerns a peer: for the version it asked about, or for its own writes that its answer named. */
interface OfPeer extends Awaited {
  readonly type: "peer";
  readonly peer: Address;
  readonly id: number;
  readonly isForDecision: boolean;
  readonly untilMs: number;
}

/** A peer's question, which waits for one of the versions that the peer had seen. */
interface OfSeen extends Awaited {
  readonly question: OfPeer;
  /** The versions that this node lacked when it last looked. */
  readonly lacking: readonly Head[];
}

/** A question can be lost with its connection or with the peer's process, so it is repeated with backoff. */
const firstAgainMs = 1000;
const lastAgainMs = 30_000;
/** `wait=N` first asks this many peers more than N, so that a slow or dead one costs no time. */
const sparePeers = 2;
/** Each repetition asks this many times as many peers. */
const widening = 4;
/** How long a wait on behalf of a peer is kept, and how often expired ones are dropped. */
const ofPeerMs = 120_000;
const sweepMs = 1000;
/** The token of the timer that drops expired waits. Every other timer uses the id of its wait. */
const sweepToken = 0;

export class Waits {
  readonly #replica: Replica;
  readonly #join: WaitsOptions["join"];
  readonly #majority: Majority;
  readonly #checks: MajorityChecks;
  readonly #seen: SeenVersions;
  readonly #waits = new Map<number, Wait>();
  /** Waits for a version and its actor's earlier ones, of which some may be held back (OR05). */
  readonly #versions: VersionWaits<Wait | OfPeer>;
  /** Waits for all of an actor's versions up to a given one to be applied. */
  readonly #pasts: VersionWaits<OfPeer>;
  readonly #seenByPeers: VersionWaits<OfSeen>;
  #nextId: number;
  #sweeps = false;

  constructor({ replica, join, majority, isQuarantined, rng }: WaitsOptions) {
    this.#replica = replica;
    this.#join = join;
    this.#majority = majority;
    this.#checks = new MajorityChecks(replica, majority);
    this.#seen = new SeenVersions(replica);
    this.#seenByPeers = new VersionWaits((actor, version) => replica.holds({ actor, version }));
    // Peers keep the questions of this node's former process. Their answers must not match a new wait.
    this.#nextId = 1 + rng.uint32();
    this.#versions = new VersionWaits((actor, version) => {
      const isHeld = replica.booksOf(actor)?.held.hasAll(1, Math.max(1, version)) === true;
      return isHeld && !isQuarantined(actor, version, version);
    });
    this.#pasts = new VersionWaits((actor, version) => {
      if (version === 0) return true;
      const isWhole = replica.booksOf(actor)?.lacking(1, version).length === 0;
      return isWhole && !isQuarantined(actor, 1, version);
    });
  }

  /** The number of waits for versions to arrive on this node. */
  get forVersions(): number {
    return this.#versions.size + this.#pasts.size + this.#seenByPeers.size + this.#checks.size;
  }

  /** The number of waits for answers from peers. */
  get forPeers(): number {
    let count = 0;
    for (const { asked } of this.#waits.values()) if (asked !== null) count++;
    return count;
  }

  /** @returns the id of the wait's one `done` effect, which may be in `out` already */
  begin(nowMs: number, request: WaitRequest, out: WaitEffect[]): number {
    const wait: Wait = {
      ...request,
      type: "client",
      id: this.#nextId++,
      untilMs: nowMs + request.timeoutMs,
      canBeMet: request.peers !== "decided" || this.#join.isCurrent(nowMs),
      asked: null,
      seen: null,
      applied: new Set(),
      again: new Backoff(firstAgainMs, lastAgainMs),
      breadth: typeof request.peers === "number" ? request.peers + sparePeers : Infinity,
    };
    this.#waits.set(wait.id, wait);
    const state = wait.version === 0 && wait.peers !== null ? "here" : this.#versions.add(wait);
    if (state === "here" || (state === "full" && wait.peers !== null))
      this.#arrived(nowMs, wait, out);
    else if (state === "full") this.#end(nowMs, wait, out);
    else out.push({ type: "hurry" });
    this.#arm(nowMs, wait, out);
    return wait.id;
  }

  /** @returns the id of the check's one `done` effect, which may be in `out` already */
  checkMajority(nowMs: number, check: MajorityCheck, out: WaitEffect[]): number {
    const id = this.#nextId++;
    this.#checks.begin(nowMs, id, check, out);
    return id;
  }

  /** Call when versions were applied or committed. @param actor their actor; null if it is not known */
  moved(nowMs: number, actor: ActorId | null, out: WaitEffect[]): void {
    if (this.forVersions === 0) return;
    for (const wait of this.#versions.takeMet(actor)) {
      if (wait.type === "client") this.#arrived(nowMs, wait, out);
      else this.#answer(nowMs, wait, out);
    }
    for (const { peer, id } of this.#pasts.takeMet(actor)) this.#count(nowMs, peer, id, out);
    for (const { question, lacking } of this.#seenByPeers.takeMet(actor))
      this.#take(nowMs, question, lacking, out);
    this.#checks.moved(nowMs, out);
  }

  /** Call when a member has stalled. */
  stalled(nowMs: number, out: WaitEffect[]): void {
    for (const wait of this.#waits.values())
      if (wait.asked !== null && this.#isOver(wait)) this.#end(nowMs, wait, out);
  }

  message(nowMs: number, peer: Address, message: WaitMessage, out: WaitEffect[]): void {
    const { id } = message;
    const ofPeer = { type: "peer", peer, id, untilMs: nowMs + ofPeerMs } as const;
    if (message.kind === "askApplied") {
      const { actor, version, isForDecision = false, seen = [] } = message;
      // Even if the version is here: it may wait to be forwarded.
      out.push({ type: "hurry" });
      this.#take(nowMs, { ...ofPeer, actor, version, isForDecision }, seen, out);
      return;
    }
    this.#checks.answered(nowMs, id, peer, message.past, out);
    const wait = this.#waits.get(id);
    if (wait?.asked?.has(peer) !== true) return;
    if (message.isLeaving === true && typeof wait.peers === "number") return;
    if (wait.peers !== "decided") {
      this.#count(nowMs, peer, id, out);
      return;
    }
    const { past, members } = message;
    // The peer may know a member that this node has not seen yet. It is asked again later.
    const audience = this.#widen(wait, out);
    if (members !== digestOf(audience)) return;
    if (this.#pasts.add({ ...ofPeer, ...past, isForDecision: true }) === "here") {
      this.#count(nowMs, peer, id, out);
    } else this.#sweepLater(out);
  }

  timer(nowMs: number, token: number, out: WaitEffect[]): void {
    if (token === sweepToken) {
      const isOver = (one: Wait | OfPeer): boolean => one.type === "peer" && one.untilMs <= nowMs;
      this.#versions.take(null, isOver);
      this.#pasts.take(null, isOver);
      this.#seenByPeers.take(null, ({ question }) => isOver(question));
      this.#sweeps = false;
      this.#sweepLater(out);
      return;
    }
    this.#checks.review(nowMs, token, out);
    const wait = this.#waits.get(token);
    if (wait === undefined) return;
    if (nowMs >= wait.untilMs) {
      this.#end(nowMs, wait, out);
      return;
    }
    for (const peer of wait.asked?.keys() ?? [])
      if (!wait.applied.has(peer)) this.#ask(peer, wait, out);
    wait.breadth = nowMs < halfTimeMs(wait) ? wait.breadth * widening : Infinity;
    if (typeof wait.peers === "number" && wait.asked !== null) this.#widen(wait, out);
    wait.again.double();
    this.#arm(nowMs, wait, out);
  }

  #arm(nowMs: number, wait: Wait, out: WaitEffect[]): void {
    if (!this.#waits.has(wait.id)) return;
    const dueMs = wait.breadth < Infinity ? halfTimeMs(wait) : wait.untilMs;
    out.push({ type: "timer", token: wait.id, delayMs: Math.min(wait.again.ms, dueMs - nowMs) });
  }

  #sweepLater(out: WaitEffect[]): void {
    if (this.#sweeps || this.forVersions === 0) return;
    this.#sweeps = true;
    out.push({ type: "timer", token: sweepToken, delayMs: sweepMs });
  }

  /** Call when the wait's version has been applied on this node. */
  #arrived(nowMs: number, wait: Wait, out: WaitEffect[]): void {
    if (wait.peers === null) wait.applied.add(this.#replica.membership.identity.address);
    else if (wait.peers !== 0 && wait.canBeMet) this.#widen(wait, out);
    if (!wait.canBeMet || this.#isOver(wait)) this.#end(nowMs, wait, out);
  }

  /** Asks further members, up to the wait's breadth. @returns the members that the wait concerns now */
  #widen(wait: Wait, out: WaitEffect[]): readonly Address[] {
    const { address: self } = this.#replica.membership.identity;
    const audience = audienceOf(this.#replica, wait.actor, wait.peers ?? 0);
    if (wait.asked === null) out.push({ type: "hurry" });
    if (wait.isOfClient === true) wait.seen ??= this.#seen.position;
    const asked = (wait.asked ??= new Map());
    let peers = audience.filter((peer) => peer !== self && !asked.has(peer));
    const room = wait.breadth - asked.size;
    if (peers.length > room) {
      const lateness = (peer: Address): number => Number(this.#replica.stallOf(peer) !== null);
      const nearest = this.#replica.nearestFirst(wait.actor, peers);
      peers = nearest.sort((a, b) => lateness(a) - lateness(b)).slice(0, room);
    }
    for (const peer of peers) {
      asked.set(peer, this.#seen.runOf(peer));
      this.#ask(peer, wait, out);
    }
    return audience;
  }

  #ask(to: Address, { id, actor, version, peers, seen }: Wait, out: WaitEffect[]): void {
    const heads = seen === null ? [] : this.#seen.unconfirmedBy(to);
    const question = {
      kind: "askApplied",
      id,
      actor,
      version,
      ...(heads.length > 0 && { seen: heads }),
    } as const;
    const message = peers === "decided" ? { ...question, isForDecision: true } : question;
    out.push({ type: "send", to, message });
  }

  /** Answers a peer's question, or keeps it until the next version that it lacks has arrived. */
  #take(nowMs: number, question: OfPeer, seen: readonly Head[], out: WaitEffect[]): void {
    const lacking = seen.filter((head) => !this.#replica.holds(head));
    const [next] = lacking;
    if (next !== undefined) this.#seenByPeers.add({ ...next, question, lacking });
    else if (question.version === 0 || this.#versions.add(question) === "here")
      return this.#answer(nowMs, question, out);
    this.#sweepLater(out);
  }

  #answer(nowMs: number, { peer: to, id, actor, isForDecision }: OfPeer, out: WaitEffect[]): void {
    const replica = this.#replica;
    const own = (isRegional(replica, actor) ? replica.regional?.actor : null) ?? replica.actor;
    const past = { actor: own, version: replica.booksOf(own)?.head ?? 0 };
    const answer = { kind: "applied", id, past } as const;
    const isLeaving = replica.peerHoldings.condition?.(to).isLeaving === true;
    if (!isForDecision && !isLeaving) {
      out.push({ type: "send", to, message: answer });
      return;
    }
    const members = digestOf([
      ...audienceOf(replica, actor, "decided"),
      ...replica.members.unmet(nowMs),
    ]);
    out.push({
      type: "send",
      to,
      message: { ...answer, members, ...(isLeaving && { isLeaving }) },
    });
  }

  #count(nowMs: number, peer: Address, id: number, out: WaitEffect[]): void {
    const wait = this.#waits.get(id);
    if (wait === undefined) return;
    wait.applied.add(peer);
    const run = wait.asked?.get(peer);
    if (wait.seen !== null && run !== undefined) this.#seen.confirm(peer, run, wait.seen);
    if (this.#isOver(wait)) this.#end(nowMs, wait, out);
  }

  /** A wait for all members also ends, unmet, when only those are missing that cannot store (WT11). */
  #isOver(wait: Wait): boolean {
    const { peers, asked, applied } = wait;
    if (applied.size >= this.#wanted(wait)) return true;
    if (typeof peers !== "string" || asked === null) return false;
    return asked.keys().every((one) => applied.has(one) || cannotStore(this.#replica.stallOf(one)));
  }

  #wanted({ peers, asked, actor, canBeMet }: Wait): number {
    if (peers === null) return 1;
    if (typeof peers === "number") return peers;
    if (asked !== null) return asked.size;
    // No peer was asked, and the result must not count as met.
    return Math.max(audienceOf(this.#replica, actor, peers).length - 1, canBeMet ? 0 : 1);
  }

  #end(nowMs: number, wait: Wait, out: WaitEffect[]): void {
    this.#waits.delete(wait.id);
    this.#versions.remove(wait);
    const applied = wait.applied.size;
    let wanted = this.#wanted(wait);
    const needsMajority = wait.isOfClient === true && typeof wait.peers === "string";
    if (applied >= wanted && needsMajority) wanted += this.#missed(nowMs, wait);
    out.push({ type: "done", id: wait.id, result: { wanted, applied } });
  }

  /** How many absent members a wait for all cannot do without, now that the others have confirmed (WT13). */
  #missed(nowMs: number, { actor, peers, applied }: Wait): number {
    const absent = absentFrom(this.#replica, actor, nowMs).filter((one) => !applied.has(one));
    const isMajority = isRegional(this.#replica, actor)
      ? applied.size + 1 > absent.length
      : this.#majority.hasMajority(nowMs, applied);
    if (!isMajority) return Math.max(1, absent.length);
    return peers === "all" && applied.size === 0 ? absent.length : 0;
  }
}

/**
 * The middle of a wait's timeout. From then on all members are asked, since only a few may be reachable, or have the schema that
 * the version needs.
 */
function halfTimeMs({ untilMs, timeoutMs }: Wait): number {
  return untilMs - timeoutMs / 2;
}
