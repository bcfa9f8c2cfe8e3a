/**
 * Keeps a node supplied with numbers for its SQL sequences, and answers other nodes' requests (`DESIGN.md`). Nodes own disjoint
 * ranges of numbers, so they generate unique keys without coordination. A node that runs low borrows from a peer, or asks the
 * leader to claim a range that nobody owns. The roster (all other nodes that this one has heard of) votes on each claim.
 */
import { Backoff } from "../base/backoff.ts";
import type { Address } from "../base/ids.ts";
import type { Interval } from "../base/interval-set.ts";
import { type Rng, shuffle } from "../base/rng.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import { Claimant } from "./claimant.ts";
import { answerMs, type Envelope, type AllocatorView, Peers, slowMs } from "./peers.ts";
import { type Need, type Ranges, small } from "./ranges.ts";
import { Voter } from "./voter.ts";
import { Succession } from "./succession.ts";
import { type Mandate, mandateOf } from "./stand-in.ts";

export interface AllocatorInput {
  readonly view: AllocatorView;
  readonly heard: readonly (readonly [from: Address, message: RangeMessage])[];
}

export interface AllocatorOutput {
  /** Before it sends these messages, the caller must store the node's `Ranges` durably. */
  readonly sends: readonly Envelope[];
  /** When to call `step` again, unless something changes earlier. */
  readonly delayMs: number | null;
  /** The node may now leave the cluster. Further steps do nothing. */
  readonly hasLeft: boolean;
  /** The voters on claims that are not running or were removed. The next view must say which of them are gone for good. */
  readonly away: readonly Address[];
}

/** A need that is met once the node owns `goal` numbers in `from`..`max`. */
type Want = Need & { readonly goal: number };

/** Between these limits, a node keeps an eighth as many numbers as it has used, so that a busy one borrows seldom. */
const reserve = { least: 32_768, most: 524_288 };
/** How many peers are asked for a loan before the node resorts to a claim. */
const maxAsked = 32;
/** Refusals come faster than loans, which wait for a disk. This pause after a refusal gives earlier loans time to arrive. */
const refusedMs = 20;

export class Allocator {
  readonly peers: Peers;
  readonly #voter: Voter;
  readonly #claimant: Claimant;
  readonly #succession: Succession;
  /** Unanswered requests. Overflow policy: the oldest is dropped, and any numbers lent in answer to it are never used. */
  #asked: RangeMessage<"borrow">[] = [];
  /** The needs of statements that found no number, keyed by the maximum of their sequence. */
  readonly #lacking = new Map<number, Want>();
  /** The search for numbers that is in progress, if any. Each iteration sends one request; the next is due at `#nextMs`. */
  #search: Iterator<void> | null = null;
  #nextMs = 0;
  readonly #pause = new Backoff(answerMs, slowMs);
  #nowMs = 0;

  constructor(ranges: Ranges, rng: Rng, view: AllocatorView) {
    this.peers = new Peers(ranges, rng, view);
    this.#voter = new Voter(this.peers);
    this.#claimant = new Claimant(this.peers, this.#voter);
    this.#succession = new Succession(this.peers, this.#claimant);
  }

  /** Whether the node is its cluster's only member. It then keeps no reserve, but takes a free range when a statement needs it. */
  get isAlone(): boolean {
    return this.peers.hasJoined && this.peers.ranges.roster.size === 0;
  }

  /** The nodes that a claim waits for, as far as this one knows. */
  get awaited(): Address[] {
    const { away, leader, view } = this.peers;
    if (away.length > 0) return away;
    if (view.stalled?.length) return [...view.stalled];
    return leader === view.self ? this.#claimant.silent : [leader];
  }

  /**
   * The state that `standIn` needs to vote on this node's behalf while its store is stalled. It is valid once the ranges are
   * stored. Null for a node that is alone, because such a node may gain numbers between two steps.
   */
  get mandate(): Mandate | null {
    return this.isAlone ? null : mandateOf(this.peers.ranges, this.#claimant.claimId);
  }

  /** Call when a statement has found no number, and then call `step`. */
  lacks({ from, max, count }: Need): void {
    if (!this.#lacking.has(max) || this.#search === null) this.#restart();
    const goal = this.peers.ranges.countOwned(from, max) + 1;
    this.#lacking.set(max, { from, max, count: Math.max(count, this.#reserve(from, max)), goal });
  }

  /** Handles messages, then requests numbers if few are left. @param windows the next number and the maximum of every sequence */
  step(
    nowMs: number,
    { view, heard }: AllocatorInput,
    windows: readonly Interval[],
  ): AllocatorOutput {
    if (this.#succession.hasLeft) return { sends: [], delayMs: null, hasLeft: true, away: [] };
    this.#nowMs = nowMs;
    const before = this.peers.view;
    const hasStalled = (view.stalled?.length ?? 0) > (before.stalled?.length ?? 0);
    if (hasStalled || (this.#search === null && view.up.length > before.up.length)) this.#restart();
    if (this.peers.see(view).size > 0) this.#claimant.beginAnew();
    for (const [from, message] of heard) this.#receive(from, message);
    for (const [max, want] of this.#lacking) if (this.#isMet(want)) this.#lacking.delete(max);
    const wants = this.isAlone ? [] : [...this.#lacking.values(), ...this.low(windows)];
    if (wants.length === 0) this.#restart();
    else if (nowMs >= this.#nextMs) this.#searchOn(wants);
    this.#succession.renew(nowMs);
    if (this.#claimant.advance(nowMs)) this.#restart();
    this.#succession.leave(nowMs);
    const searchMs = wants.length > 0 ? this.#nextMs : Infinity;
    const dueMs = Math.min(searchMs, this.#claimant.dueMs, this.#succession.dueMs);
    const delayMs = dueMs === Infinity ? null : Math.max(1, dueMs - nowMs);
    const { outbox } = this.peers;
    const away = [...this.peers.away, ...this.peers.struck];
    return { sends: outbox.splice(0), delayMs, hasLeft: this.#succession.hasLeft, away };
  }

  /**
   * The windows (see `step`) in which the node owns too few numbers. Among windows with the same maximum and `Ranges.reach`, only
   * the widest and the narrowest are checked.
   */
  low(windows: readonly Interval[]): Want[] {
    return windows
      .toSorted((a, b) => a[1] - b[1] || a[0] - b[0])
      .map(([from, max]) => ({ from, max, end: `${max} ${this.peers.ranges.reach(from, max)}` }))
      .filter(({ end }, i, all) => all[i - 1]?.end !== end || all[i + 1]?.end !== end)
      .map(({ from, max }) => {
        const count = this.#reserve(from, max);
        return { from, max, count, goal: count };
      })
      .filter((want) => !this.#isMet(want));
  }

  /** How many numbers of `from`..`max` to keep in stock: at most a quarter of an equal share, to leave some for others. */
  #reserve(from: number, max: number): number {
    const { roster, used } = this.peers.ranges;
    const share = (max - from + 1) / (roster.size + 1);
    const earned = Math.min(Math.max(reserve.least, Math.floor(used.count / 8)), reserve.most);
    return Math.min(max <= small.max ? small.reserve : earned, Math.ceil(share / 4));
  }

  #isMet({ from, max, goal }: Want): boolean {
    return this.peers.ranges.countOwned(from, max) >= goal;
  }

  #restart(): void {
    this.#search = null;
    this.#nextMs = 0;
    this.#pause.reset();
  }

  #searchOn(wants: readonly Want[]): void {
    this.#nextMs = this.#nowMs + answerMs;
    this.#search ??= this.#requests(wants);
    if (this.#search.next().done !== true) return;
    this.#search = null;
    this.#lacking.clear();
    this.#nextMs = this.#nowMs + this.#pause.next();
  }

  /** Sends one request at a time: for a loan of a whole reserve, then for a claim, then for a loan that doubles what is owned. */
  *#requests(wants: readonly Want[]): Generator<void> {
    const { peers } = this;
    for (const want of wants) {
      const { leader, ranges } = peers;
      const lenders = [...peers.view.up];
      shuffle(lenders, peers.rng);
      const some = [...new Set([leader, ...lenders.slice(0, maxAsked)])];
      for (const peer of some) yield* this.#borrow(peer, want, false);
      if (ranges.free(want, 1) !== null) yield* this.#borrow(peers.leader, want, true);
      const count = ranges.countOwned(want.from, want.max) + 1;
      for (const peer of some) yield* this.#borrow(peer, { ...want, count }, false);
    }
  }

  *#borrow(peer: Address, want: Want, mayClaim: boolean): Generator<void> {
    if (this.#isMet(want)) return;
    if (peer !== this.peers.view.self) {
      const { from, max, count } = want;
      const request = {
        kind: "borrow",
        id: this.peers.newId(),
        from,
        max,
        count,
        mayClaim,
      } as const;
      this.#asked = [...this.#asked.slice(-2 * maxAsked), request];
      yield this.peers.send(peer, request);
    } else if (mayClaim) yield this.#claimant.begin(this.#nowMs, want);
  }

  #receive(from: Address, message: RangeMessage): void {
    const { peers } = this;
    const { ranges } = peers;
    peers.enrol([from, ...("roster" in message ? message.roster : [])]);
    if ("granted" in message) ranges.grant(message.granted);
    if ("term" in message) ranges.learnTerm(message.term);
    switch (message.kind) {
      case "renew":
        if (ranges.lastWon !== null) peers.send(from, ranges.lastWon);
        return this.#succession.asked();
      case "resign":
        return this.#succession.resigned(from, message);
      case "borrow": {
        const lent = ranges.lend(message);
        if (lent.length === 0 && message.mayClaim) this.#claimant.begin(this.#nowMs, message);
        const answer = { ranges: lent, granted: ranges.granted.ranges() };
        return peers.send(from, { kind: "lent", id: message.id, ...answer });
      }
      case "lent":
        return this.#takeLoan(message);
      case "claim":
        if (peers.hasJoined) peers.send(from, this.#voter.vote(message));
        return;
      case "vote":
        return this.#claimant.count(this.#nowMs, from, message);
      case "won":
        this.#voter.won(message);
        return this.#restart();
    }
  }

  #takeLoan({ id, ranges }: RangeMessage<"lent">): void {
    const request = this.#asked.find((one) => one.id === id);
    if (request === undefined) return;
    this.#asked = this.#asked.filter((one) => one !== request);
    for (const range of ranges) this.peers.ranges.gain(range);
    if (ranges.length > 0) this.#restart();
    else if (!request.mayClaim && this.#search !== null) this.#nextMs = this.#nowMs + refusedMs;
  }
}
