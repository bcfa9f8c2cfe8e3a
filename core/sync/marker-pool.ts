/**
 * Buffers markers (empty changesets) until it is safe to count them as held. A version that a peer serves as *overwritten* has no
 * content: the writes that beat it reached that peer in other versions. A node may count the marker as held only once it holds
 * everything the peer held when it answered. Otherwise its rows would lack writes that its holdings (the versions that it lists as
 * held) claim, and it would repeat that claim to others.
 *
 * A group is the markers that one peer served between two listings of its holdings. The second listing closes the group, which
 * then waits for every listed version that this node lacks. Closed groups may wait for each other's markers (each peer had
 * overwritten what the other served whole). So the releasable groups are a greatest fixed point: start with all, and repeatedly
 * remove those that wait for a version that is neither held nor a marker of a remaining group. This is sound because each cell of
 * a marker is beaten by a larger timestamp in its peer's holdings. Timestamps cannot rise for ever along markers, so every such
 * chain ends in a version held with its content.
 *
 * A staged version (one that has arrived, but waits for an earlier write) counts as held here, and is applied together with the
 * markers. That is safe because the peer's holdings are a consistent state: the peer *vouches* for it (OR04). A listing that names
 * staged versions makes a group even without markers.
 */
import { assert } from "../base/assert.ts";
import { getOrAdd } from "../base/get-or-add.ts";
import type { Address } from "../base/ids.ts";
import { type Interval, IntervalSet } from "../base/interval-set.ts";
import type { VersionRange } from "../node/store.ts";
import type { ActorVersions } from "./actor-versions.ts";
import type { Actors } from "./stalls.ts";

/** A set of version numbers for each actor. */
export type Ranges = Map<ActorVersions, IntervalSet>;

export interface MarkerGroup {
  readonly peer: Address;
  readonly markers: Ranges;
  /** The versions that must be held first. Null until the peer has listed its holdings after its last marker. */
  lacks: Ranges | null;
  /** Monotonic time of the last change. */
  touchedMs: number;
}

/** What the store must apply in one transaction. */
export interface Release {
  /** A range may span staged versions, which keep their content (BK28). */
  readonly overwritten: VersionRange[];
  readonly vouched: VersionRange[];
}

/**
 * How long a group waits if the peer's listing skips some of an actor's versions, by the state of that actor's node (OR07). A node
 * that is alive has all its own versions, and one that is gone will never supply them.
 */
const patienceMs = { alive: Infinity, suspect: 20_000, down: 20_000, left: 2000 };
/** The most groups without markers. Overflow policy: a new one replaces the newest. */
const maxBareGroups = 6;

/** The most marker groups at a time. Overflow policy: the oldest is dropped, and its markers are requested again. */
export const maxMarkerGroups = 16;
/**
 * The most version ranges in all groups together, plus one for each range of staged versions: markers and contents may
 * alternate. The overflow policy is that of `maxMarkerGroups`.
 */
export const maxMarkerRanges = 262_144;

export class MarkerPool {
  readonly #actors: Pick<Actors, "memberOf">;
  #groups: MarkerGroup[] = [];

  constructor(actors: Pick<Actors, "memberOf">) {
    this.#actors = actors;
  }

  get groupCount(): number {
    return this.#groups.length;
  }

  /** The number of version ranges in the pool: the markers, and the versions that they wait for. */
  get rangeCount(): number {
    let count = 0;
    for (const { markers, lacks } of this.#groups) {
      for (const set of markers.values()) count += set.size;
      if (lacks !== null) for (const set of lacks.values()) count += set.size;
    }
    return count;
  }

  /** Whether `peer` has served markers since it last listed its holdings. */
  hasOpen(peer: Address): boolean {
    return this.#openOf(peer) !== undefined;
  }

  /** Adds markers that `peer` served; none may be held, pending or marked. Call `trim` afterwards. */
  add(monoMs: number, peer: Address, tracker: ActorVersions, from: number, to: number): void {
    const group = this.#openOf(peer) ?? this.#open(monoMs, peer);
    group.touchedMs = monoMs;
    const set = getOrAdd(group.markers, tracker, () => new IntervalSet());
    set.add(from, to);
    tracker.setMarked(from, to, true);
  }

  /** Brings the pool back within its bounds; returns how many groups were dropped. */
  trim(staging: Iterable<ActorVersions> = []): number {
    const maxRanges = maxRangesBeside(staging);
    let dropped = 0;
    while (this.#groups.length > maxMarkerGroups || this.rangeCount > maxRanges) {
      this.#dropOldest();
      dropped++;
    }
    return dropped;
  }

  /** Closes the group after `peer` listed its holdings. `lacks` is the part of them that this node does not hold. */
  close(monoMs: number, peer: Address, lacks: Ranges): void {
    const group = this.#openOf(peer) ?? this.#openBare(monoMs, peer, lacks);
    if (group === undefined) return;
    const copy: Ranges = new Map();
    for (const [tracker, set] of lacks) copy.set(tracker, set.clone());
    group.lacks = copy;
    group.touchedMs = monoMs;
  }

  /** Removes versions that are now held from the groups. Content that arrived after all supersedes its marker. */
  settle(monoMs: number): void {
    for (const group of this.#groups) {
      if (shrink(group.markers)) group.touchedMs = monoMs;
      if (group.lacks !== null && shrink(group.lacks)) group.touchedMs = monoMs;
    }
    this.#groups = this.#groups.filter(
      ({ markers, lacks }) => markers.size > 0 || (lacks !== null && hasStaged(lacks)),
    );
  }

  /** Call when requested versions were staged. That is progress too, and a long catch-up must not expire its markers. */
  progressed(monoMs: number, isPulling: (peer: Address) => boolean): void {
    for (const group of this.#groups) if (isPulling(group.peer)) group.touchedMs = monoMs;
  }

  /** Removes from the pool, and returns, the markers and staged versions that can now be applied together. */
  release(monoMs: number): Release {
    const released: Release = { overwritten: [], vouched: [] };
    const groups = this.#releasable(monoMs);
    const markers = union(groups.map((group) => group.markers));
    const whole = union([markers]);
    for (const group of groups) {
      const lacks = group.lacks as Ranges;
      for (const [tracker, set] of lacks) {
        if (this.#isDoubtful(monoMs, group, tracker, markers)) continue;
        const versions = whole.get(tracker) ?? new IntervalSet();
        versions.addAll(set);
        // Also those that fill the gaps in the peer's file, which releases up to 0.4.0 could leave.
        for (const [from, to] of tracker.staged?.within(1, set.max ?? 1) ?? [])
          versions.add(from, to);
        whole.set(tracker, versions);
        lacks.delete(tracker);
      }
      if (lacks.size === 0) this.#drop(group);
    }
    for (const [tracker, versions] of whole) {
      const { actor, staged } = tracker;
      for (const [from, to] of versions.ranges()) {
        const range = { actor, from, to };
        if (markers.get(tracker)?.hasAny(from, to) === true) released.overwritten.push(range);
        if (staged?.hasAny(from, to) === true) released.vouched.push(range);
      }
    }
    return released;
  }

  #releasable(monoMs: number): MarkerGroup[] {
    let candidates = this.#groups.filter((group) => group.lacks !== null);
    for (;;) {
      const markers = union(candidates.map((group) => group.markers));
      const left = candidates.filter((group) => {
        for (const [tracker, set] of group.lacks as Ranges) {
          if (!set.ranges().every((range) => isCovered(tracker, range, markers))) return false;
          // Markers may rest on any version of the group, so it cannot be released in part.
          if (group.markers.size > 0 && this.#isDoubtful(monoMs, group, tracker, markers))
            return false;
        }
        return true;
      });
      if (left.length === candidates.length) return left;
      candidates = left;
    }
  }

  /** Whether to keep waiting because the peer's listing skips versions of this actor, which may still arrive in order (OR07). */
  #isDoubtful(
    monoMs: number,
    group: MarkerGroup,
    tracker: ActorVersions,
    markers: Ranges,
  ): boolean {
    const hasGap = !isCovered(tracker, [1, group.lacks?.get(tracker)?.max ?? 1], markers);
    if (!hasGap) return false;
    const actor = this.#actors.memberOf(tracker.actor);
    if (actor?.address === group.peer) return false;
    return monoMs - group.touchedMs < patienceMs[actor?.state ?? "left"];
  }

  /** Drops the open group of a peer that can no longer list what it held. Its closed groups may still be released. */
  discardOpen(peer: Address): boolean {
    const group = this.#openOf(peer);
    if (group === undefined) return false;
    this.#drop(group);
    return true;
  }

  /** Backdates the groups of a departed `peer` to `sinceMs`, so that they expire soon. */
  hasten(peer: Address, sinceMs: number): void {
    for (const group of this.#groups) {
      if (group.peer === peer && group.touchedMs > sinceMs) group.touchedMs = sinceMs;
    }
  }

  /** Drops groups that have not changed since `beforeMs`, so that their versions are requested again. Returns how many. */
  expire(beforeMs: number): number {
    const old = this.#groups.filter((group) => group.touchedMs < beforeMs);
    for (const group of old) this.#drop(group);
    return old.length;
  }

  #open(monoMs: number, peer: Address): MarkerGroup {
    const group = { peer, markers: new Map(), lacks: null, touchedMs: monoMs };
    this.#groups.push(group);
    return group;
  }

  /** Opens a group without markers, if the listing names staged versions. */
  #openBare(monoMs: number, peer: Address, lacks: Ranges): MarkerGroup | undefined {
    if (!hasStaged(lacks)) return undefined;
    const bare = this.#groups.filter(({ markers }) => markers.size === 0);
    // The older ones stay: they are the first to be complete, and have waited longest.
    if (bare.length >= maxBareGroups) this.#drop(bare.at(-1) as MarkerGroup);
    return this.#groups.length < maxMarkerGroups ? this.#open(monoMs, peer) : undefined;
  }

  #openOf(peer: Address): MarkerGroup | undefined {
    return this.#groups.find((group) => group.peer === peer && group.lacks === null);
  }

  #dropOldest(): void {
    let oldest = this.#groups[0];
    assert(oldest !== undefined, "a pool over its limit has groups");
    for (const group of this.#groups) if (group.touchedMs < oldest.touchedMs) oldest = group;
    this.#drop(oldest);
  }

  #drop(group: MarkerGroup): void {
    assert(this.#groups.includes(group), "a dropped group is in the pool");
    unmark(group);
    this.#groups = this.#groups.filter((other) => other !== group);
  }
}

function unmark(group: MarkerGroup): void {
  for (const [tracker, set] of group.markers) {
    // From the end, since each removal moves the ranges after it.
    for (const [from, to] of set.ranges().toReversed()) tracker.setMarked(from, to, false);
  }
}

/** Removes the versions that are held; returns whether there were any. */
function shrink(ranges: Ranges): boolean {
  let less = false;
  for (const [tracker, set] of ranges) {
    if (tracker.held.meets(set)) {
      for (const [from, to] of set.ranges()) {
        for (const [low, high] of tracker.held.within(from, to)) set.remove(low, high);
      }
      less = true;
    }
    if (set.isEmpty) ranges.delete(tracker);
  }
  return less;
}

export function maxRangesBeside(staging: Iterable<ActorVersions>): number {
  let ranges = maxMarkerRanges;
  for (const { staged } of staging) ranges += staged?.size ?? 0;
  return ranges;
}

function hasStaged(ranges: Ranges): boolean {
  for (const [{ staged }, set] of ranges) if (staged?.meets(set) === true) return true;
  return false;
}

function union(parts: readonly Ranges[]): Ranges {
  const all: Ranges = new Map();
  for (const markers of parts) {
    for (const [tracker, set] of markers) {
      const known = all.get(tracker);
      if (known === undefined) all.set(tracker, set.clone());
      else known.addAll(set);
    }
  }
  return all;
}

/** Whether each of these versions is held, staged or a marker. */
function isCovered(tracker: ActorVersions, [from, to]: Interval, markers: Ranges): boolean {
  const marked = markers.get(tracker);
  return tracker
    .lacking(from, to)
    .flatMap((range) => tracker.staged?.gaps(...range) ?? [range])
    .every((range) => marked?.hasAll(...range) === true);
}
