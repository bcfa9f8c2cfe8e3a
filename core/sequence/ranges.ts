/** What a node stores about the numbers that sequences give (`DESIGN.md`). */
import { assert } from "../base/assert.ts";
import type { ActorId, Address } from "../base/ids.ts";
import { type Interval, IntervalSet } from "../base/interval-set.ts";

export interface SavedRanges {
  readonly author: ActorId;
  readonly granted: readonly Interval[];
  readonly spare: readonly Interval[];
  readonly used: readonly Interval[];
  readonly roster: readonly Address[];
  readonly witnesses: readonly Address[];
}

/** `count` consecutive numbers are wanted somewhere in `from`..`max`. */
export interface Need {
  readonly from: number;
  readonly max: number;
  readonly count: number;
}

const claimed = { least: 2 ** 20, perVoter: 2 ** 17 };
/** How many numbers become used at a time. Each step costs a write, and cannot be lent any more. */
const steps = { least: 1024, most: 16_384 };

export class Ranges {
  readonly author: ActorId;
  /** All numbers that may belong to some node, as far as this one knows. */
  readonly granted: IntervalSet;
  readonly spare: IntervalSet;
  readonly used: IntervalSet;
  /** The other nodes that vote on claims. */
  readonly roster: Set<Address>;
  /** The voters of the last won claim, if this author was one. */
  witnesses: readonly Address[];
  /** The host clears this when it has stored `toSave()`. */
  isUnsaved = false;

  constructor(author: ActorId, saved?: SavedRanges) {
    const own = saved?.author === author ? saved : undefined;
    this.author = author;
    this.granted = IntervalSet.of(saved?.granted ?? []);
    this.roster = new Set(saved?.roster);
    this.spare = IntervalSet.of(own?.spare ?? []);
    this.used = IntervalSet.of(own?.used ?? []);
    this.witnesses = own?.witnesses ?? [];
  }

  toSave(): SavedRanges {
    return {
      author: this.author,
      granted: this.granted.ranges(),
      spare: this.spare.ranges(),
      used: this.used.ranges(),
      roster: [...this.roster],
      witnesses: this.witnesses,
    };
  }

  /** Ascending. */
  owned(from: number, max: number): Interval[] {
    return IntervalSet.of([this.used, this.spare].flatMap((set) => set.within(from, max))).ranges();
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

  /** The range to claim for a need; null if its whole window is granted. */
  free({ from, max, count }: Need, voters: number): Interval | null {
    const [gap] = this.granted.gaps(from, max);
    if (gap === undefined) return null;
    const size = Math.max(claimed.least, voters * claimed.perVoter, 2 * count);
    return [gap[0], Math.min(gap[1], gap[0] + (size - 1))];
  }

  /** Gives up the upper half of the first spare range that is large enough. */
  lend({ from, max, count }: Need): Interval | null {
    for (const [low, high] of this.spare.within(from, max)) {
      const half = Math.floor((high - low + 1) / 2);
      if (half < count) continue;
      const lent: Interval = [high - half + 1, high];
      this.spare.remove(...lent);
      this.isUnsaved = true;
      return lent;
    }
    return null;
  }

  gain(range: Interval): void {
    assert(range[0] >= 1, "owned numbers are positive");
    this.grant([range]);
    for (const part of this.used.gaps(...range)) this.spare.add(...part);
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
