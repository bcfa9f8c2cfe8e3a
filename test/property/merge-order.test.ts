/** The order in which versions of several actors are merged at once. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { ActorId } from "../../core/base/ids.ts";
import { type Head, inMergeOrder } from "../../core/order/merge-order.ts";
import type { VersionName } from "../../core/wire/changes.ts";
import { alice, bob, carol, timestamp } from "../contract/actors.ts";

interface Version extends Head {
  readonly inserts: readonly VersionName[];
}

function ordered(versions: readonly Version[]): Version[] {
  const byActor = Map.groupBy(versions, ({ actor }) => actor);
  const streams = byActor.values().map((own) => own.values());
  return [...inMergeOrder(streams, ({ inserts }) => inserts)];
}

function version(actor: ActorId, n: number, ms: number, inserts: readonly VersionName[] = []) {
  return { actor, version: n, hlc: timestamp(ms), inserts };
}

function mustFollow(one: Version, other: Version): boolean {
  return one.inserts.includes(other) || (other.actor === one.actor && other.version < one.version);
}

test("OR05: versions that name no insert go by timestamp, but each actor's by number", () => {
  const all = [version(bob, 1, 1), version(alice, 1, 2), version(bob, 2, 9), version(bob, 3, 3)];
  expect(ordered(all)).toEqual(all);
});

test("OR05: with any timestamps, a version follows its actor's earlier ones and the inserts that it names", () => {
  const write = fc.tuple(fc.constantFrom(alice, bob, carol), fc.nat(20), fc.array(fc.nat(30)));
  const property = fc.property(fc.array(write, { maxLength: 30, size: "max" }), (writes) => {
    const all: Version[] = [];
    for (const [i, [actor, ms, picks]] of writes.entries()) {
      const inserts = picks.flatMap((pick) => all[pick] ?? []);
      all.push(version(actor, i + 1, ms, inserts));
    }
    const order = ordered(all);
    expect(order.toSorted((a, b) => a.version - b.version)).toEqual(all);
    for (const [i, one] of order.entries())
      expect(order.slice(i + 1).some((later) => mustFollow(one, later))).toBe(false);
  });
  fc.assert(property);
});

test("OR05: damaged versions that name each other are each given once", () => {
  const one = version(alice, 1, 1, [{ actor: bob, version: 1 }]);
  const other = version(bob, 1, 2, [{ actor: alice, version: 1 }]);
  expect(ordered([one, other])).toEqual([other, one]);
});
