import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { type ActorId, actorId, address } from "../../../../core/base/ids.ts";
import type { VersionRange } from "../../../../core/node/store.ts";
import { ActorVersions } from "../../../../core/sync/actor-versions.ts";
import { CatchUp } from "../../../../core/sync/catch-up.ts";
import { VersionTracker } from "../../../../core/sync/version-tracker.ts";
import { PeerHoldings } from "../../../../core/sync/peer-holdings.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

const actorAt = (i: number): ActorId => actorId(i.toString(16).padStart(32, "0"));

const ranges = fc.array(
  fc
    .tuple(fc.nat(3), fc.integer({ min: 1, max: 20 }), fc.nat(4))
    .map(([i, from, more]) => ({ actor: actorAt(i), from, to: from + more })),
);

test("RD11: a difference has the versions that remain when the other set's are removed one by one", () => {
  fc.assert(
    fc.property(ranges, ranges, (listed, held) => {
      const expected = VersionSet.of(listed);
      const tracker = new VersionTracker([]);
      for (const range of held) {
        expected.remove(range);
        tracker.hold(range.actor, range.from, range.to);
      }
      const holdings = new PeerHoldings(tracker, createRng("1"));
      expect(VersionSet.of(listed).without(holdings.held()).ranges()).toEqual(expected.ranges());
      expect(holdings.lacking(VersionSet.of(listed))).toBe(expected.count);
    }),
    { seed: 1 },
  );
});

test("SY24: counting what is missing looks at each actor once, however many peers have listed it", () => {
  const tracker = new VersionTracker([]);
  const catchUp = new CatchUp(tracker);
  const actors = Array.from({ length: 50 }, (_, i) => actorAt(i));
  for (let head = 1; head <= 20; head++) {
    const entries = actors.map((actor) => ({ actor, held: [[1, head]] as const, partial: [] }));
    catchUp.page(entries, address(`n${head}`));
    catchUp.told(address(`n${head}`));
  }
  tracker.hold(actorAt(0), 1, 5);
  using lacking = vi.spyOn(ActorVersions.prototype, "lacking");
  expect(catchUp.missing()).toBe(50 * 20 - 5);
  expect(lacking).toHaveBeenCalledTimes(50);
  expect(catchUp.missing((peer) => peer !== "n20")).toBe(50 * 19 - 5);
});

test("RD11: a set behaves as a plain set of numbers, whether or not its actors' versions have gaps", () => {
  // Most ranges begin low, so that they often continue an actor's first versions.
  const low = fc.array(
    fc
      .tuple(fc.nat(2), fc.integer({ min: 1, max: 4 }), fc.nat(3))
      .map(([i, from, more]) => ({ actor: actorAt(i), from, to: from + more })),
    { maxLength: 5 },
  );
  const plain = (all: readonly VersionRange[]): Set<string> =>
    new Set(
      all.flatMap(({ actor, from, to }) =>
        Array.from({ length: to - from + 1 }, (_, i) => `${actor} ${from + i}`),
      ),
    );
  fc.assert(
    fc.property(low, low, low, (added, removed, others) => {
      const [original, other] = [VersionSet.of(added), VersionSet.of(others)];
      const set = original.clone();
      for (const range of removed) set.remove(range);
      const expected = plain(added).difference(plain(removed));
      expect(plain(original.ranges())).toEqual(plain(added));
      expect([plain(set.ranges()), set.count]).toEqual([expected, expected.size]);
      expect(plain(set.common(other).ranges())).toEqual(expected.intersection(plain(others)));
      expect(plain(set.without(other).ranges())).toEqual(expected.difference(plain(others)));
      for (const range of others) {
        expect(set.hasAll(range)).toBe(plain([range]).isSubsetOf(expected));
        expect(set.has(range.actor, range.to)).toBe(expected.has(`${range.actor} ${range.to}`));
      }
      const tracker = new VersionTracker([]);
      for (const { actor, from, to } of added) tracker.hold(actor, from, to);
      const rest = new PeerHoldings(tracker, createRng("1")).heldWithout([set, other]);
      expect(plain(rest.ranges())).toEqual(plain(added).difference(expected.union(plain(others))));
    }),
    { seed: 1, numRuns: 500 },
  );
});
