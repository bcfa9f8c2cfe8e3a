/** A set of versions of any authors. */
import type { ActorId } from "../base/ids.ts";
import { IntervalSet } from "../base/interval-set.ts";
import type { ActorHoldings, VersionRange } from "../node/store.ts";

export class VersionSet {
  readonly #byActor = new Map<ActorId, IntervalSet>();

  static of(ranges: Iterable<VersionRange>): VersionSet {
    const set = new VersionSet();
    for (const range of ranges) set.add(range);
    return set;
  }

  /** The versions that a store holds in full. */
  static heldIn(holdings: readonly ActorHoldings[]): VersionSet {
    const set = new VersionSet();
    for (const { actor, head, gaps, partial } of holdings) {
      if (head > 0) set.add({ actor, from: 1, to: head });
      for (const [from, to] of gaps) set.remove({ actor, from, to });
      for (const { version } of partial) set.remove({ actor, from: version, to: version });
    }
    return set;
  }

  get count(): number {
    let count = 0;
    for (const versions of this.#byActor.values()) count += versions.count;
    return count;
  }

  filter(keeps: (range: VersionRange) => boolean): VersionSet {
    return VersionSet.of(this.ranges().filter(keeps));
  }

  has(actor: ActorId, version: number): boolean {
    return this.#byActor.get(actor)?.has(version) === true;
  }

  hasAll({ actor, from, to }: VersionRange): boolean {
    return this.#byActor.get(actor)?.hasAll(from, to) === true;
  }

  add({ actor, from, to }: VersionRange): void {
    let versions = this.#byActor.get(actor);
    if (versions === undefined) {
      versions = new IntervalSet();
      this.#byActor.set(actor, versions);
    }
    versions.add(from, to);
  }

  remove({ actor, from, to }: VersionRange): void {
    this.#byActor.get(actor)?.remove(from, to);
  }

  /** The intersection of the two sets. */
  common(other: VersionSet): VersionSet {
    const both = new VersionSet();
    for (const { actor, from, to } of this.ranges()) {
      for (const [first, last] of other.#byActor.get(actor)?.within(from, to) ?? []) {
        both.add({ actor, from: first, to: last });
      }
    }
    return both;
  }

  /** The versions in this set that are not in the other. */
  without(other: VersionSet): VersionSet {
    const rest = new VersionSet();
    for (const [actor, versions] of this.#byActor) {
      const removed = other.#byActor.get(actor);
      for (let i = 0; i < versions.size; i++) {
        const range = versions.rangeAt(i);
        for (const [from, to] of removed?.gaps(...range) ?? [range]) rest.add({ actor, from, to });
      }
    }
    return rest;
  }

  /** How many of the versions are not among those that `heldOf` gives for their author. */
  countWithout(heldOf: (actor: ActorId) => IntervalSet | undefined): number {
    let count = 0;
    for (const [actor, versions] of this.#byActor) {
      const held = heldOf(actor);
      for (let i = 0; i < versions.size; i++) {
        const range = versions.rangeAt(i);
        for (const [from, to] of held?.gaps(...range) ?? [range]) count += to - from + 1;
      }
    }
    return count;
  }

  /** Grouped by author, in the order the authors were added; ascending within each. */
  ranges(): VersionRange[] {
    const ranges: VersionRange[] = [];
    for (const [actor, versions] of this.#byActor) {
      for (const [from, to] of versions.ranges()) ranges.push({ actor, from, to });
    }
    return ranges;
  }
}
