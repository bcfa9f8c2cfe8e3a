import { expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import type { Interval } from "../../../../core/base/interval-set.ts";
import { Tally } from "../../../../core/purge/tally.ts";

const actor = actorId("a".repeat(32));

/** @param reports the chunks of version 2 that each member lacks; null for an earlier release */
function isTorn(...reports: (Interval | null)[]): boolean {
  const tally = new Tally();
  for (const lacks of reports)
    tally.add(
      [{ actor, held: [[1, 1]], coming: [[2, 2]] }],
      lacks === null ? [] : [{ actor, version: 2, lacks: [lacks] }],
    );
  return tally.isTorn;
}

test("CT17: a version of which all members lack a chunk holds up no round", () => {
  expect(isTorn([3, 9], [9, 9], [5, 9])).toBe(false);
});

test("CT17: a version that the members can put together holds up the round", () => {
  expect(isTorn([3, 9], [0, 2], [5, 9])).toBe(true);
});

test("CT17: a member that does not report its chunks may have the missing ones", () => {
  expect([isTorn([3, 9], null), isTorn(null, [3, 9])]).toEqual([true, true]);
});
