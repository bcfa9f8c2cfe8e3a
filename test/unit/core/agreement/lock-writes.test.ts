import fc from "fast-check";
import { expect, test } from "vitest";
import type { Carried, Command, Operation, Owed } from "../../../../core/agreement/commands.ts";
import { limits } from "../../../../core/agreement/config.ts";
import {
  lostAfterMs,
  mayReturn,
  membersToAsk,
  type Peer,
  receivedIn,
  survivingVersion,
} from "../../../../core/agreement/lost-writes.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { markOf, regionalActor } from "../../../../core/node/region.ts";
import { Cluster, create, outcome } from "./cluster.ts";

const actorOf = (n: number) => n.toString(16).padStart(20, "0").padEnd(32, "f") as ActorId;
const at = (n: number, version: number): Carried => ({
  actor: actorOf(n),
  heads: [{ actor: actorOf(n), version }],
});
const owed = (n: number, version: number, isOpen: boolean) => ({
  actor: actorOf(n),
  version,
  isOpen,
});
const run = (carried: Carried, ...operations: Operation[]): Command => ({
  op: "txn",
  operations,
  carried,
});

/** Asks as a node does. @returns what it had to apply first */
function grant(cluster: Cluster, carried: Carried, operation: Operation): readonly Owed[] {
  const first = cluster.ask(run(carried, operation));
  if (first?.is !== "owed") {
    expect(outcome(first)).toBe("ok");
    return [];
  }
  const caughtUp = { index: first.index, corrected: [] };
  expect(cluster.ask(run({ ...carried, caughtUp }, operation))?.is).toBe("keys");
  return first.writes;
}

const lock = (session: string, key = "k"): Operation => ({ verb: "lock", key, session });

test.each<[string, Command]>([
  ["a release", run(at(1, 7), { verb: "unlock", key: "k", session: "a" })],
  ["deleting the key", run(at(1, 7), { verb: "delete", key: "k" })],
  ["deleting its folder", run(at(1, 7), { verb: "delete-tree", key: "k" })],
  ["the end of the session", { op: "destroy", id: "a", carried: at(1, 7) }],
])("AG29: %s records the node's versions, for that lock alone", (_, end) => {
  const cluster = new Cluster();
  for (const id of "ab") cluster.ask(create(id));
  grant(cluster, at(1, 2), lock("a"));
  cluster.ask(end);
  expect(grant(cluster, at(2, 0), lock("b", "k2"))).toEqual([]);
  expect(grant(cluster, at(2, 0), lock("b"))).toEqual([owed(1, 7, false)]);
});

test("AG29: an expired holder leaves the versions of its last renewal, and its node is to be asked", () => {
  const cluster = new Cluster();
  cluster.ask(create("a", { ttlMs: 1000, deletesKeys: true }));
  cluster.ask(create("b"));
  grant(cluster, at(1, 2), lock("a"));
  cluster.ask({ op: "renew", id: "a", carried: at(1, 5) });
  const { index } = cluster.node(0).status.stamp;
  cluster.ask({ op: "renew", id: "a", carried: at(1, 5) });
  expect(cluster.node(0).status.stamp.index).toBe(index);
  cluster.cutOff.add(0);
  cluster.pass(10_000);
  expect(grant(cluster, at(2, 0), lock("b"))).toEqual([owed(1, 5, true)]);
  cluster.ask(run(at(2, 0), { verb: "delete", key: "k" }));
  expect(grant(cluster, at(3, 0), lock("b"))).toEqual([owed(1, 5, false)]);
});

test("AG30: a node that has caught up with an earlier holder is refused again, without effect", () => {
  const cluster = new Cluster();
  for (const id of "ab") cluster.ask(create(id));
  const hold = (version: number) => {
    grant(cluster, at(1, version), lock("a"));
    cluster.ask(run(at(1, version), { verb: "delete", key: "k" }));
  };
  hold(1);
  const { index } = cluster.ask(run(at(2, 0), lock("b"))) as { index: number };
  hold(2);
  const late = { ...at(2, 0), caughtUp: { index, corrected: [] } };
  expect(cluster.ask(run(late, { verb: "set", key: "k2" }, lock("b")))).toMatchObject({
    writes: [owed(1, 2, false)],
  });
  expect(cluster.list().entries).toEqual([]);
});

test("AG30: joining a semaphore's holders is a grant; contending and leaving wait for nothing", () => {
  const cluster = new Cluster();
  const [a, b] = ["a", "b"].map((digit) =>
    "x".repeat(8).concat("-xxxx".repeat(4), "x".repeat(8)).replaceAll("x", digit),
  ) as [string, string];
  const holders = (...ids: string[]): Operation => ({
    verb: "cas",
    key: "k/.lock",
    index: cluster.list("k/.lock").entries[0]?.modifyIndex ?? 0,
    value: new TextEncoder().encode(JSON.stringify({ Limit: 2, Holders: ids })),
  });
  for (const id of [a, b]) cluster.ask(create(id));
  grant(cluster, at(1, 1), lock(a, `k/${a}`));
  grant(cluster, at(1, 1), holders(a));
  cluster.ask({ op: "renew", id: a, carried: at(1, 4) });
  expect(grant(cluster, at(2, 0), lock(b, `k/${b}`))).toEqual([]);
  expect(grant(cluster, at(2, 0), holders(a, b))).toEqual([owed(1, 4, true)]);
  expect(grant(cluster, at(2, 9), holders(a))).toEqual([]);
  expect(grant(cluster, at(3, 0), holders(a, b))).toEqual([owed(1, 4, true), owed(2, 9, false)]);
});

test("AG29: the rows are bounded, and every lock waits for those that have made room", () => {
  const cluster = new Cluster(1);
  cluster.ask(create("a"));
  const keys = Array.from({ length: limits.lockWrites + 64 }, (_, i) => `k${i}`);
  for (let from = 0; from < keys.length; from += 64) {
    const some = keys.slice(from, from + 64);
    cluster.ask(run(at(1, from + 1), ...some.map((key) => lock("a", key))));
    cluster.ask(run(at(1, from + 1), { verb: "delete-tree", key: "k" }));
  }
  expect(cluster.node(0).status.bytes).toBeLessThan(limits.lockWrites * 1.5 * limits.rowBytes);
  expect(grant(cluster, at(2, 0), lock("a", "k0"))).toEqual([owed(1, 1, false)]);
});

test("AG30: whatever the leaders, a grant names at least what each earlier holder's node had reported", () => {
  const step = fc.record({
    node: fc.nat(3),
    key: fc.constantFrom("k1", "k2"),
    end: fc.constantFrom("unlock", "delete", "destroy", "expire"),
    endsAt: fc.nat(3),
    fault: fc.constantFrom("none", "election", "restart"),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
      const cluster = new Cluster();
      const reported = { k1: new Map<number, number>(), k2: new Map<number, number>() };
      let version = 0;
      for (const [i, { node, key, end, endsAt, fault }] of steps.entries()) {
        const id = `s${i}`;
        const report = (n: number): Carried => {
          reported[key].set(n, ++version);
          return at(n, version);
        };
        cluster.ask(create(id, { ttlMs: 500 }));
        const writes = grant(cluster, at(node, 0), lock(id, key));
        for (const [n, last] of reported[key])
          if (n !== node) expect(writes).toContainEqual(owed(n, last, expect.any(Boolean)));
        cluster.ask({ op: "renew", id, carried: report(node) });
        if (end === "expire") cluster.pass(1500);
        else if (end === "destroy") cluster.ask({ op: end, id, carried: report(endsAt) });
        else cluster.ask(run(report(endsAt), { verb: end, key, session: id }));
        const { leader } = cluster;
        if (fault === "election") cluster.cutOff.add(leader);
        if (fault === "restart") cluster.wipe(leader, cluster.files.get(leader));
        if (fault !== "none") cluster.pass(5000);
        cluster.cutOff.clear();
        cluster.pass(500);
      }
    }),
  );
});

const peer = (n: number, more: Partial<Peer> = {}): Peer => ({
  addr: `n${n}`,
  actorId: actorOf(n),
  region: "here",
  state: "alive",
  rttMs: n,
  ...more,
});

test.each<[string, boolean, Peer[], number | null]>([
  ["runs", true, [peer(1, { state: "suspect" })], null],
  ["has just gone down", true, [peer(1, { state: "down" })], lostAfterMs - 1],
  ["has been down for long", false, [peer(1, { state: "down" })], lostAfterMs],
  ["was forgotten", false, [peer(1, { state: "down" })], null],
  ["may be an absent member that is not listed", true, [], 0],
  ["is not the member that is absent", false, [peer(2, { addr: "n1", state: "down" })], 0],
])("AG31: an actor that %s is awaited: %s", (_, isAwaited, members, awayMs) => {
  const absent = awayMs === null ? [] : [{ address: "n1", awayMs }];
  expect(mayReturn(actorOf(1), { region: "here", members, absent })).toBe(isAwaited);
});

test("AG31: only versions that no asked member has are given up, and only members that get them are asked", () => {
  expect([[3, 5], [3, 9], [3, null], []].map((heads) => survivingVersion(7, heads))).toEqual([
    5, 7, 7, 0,
  ]);
  const members = [peer(1), peer(2), peer(3, { region: "far" }), peer(4, { state: "down" })];
  const asked = (actor: ActorId) =>
    membersToAsk(actor, { region: "here", members }).map(({ addr }) => addr);
  const [near, far] = ["here", "far"].map((name) => regionalActor(actorOf(1), markOf(name))) as [
    ActorId,
    ActorId,
  ];
  expect([asked(actorOf(1)), asked(near)]).toEqual([["n2", "n3"], ["n2"]]);
  expect([actorOf(3), near, far].map(receivedIn("here", members))).toEqual([true, true, false]);
});
