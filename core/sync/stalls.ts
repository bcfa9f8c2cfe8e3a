/**
 * Ensures that staged versions (received, but waiting for earlier writes) do not wait for ever. While an actor's versions are
 * staged and none is applied, the node asks peers which versions they hold. A peer either has what is missing, or vouches for the
 * staged versions by having applied them (OR04). If no member holds them and their actor is gone, they are *stranded*: the node
 * offers them to its peers, and then gives them up (OR06). A "stall" here is such a wait of one actor's versions, and has nothing
 * to do with a stalled store.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { MemberState, Now } from "../node/event.ts";
import type { ActorVersions } from "./actor-versions.ts";
import type { SyncConfig } from "./config.ts";
import type { Members } from "./contacts.ts";
import type { VersionTracker } from "./version-tracker.ts";
import type { Ranges } from "./marker-pool.ts";
import { isBeingPushed } from "./wants.ts";

/** What membership and purging know about who may still bring a version. */
export interface Actors {
  /** The other member that writes as this actor; undefined if none does any more. */
  memberOf(actor: ActorId): { readonly address: Address; readonly state: MemberState } | undefined;
  /** Undefined if there is no such member. */
  epochOf(member: Address): number | undefined;
  /** Whether the cluster still waits for a member that is out of reach. */
  awaitsMember(now: Now): boolean;
}

/**
 * Versions are given up only when this many peers, or all, have nothing new of their actor. Digests would have found any other
 * peer that has.
 */
const denialsNeeded = 8;
/** For this many digest intervals stranded versions are offered, so that every member lists the same. */
const offeredIntervals = 4;
/** The most peers that are asked at one time. One listing serves all actors. */
const maxAsked = 2;
/** If all members wait for the same version, about this many ask the actor at a time. The others learn from them. */
const maxAskingActor = 16;

interface Stall {
  /** How many of the actor's versions were held when the stall began. */
  readonly held: number;
  dueMs: number;
  pauseMs: number;
  polls: number;
  /** The peers that cannot help: their last listing had no version of the actor that this node lacks. */
  readonly denials: Set<Address>;
  /** Since when the actor has not been alive and no absent member has been awaited; Infinity while either could still help. */
  hopelessMs: number;
}

/** What the node should do now: ask `peers` for their holdings, and drop the staged versions of the `abandoned` actors. */
export interface Due {
  readonly peers: Address[];
  readonly abandoned: ActorVersions[];
}

export class Stalls {
  readonly #tracker: VersionTracker;
  readonly #members: Members;
  readonly #actors: Actors;
  readonly #config: SyncConfig;
  readonly #stalls = new Map<ActorVersions, Stall>();
  /** Peers are asked in turn, from a random one on. */
  #turn: number;

  constructor(
    tracker: VersionTracker,
    members: Members,
    actors: Actors,
    config: SyncConfig,
    turn: number,
  ) {
    this.#tracker = tracker;
    this.#members = members;
    this.#actors = actors;
    this.#config = config;
    this.#turn = turn;
  }

  /** The actors whose staged versions no peer is known to hold. */
  stranded(): ActorVersions[] {
    return [...this.#stalls].flatMap(([actor, { denials }]) =>
      denials.size > 0 && !this.#isAlive(actor) ? actor : [],
    );
  }

  /** Call when the store has answered. @param delayMs how long broadcast holds versions back for a batch */
  update(now: Now, delayMs: number): void {
    const { staging } = this.#tracker;
    for (const actor of this.#stalls.keys()) if (!staging.has(actor)) this.#stalls.delete(actor);
    for (const actor of staging) {
      const held = actor.held.count;
      if (this.#stalls.get(actor)?.held === held) continue;
      // A gap is first asked about by SY12. Other waits may need a peer to vouch for the versions.
      const hasGap = actor.staged?.has(held + 1) !== true;
      const pauseMs =
        (hasGap ? 2 * this.#config.gapDelayMs : this.#config.hintIntervalMs) + delayMs;
      const dueMs = now.monoMs + pauseMs;
      const denials = new Set<Address>();
      this.#stalls.set(actor, { held, dueMs, pauseMs, polls: 0, denials, hopelessMs: Infinity });
    }
  }

  /** Call when a peer has listed its holdings. @param offered those that this node lacks */
  told(peer: Address, offered: Ranges): void {
    for (const [actor, stall] of this.#stalls) {
      if (offered.has(actor)) {
        stall.denials.clear();
        stall.hopelessMs = Infinity;
      } else if (stall.denials.size < denialsNeeded) stall.denials.add(peer);
    }
  }

  /** A member that returns may bring what is missing, and one that is retired never will. */
  memberChanged(now: Now): void {
    for (const stall of this.#stalls.values()) {
      stall.pauseMs = this.#config.gapDelayMs;
      stall.dueMs = Math.min(stall.dueMs, now.monoMs + stall.pauseMs);
    }
  }

  nextDueMs(): number {
    let dueMs = Infinity;
    for (const stall of this.#stalls.values()) dueMs = Math.min(dueMs, stall.dueMs);
    return dueMs;
  }

  /** @param isFetching whether requested versions are on their way, which may be what is missing */
  takeDue(now: Now, isFetching: boolean): Due {
    const due: Due = { peers: [], abandoned: [] };
    const { gapDelayMs, digestIntervalMaxMs } = this.#config;
    for (const [actor, stall] of this.#stalls) {
      if (now.monoMs < stall.dueMs) continue;
      const hasHope = this.#isAlive(actor) || this.#actors.awaitsMember(now);
      // A member that has been away must be asked too.
      if (!hasHope && stall.hopelessMs === Infinity) stall.denials.clear();
      stall.hopelessMs = hasHope ? Infinity : Math.min(stall.hopelessMs, now.monoMs);
      stall.pauseMs = hasHope ? Math.min(1.5 * stall.pauseMs, digestIntervalMaxMs) : gapDelayMs;
      stall.dueMs = now.monoMs + Math.max(1, stall.pauseMs) * (this.#members.pace ?? 1);
      if (!isFetching && this.#isLost(now, stall)) due.abandoned.push(actor);
      else if (
        due.peers.length < maxAsked &&
        this.#members.aliveCount > 0 &&
        !isArriving(actor, now)
      )
        due.peers.push(this.#peerFor(now, actor, stall));
    }
    return due;
  }

  #isLost(now: Now, stall: Stall): boolean {
    const isDenied = stall.denials.size >= Math.min(denialsNeeded, this.#members.aliveCount);
    return isDenied && this.#isOverdue(now, stall);
  }

  #isOverdue(now: Now, { hopelessMs }: Stall): boolean {
    return now.monoMs - hopelessMs >= offeredIntervals * this.#config.digestIntervalMs;
  }

  #isAlive({ actor }: ActorVersions): boolean {
    return this.#actors.memberOf(actor)?.state === "alive";
  }

  /** Chooses whom to ask. It alternates the actor, which has all that is missing but may be unreachable, with other peers. */
  #peerFor(now: Now, { actor }: ActorVersions, stall: Stall): Address {
    const member = this.#actors.memberOf(actor);
    const { aliveCount } = this.#members;
    const isChosen = this.#turn % Math.ceil(aliveCount / maxAskingActor) === 0;
    if (stall.polls++ % 2 === 0 && isChosen && member?.state === "alive") return member.address;
    const next = (): Address => this.#members.aliveAt(this.#turn++ % aliveCount);
    let peer = next();
    // Only a few pulls run at once. Those that repeat a question could keep the same peer out in every round.
    if (this.#isOverdue(now, stall))
      for (let tried = 1; tried < aliveCount && stall.denials.has(peer); tried++) peer = next();
    return peer;
  }
}

/** Whether broadcast is bringing a large version of the actor. Questions would only add to the load of its links. */
function isArriving(actor: ActorVersions, { monoMs }: Now): boolean {
  return actor.partials().some((part) => isBeingPushed(part, monoMs));
}
