import { expect, test } from "vitest";
import {
  epochCeiling,
  type Identity,
  maxIdentityBytes,
  readIdentity,
} from "../../../../core/swim/identity.ts";
import { identityOf, startMs } from "../node/cluster.ts";
import { bodyOf, identity, record, Solo } from "./solo.ts";

test("SW43: an identity ends with the version of the protocol", () => {
  const own = identityOf(0);
  const bare = bodyOf({ ...own, protocol: 0 });
  const read = (...last: number[]) => readIdentity(Uint8Array.of(...bare, ...last));
  expect(readIdentity(bodyOf(own))).toStrictEqual(own);
  // Release 0.6.0 sends 1, or 3 if it may be downgraded. It looks only at these two bits.
  expect([read(), read(1), read(3), read(9)].map(({ protocol }) => protocol)).toEqual([0, 1, 1, 3]);
  expect((bodyOf(own).at(-1) as number) & 3).toBe(1);
});

test("SW43: the longest identity has room for the version", () => {
  const labels = { name: "n".repeat(63), region: "r".repeat(63) };
  const longest = { ...identityOf(0), ...labels, address: "a".repeat(255) as Identity["address"] };
  expect(readIdentity(bodyOf({ ...longest, epoch: startMs })).protocol).toBeUndefined();
  expect(bodyOf({ ...longest, epoch: epochCeiling - 1 })).toHaveLength(maxIdentityBytes);
});

test("SW44: a node without a version is no member, and is reported only on its own word", () => {
  const [peer, old] = [identity("peer", { protocol: 1 }), identity("old", { protocol: 0 })];
  const solo = new Solo().among(peer);
  const reported = () => solo.notices.filter(({ type }) => type === "tooOld");
  for (const state of ["alive", "suspect", "down", "left"] as const)
    solo.hear(peer, record(old, state, 0, { full: true }));
  solo.hear(old);
  expect(reported()).toEqual([]);
  solo.hear(old, record(old, "alive", 0, { full: true }));
  expect(reported()).toEqual([{ type: "tooOld", about: "old", name: "old" }]);
  expect(solo.membership.identityOf(old.address)).toBeUndefined();
  solo.hear(peer, record(identity("old", { epoch: 2 }), "alive", 0, { full: true }));
  expect(solo.membership.size).toBe(3);
});
