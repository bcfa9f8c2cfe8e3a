/**
 * A node's durable state for allocating sequence numbers (`DESIGN.md`). Nodes own disjoint ranges, which they borrow from peers or
 * win by a claim, on which all nodes vote. An owned number is either `spare` (it can still be lent) or `used` (it cannot). The
 * quorum is dynamic: a claim may leave out absent nodes if the witnesses (the voters of the last won claim) outnumber them.
 */
import { assert } from "../base/assert.ts";
import type { ActorId, Address } from "../base/ids.ts";
import { type Interval, IntervalSet } from "../base/interval-set.ts";
import type { MemberKey } from "../swim/whereabouts.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import { type Claim, unionOfClaims } from "./claims.ts";
import { hashText } from "../base/hash.ts";

/** A vote for a claim whose outcome the node has not heard. */
export interface OpenVote {
  readonly id: number;
  readonly hash: number;
  readonly voters: readonly Address[];
  readonly absent: readonly Address[];
  /** Release 0.4.0 did not store them. */
  readonly ranges?: readonly Interval[];
  /** The term in which the claim was made. Releases up to 0.5.0 did not store it. */
  readonly term?: number;
}

export interface SavedRanges {
  readonly author: ActorId;
  readonly granted: readonly Interval[];
  readonly spare: readonly Interval[];
  readonly used: readonly Interval[];
  readonly roster: readonly Address[];
  readonly witnesses: readonly Address[];
  /** Release fa794c8d did not store this field or the following ones. */
  readonly term?: number;
  readonly electors?: readonly Address[];
  readonly pending?: readonly Address[];
  readonly openVote?: OpenVote | null;
  readonly lastWon?: RangeMessage<"won"> | null;
  readonly holders?: readonly (readonly [Address, MemberKey | null])[];
  /** Release 0.4.0 did not store them. */
  readonly claims?: readonly Claim[];
  /** The open votes before `openVote`. Releases up to 0.5.0 did not store them. */
  readonly earlierVotes?: readonly OpenVote[];
}

/** `count` consecutive numbers are wanted somewhere in `from`..`max`. */
export interface Need {
  readonly from: number;
  readonly max: number;
  readonly count: number;
}

/**
 * The size of a loan. A lost host takes its numbers with it, so it gets few until it has shown that it uses many. `least` is 1.5
 * times the reserve (the numbers that a node keeps in stock), so that the first keys need no second loan.
 */
const loan = { least: 49_152, maxParts: 64 };
/** `first` and `perVoter` size the first claim for a sequence, which must give every node its reserve. */
const claimed = { least: 2 * loan.least, first: 2 ** 20, perVoter: 2 ** 16 };
/** How many numbers become used at a time. Each step costs a write, and its numbers can no longer be lent. */
const steps = { least: 1024, most: 16_384 };
/** The numbers of a SMALLSERIAL are few, and are lost with their owner. So they are handed out in small amounts. */
export const small = { max: 32_767, claimedAlone: 256, lent: 2048, reserve: 1024 };
/** The most unclaimed numbers that a sequence skips. With none, a new table would often need a claim for its first key. */
const maxGap = 32_768;

export class Ranges {
  readonly actor: ActorId;
  /** All numbers that may belong to some node, as far as this one knows. */
  readonly granted: IntervalSet;
  readonly spare: IntervalSet;
  readonly used: IntervalSet;
  /** The other nodes that vote on claims. */
  readonly roster: Set<Address>;
  /** Rises with each won claim. */
  term: number;
  /** The voters of the last won claim, except those that have resigned by stopping. Empty if this node was not one of them. */
  electors: readonly Address[];
  /** The `electors` that count towards a quorum: those that were also voters in every later claim that this node has voted for. */
  witnesses: readonly Address[];
  /** The voters of those later claims. Such a claim may have been won without this node's knowledge, so they may be witnesses too. */
  pending: readonly Address[];
  /** The node at each voter's address, if known, so that a change of address can be detected. Null if the node has moved away. */
  holders: ReadonlyMap<Address, MemberKey | null>;
  /** This node's votes whose outcome is unknown, oldest first. Concurrent or abandoned claims can leave several. */
  openVotes: readonly OpenVote[];
  /** The announcement of the last won claim, which is sent again to voters that have missed it. */
  lastWon: RangeMessage<"won"> | null;
  /** The won claims that this database has voted for. The list is replaced when it changes. */
  claims: readonly Claim[];
  /** Whether there are changes to store. The caller clears this when it has stored `toSave()`. */
  isUnsaved = false;

  constructor(actor: ActorId, saved?: SavedRanges) {
    const own = saved?.author === actor ? saved : undefined;
    this.actor = actor;
    this.granted = IntervalSet.of(saved?.granted ?? []);
    this.claims = saved?.claims ?? [];
    this.roster = new Set(saved?.roster);
    this.holders = new Map(saved?.holders);
    this.spare = IntervalSet.of(own?.spare ?? []);
    this.used = IntervalSet.of(own?.used ?? []);
    this.witnesses = own?.witnesses ?? [];
    this.term = own?.term ?? 0;
    this.openVotes = own?.openVote == null ? [] : [...(own.earlierVotes ?? []), own.openVote];
    this.lastWon = own?.lastWon ?? null;
    this.electors = own?.electors ?? [];
    this.pending = own?.pending ?? own?.roster ?? [];
  }

  get openVote(): OpenVote | null {
    return this.openVotes.at(-1) ?? null;
  }

  /** Whether the node knows of no won claim, and so of no witness. */
  get isBeforeFirstClaim(): boolean {
    return this.term === 0 && this.witnesses.length === 0;
  }

  /** A node that has missed a won claim is no witness any more. */
  learnTerm(term: number): void {
    if (term <= this.term) return;
    this.term = term;
    this.witnesses = this.electors = this.pending = [];
    this.isUnsaved = true;
  }

  /** Call when voters have moved or resigned. */
  changeVoters(change: (voters: readonly Address[]) => Address[]): void {
    this.openVotes = this.openVotes.map((vote) => ({ ...vote, voters: change(vote.voters) }));
  }

  /**
   * Takes over the votes of the database that a rebuild replaces. Unlike a backup's they are current, and newcomers
   * that became witnesses while they fetched a snapshot may be most of the witnesses.
   */
  inherit(former: Ranges): void {
    this.grant(former.granted.ranges());
    this.claims = unionOfClaims(this.claims, former.claims);
    this.enrol(former.roster);
    this.holders = new Map([...this.holders, ...former.holders]);
    this.term = former.term;
    this.electors = former.electors;
    this.witnesses = former.witnesses;
    this.pending = former.pending;
    this.openVotes = former.openVotes;
    this.lastWon = former.lastWon;
    this.isUnsaved = true;
  }

  /**
   * The state with which the node enters a cluster that has claimed the same numbers (LN07): it gives up its numbers and votes.
   * With the peer in the roster, no claim is won before that cluster has said what it has granted.
   */
  yieldTo(peer: Address): Ranges {
    const ranges = new Ranges(this.actor);
    ranges.grant(this.granted.ranges());
    ranges.enrol([...this.roster, peer]);
    ranges.holders = this.holders;
    return ranges;
  }

  toSave(): SavedRanges {
    return {
      author: this.actor,
      granted: this.granted.ranges(),
      spare: this.spare.ranges(),
      used: this.used.ranges(),
      roster: [...this.roster],
      witnesses: this.witnesses,
      term: this.term,
      electors: this.electors,
      pending: this.pending,
      openVote: this.openVote,
      earlierVotes: this.openVotes.slice(0, -1),
      lastWon: this.lastWon,
      holders: [...this.holders],
      claims: this.claims,
    };
  }

  /** The last granted number that a sequence at `from` can reach without skipping more than `maxGap` at once; `from - 1` if none. */
  reach(from: number, max: number): number {
    let last = from - 1;
    for (const [low, high] of this.granted.within(from, max)) {
      if (low - last - 1 > maxGap) break;
      last = high;
    }
    return last;
  }

  /** The owned numbers within reach, ascending. */
  owned(from: number, max: number): Interval[] {
    const to = this.reach(from, max);
    return IntervalSet.of([this.used, this.spare].flatMap((set) => set.within(from, to))).ranges();
  }

  /** The highest number that any node may have given, for a sequence that stands at `from` on this one. */
  lastGiven(from: number, max: number): number {
    const others = IntervalSet.of(this.granted.within(from, this.reach(from, max)));
    for (const set of [this.used, this.spare]) others.removeAll(set);
    return others.max ?? Math.min(from - 1, max);
  }

  countOwned(from: number, max: number): number {
    return IntervalSet.of(this.owned(from, max)).count;
  }

  /** The least owned number of `from`, `from + step`, … up to `max`. It is used from then on. */
  take(from: number, max: number, step: number): number | null {
    if (from <= max && this.used.has(from)) return from;
    for (const [low, high] of this.owned(from, max)) {
      const n = from + Math.ceil((low - from) / step) * step;
      if (n > high) continue;
      if (this.used.has(n)) return n;
      const size = Math.min(Math.max(steps.least, this.used.count / 16), steps.most, (max - n) / 8);
      // Including the numbers that the step skips keeps the sets small.
      for (const part of this.spare.within(n - step + 1, n + Math.floor(size))) {
        this.spare.remove(...part);
        this.used.add(...part);
      }
      this.isUnsaved = true;
      return n;
    }
    return null;
  }

  /**
   * The range to claim for a need; null if its whole window is granted.
   * @param demand how many numbers the cluster is thought to need soon
   */
  free({ from, max, count }: Need, voters: number, demand = 0): Interval | null {
    const [gap] = this.granted.gaps(from, max);
    if (gap === undefined) return null;
    const [low, high] = gap;
    const forAll = Math.max(claimed.first, voters * claimed.perVoter);
    let size = forAll;
    if (voters === 1 && low <= small.max) size = small.claimedAlone;
    else if (voters > 1 && this.granted.has(low - 1))
      size = Math.min(Math.max(claimed.least, demand), forAll);
    return [low, Math.min(high, low + Math.max(size, 2 * count) - 1)];
  }

  /**
   * Gives up at most half of the spare numbers that fit the need; none if that is less than `count`. They are the lowest,
   * because sequences only count upward: what remains serves the lender, and this borrower's next request too.
   */
  lend({ from, max, count }: Need): Interval[] {
    const to = this.reach(from, max);
    const fitting = IntervalSet.of(this.spare.within(from, to));
    const half = Math.floor(fitting.count / 2);
    if (half < count) return [];
    let size = Math.min(half, Math.max(count, max <= small.max ? small.lent : loan.least));
    // The small numbers stay with a lender that has others.
    const large = IntervalSet.of(fitting.within(small.max + 1, to));
    const lent: Interval[] = [];
    for (const [low, high] of (large.count >= size ? large : fitting).ranges()) {
      if (size === 0 || lent.length === loan.maxParts) break;
      const part: Interval = [low, Math.min(high, low + size - 1)];
      size -= part[1] - low + 1;
      lent.push(part);
      this.spare.remove(...part);
    }
    this.isUnsaved = true;
    return lent;
  }

  gain(range: Interval): void {
    assert(range[0] >= 1, "owned numbers are positive");
    this.grant([range]);
    for (const part of this.used.gaps(...range)) this.spare.add(...part);
    this.isUnsaved = true;
  }

  /** Gains a free range without a vote. All such claims of an actor share an id, so that they take one entry. */
  claimAlone(range: Interval): void {
    this.gain(range);
    this.recordClaim(range, hashText(this.actor).lo >>> 0);
  }

  recordClaim([low, high]: Interval, id: number): void {
    this.claims = unionOfClaims(this.claims, [[low, high, id]]);
    this.isUnsaved = true;
  }

  grant(ranges: readonly Interval[]): void {
    for (const range of ranges) if (this.granted.add(...range) > 0) this.isUnsaved = true;
  }

  enrol(addresses: Iterable<Address>): void {
    const { size } = this.roster;
    for (const address of addresses) this.roster.add(address);
    if (this.roster.size > size) this.isUnsaved = true;
  }

  strike(addresses: Iterable<Address>): void {
    for (const address of addresses) if (this.roster.delete(address)) this.isUnsaved = true;
  }
}
