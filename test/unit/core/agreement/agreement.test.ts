import fc from "fast-check";
import { expect, test } from "vitest";
import type { AgreementEffect, VoterBody } from "../../../../core/agreement/messages.ts";
import type { Change, Position } from "../../../../core/agreement/state.ts";
import type { Address } from "../../../../core/base/ids.ts";
import { Cluster, create, lock, outcome, set, txn } from "./cluster.ts";

const addresses = ({ group }: Cluster) => group.voters.map(({ address }) => address).join("");

test("AG01: a voter that returns from a cut does not depose the leader", () => {
  const cluster = new Cluster();
  cluster.cutOff.add(2);
  cluster.pass(10_000);
  cluster.cutOff.clear();
  cluster.pass(2000);
  expect(cluster.node(0).status).toMatchObject({ isLeader: true, term: 1 });
});

test.each([
  [[2], "ok"],
  [[1, 2], "waiting"],
  [[0], "ok"],
  [[0, 1], "waiting"],
])("AG04: while the disks of nodes %j hang, a write is %s", (hung, expected) => {
  const cluster = new Cluster();
  for (const n of hung) cluster.hung.add(n);
  expect(outcome(cluster.ask(set("k"), 0, 1000))).toBe(expected);
});

test.each([2, 4])("AG04: half of %i voters commit nothing", (voters) => {
  const cluster = new Cluster(voters);
  expect(outcome(cluster.ask(set("k"), 0, 1000))).toBe("ok");
  for (let n = voters / 2; n < voters; n++) cluster.hung.add(n);
  expect(outcome(cluster.ask(set("k", 2), 0, 1000))).toBe("waiting");
});

test("AG05: reads and renewals need a majority, but no disk", () => {
  const cluster = new Cluster();
  cluster.ask(create("s"));
  const outcomes = () =>
    [cluster.ask({ op: "get", key: "k" }, 0), cluster.ask({ op: "renew", id: "s" }, 0)].map(
      outcome,
    );
  cluster.hung.add(0).add(1).add(2);
  expect(outcomes()).toEqual(["ok", "ok"]);
  cluster.cutOff.add(0);
  expect(outcomes()).toEqual(["waiting", "waiting"]);
});

const at = (index: number, term = 1) => ({ term, index });
const append = (...pairs: [Position, Position][]): VoterBody => ({
  kind: "append",
  round: 1,
  entries: pairs.map(([base, position]) => ({ base, position, changes: [] })),
});
const snapshot = (...rows: Change[]): VoterBody => ({
  kind: "snapshot",
  round: 1,
  position: at(5000),
  at: 0,
  total: rows.length,
  rows,
});

test.each([
  ["an entry that leads nowhere", 0, 1, append([at(1001), at(1001)])],
  ["a gap between entries", 0, 1, append([at(1001), at(1002)], [at(1003), at(1004)])],
  ["an entry of a future term", 0, 1, append([at(1001), at(1002, 2)])],
  ["a snapshot without a group", 0, 1, snapshot()],
  ["a snapshot that deletes the group", 0, 1, snapshot({ table: "group", name: "", value: null })],
  ["a second leader's entry at a follower", 2, 1, append([at(1001), at(1002)])],
  ["a second leader's entry at the leader", 2, 0, append([at(1001), at(1002)])],
  ["a follower's order to campaign", 2, 0, { kind: "timeoutNow" } as const],
])("AG06, AG19: %s is counted and dropped", (_, sender, n, body) => {
  const cluster = new Cluster();
  const before = cluster.node(n).status;
  const message = {
    ...body,
    group: 1000,
    term: 1,
    from: cluster.node(sender).status.id,
    to: before.id,
  };
  const out: AgreementEffect[] = [];
  cluster.node(n).handle({ type: "message", from: String(sender) as Address, message }, 0, out);
  expect(out.filter(({ type }) => type !== "send")).toMatchObject([{ type: "dropped" }]);
  expect(cluster.node(n).status).toEqual(before);
});

test("AG07: a voter that lost its file counts again only when it is named anew", () => {
  const cluster = new Cluster();
  cluster.wipe(1);
  cluster.cutOff.add(2);
  expect(outcome(cluster.ask(set("k"), 0, 6000))).toBe("unknown");
  cluster.cutOff.clear();
  cluster.pass(3000);
  cluster.ask(cluster.configure([0, 1, 2]), 0, 1000);
  cluster.cutOff.add(2);
  cluster.pass(3000);
  expect(outcome(cluster.ask(set("k", 2), 1))).toBe("ok");
});

test("AG08: a group goes from one voter to three, to five, and to three without its leader", () => {
  const cluster = new Cluster(1);
  for (const n of [3, 4]) cluster.wipe(n);
  cluster.ask(set("k"));
  for (const nodes of [
    [0, 1, 2],
    [0, 1, 2, 3, 4],
    [2, 3, 4],
  ]) {
    cluster.ask(cluster.configure(nodes), cluster.leader, 500);
    expect(addresses(cluster)).toBe(nodes.join(""));
  }
  expect(cluster.list().entries).toHaveLength(1);
});

test("AG08: a newcomer that does not answer gets no vote", () => {
  const cluster = new Cluster();
  cluster.cutOff.add(3);
  cluster.ask(cluster.configure([0, 1, 3]), 0, 3000);
  expect(addresses(cluster)).toBe("012");
});

test("AG06: a follower whose file was set back is refilled, and does not count until then", () => {
  const cluster = new Cluster();
  const { id, term, stamp: position, group } = cluster.node(1).status;
  const hardState = { id, group: 1000, term, vote: "" };
  cluster.ask(set("k1"));
  cluster.wipe(1, { hardState, position, changes: [{ table: "group", name: "", value: group }] });
  cluster.cutOff.add(2);
  expect(outcome(cluster.ask(set("k2"), 0, 1000))).toBe("ok");
  expect(cluster.node(1).status.keys).toBe(2);
});

test("AG08: a removed voter does not route by a change of the group that was never committed", () => {
  const cluster = new Cluster();
  const configure = cluster.configure([0, 1, 2], ["k", "lost"]);
  // These wait behind the first, and so make one round with many indexes, which reaches nobody.
  for (let i = 0; i < 20; i++) cluster.begin(set(`k${i}`));
  cluster.observe = () => cluster.node(0).status.keys > 1 && cluster.cutOff.add(0);
  cluster.ask(configure, 0, 3000);
  cluster.ask(cluster.configure([1, 2, 3]), 1, 1000);
  cluster.publish();
  expect(cluster.node(0).status.group?.version).toBeGreaterThan(cluster.group.version);
  expect(cluster.node(0).group).toEqual(cluster.group);
});

test("AG09: a leader that resigns has a successor at once, and one whose disk hangs within a second, failing no write", () => {
  const cluster = new Cluster();
  cluster.post(0, { type: "resign" });
  cluster.pass(0);
  expect(cluster.leader).toBe(1);
  cluster.hung.add(1);
  for (let i = 1; i <= 10; i++) expect(outcome(cluster.ask(set("k", i), 3, 100))).toBe("ok");
  expect(cluster.leader).toBe(0);
});

test("AG10: a write that reached no leader is unavailable, and never runs", () => {
  const cluster = new Cluster();
  cluster.cutOff.add(3);
  expect(outcome(cluster.ask(set("k"), 3, 5000))).toBe("unavailable");
  cluster.cutOff.clear();
  cluster.pass(2000);
  expect(cluster.list().entries).toEqual([]);
});

test("AG11, AG12: a lock is free after twice the TTL and the lock delay, and then has a higher token", () => {
  const cluster = new Cluster();
  cluster.ask(create("a", { ttlMs: 10_000, lockDelayMs: 3000 }));
  cluster.ask(create("b"));
  cluster.ask(lock("k", "a"));
  const token = cluster.list().entries[0]?.token as number;
  const outcomes = [19_950, 50, 2950, 50].map((ms) => {
    cluster.pass(ms);
    return outcome(cluster.ask(lock("k", "b")));
  });
  expect(outcomes).toEqual(["held", "delayed", "delayed", "ok"]);
  expect(cluster.list().entries[0]?.token).toBeGreaterThan(token);
});

test.each([[[0]], [[1]], [[3]], [[3, 0]]])(
  "AG13: a blocking read fails within six seconds when nodes %j are cut off",
  (nodes) => {
    const cluster = new Cluster();
    const id = cluster.begin({ op: "get", key: "k", after: cluster.list().index }, nodes[0]);
    cluster.pass(20_000);
    expect(outcome(cluster.answers.get(id))).toBe("waiting");
    for (const n of nodes) cluster.cutOff.add(n);
    cluster.pass(6000);
    expect(outcome(cluster.answers.get(id))).toBe("unavailable");
  },
);

test.each([[[0]], [[1]], [[3]], [[3, 0]]])(
  "AG13: `consul lock` can stop its command before its session ends when nodes %j are cut off",
  (nodes) => {
    // Its defaults. A semaphore has no lock delay to add to the session's life.
    const [ttlMs, retries, pauseMs, graceMs] = [15_000, 3, 1000, 5000];
    const trial = fc.property(fc.nat(1000), fc.nat(7000), (phaseMs, waitMs) => {
      const cluster = new Cluster();
      const read = () => cluster.begin({ op: "list", key: "k" }, nodes[0]);
      let watch = cluster.begin({ op: "list", key: "k", after: cluster.list().index }, nodes[0]);
      cluster.pass(3000 + phaseMs);
      for (const n of nodes) cluster.cutOff.add(n);
      const lastRenewalMs = cluster.nowMs - ttlMs / 2;
      if (cluster.answerTo(watch, waitMs) === undefined) {
        // When the client's wait is over, Consul's API ends the blocking read with a plain one.
        cluster.post(nodes[0] as number, { type: "cancel", id: watch });
        watch = read();
      }
      expect(outcome(cluster.answerTo(watch))).toBe("unavailable");
      for (let retry = 0; retry < retries; retry++) {
        cluster.pass(pauseMs);
        // Monitoring asks the node for its status meanwhile, which is no sign of a majority.
        cluster.ask({ op: "inspect" }, nodes[0]);
        expect(outcome(cluster.answerTo(read()))).toBe("unavailable");
      }
      expect(cluster.nowMs + graceMs).toBeLessThan(lastRenewalMs + 2 * ttlMs);
    });
    fc.assert(trial, {
      numRuns: 30,
      examples: [
        [0, 5900],
        [0, 7000],
      ],
    });
  },
);

test.each([
  ["a write", 0, set("k")],
  ["a renewal", 0, { op: "renew", id: "a" }],
  ["a read five seconds later", 5000, { op: "list", key: "k" }],
] as const)("AG13: after a request has timed out, %s still waits for a majority", (_, ms, next) => {
  const cluster = new Cluster();
  cluster.ask(create("a"));
  cluster.cutOff.add(3);
  expect(outcome(cluster.answerTo(cluster.begin({ op: "list", key: "k" }, 3)))).toBe("unavailable");
  cluster.pass(ms);
  const id = cluster.begin(next, 3);
  cluster.pass(4000);
  cluster.cutOff.clear();
  expect(outcome(cluster.answerTo(id))).toBe("ok");
});

test("AG13: reads wait their full time again once the leader answers one, even too late", () => {
  const cluster = new Cluster();
  const read = () => cluster.begin({ op: "list", key: "k" }, 3);
  cluster.cutOff.add(3);
  cluster.answerTo(read());
  const message = { kind: "reply", id: 1, result: cluster.list() } as const;
  cluster.post(3, { type: "message", from: "0" as Address, message });
  const id = read();
  cluster.pass(4000);
  cluster.cutOff.clear();
  expect(outcome(cluster.answerTo(id))).toBe("ok");
});

test("AG13: a blocking list ends at once with a write or a deletion under its prefix, and with no other", () => {
  const cluster = new Cluster();
  for (const change of [set("k/a"), set("k/a", 2), txn({ verb: "delete", key: "k/a" })]) {
    const id = cluster.begin({ op: "list", key: "k/", after: cluster.list("k/").index }, 3);
    cluster.ask(set(`k${id}`), 0, 2500);
    expect(outcome(cluster.answers.get(id))).toBe("waiting");
    cluster.ask(change);
    expect(cluster.answers.get(id)).toEqual(cluster.list("k/"));
  }
});

test("AG14: a transaction with a conflict changes nothing", () => {
  const cluster = new Cluster();
  cluster.ask(set("k"));
  const before = cluster.list();
  const command = txn(
    { verb: "delete-tree", key: "k" },
    { verb: "set", key: "k2" },
    { verb: "get", key: "k" },
  );
  expect(cluster.ask(command)).toEqual({ is: "conflict", failed: [{ at: 2, reason: "missing" }] });
  expect(cluster.list()).toEqual(before);
});

test("AG15: a recovery keeps the survivor's keys, ends its sessions, and delays every lock", () => {
  const cluster = new Cluster();
  for (const command of [
    create("a"),
    create("b", { deletesKeys: true }),
    lock("ka", "a"),
    lock("kb", "b"),
  ])
    cluster.ask(command);
  cluster.cutOff.add(0).add(1);
  expect(outcome(cluster.found(1002, [2, 3, 4]))).toBe("invalid");
  cluster.found(2000, [2, 3, 4], { delayMs: 5000 });
  expect(cluster.node(0).status.isLeader).toBe(false);
  expect(cluster.list().entries).toMatchObject([{ key: "ka", session: "" }]);
  expect(outcome(cluster.ask(lock("k", "a")))).toBe("noSession");
  cluster.ask(create("c"), 2, 4950);
  expect(outcome(cluster.ask(lock("k", "c"), 2, 50))).toBe("delayed");
  expect(outcome(cluster.ask(lock("k", "c")))).toBe("ok");
});

test("AG15: a node founds no group below one that it has heard of", () => {
  expect(outcome(new Cluster().found(500, [3]))).toBe("invalid");
});

test("AG15: a sole voter that hears of a newer group while it syncs its vote does not lead", () => {
  const cluster = new Cluster(1);
  const group = { ...cluster.group, id: 2000 };
  cluster.hung.add(0);
  cluster.post(0, { type: "resign" });
  cluster.pass(2000);
  cluster.publish(group);
  cluster.post(0, { type: "stored" });
  cluster.pass(0);
  expect(cluster.leader).toBe(-1);
});

test("AG15: the group of an interrupted recovery does not come alive beside the next (seeds 3602 and 3953)", () => {
  const cluster = new Cluster(1);
  cluster.cutOff.add(1);
  cluster.found(2000, [1, 2]);
  for (const n of [0, 1, 2]) cluster.ask({ op: "fence", group: 2999 }, n);
  cluster.cutOff.clear();
  cluster.pass(20_000);
  expect(cluster.leader).toBe(-1);
  expect(outcome(cluster.found(2500, [2]))).toBe("invalid");
  expect(outcome(cluster.found(3000, [0]))).toBe("ok");
  expect(outcome(cluster.ask(set("k"), 2, 500))).toBe("ok");
});

test("AG15: a recovery's lock delay can be changed only while it runs", () => {
  const cluster = new Cluster(1);
  cluster.found(2000, [0], { delayMs: 600_000 });
  cluster.ask(create("s"));
  expect(cluster.ask({ op: "delay", delayMs: 1000 })).toMatchObject({ status: { delayMs: 1000 } });
  expect(outcome(cluster.ask(lock("k", "s"), 0, 1100))).toBe("delayed");
  expect(cluster.ask({ op: "delay", delayMs: 1000 })).toMatchObject({ status: { delayMs: 0 } });
  expect(outcome(cluster.ask(lock("k", "s")))).toBe("ok");
});
