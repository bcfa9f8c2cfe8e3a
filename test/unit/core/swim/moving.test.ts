import { expect, test } from "vitest";
import { address, nodeId, rebuiltNodeId } from "../../../../core/base/ids.ts";
import { Electorate } from "../../../../core/purge/electorate.ts";
import { MemberRecords } from "../../../../core/members/member-records.ts";
import { Patience } from "../../../../core/members/patience.ts";
import { RetiredMembers } from "../../../../core/members/retired.ts";
import { IdSource, machines } from "../../../../core/node/ids.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { nothingPurged } from "../../../../core/node/purge-state.ts";
import type { Identity } from "../../../../core/swim/identity.ts";
import { withoutFormerAddresses } from "../../../../core/swim/whereabouts.ts";
import { identity, record, Solo } from "./solo.ts";
import { MemberView } from "../../../../core/members/member-view.ts";

const [a, b, c] = [identity("a"), identity("b"), identity("c")];
const now = { monoMs: 0, wallMs: 1e12 };
const at = (one: Identity, to: string): Identity => ({ ...one, address: address(to), epoch: 2 });
const starts = (solo: Solo, ...all: Identity[]): Solo =>
  solo.hear(b, ...all.map((one) => record(one, "alive", 0, { full: true })));
const listed = ({ membership }: Solo): string[] =>
  withoutFormerAddresses(membership.members())
    .filter(({ name }) => name !== "self")
    .map((one) => `${one.name} ${one.state} at ${one.address}`);
const recordsOf = ({ membership, config: swim }: Solo) => {
  const patience = new Patience({ swim, collect: { forgetAfterMs: 1000, witnesses: 1 } });
  return new MemberRecords(membership, patience, () => 0);
};

test("SW38: a member whose address is reused is down until it returns", () => {
  const solo = starts(new Solo().among(a), at(c, "a"));
  expect(listed(solo)).toEqual(["c alive at a", "a down at a/a"]);
  expect(listed(starts(solo, at(a, "x")))).toEqual(["c alive at a", "a alive at x"]);
});

test("SW38: a new disk under the same name and address replaces the member", () => {
  expect(listed(starts(new Solo().among(a), { ...at(c, "a"), name: "a" }))).toEqual([
    "a alive at a",
  ]);
});

test("SW38: a forgotten member stays forgotten when its address is reused", () => {
  const solo = new Solo().among(a, b).bury(b, a);
  const [rng, ids] = [createRng("retired"), new IdSource(machines.replica)];
  const retired = new RetiredMembers({
    membership: solo.membership,
    records: recordsOf(solo),
    rng,
    ids,
  });
  retired.retire(now, a.address, []);
  starts(solo, at(c, "a"));
  retired.settle(now, []);
  expect(listed(solo)).toContain("a left at a/a");
});

test("SW39: two members swap addresses", () => {
  const solo = starts(new Solo().among(a, b), at(a, "b"), at(b, "a"));
  expect(listed(solo)).toEqual(["b alive at a", "a alive at b"]);
});

test("SW39: a member that was rebuilt and has moved is recognized", () => {
  const rebuilt = { ...at(a, "x"), nodeId: rebuiltNodeId(a.nodeId, nodeId("f".repeat(32))) };
  expect(listed(starts(new Solo().among(a, b).bury(b, a), rebuilt))).toEqual([
    "b alive at b",
    "a alive at x",
  ]);
});

test("SW39: a clone under another name does not stand for its original", () => {
  const solo = starts(new Solo().among(a, b), { ...at(a, "x"), name: "clone" }).bury(b, a);
  expect(listed(solo)).toContain("a down at a");
});

/** A node that knew a and b restarts, and then finds these. */
function afterRestart(...found: Identity[]) {
  const solo = new Solo().start();
  const [{ membership, self }, records, former] = [solo, recordsOf(solo), [a, b]];
  const members = new MemberView({
    membership,
    records,
    silenceOf: () => null,
    stallOf: () => null,
  });
  const electorate = new Electorate({ members, records, witnesses: 1 });
  const known = former.map((one) => one.address);
  records.start(now, { type: "start", seeds: [], known, former });
  electorate.started();
  starts(solo, ...found);
  for (const { address: about, ...one } of found) {
    const notice = { type: "member", about, state: "alive", incarnation: 0, ...one } as const;
    records.memberChanged(now, notice);
    electorate.memberChanged(notice, found.length);
  }
  const round = { ...nothingPurged, members: [self, a, b] };
  return {
    unmet: members.unmet(0),
    purgeAt: (monoMs: number) => electorate.participants({ ...now, monoMs }, round),
  };
}

test("SW39: after all have restarted elsewhere, nothing waits for their former addresses", () => {
  const { unmet, purgeAt } = afterRestart(at(a, "x"), at(b, "a"));
  expect([unmet, purgeAt(0).ok]).toEqual([[], true]);
});

test("SW38: after a restart, strangers at known addresses end no wait and make no majority", () => {
  const { unmet, purgeAt } = afterRestart(at(c, "a"), at(identity("d"), "b"));
  expect(unmet).toEqual(["a/a", "b/b"]);
  expect(purgeAt(0)).toMatchObject({ why: "a/a is down" });
  expect(purgeAt(2000)).toMatchObject({ why: "most members are gone" });
});

test("SW20: a node whose peers have all moved joins through them, but not through a newcomer (seed sweep/9928)", () => {
  const solo = starts(new Solo().start([], ["a"], [a]), at(a, "x"), c);
  solo.take();
  const asked = solo.advance(2 * solo.config.joinRetryMs).take("join");
  expect(new Set(asked.map(({ to }) => to))).toEqual(new Set(["a", "x"]));
});
