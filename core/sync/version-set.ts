/** A set of versions of any actors. */
import type { ActorId } from "../base/ids.ts";
import { type Interval, IntervalSet } from "../base/interval-set.ts";
import type { ActorHoldings, VersionRange } from "../node/store.ts";

/** A number stands for all versions from 1 up to it. Nearly all of an old cluster's many actors have that form. */
type Versions = number | IntervalSet;

export class VersionSet {
  #byActor = new Map<ActorId, Versions>();

  static of(ranges: Iterable<VersionRange>): VersionSet {
    const set = new VersionSet();
    for (const range of ranges) set.add(range);
    return set;
  }

  /** The versions that a store holds in full. */
  static heldIn(holdings: readonly ActorHoldings[]): VersionSet {
    const set = new VersionSet();
    for (const { actor, head, gaps, partial } of holdings) {
      if (head > 0) set.#add(actor, 1, head);
      for (const [from, to] of gaps) set.remove({ actor, from, to });
      for (const { version } of partial) set.remove({ actor, from: version, to: version });
    }
    return set;
  }

  get count(): number {
    let count = 0;
    for (const versions of this.#byActor.values())
      count += typeof versions === "number" ? versions : versions.count;
    return count;
  }

  clone(): VersionSet {
    const copy = new VersionSet();
    copy.#byActor = new Map(this.#byActor);
    this.#byActor.forEach((versions, actor) => {
      if (typeof versions !== "number") copy.#byActor.set(actor, versions.clone());
    });
    return copy;
  }

  filter(keeps: (range: VersionRange) => boolean): VersionSet {
    return VersionSet.of(this.ranges().filter(keeps));
  }

  has(actor: ActorId, version: number): boolean {
    const versions = this.#byActor.get(actor) ?? 0;
    return typeof versions === "number"
      ? version >= 1 && version <= versions
      : versions.has(version);
  }

  hasAll({ actor, from, to }: VersionRange): boolean {
    const versions = this.#byActor.get(actor);
    if (typeof versions === "number") return from >= 1 && to <= versions;
    return versions?.hasAll(from, to) === true;
  }

  add({ actor, from, to }: VersionRange): void {
    this.#add(actor, from, to);
  }

  addAll(actor: ActorId, versions: IntervalSet): void {
    const last = versions.max;
    if (last === undefined) return;
    if (isPrefix(versions)) this.#add(actor, 1, last);
    else for (const [from, to] of versions.ranges()) this.#add(actor, from, to);
  }

  remove({ actor, from, to }: VersionRange): void {
    if (this.#byActor.has(actor)) this.#intervalsOf(actor).remove(from, to);
  }

  common(other: VersionSet): VersionSet {
    const both = new VersionSet();
    this.#byActor.forEach((versions, actor) => {
      const theirs = other.#byActor.get(actor);
      if (theirs === undefined) return;
      if (typeof versions === "number" && typeof theirs === "number")
        return both.#add(actor, 1, Math.min(versions, theirs));
      const intervals = asIntervals(theirs);
      for (const range of rangesOf(versions))
        for (const [from, to] of intervals.within(...range)) both.#add(actor, from, to);
    });
    return both;
  }

  without(other: VersionSet): VersionSet {
    const rest = new VersionSet();
    this.#byActor.forEach((versions, actor) => {
      for (const [from, to] of missing(versions, other.#byActor.get(actor)))
        rest.#add(actor, from, to);
    });
    return rest;
  }

  /** How many of the versions are not among those that `heldOf` gives for their actor. */
  countWithout(heldOf: (actor: ActorId) => IntervalSet | undefined): number {
    let count = 0;
    this.#byActor.forEach((versions, actor) => {
      for (const [from, to] of missing(versions, heldOf(actor))) count += to - from + 1;
    });
    return count;
  }

  /** Those of an actor's `versions` that are not in this set. */
  lacking(actor: ActorId, versions: IntervalSet): readonly Interval[] {
    return missing(isPrefix(versions) ? versions.count : versions, this.#byActor.get(actor));
  }

  /** Grouped by actor, in the order the actors were added; ascending within each. */
  ranges(): VersionRange[] {
    const ranges: VersionRange[] = [];
    this.#byActor.forEach((versions, actor) => {
      if (typeof versions === "number") ranges.push({ actor, from: 1, to: versions });
      else for (const [from, to] of versions.ranges()) ranges.push({ actor, from, to });
    });
    return ranges;
  }

  #add(actor: ActorId, from: number, to: number): void {
    const versions = this.#byActor.get(actor) ?? 0;
    if (typeof versions === "number" && from >= 1 && from <= to && from <= versions + 1)
      this.#byActor.set(actor, Math.max(versions, to));
    else this.#intervalsOf(actor).add(from, to);
  }

  /** The actor's versions, in the form that can have gaps. */
  #intervalsOf(actor: ActorId): IntervalSet {
    const intervals = asIntervals(this.#byActor.get(actor) ?? new IntervalSet());
    this.#byActor.set(actor, intervals);
    return intervals;
  }
}

const noRanges: readonly Interval[] = [];

function isPrefix({ size, min }: IntervalSet): boolean {
  return size === 1 && min === 1;
}

function asIntervals(versions: Versions): IntervalSet {
  return typeof versions === "number" ? IntervalSet.of([[1, versions]]) : versions;
}

function rangesOf(versions: Versions): readonly Interval[] {
  return typeof versions === "number" ? [[1, versions]] : versions.ranges();
}

function missing(versions: Versions, held: Versions | undefined): readonly Interval[] {
  if (held === undefined) return rangesOf(versions);
  if (typeof versions === "number") {
    const hasAll = typeof held === "number" ? versions <= held : held.hasAll(1, versions);
    if (hasAll) return noRanges;
  }
  const intervals = asIntervals(held);
  return rangesOf(versions).flatMap((range) => intervals.gaps(...range));
}
