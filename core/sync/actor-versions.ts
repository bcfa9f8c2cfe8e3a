/**
 * Tracks for anti-entropy which of one actor's versions a node has: held in full, held in part, or in flight (being written by the
 * store, requested from a peer, staged, or waiting as markers, which stand for overwritten versions). Everything is stored as
 * ranges, so an absurdly high version number costs no memory.
 */
import { assert } from "../base/assert.ts";
import { getOrAdd } from "../base/get-or-add.ts";
import type { Lanes } from "../base/hash.ts";
import type { ActorId } from "../base/ids.ts";
import { type Interval, IntervalSet } from "../base/interval-set.ts";
import type { ActorHoldings, PartialHolding } from "../node/store.ts";
import { addRange, innerSeed, seedOfId } from "./set-hash.ts";

/** The highest version number: enough for 10,000 transactions a second for 890 years, with headroom for arithmetic. */
export const maxVersion = 2 ** 48;

/** A version of several chunks, some of which are still missing. */
export interface PartialVersion {
  readonly version: number;
  readonly count: number;
  /** Chunk indexes that the store holds. */
  readonly have: IntervalSet;
  /** Chunk indexes handed to the store, which has not answered yet. */
  readonly pending: IntervalSet;
  /** Chunk indexes requested from a peer, which has not sent them yet. */
  readonly asked: IntervalSet;
  /** Until this monotonic time, broadcast is expected to bring the other chunks. */
  pushedUntilMs?: number;
  readonly seed: Lanes;
  readonly hash: Lanes;
}

/** How an arriving chunk relates to what this node holds. `conflict`: its chunk count differs from the known one. */
export type Verdict = "new" | "known" | "conflict";

const empty: readonly Interval[] = [];
const noPartials: readonly PartialVersion[] = [];

export class ActorVersions {
  readonly actor: ActorId;
  /** A hash of the actor's id. It seeds the hash of its versions and selects its bucket. */
  readonly seed: Readonly<Lanes>;
  /** The hash of the version numbers that are held in full. */
  readonly hash: Lanes = { hi: 0, lo: 0 };
  readonly held = new IntervalSet();
  /** Orders actors by recent activity: the node's total count of held versions at the moment when `held` last grew. */
  lastHeldAt = 0;
  #partials: Map<number, PartialVersion> | null = null;
  // Most actors have nothing in flight most of the time, and there may be a thousand actors on each of a thousand nodes
  // of one simulation: these sets exist only while they have members.
  #pending: IntervalSet | null = null;
  #asked: IntervalSet | null = null;
  #marked: IntervalSet | null = null;
  #refused: IntervalSet | null = null;
  #staged: IntervalSet | null = null;
  /** Staged versions that this node has dropped without applying them. It fetches them again only from a peer that holds them. */
  abandoned: IntervalSet | null = null;

  constructor(actor: ActorId) {
    this.actor = actor;
    this.seed = seedOfId(actor);
  }

  /** The highest version held whole or in part; 0 if there is none. */
  get head(): number {
    let head = this.held.max ?? 0;
    if (this.#partials !== null) {
      for (const part of this.#partials.values()) {
        if (part.version > head && !part.have.isEmpty) head = part.version;
      }
    }
    return head;
  }

  /** The complete versions that the store may not apply yet; null if there are none. */
  get staged(): IntervalSet | null {
    return this.#staged;
  }

  /** How many versions are not held, up to the highest of which anything has arrived. */
  get behind(): number {
    return Math.max(this.head, this.#staged?.max ?? 0) - this.held.count;
  }

  partial(version: number): PartialVersion | undefined {
    return this.#partials === null ? undefined : this.#partials.get(version);
  }

  get partialCount(): number {
    return this.#partials === null ? 0 : this.#partials.size;
  }

  /** Versions held in part, ascending. */
  partials(): PartialVersion[] {
    if (this.#partials === null) return [];
    return [...this.#partials.values()].sort((a, b) => a.version - b.version);
  }

  /** Partial versions among `from`..`to`, in any order. */
  partialsWithin(from: number, to: number): readonly PartialVersion[] {
    if (this.#partials === null) return noPartials;
    if (from === to) {
      const part = this.#partials.get(from);
      return part === undefined ? noPartials : [part];
    }
    return this.partials().filter(({ version }) => version >= from && version <= to);
  }

  verdict(version: number, index: number, count: number): Verdict {
    if (this.held.has(version) || this.#staged?.has(version) === true) return "known";
    const part = this.partial(version);
    if (part !== undefined) {
      if (part.count !== count) return "conflict";
      return part.have.has(index) || part.pending.has(index) ? "known" : "new";
    }
    return this.#pending !== null && this.#pending.has(version) ? "known" : "new";
  }

  /** Records versions `from`..`to` as held whole. None of them may be held already. */
  hold(from: number, to: number): void {
    assert(from >= 1 && from <= to && to <= maxVersion, "a version number is within range");
    assert(!this.held.hasAny(from, to), "a version becomes held once");
    this.held.add(from, to);
    addRange(this.hash, this.seed, from, to);
    this.setPending(from, to, false);
    this.setMarked(from, to, false);
    this.setStaged(from, to, false);
    for (const part of this.partialsWithin(from, to)) this.#partials?.delete(part.version);
    if (this.#partials !== null && this.#partials.size === 0) this.#partials = null;
  }

  /** Returns the partial version, creating it if needed. The caller has checked `verdict`. */
  openPartial(version: number, count: number): PartialVersion {
    assert(!this.held.has(version), "a complete version has no partial chunks");
    this.#partials ??= new Map();
    const part = getOrAdd(this.#partials, version, () => ({
      version,
      count,
      have: new IntervalSet(),
      pending: new IntervalSet(),
      asked: new IntervalSet(),
      seed: innerSeed(this.seed, version),
      hash: { hi: 0, lo: 0 },
    }));
    assert(part.count === count, "all chunks of a version have the same chunk count");
    return part;
  }

  /** Discards a partial version, for example because the store kept none of its chunks. */
  dropPartial(part: PartialVersion): void {
    this.#partials?.delete(part.version);
    if (this.#partials !== null && this.#partials.size === 0) this.#partials = null;
  }

  /** Discards a partial version with no chunks held or in flight. */
  closePartialIfEmpty(part: PartialVersion): void {
    if (!part.have.isEmpty || !part.pending.isEmpty || !part.asked.isEmpty) return;
    this.dropPartial(part);
  }

  setPending(from: number, to: number, on: boolean): void {
    this.#pending = withRange(this.#pending, from, to, on);
  }

  setAsked(from: number, to: number, on: boolean): void {
    this.#asked = withRange(this.#asked, from, to, on);
  }

  setMarked(from: number, to: number, on: boolean): void {
    this.#marked = withRange(this.#marked, from, to, on);
  }

  setStaged(from: number, to: number, on: boolean): void {
    this.#staged = withRange(this.#staged, from, to, on);
  }

  abandonStaged(): void {
    this.abandoned ??= new IntervalSet();
    if (this.#staged !== null) this.abandoned.addAll(this.#staged);
  }

  /** Marks a version that the store could not read. It is not requested again until `forgive`. */
  setRefused(version: number): void {
    this.#refused = withRange(this.#refused, version, version, true);
  }

  forgive(): void {
    this.#refused = null;
  }

  isAsked(version: number): boolean {
    return this.#asked !== null && this.#asked.has(version);
  }

  /** The ranges of `from`..`to` that are not held, on their way or refused, in ascending order. */
  wanting(from: number, to: number): Interval[] {
    return this.#without(this.held.gaps(from, to));
  }

  lacking(from: number, to: number): Interval[] {
    return this.held.gaps(from, to);
  }

  /** Chunks of a partial version that are neither held nor in flight. */
  wantingChunks(part: PartialVersion): Interval[] {
    let ranges = part.have.gaps(0, part.count - 1);
    ranges = subtract(ranges, part.pending);
    return subtract(ranges, part.asked);
  }

  /** Versions held in part, staged, or on their way into the store. */
  coming(): Interval[] {
    const coming = this.#pending?.clone() ?? new IntervalSet();
    if (this.#staged !== null) coming.addAll(this.#staged);
    for (const { version, have, pending } of this.partials()) {
      if (!have.isEmpty || !pending.isEmpty) coming.add(version);
    }
    return coming.ranges();
  }

  holdings(): ActorHoldings | null {
    const partial: PartialHolding[] = [];
    for (const { version, count, have } of this.partials()) {
      if (!have.isEmpty) partial.push({ version, count, have: have.ranges() });
    }
    const head = this.head;
    if (head === 0) return null;
    const whole = this.held.clone();
    for (const { version } of partial) whole.add(version);
    return { actor: this.actor, head, gaps: whole.gapsBelow(head), partial };
  }

  #without(ranges: Interval[]): Interval[] {
    let left = ranges;
    if (this.#pending !== null) left = subtract(left, this.#pending);
    if (this.#staged !== null) left = subtract(left, this.#staged);
    if (this.#asked !== null) left = subtract(left, this.#asked);
    if (this.#marked !== null) left = subtract(left, this.#marked);
    if (this.#refused !== null) left = subtract(left, this.#refused);
    return left;
  }
}

/** A pool of empty sets, since every version in flight would otherwise allocate one. */
const spareSets: IntervalSet[] = [];
const maxSpareSets = 64;

function withRange(
  set: IntervalSet | null,
  from: number,
  to: number,
  on: boolean,
): IntervalSet | null {
  if (on) {
    const grown = set ?? spareSets.pop() ?? new IntervalSet();
    grown.add(from, to);
    return grown;
  }
  if (set === null) return null;
  set.remove(from, to);
  if (!set.isEmpty) return set;
  if (spareSets.length < maxSpareSets) spareSets.push(set);
  return null;
}

/** The integers of `ranges` (ascending, disjoint) that are not in `set`. */
function subtract(ranges: Interval[], set: IntervalSet): Interval[] {
  if (set.isEmpty || ranges.length === 0) return ranges;
  const left: Interval[] = [];
  for (const [from, to] of ranges) {
    if (!set.hasAny(from, to)) left.push([from, to]);
    else for (const gap of set.gaps(from, to)) left.push(gap);
  }
  return left.length === 0 ? (empty as Interval[]) : left;
}
