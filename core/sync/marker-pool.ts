/**
 * Holds markers until it is safe to count them as held. A version that a peer serves as *overwritten* has no content:
 * the writes that beat it reached that peer in other versions. A node may count the marker as held only once it holds
 * everything the peer held when it answered. Otherwise its rows would lack writes that its holdings claim, and it would
 * repeat that claim to others.
 *
 * A group is the markers that one peer served between two listings of its holdings. The second listing closes the
 * group, which then waits for every listed version that this node lacks. Closed groups may wait for each other's
 * markers (each peer had overwritten what the other served whole). So the releasable groups are a greatest fixed point:
 * start with all, and repeatedly remove those that wait for a version that is neither held nor a marker of a remaining
 * group. This is sound because each cell of a marker is beaten by a larger stamp in its peer's holdings. Stamps cannot
 * rise for ever along markers, so every such chain ends in a version held with its content.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { IntervalSet } from "../base/interval-set.ts";
import type { VersionRange } from "../node/store.ts";
import type { ActorLedger } from "./actor-ledger.ts";

/** A set of version numbers for each author. */
export type Ranges = Map<ActorLedger, IntervalSet>;

export interface MarkerGroup {
  readonly peer: Address;
  readonly markers: Ranges;
  /** The versions that must be held first. Null until the peer has listed its holdings after its last marker. */
  lacks: Ranges | null;
  /** Monotonic time of the last change. */
  touchedMs: number;
}

/** The most marker groups at a time. Overflow policy: the oldest is dropped, and its markers are requested again. */
export const maxMarkerGroups = 16;
/** The most version ranges in all groups together. The overflow policy is that of `maxMarkerGroups`. */
export const maxMarkerRanges = 262_144;

export class MarkerPool {
  #groups: MarkerGroup[] = [];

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
  add(monoMs: number, peer: Address, ledger: ActorLedger, from: number, to: number): void {
    let group = this.#openOf(peer);
    if (group === undefined) {
      group = { peer, markers: new Map(), lacks: null, touchedMs: monoMs };
      this.#groups.push(group);
    }
    group.touchedMs = monoMs;
    let set = group.markers.get(ledger);
    if (set === undefined) {
      set = new IntervalSet();
      group.markers.set(ledger, set);
    }
    set.add(from, to);
    ledger.setMarked(from, to, true);
  }

  /** Brings the pool back within its bounds; returns how many groups were dropped. */
  trim(): number {
    let dropped = 0;
    while (this.#groups.length > maxMarkerGroups || this.rangeCount > maxMarkerRanges) {
      this.#dropOldest();
      dropped++;
    }
    return dropped;
  }

  /** Closes the group after `peer` listed its holdings. `lacks` is the part of them that this node does not hold. */
  close(monoMs: number, peer: Address, lacks: Ranges): void {
    const group = this.#openOf(peer);
    if (group === undefined) return;
    const copy: Ranges = new Map();
    for (const [ledger, set] of lacks) copy.set(ledger, set.clone());
    group.lacks = copy;
    group.touchedMs = monoMs;
  }

  /** Removes versions that are now held from the groups. Content that arrived after all supersedes its marker. */
  settle(monoMs: number): void {
    for (const group of this.#groups) {
      const less = shrink(group.markers) || (group.lacks !== null && shrink(group.lacks));
      if (less) group.touchedMs = monoMs;
    }
    if (this.#groups.some((group) => group.markers.size === 0)) {
      this.#groups = this.#groups.filter((group) => group.markers.size > 0);
    }
  }

  /** Takes out all groups that may be released together; their markers are no longer marked. */
  release(): VersionRange[] {
    let candidates = this.#groups.filter((group) => group.lacks !== null);
    if (candidates.length === 0) return [];
    for (;;) {
      const covered = union(candidates);
      const left = candidates.filter((group) => isCovered(group.lacks as Ranges, covered));
      if (left.length === candidates.length) break;
      candidates = left;
    }
    const released: VersionRange[] = [];
    for (const [{ actor }, set] of union(candidates)) {
      for (const [from, to] of set.ranges()) released.push({ actor, from, to });
    }
    const gone = new Set(candidates);
    for (const group of candidates) unmark(group);
    this.#groups = this.#groups.filter((group) => !gone.has(group));
    return released;
  }

  /** Drops the open group of a peer that can no longer list its holdings. Its closed groups may still be released. */
  forgetOpen(peer: Address): boolean {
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

  /** Drops groups that have not changed since `beforeMs`; returns how many. */
  expire(beforeMs: number): number {
    const old = this.#groups.filter((group) => group.touchedMs < beforeMs);
    for (const group of old) this.#drop(group);
    return old.length;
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
  for (const [ledger, set] of group.markers) {
    for (const [from, to] of set.ranges()) ledger.setMarked(from, to, false);
  }
}

/** Removes the versions that are held; returns whether there were any. */
function shrink(ranges: Ranges): boolean {
  let less = false;
  for (const [ledger, set] of ranges) {
    if (ledger.held.meets(set)) {
      for (const [from, to] of set.ranges()) {
        for (const [low, high] of ledger.held.within(from, to)) set.remove(low, high);
      }
      less = true;
    }
    if (set.isEmpty) ranges.delete(ledger);
  }
  return less;
}

function union(groups: readonly MarkerGroup[]): Ranges {
  const all: Ranges = new Map();
  for (const { markers } of groups) {
    for (const [ledger, set] of markers) {
      const known = all.get(ledger);
      if (known === undefined) all.set(ledger, set.clone());
      else known.addAll(set);
    }
  }
  return all;
}

function isCovered(lacks: Ranges, covered: Ranges): boolean {
  for (const [ledger, set] of lacks) {
    const markers = covered.get(ledger);
    if (markers === undefined) return false;
    for (const [from, to] of set.ranges()) if (!markers.hasAll(from, to)) return false;
  }
  return true;
}
