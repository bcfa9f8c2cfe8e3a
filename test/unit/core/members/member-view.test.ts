import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { addressesOf } from "../../../../core/members/member-view.ts";
import { Fleet, forgetAfterMs, listedMs } from "./fleet.ts";

/** The answers of node 0's view that name n2, and the state that a majority gives it. */
function viewOfLast(fleet: Fleet) {
  const { members } = fleet.node(0).replica;
  const { nowMs } = fleet;
  const { members: _, ...lists } = members.addressLists([]);
  const answers = {
    running: addressesOf(members.running()),
    possiblyRunning: addressesOf(members.possiblyRunning()),
    others: addressesOf(members.others()),
    absent: addressesOf(members.absent(nowMs)),
    unlisted: addressesOf(members.unlisted(nowMs)),
    unmet: members.unmet(nowMs),
    ...lists,
  };
  const names = Object.entries(answers).filter(([, all]) => all.includes(address("n2")));
  const status = members.statuses(nowMs).find(({ name }) => name === "n2");
  return [status?.state, names.map(([name]) => name).join(" ")];
}

test("MR08: a lost member is silent, then absent, and stays so after the member list has dropped it", () => {
  const fleet = new Fleet({ nodes: 3 });
  const { members, membership } = fleet.node(0).replica;
  fleet.run(3000);
  expect(viewOfLast(fleet)).toEqual(["up", "running possiblyRunning others up"]);
  fleet.node(2).down = true;
  while (!members.describe(address("n2"))?.silence && fleet.nowMs < 10_000) fleet.run(100);
  expect(viewOfLast(fleet)).toEqual(["silent", "running possiblyRunning others up"]);
  while (membership.isPeer(address("n2"))) fleet.run(100);
  expect(viewOfLast(fleet)).toEqual(["down", "possiblyRunning others absent down"]);
  fleet.run(3 * listedMs);
  expect(viewOfLast(fleet)).toEqual(["down", "absent unlisted"]);
  fleet.run(7 * forgetAfterMs);
  expect(viewOfLast(fleet)).toEqual([undefined, ""]);
});

test("MR08: a member that has stopped is absent until it ends", () => {
  const fleet = new Fleet({ nodes: 3 });
  fleet.handle(2, { type: "leave" });
  fleet.run(3000);
  expect(viewOfLast(fleet)).toEqual(["stopped", "others absent left"]);
  fleet.forget(0, 2);
  expect(viewOfLast(fleet)).toEqual([undefined, "forgotten"]);
});

test("MR08: a stalled member runs, and only sequences list it apart", () => {
  const fleet = new Fleet({ nodes: 3 });
  const stall = { cause: "hung", detail: "", sinceMs: 0 } as const;
  fleet.node(0).replica.stallOf = (member) => (member === "n2" ? stall : null);
  expect(viewOfLast(fleet)).toEqual(["up", "running possiblyRunning others stalled"]);
});

test("MR08: after a restart a member is absent until the node has met it, and is saved for the next run", () => {
  const fleet = new Fleet({ nodes: 3 });
  fleet.run(1000);
  fleet.cut([0], [1, 2]);
  fleet.stop(0)(1);
  fleet.run(5000);
  const { members } = fleet.node(0).replica;
  expect(viewOfLast(fleet)).toEqual(["down", "absent unlisted unmet"]);
  expect(members.statuses(fleet.nowMs).map(({ isRecalled }) => isRecalled)).toEqual([true, true]);
  expect(members.uncontacted(fleet.nowMs)).toBe("n1");
  expect(members.toSave(fleet.nowMs)).toMatchObject([
    { address: "n1", epoch: 0 },
    { address: "n2", epoch: 0 },
  ]);
  fleet.heal();
  fleet.run(30_000);
  expect(viewOfLast(fleet)).toEqual(["up", "running possiblyRunning others up"]);
  expect(members.uncontacted(fleet.nowMs)).toBeUndefined();
});
