/**
 * What a node's clients wait for: a version to be applied here, or a write to be applied by peers
 * (`wait=N|all|decided`). Also answers the peers' questions. This state machine runs beside the replica and only reads
 * from it.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Replica } from "../node/replica.ts";
import type { HostMessage } from "../wire/host-messages.ts";
import { audienceOf, digestOf, type PeersWanted } from "./audience.ts";
import type { JoinWatch } from "../life/join-watch.ts";
import { type Awaited, VersionWaits } from "./version-waits.ts";
import { cannotStore } from "../stall/stall.ts";

export type WaitMessage = Extract<HostMessage, { kind: "askApplied" | "applied" }>;

/**
 * The result of a wait, which succeeded if `applied` has reached `wanted`. For a wait on this node alone, `wanted` is
 * 1.
 */
export interface WaitResult {
  readonly wanted: number;
  readonly applied: number;
}

export type WaitEffect =
  /** A message to send reliably, on a stream. */
  | { readonly type: "send"; readonly to: Address; readonly message: WaitMessage }
  | { readonly type: "timer"; readonly token: number; readonly delayMs: number }
  /** Hand this event to the replica: the awaited version may be in a batch. */
  | { readonly type: "hurry" }
  | { readonly type: "done"; readonly id: number; readonly result: WaitResult };

export interface WaitRequest extends Awaited {
  /** Which peers must apply the version; null if only this node must. */
  readonly peers: PeersWanted | null;
  readonly timeoutMs: number;
}

export interface WaitsOptions {
  readonly replica: Replica;
  readonly join: Pick<JoinWatch, "isCurrent" | "unmet">;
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
   * The members asked so far. Null until the version is here: the client may get its response before the replica sees
   * the commit.
   */
  asked: Set<Address> | null;
  readonly applied: Set<Address>;
  againMs: number;
  /** How many members may have been asked by now. */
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
  readonly #waits = new Map<number, Wait>();
  /** Waits for a version and its author's earlier ones, of which some may be held back (OR05). */
  readonly #versions: VersionWaits<Wait | OfPeer>;
  /** Waits for all of an author's versions up to a given one to be applied. */
  readonly #pasts: VersionWaits<OfPeer>;
  #nextId: number;
  #sweeps = false;

  constructor({ replica, join, isQuarantined, rng }: WaitsOptions) {
    this.#replica = replica;
    this.#join = join;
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
    return this.#versions.size + this.#pasts.size;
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
      applied: new Set(),
      againMs: firstAgainMs,
      breadth: typeof request.peers === "number" ? request.peers + sparePeers : Infinity,
    };
    this.#waits.set(wait.id, wait);
    const state = this.#versions.add(wait);
    if (state === "here" || (state === "full" && wait.peers !== null)) this.#arrived(wait, out);
    else if (state === "full") this.#end(wait, out);
    else out.push({ type: "hurry" });
    this.#arm(nowMs, wait, out);
    return wait.id;
  }

  /** Call when versions were applied or committed. @param actor their author; null if it is not known */
  moved(nowMs: number, actor: ActorId | null, out: WaitEffect[]): void {
    if (this.forVersions === 0) return;
    for (const wait of this.#versions.takeMet(actor)) {
      if (wait.type === "client") this.#arrived(wait, out);
      else this.#answer(nowMs, wait, out);
    }
    for (const { peer, id } of this.#pasts.takeMet(actor)) this.#count(peer, id, out);
  }

  /** Call when a member has stalled. */
  stalled(out: WaitEffect[]): void {
    for (const wait of this.#waits.values())
      if (wait.asked !== null && this.#isOver(wait)) this.#end(wait, out);
  }

  message(nowMs: number, peer: Address, message: WaitMessage, out: WaitEffect[]): void {
    const { id } = message;
    const ofPeer = { type: "peer", peer, id, untilMs: nowMs + ofPeerMs } as const;
    if (message.kind === "askApplied") {
      const { actor, version, isForDecision = false } = message;
      const question = { ...ofPeer, actor, version, isForDecision };
      // Even if the version is here: it may wait to be forwarded.
      out.push({ type: "hurry" });
      if (this.#versions.add(question) === "here") this.#answer(nowMs, question, out);
      else this.#sweepLater(out);
      return;
    }
    const wait = this.#waits.get(id);
    if (wait?.asked?.has(peer) !== true) return;
    if (message.isLeaving === true && typeof wait.peers === "number") return;
    if (wait.peers !== "decided") {
      this.#count(peer, id, out);
      return;
    }
    const { past, members } = message;
    // Release 0.1.0 does not report its own head, so its answer cannot count.
    if (past === undefined) return;
    // The peer may know a member that this node has not seen yet. It is asked again later.
    const audience = this.#widen(wait, out);
    if (members !== undefined && members !== digestOf(audience)) return;
    if (this.#pasts.add({ ...ofPeer, ...past, isForDecision: true }) === "here") {
      this.#count(peer, id, out);
    } else this.#sweepLater(out);
  }

  timer(nowMs: number, token: number, out: WaitEffect[]): void {
    if (token === sweepToken) {
      const isOver = (one: Wait | OfPeer): boolean => one.type === "peer" && one.untilMs <= nowMs;
      this.#versions.take(null, isOver);
      this.#pasts.take(null, isOver);
      this.#sweeps = false;
      this.#sweepLater(out);
      return;
    }
    const wait = this.#waits.get(token);
    if (wait === undefined) return;
    if (nowMs >= wait.untilMs) {
      this.#end(wait, out);
      return;
    }
    for (const peer of wait.asked ?? []) if (!wait.applied.has(peer)) this.#ask(peer, wait, out);
    wait.breadth = nowMs < halfTimeMs(wait) ? wait.breadth * widening : Infinity;
    if (typeof wait.peers === "number" && wait.asked !== null) this.#widen(wait, out);
    wait.againMs = Math.min(2 * wait.againMs, lastAgainMs);
    this.#arm(nowMs, wait, out);
  }

  #arm(nowMs: number, wait: Wait, out: WaitEffect[]): void {
    if (!this.#waits.has(wait.id)) return;
    const dueMs = wait.breadth < Infinity ? halfTimeMs(wait) : wait.untilMs;
    out.push({ type: "timer", token: wait.id, delayMs: Math.min(wait.againMs, dueMs - nowMs) });
  }

  #sweepLater(out: WaitEffect[]): void {
    if (this.#sweeps || this.forVersions === 0) return;
    this.#sweeps = true;
    out.push({ type: "timer", token: sweepToken, delayMs: sweepMs });
  }

  /** Call when the wait's version has been applied on this node. */
  #arrived(wait: Wait, out: WaitEffect[]): void {
    if (wait.peers === null) wait.applied.add(this.#replica.membership.identity.address);
    else if (wait.peers !== 0 && wait.canBeMet) this.#widen(wait, out);
    if (!wait.canBeMet || this.#isOver(wait)) this.#end(wait, out);
  }

  /** Asks further members, up to the wait's breadth. @returns the members that the wait concerns now */
  #widen(wait: Wait, out: WaitEffect[]): readonly Address[] {
    const { address: self } = this.#replica.membership.identity;
    const audience = audienceOf(this.#replica, wait.actor, wait.peers ?? 0);
    if (wait.asked === null) out.push({ type: "hurry" });
    const asked = (wait.asked ??= new Set());
    let peers = audience.filter((peer) => peer !== self && !asked.has(peer));
    const room = wait.breadth - asked.size;
    if (peers.length > room) {
      const lateness = (peer: Address): number => Number(this.#replica.stallOf(peer) !== null);
      const nearest = this.#replica.nearestFirst(wait.actor, peers);
      peers = nearest.sort((a, b) => lateness(a) - lateness(b)).slice(0, room);
    }
    for (const peer of peers) {
      asked.add(peer);
      this.#ask(peer, wait, out);
    }
    return audience;
  }

  #ask(to: Address, { id, actor, version, peers }: Wait, out: WaitEffect[]): void {
    const question = { kind: "askApplied", id, actor, version } as const;
    const message = peers === "decided" ? { ...question, isForDecision: true } : question;
    out.push({ type: "send", to, message });
  }

  #answer(nowMs: number, { peer: to, id, actor, isForDecision }: OfPeer, out: WaitEffect[]): void {
    const replica = this.#replica;
    const { regional } = replica;
    const own = regional?.ledger.get(actor) === undefined ? replica.actor : regional.author;
    const past = { actor: own, version: replica.booksOf(own)?.head ?? 0 };
    const answer = { kind: "applied", id, past } as const;
    const isLeaving = replica.peerHoldings.condition?.(to).isLeaving === true;
    if (!isForDecision && !isLeaving) {
      out.push({ type: "send", to, message: answer });
      return;
    }
    const members = digestOf([
      ...audienceOf(replica, actor, "decided"),
      ...this.#join.unmet(nowMs),
    ]);
    out.push({
      type: "send",
      to,
      message: { ...answer, members, ...(isLeaving && { isLeaving }) },
    });
  }

  #count(peer: Address, id: number, out: WaitEffect[]): void {
    const wait = this.#waits.get(id);
    if (wait === undefined) return;
    wait.applied.add(peer);
    if (this.#isOver(wait)) this.#end(wait, out);
  }

  /** A wait for all members also ends, unmet, when only those are missing that cannot store (WT11). */
  #isOver(wait: Wait): boolean {
    const { peers, asked, applied } = wait;
    if (applied.size >= this.#wanted(wait)) return true;
    if (typeof peers !== "string" || asked === null) return false;
    return asked
      .values()
      .every((one) => applied.has(one) || cannotStore(this.#replica.stallOf(one)));
  }

  #wanted({ peers, asked, actor, canBeMet }: Wait): number {
    if (peers === null) return 1;
    if (typeof peers === "number") return peers;
    if (asked !== null) return asked.size;
    // No peer was asked, and the result must not count as met.
    return Math.max(audienceOf(this.#replica, actor, peers).length - 1, canBeMet ? 0 : 1);
  }

  #end(wait: Wait, out: WaitEffect[]): void {
    this.#waits.delete(wait.id);
    this.#versions.remove(wait);
    const result = { wanted: this.#wanted(wait), applied: wait.applied.size };
    out.push({ type: "done", id: wait.id, result });
  }
}

/** From then on all members are asked: only a few may be reachable, or have the schema that the version needs. */
function halfTimeMs({ untilMs, timeoutMs }: Wait): number {
  return untilMs - timeoutMs / 2;
}
