/**
 * Makes the locks of one node's PostgreSQL sessions exclude those of all members that it reaches, and lets each holder see the
 * previous holder's writes. It follows Ricart and Agrawala, "An optimal algorithm for mutual exclusion in computer networks". This
 * state machine runs beside the replica and only reads from it. See `DESIGN.md`.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Now } from "../node/event.ts";
import { headsFor } from "../migration-lock/listing.ts";
import { isOverlong, renewMs } from "../migration-lock/patience.ts";
import type { OwnHeads, MigrationView } from "../migration-lock/port.ts";
import type { Reach } from "../migration-lock/reach.ts";
import { lockTickMs } from "../migration-lock/migration-lock.ts";
import type { LockAsk, LockMessage, LockProbe } from "../wire/lock-messages.ts";
import type { Head } from "../wire/migration-messages.ts";
import { Carried } from "./carried.ts";
import { Deadlocks } from "./deadlocks.ts";
import { LockTable, rivalsOf, tableOf } from "./lock-table.ts";
import { type LockEffect, type LockWish, maxLocksAtOnce, type Standing } from "./port.ts";
import { keepsOut } from "./precedence.ts";
import { Audience } from "./audience.ts";
import { LockRequest, type RequestHost } from "./request.ts";
import { Takeovers } from "./takeovers.ts";

export interface LockView extends MigrationView {
  /** Whether the node must be rebuilt, so that no peer takes its versions. */
  readonly isOutdated: boolean;
  /** The node's last versions. @param committed those that clients know of, which may not have reached the replica yet */
  ownHeads(committed?: readonly Head[]): OwnHeads;
}

/** A request of another node that was refused, and waits. */
interface Waiter {
  readonly from: Address;
  readonly ask: LockAsk;
  readonly untilMs: number;
}

/** A waiter that has not repeated its request for this long has given up. */
const waiterMs = 3 * renewMs;
/** A holder is reported as stalled after this long. Replacing a hung writer is faster, so a tool is not ended needlessly. */
const stalledHolderMs = 20_000;
/** A longer gap between inputs means that the node was paused. It exceeds a tick, but not the time to give up on a member. */
const pauseMs = 1.5 * renewMs;

/** Requests of one node never exclude each other here. Its host keeps them apart before it makes them. */
export class Locks {
  readonly #view: LockView;
  readonly #host: RequestHost;
  readonly #deadlocks: Deadlocks;
  readonly #requests = new Map<number, LockRequest>();
  /** The requests that need ticks. A lock that all members know of costs nothing. */
  readonly #unsettled = new Set<LockRequest>();
  readonly #table = new LockTable<LockRequest>();
  readonly #waiters = new Map<string, Waiter>();
  /** The sessions of the requests that were lost, and are not released yet. */
  readonly #lost = new Map<number, number>();
  /** The time of the last input. */
  #ran: Now | null = null;
  /** A Lamport clock: the highest rank (timestamp of a request) that the node has given or seen. Lower ranks go first. */
  #rank = 0;
  /** The node's versions when it last released a lock. */
  #released: OwnHeads;

  constructor(view: LockView, majority: Reach, rng: Rng, nowMs: number) {
    // Peers may still answer the questions of this node's former process.
    let question = rng.uint32();
    this.#view = view;
    this.#host = {
      view,
      majority,
      carried: new Carried(),
      takeovers: new Takeovers(question),
      audience: new Audience(view, nowMs),
      nextQuestion: () => ++question,
      look: (now) => this.#look(now),
    };
    this.#deadlocks = new Deadlocks(view.self);
    // Its last run may have ended with locks.
    this.#released = view.ownHeads();
  }

  /** How soon the host must call `tick`. */
  get tickMs(): number {
    if (this.#unsettled.size > 0) return lockTickMs;
    return this.#requests.size + this.#waiters.size > 0 ? renewMs : Infinity;
  }

  acquire(now: Now, wish: LockWish): LockEffect[] {
    assert(!this.#requests.has(wish.id), "each request for locks has an id of its own");
    assert(wish.locks.length <= maxLocksAtOnce, "a request for locks fits into a message");
    const out = this.resume(now);
    this.#look(now);
    const request = new LockRequest(this.#host, now.monoMs, wish, ++this.#rank);
    this.#requests.set(wish.id, request);
    for (const lock of wish.locks) this.#table.take(lock, request);
    this.#advance(now, request, out);
    return out;
  }

  /** Ends a request, granted or not. @param committed see `LockView.ownHeads` */
  release(id: number, committed: readonly Head[]): LockEffect[] {
    const out: LockEffect[] = [];
    const request = this.#requests.get(id);
    this.#lost.delete(id);
    // A session that has lost its lock may have written since.
    if (request === undefined || request.phase === "held")
      this.#released = this.#view.ownHeads(committed);
    if (request !== undefined) this.#remove(request, out);
    return out;
  }

  /** Notices whether the node has been paused, and then asks all members again (LK10). Each input begins with this. */
  resume(now: Now): LockEffect[] {
    const out: LockEffect[] = [];
    const { monoMs, wallMs } = this.#ran ?? now;
    this.#ran = now;
    // The monotonic clock stands still while the host is asleep.
    const gapMs = Math.max(now.monoMs - monoMs, now.wallMs - wallMs);
    if (gapMs < pauseMs || this.#requests.size === 0) return out;
    this.#look(now);
    for (const request of this.#requests.values()) {
      request.paused();
      this.#advance(now, request, out);
    }
    return out;
  }

  /** Whether the session `owner` may still commit under its locks. Call `resume` first. */
  standingOf(owner: number): Standing {
    if (this.#lost.values().some((one) => one === owner)) return "lost";
    const waits = this.#unsettled.values().some((r) => r.isUnconfirmed && r.wish.owner === owner);
    return waits ? "unconfirmed" : "held";
  }

  /** The members for which a request waits. */
  awaitedBy(id: number): Address[] {
    return this.#requests.get(id)?.awaited ?? [];
  }

  /** Call now and then while a request waits, with its session and all sessions of this node that wait for that session. */
  holdsUp(id: number, owners: readonly number[]): void {
    const request = this.#requests.get(id);
    if (request !== undefined) request.heldUp = owners;
  }

  message(now: Now, from: Address, message: LockMessage): LockEffect[] {
    const { audience } = this.#host;
    const out = this.resume(now);
    audience.heard(from);
    if (message.kind === "ask") this.#asked(now, from, message, out);
    else if (message.kind === "probe") this.#probed(now, message, out);
    else {
      const request = this.#requests.get(message.request);
      if (request === undefined) return out;
      const { phase } = request;
      if (message.kind === "freed") request.freed(from, message);
      else request.answered(from, message, out);
      if (phase === "held" && request.phase === "over")
        this.#lost.set(request.wish.id, request.wish.owner);
      this.#advance(now, request, out, phase);
    }
    return out;
  }

  /** Call when versions were applied. */
  moved(now: Now): LockEffect[] {
    const out = this.resume(now);
    for (const request of this.#unsettled) this.#advance(now, request, out);
    return out;
  }

  tick(now: Now): LockEffect[] {
    this.#look(now);
    const out = this.moved(now);
    this.#deadlocks.tick(now.monoMs, this.#blocked(), out);
    for (const [key, { untilMs }] of this.#waiters)
      if (now.monoMs >= untilMs) this.#waiters.delete(key);
    return out;
  }

  #look(now: Now): boolean {
    const arrivals = this.#host.audience.look(now);
    if (arrivals.length === 0) return false;
    for (const request of this.#requests.values()) {
      for (const member of arrivals) request.doubt(member);
      this.#unsettled.add(request);
    }
    return true;
  }

  /** @param before the request's phase before the input */
  #advance(now: Now, request: LockRequest, out: LockEffect[], before = request.phase): void {
    request.advance(now, out);
    if (request.isSettled) this.#unsettled.delete(request);
    else this.#unsettled.add(request);
    if (request.phase === "over") this.#remove(request, out);
    else if (request.phase !== before && request.phase !== "held") this.#wakeWaiters(out);
  }

  #remove(request: LockRequest, out: LockEffect[]): void {
    this.#requests.delete(request.wish.id);
    this.#unsettled.delete(request);
    for (const lock of request.wish.locks) this.#table.release(lock, request);
    this.#wakeWaiters(out);
  }

  #wakeWaiters(out: LockEffect[]): void {
    for (const [key, { from, ask }] of this.#waiters) {
      if (this.#objectors(from, ask).length > 0) continue;
      const { request, question } = ask;
      this.#waiters.delete(key);
      out.push({ type: "send", to: from, message: { kind: "freed", request, question } });
    }
  }

  #asked(now: Now, from: Address, ask: LockAsk, out: LockEffect[]): void {
    const { request, question, stance, since } = ask;
    const { takeovers } = this.#host;
    const key = `${from} ${request}`;
    this.#rank = Math.max(this.#rank, ask.rank);
    this.#look(now);
    if (this.#host.audience.askedBy(now.monoMs, from)) this.#look(now);
    const objectors = this.#objectors(from, ask);
    const answer = {
      kind: "answer",
      request,
      question,
      taken: [],
      heads: [],
      takeovers: takeovers.latest,
    } as const;
    const takenOver = since === null ? undefined : takeovers.rivalSince(from, ask.locks, since);
    if (takenOver !== undefined) {
      out.push({ type: "send", to: from, message: { ...answer, taken: [takenOver] } });
      return;
    }
    if (objectors.length > 0) {
      if (stance === "queues" || stance === "overtakes")
        this.#waiters.set(key, { from, ask, untilMs: now.monoMs + waiterMs });
      const taken = this.#takenOf(objectors, ask);
      out.push({ type: "send", to: from, message: { ...answer, taken } });
      for (const { phase, wish } of this.#isStuck(now) ? objectors : [])
        if (phase === "held") out.push({ type: "stalled", id: wish.id, to: from });
      return;
    }
    const heads = this.#headsFor(from, ask);
    this.#waiters.delete(key);
    out.push({ type: "send", to: from, message: { ...answer, heads } });
    // Local requests for the same locks must ask that node again. Otherwise each could be granted by the other's agreement.
    for (const rival of this.#rivalsOf(ask.locks)) {
      rival.doubt(from);
      this.#advance(now, rival, out);
    }
  }

  /** Whether work other than a migration has kept the store from making progress for long. */
  #isStuck({ monoMs }: Now): boolean {
    const stall = this.#view.stallOf(this.#view.self);
    if (stall === null || stall.cause === "migrating") return false;
    return isOverlong(monoMs, stall, false) && monoMs - stall.sinceMs >= stalledHolderMs;
  }

  #headsFor(asker: Address, { digest }: LockAsk): Head[] {
    const view = this.#view;
    if (view.isOutdated) return [];
    const { shared, regional } = this.#released;
    // After a move to another region, the asker would wait in vain for the versions of the former one.
    const hasMoved = regional?.actor !== view.ownHeads().regional?.actor;
    return headsFor(view, asker, { shared, regional: hasMoved ? null : regional }, digest);
  }

  #probed(now: Now, probe: LockProbe, out: LockEffect[]): void {
    const holders = this.#rivalsOf(probe.locks).filter(({ phase }) => phase === "held");
    const blocked = this.#blocked();
    this.#deadlocks.probed(probe, holders, blocked, out);
    for (const request of blocked) if (request.phase === "over") this.#advance(now, request, out);
  }

  #blocked(): LockRequest[] {
    return [...this.#unsettled].filter(({ phase }) => phase === "blocked");
  }

  #rivalsOf(locks: readonly string[]): LockRequest[] {
    return [...new Set(locks.flatMap((lock) => this.#table.blockers(lock)))];
  }

  #objectors(from: Address, ask: LockAsk): LockRequest[] {
    return this.#rivalsOf(ask.locks).filter((own) => keepsOut(own, this.#view.self, ask, from));
  }

  /** The held locks to name in a refusal. Other rows' locks are included, or SKIP LOCKED would have to find them one by one. */
  #takenOf(objectors: readonly LockRequest[], { locks, stance }: LockAsk): string[] {
    const rivals = new Set(locks.flatMap(rivalsOf));
    const inTheWay = objectors.flatMap(({ wish }) => wish.locks.filter((one) => rivals.has(one)));
    const tables = new Set(locks.filter((lock) => lock.includes("\0")).map(tableOf));
    if (stance !== "tries" || tables.size === 0) return [...new Set(inTheWay)];
    const held = [...this.#requests.values()]
      .filter(({ phase }) => phase === "held")
      .flatMap(({ wish }) => wish.locks.filter((lock) => tables.has(tableOf(lock))));
    // If there are too many, the next refusal must name others.
    const at = held.findIndex((lock) => rivals.has(lock));
    const around = held.slice(Math.max(0, at - maxLocksAtOnce), at + maxLocksAtOnce);
    return [...new Set([...inTheWay, ...around])];
  }
}
