/** What a node knows of the others as it comes to them: what they hold, and how their tables are declared. */
import { expect, test } from "vitest";
import { actorId, address } from "../../../../core/base/ids.ts";
import type { Effect, Notice } from "../../../../core/node/event.ts";
import { CatchUp } from "../../../../core/sync/catch-up.ts";
import { VersionTracker } from "../../../../core/sync/version-tracker.ts";
import { OtherSchemas } from "../../../../core/sync/other-schemas.ts";

const [a, b] = [address("a:1"), address("b:1")];
const actor = actorId("00000000000000000000000000000001");
const other = actorId("00000000000000000000000000000002");

test("SY24: versions that peers held count as missing until they are held here", () => {
  const tracker = new VersionTracker([{ actor, head: 10, gaps: [], partial: [] }]);
  const catchUp = new CatchUp(tracker);
  catchUp.page([{ actor, held: [[1, 30]], partial: [] }]);
  expect([catchUp.peers, catchUp.missing(), catchUp.total]).toEqual([0, 20, 20]);
  catchUp.page([
    {
      actor: other,
      held: [
        [1, 3],
        [7, 8],
      ],
      partial: [],
    },
  ]);
  catchUp.told(a);
  // Another tells the same and one more.
  catchUp.page([{ actor, held: [[1, 31]], partial: [] }]);
  catchUp.told(b);
  catchUp.told(b);
  expect([catchUp.peers, catchUp.missing(), catchUp.total]).toEqual([2, 26, 26]);
  tracker.hold(actor, 11, 31);
  expect(catchUp.missing()).toBe(5);
  tracker.hold(other, 1, 20);
  expect([catchUp.missing(), catchUp.total]).toEqual([0, 26]);
  catchUp.end();
  catchUp.page([{ actor, held: [[1, 99]], partial: [] }]);
  catchUp.told(a);
  expect([catchUp.peers, catchUp.missing()]).toEqual([0, 0]);
});

test("RD01: what only a stalled or revoked peer holds is not awaited, once another has told", () => {
  const catchUp = new CatchUp(new VersionTracker([]));
  const isB = (peer: string) => peer === b;
  catchUp.page([{ actor, held: [[1, 30]], partial: [] }], a);
  catchUp.told(a);
  expect(catchUp.missing(isB)).toBe(30);
  catchUp.page([{ actor, held: [[1, 28]], partial: [] }], b);
  catchUp.told(b);
  expect([catchUp.missing(isB), catchUp.missing(), catchUp.total]).toEqual([28, 30, 30]);
});

test("SY23: a peer's different schema is reported once, and again when it matches", () => {
  const schemas = new OtherSchemas();
  const out: Effect[] = [];
  const told = (): readonly (string | null)[] =>
    out.splice(0).map((effect) => {
      const { notice } = effect as { notice: Notice & { type: "schema" } };
      return notice.hash;
    });
  const [own, theirs, next] = [1, 2, 3].map((n) => ({ hi: n, lo: 255 })) as [Hash, Hash, Hash];
  schemas.heard(a, own, own, out);
  expect(told()).toEqual([]);
  for (let i = 0; i < 3; i++) schemas.heard(a, theirs, own, out);
  schemas.heard(a, next, own, out);
  schemas.heard(a, own, own, out);
  schemas.heard(a, own, own, out);
  expect(told()).toEqual(["00000002000000ff", "00000003000000ff", null]);
  schemas.heard(a, theirs, own, out);
  // This node's own is another now, and the same as the peer's.
  schemas.heard(a, theirs, theirs, out);
  expect(told()).toEqual(["00000002000000ff", null]);
  schemas.heard(a, theirs, own, out);
  schemas.discard(a);
  schemas.heard(a, theirs, own, out);
  expect(told()).toHaveLength(2);
  for (let i = 0; i < 1000; i++) schemas.heard(address(`x${i}:1`), theirs, own, out);
  expect(told().length).toBeLessThan(100);
});

interface Hash {
  readonly hi: number;
  readonly lo: number;
}
