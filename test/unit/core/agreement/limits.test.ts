import { expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../../../../core/agreement/config.ts";
import { blankEntry } from "../../../../core/agreement/operations.ts";
import { State } from "../../../../core/agreement/state.ts";
import { Cluster, create, lock, outcome, set, txn } from "./cluster.ts";

const times = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));
const manyKeys = (count: number, prefix = "k/") =>
  times(count, (i) => blankEntry(`${prefix}${i}`, 1));

function fill(cluster: Cluster): void {
  for (let [i, bytes] = [0, limits.valueBytes as number]; bytes > 0; i++)
    if (outcome(cluster.ask(set(`k/${i}`, bytes))) !== "ok") bytes >>= 1;
}

test("AG16: a full state refuses what would grow it, and takes all else", () => {
  const cluster = new Cluster();
  cluster.ask(create("s"));
  fill(cluster);
  const commands = [
    set("k/new"),
    create("too many"),
    { op: "renew", id: "s" } as const,
    set("k/0"),
    set("k/new"),
  ];
  expect(commands.map((one) => outcome(cluster.ask(one)))).toEqual([
    "full",
    "full",
    "ok",
    "ok",
    "ok",
  ]);
  const tree = { verb: "get-tree", key: "k" } as const;
  expect([txn(tree), txn(tree, tree)].map((one) => outcome(cluster.ask(one, 3)))).toEqual([
    "ok",
    "tooLarge",
  ]);
});

test("AG06, AG16: lock delays fit into a full state, and a new voter gets all of it", () => {
  const cluster = new Cluster();
  cluster.ask(create("s", { lockDelayMs: 60_000 }));
  for (let i = 0; i < 100; i++) cluster.ask(lock(`k${i}`, "s"));
  fill(cluster);
  expect(outcome(cluster.ask({ op: "destroy", id: "s" }))).toBe("ok");
  const { bytes, keys } = cluster.node(0).status;
  expect(bytes).toBeLessThanOrEqual(limits.stateBytes);
  cluster.ask(cluster.configure([3]), 0, 1000);
  expect(cluster.node(3).status).toMatchObject({ isLeader: true, bytes, keys });
});

test("AG16: no group is founded with more keys than a state may have", () => {
  const value = new Uint8Array(limits.valueBytes);
  const keys = times(33, (i) => ({ ...blankEntry(`k${i}`, 1), value }));
  expect(outcome(new Cluster().found(2000, [3], { keys }))).toBe("tooLarge");
});

test.each([
  ["a long value", "tooLarge", set("k", limits.valueBytes + 1)],
  [
    "too many operations",
    "tooLarge",
    txn(...times(65, () => ({ verb: "set", key: "k" }) as const)),
  ],
  ["a long key", "invalid", set("k".repeat(limits.keyBytes + 1))],
  ["a key outside the prefixes", "notAgreed", set("other")],
  ["a long session id", "invalid", create("s".repeat(limits.idBytes + 1))],
  ["a fraction of a millisecond", "invalid", create("s", { lockDelayMs: 0.5 })],
  ["long flags", "invalid", txn({ verb: "set", key: "k", flags: "0".repeat(21) })],
])("AG16, AG19: a command with %s is %s, at the leader and elsewhere", (_what, code, command) => {
  const cluster = new Cluster();
  expect([0, 3].map((n) => outcome(cluster.ask(command, n)))).toEqual([code, code]);
  expect(outcome(cluster.ask(set("k")))).toBe("ok");
});

test("AG19: keys with lone surrogates are the same keys at the leader as at its followers", () => {
  const cluster = new Cluster();
  for (const key of ["k\ud800", "k\ud801"]) cluster.ask(set(key));
  expect(cluster.node(0).status.keys).toBe(cluster.node(1).status.keys);
});

test("AG17: blocking reads leave places for writes, and writes for renewals", () => {
  const cluster = new Cluster();
  const read = { op: "get", key: "k", after: cluster.list().index } as const;
  cluster.hung.add(1).add(2);
  for (const [command, share] of [
    [read, 0.5],
    [set("k2"), 0.25],
    [{ op: "renew", id: "s" }, 0.25],
  ] as const) {
    cluster.answers.clear();
    times(share * limits.waiting, () => cluster.begin(command));
    expect([0, 3].map((n) => outcome(cluster.ask(command, n)))).toEqual(["busy", "busy"]);
    expect(cluster.answers.size).toBe(2);
  }
  cluster.pass(8000);
  cluster.hung.clear();
  for (const n of [1, 2]) cluster.post(n, { type: "stored" });
  expect(outcome(cluster.ask(set("k"), 0))).toBe("ok");
});

test("AG17: a renewal overtakes waiting work", () => {
  const cluster = new Cluster(3, manyKeys(2000));
  cluster.answers.clear();
  times(100, () => cluster.begin({ op: "list", key: "k" }));
  const id = cluster.begin({ op: "renew", id: "s" });
  cluster.pass(0);
  expect([...cluster.answers.keys()].indexOf(id)).toBeLessThan(3);
});

test.each([1, 3])(
  "AG18: with %i voters, one event answers few of the large lists that a write wakes",
  (voters) => {
    const cluster = new Cluster(voters, manyKeys(2000));
    const after = cluster.list().index;
    const ids = times(200, () => cluster.begin({ op: "list", key: "k", after }));
    let most = 0;
    cluster.observe = (effects) =>
      (most = Math.max(most, effects.filter(({ type }) => type === "answer").length));
    cluster.ask(set("k"));
    expect(new Set(ids.map((id) => outcome(cluster.answers.get(id))))).toEqual(new Set(["ok"]));
    expect(most).toBeLessThan(4);
  },
);

test("AG18: thousands of blocked lists are confirmed without reading their keys again", () => {
  const cluster = new Cluster(3, manyKeys(2000));
  const after = cluster.list().index;
  const ids = times(4000, (i) => cluster.begin({ op: "list", key: `k/${i % 100}`, after }));
  cluster.pass(0);
  const under = vi.spyOn(State.prototype, "under");
  onTestFinished(() => under.mockRestore());
  for (let i = 0; i < 3; i++) cluster.ask(set("k", i), 0, 1000);
  expect(under.mock.calls.length).toBe(0);
  expect(ids.filter((id) => cluster.answers.has(id))).toEqual([]);
});

test("AG18: to delete many keys and undo it costs about the same at either end of the key order", () => {
  const cluster = new Cluster(1, [
    ...manyKeys(10_000, "ka"),
    ...manyKeys(40_000, "km"),
    ...manyKeys(10_000, "kz"),
  ]);
  const before = cluster
    .list()
    .entries.map(({ key }) => key)
    .join();
  const costUs = (key: string): number => {
    const began = process.threadCpuUsage();
    cluster.ask(txn({ verb: "delete-tree", key }, { verb: "get", key }));
    const { user, system } = process.threadCpuUsage(began);
    return user + system;
  };
  const least = (key: string) => Math.min(...times(3, () => costUs(key)));
  expect(least("ka")).toBeLessThan(4 * least("kz"));
  expect(
    cluster
      .list()
      .entries.map(({ key }) => key)
      .join(),
  ).toBe(before);
});
