/**
 * A replica's record of which versions it holds, lacks or is receiving, per actor. It keeps a 64-bit hash of the versions held
 * (the holdings), per bucket of actors and in total, so one comparison shows whether two nodes hold the same. A staged version has
 * arrived, but waits for an earlier write. The version tracker mirrors the store: it changes when the store has answered, in the
 * order of the store's operations. A version that is held in full stays held.
 */
import { assert } from "../base/assert.ts";
import type { Lanes } from "../base/hash.ts";
import { type ActorId, compareIds } from "../base/ids.ts";
import type { Interval } from "../base/interval-set.ts";
import { isOfRegion, type RegionMark } from "../node/region.ts";
import type { ActorHoldings, VersionRange } from "../node/store.ts";
import { ActorVersions, maxVersion, type PartialVersion, type Verdict } from "./actor-versions.ts";
import { maxActors } from "./actor-limit.ts";
import { addRange } from "./set-hash.ts";
import type { VoidVersions } from "../revoke/void-versions.ts";

/** Actors are spread over 2^6 buckets by their ids. */
export const bucketBits = 6;
const bucketCount = 1 << bucketBits;

/** The most partial versions tracked. Beyond it, chunks of further versions are dropped; sync fetches them later. */
export const maxPartials = 4096;

/** How many past holdings hashes are remembered: enough to recognise what this node held some seconds ago under load. */
const historyLength = 256;

export class VersionTracker {
  /** The versions that a revocation has cancelled, which are never accepted. Absent unless a member is revoked. */
  voided?: Pick<VoidVersions, "has" | "among"> | undefined;
  readonly #actors = new Map<ActorId, ActorVersions>();
  readonly #staging = new Set<ActorVersions>();
  #sorted: ActorVersions[] | null = [];
  readonly #total: Lanes = { hi: 0, lo: 0 };
  readonly #buckets = new Int32Array(bucketCount * 2);
  #history: Int32Array | null = null;
  #historyAt = 0;
  #partials = 0;
  #heldVersions = 0;
  #refused = false;
  /** If set, this version tracker covers only the actors of that region. Otherwise it covers all except `without`. */
  readonly #only: RegionMark | null;
  /** The region whose actors have a separate version tracker, or null. */
  without: RegionMark | null = null;

  /** @param only the region whose actors this version tracker covers, or null */
  constructor(holdings: readonly ActorHoldings[], only: RegionMark | null = null) {
    this.#only = only;
    for (const { actor, head, gaps, partial } of holdings) {
      const tracker = this.#openHeld(actor);
      const missing = [...gaps, ...partial.map((p): Interval => [p.version, p.version])];
      missing.sort((a, b) => a[0] - b[0]);
      let from = 1;
      for (const [low, high] of missing) {
        if (low > from) this.#hold(tracker, from, low - 1);
        from = high + 1;
      }
      if (from <= head) this.#hold(tracker, from, head);
      for (const { version, count, have } of partial) {
        for (const [low, high] of have) this.#haveChunks(tracker, version, count, low, high);
      }
    }
    this.#remember();
  }

  /** The hash of everything held, whole or in part. */
  get hash(): Readonly<Lanes> {
    return this.#total;
  }

  get actorCount(): number {
    return this.#actors.size;
  }

  get partialCount(): number {
    return this.#partials;
  }

  get heldVersions(): number {
    return this.#heldVersions;
  }

  get staging(): ReadonlySet<ActorVersions> {
    return this.#staging;
  }

  get stagedVersions(): number {
    let count = 0;
    for (const { staged } of this.#staging) count += staged?.count ?? 0;
    return count;
  }

  get(actor: ActorId): ActorVersions | undefined {
    return this.#actors.get(actor);
  }

  /** The record of `actor`'s versions, created if needed. Null if there are too many actors or this tracker does not cover it. */
  open(actor: ActorId): ActorVersions | null {
    const known = this.#actors.get(actor);
    if (known !== undefined) return known;
    return this.#actors.size >= maxActors || !this.#isOurs(actor) ? null : this.#openHeld(actor);
  }

  /** What the store holds is recorded even beyond `maxActors`, such as this node's first write after a peer has made actors up. */
  #openHeld(actor: ActorId): ActorVersions {
    const known = this.#actors.get(actor);
    if (known !== undefined) return known;
    assert(this.#isOurs(actor), "a held version's actor belongs to this version tracker");
    const opened = new ActorVersions(actor);
    this.#actors.set(actor, opened);
    this.#sorted = null;
    return opened;
  }

  #isOurs(actor: ActorId): boolean {
    if (this.#only !== null) return isOfRegion(actor, this.#only);
    return this.without === null || !isOfRegion(actor, this.without);
  }

  /** All actors, sorted by id. */
  actors(): readonly ActorVersions[] {
    this.#sorted ??= [...this.#actors.values()].sort((a, b) => compareIds(a.actor, b.actor));
    return this.#sorted;
  }

  /** The holdings as the store reports them: sorted by actor, without actors of which nothing is held. */
  holdings(): ActorHoldings[] {
    const all: ActorHoldings[] = [];
    for (const actor of this.actors()) {
      const held = actor.holdings();
      if (held !== null) all.push(held);
    }
    return all;
  }

  verdict(actor: ActorId, version: number, index: number, count: number): Verdict {
    if (this.voided?.has(actor, version) === true) return "known";
    const tracker = this.#actors.get(actor);
    return tracker === undefined ? "new" : tracker.verdict(version, index, count);
  }

  /** Marks a chunk as handed to the store. Returns false if the tracker cannot take its actor or another partial version. */
  setPending(actor: ActorId, version: number, index: number, count: number): boolean {
    assert(version >= 1 && version <= maxVersion, "the version was checked");
    const tracker = this.open(actor);
    if (tracker === null) return false;
    if (count === 1) {
      tracker.setPending(version, version, true);
      return true;
    }
    if (tracker.partial(version) === undefined) {
      if (this.#partials >= maxPartials) return false;
      this.#partials++;
    }
    tracker.openPartial(version, count).pending.add(index);
    return true;
  }

  /** Clears the pending mark: the store did not keep the chunk. */
  clearPending(actor: ActorId, version: number, index: number, count: number): void {
    const tracker = this.#actors.get(actor);
    if (tracker === undefined) return;
    const part = tracker.partial(version);
    if (part === undefined || count === 1) {
      tracker.setPending(version, version, false);
      return;
    }
    part.pending.remove(index);
    this.#closeIfEmpty(tracker, version);
  }

  /** Marks or unmarks chunk ranges of a known partial version as requested. */
  askChunks(
    tracker: ActorVersions,
    version: number,
    ranges: readonly Interval[],
    on: boolean,
  ): void {
    const part = tracker.partial(version);
    if (part === undefined) return;
    for (const [from, to] of ranges) {
      if (on) part.asked.add(from, to);
      else part.asked.remove(from, to);
    }
    if (!on) this.#closeIfEmpty(tracker, version);
  }

  /** Records that the store holds `from`..`to` in full. Returns how many are new. */
  hold(actor: ActorId, from: number, to: number): number {
    const tracker = this.#openHeld(actor);
    if (from === to) {
      if (tracker.held.has(from)) return 0;
      this.#hold(tracker, from, from);
      this.#remember();
      return 1;
    }
    let added = 0;
    for (const [low, high] of tracker.lacking(from, to)) {
      this.#hold(tracker, low, high);
      added += high - low + 1;
    }
    if (added > 0) this.#remember();
    return added;
  }

  /** Records that the store holds this chunk of an incomplete version. */
  holdChunk(actor: ActorId, version: number, index: number, count: number): void {
    const tracker = this.#openHeld(actor);
    if (tracker.held.has(version) || tracker.staged?.has(version) === true) return;
    if (this.#haveChunks(tracker, version, count, index, index)) this.#remember();
  }

  /** Records that the store rejected the version. It is not requested again until `forgiveAll`. */
  refuse(actor: ActorId, version: number): void {
    const tracker = this.#actors.get(actor);
    if (tracker === undefined || tracker.held.has(version)) return;
    tracker.setRefused(version);
    this.#refused = true;
    const part = tracker.partial(version);
    if (part !== undefined) this.#dropPartial(tracker, part);
  }

  /** Records that the store has staged these versions, in place of any parts that it had of them. */
  stage({ actor, from, to }: VersionRange): void {
    const tracker = this.open(actor);
    if (tracker === null) return;
    tracker.setPending(from, to, false);
    for (const part of tracker.partialsWithin(from, to)) this.#dropPartial(tracker, part);
    for (const [low, high] of tracker.lacking(from, to)) tracker.setStaged(low, high, true);
    if (tracker.staged !== null) this.#staging.add(tracker);
  }

  /** Records that none of the actor's versions is staged any more. */
  unstage(actor: ActorId): void {
    const tracker = this.#actors.get(actor);
    if (tracker === undefined) return;
    tracker.setStaged(1, maxVersion, false);
    this.#staging.delete(tracker);
  }

  #dropPartial(tracker: ActorVersions, part: PartialVersion): void {
    this.#toggle(tracker, part.hash.hi, part.hash.lo);
    tracker.dropPartial(part);
    this.#partials--;
    this.#remember();
  }

  /** Lets refused versions be asked for again. False when there are none. */
  forgiveAll(): boolean {
    if (!this.#refused) return false;
    for (const tracker of this.#actors.values()) tracker.forgive();
    this.#refused = false;
    return true;
  }

  /** Whether `hash` is of this node's current or recent holdings. If so, this node holds everything it stands for. */
  hasHeld(hash: Readonly<Lanes>): boolean {
    if (hash.hi === this.#total.hi && hash.lo === this.#total.lo) return true;
    const history = this.#history;
    if (history === null) return false;
    for (let i = 0; i < history.length; i += 2) {
      if (history[i] === hash.hi && history[i + 1] === hash.lo) return true;
    }
    return false;
  }

  /** Hashes of 2^`bits` buckets, hi and lo in turn: the version tracker's own buckets folded together. */
  bucketHashes(bits: number): Int32Array {
    const count = 1 << bits;
    assert(count <= bucketCount, "requested buckets are no finer than the tracker's");
    const folded = new Int32Array(count * 2);
    for (let i = 0; i < bucketCount; i++) {
      const at = (i & (count - 1)) * 2;
      folded[at] = (folded[at] as number) ^ (this.#buckets[i * 2] as number);
      folded[at + 1] = (folded[at + 1] as number) ^ (this.#buckets[i * 2 + 1] as number);
    }
    return folded;
  }

  /** The bucket of `tracker` among 2^`bits`. */
  bucketOf(tracker: ActorVersions, bits: number): number {
    return tracker.seed.lo & ((1 << bits) - 1);
  }

  #hold(tracker: ActorVersions, from: number, to: number): void {
    const before = tracker.partialCount;
    for (const part of tracker.partialsWithin(from, to)) {
      this.#toggle(tracker, part.hash.hi, part.hash.lo);
    }
    const { hi, lo } = tracker.hash;
    tracker.hold(from, to);
    if (this.#staging.size > 0 && tracker.staged === null) this.#staging.delete(tracker);
    this.#toggle(tracker, hi ^ tracker.hash.hi, lo ^ tracker.hash.lo);
    this.#partials += tracker.partialCount - before;
    this.#heldVersions += to - from + 1;
    tracker.lastHeldAt = this.#heldVersions;
  }

  /** Records chunks of a partial version as held. Returns whether the holdings changed. */
  #haveChunks(
    tracker: ActorVersions,
    version: number,
    count: number,
    from: number,
    to: number,
  ): boolean {
    if (tracker.partial(version) === undefined) this.#partials++;
    const part = tracker.openPartial(version, count);
    part.pending.remove(from, to);
    const fresh = part.have.gaps(from, to);
    for (const [low, high] of fresh) {
      const { hi, lo } = part.hash;
      part.have.add(low, high);
      addRange(part.hash, part.seed, low, high);
      this.#toggle(tracker, hi ^ part.hash.hi, lo ^ part.hash.lo);
    }
    if (part.have.count === count) this.#hold(tracker, version, version);
    return fresh.length > 0;
  }

  #closeIfEmpty(tracker: ActorVersions, version: number): void {
    const part = tracker.partial(version);
    if (part === undefined) return;
    const before = tracker.partialCount;
    tracker.closePartialIfEmpty(part);
    this.#partials += tracker.partialCount - before;
  }

  #toggle(tracker: ActorVersions, hi: number, lo: number): void {
    this.#total.hi ^= hi;
    this.#total.lo ^= lo;
    const at = this.bucketOf(tracker, bucketBits) * 2;
    this.#buckets[at] = (this.#buckets[at] as number) ^ hi;
    this.#buckets[at + 1] = (this.#buckets[at + 1] as number) ^ lo;
  }

  #remember(): void {
    this.#history ??= new Int32Array(historyLength * 2);
    this.#history[this.#historyAt] = this.#total.hi;
    this.#history[this.#historyAt + 1] = this.#total.lo;
    this.#historyAt = (this.#historyAt + 2) % this.#history.length;
  }
}
