import { expect, test } from "vitest";
import { type Address, actorId, address, nodeId } from "../../../../core/base/ids.ts";
import type { Interval } from "../../../../core/base/interval-set.ts";
import { Allocator } from "../../../../core/sequence/allocator.ts";
import type { AllocatorView } from "../../../../core/sequence/peers.ts";
import { Ranges } from "../../../../core/sequence/ranges.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { actor, Cluster, list, max } from "./cluster.ts";

test("SQ02: one of two members that is down prevents claims until it is forgotten", () => {
  const cluster = new Cluster("ab");
  expect(cluster.claims("bc", { down: list("a") })).toBe(false);
  expect(cluster.nodes.get("c")?.awaited).toEqual(["a"]);
  expect(cluster.claims("bc", { forgotten: list("a") })).toBe(true);
});

test("SQ03: a minority that is down prevents no claim, and wins none", () => {
  const cluster = new Cluster("abcde");
  expect(cluster.claims("ab", { down: list("cde") })).toBe(false);
  expect(cluster.claims("cde", { down: list("ab") })).toBe(true);
  expect(cluster.claims("ab", { down: list("cde") })).toBe(false);
});

test("SQ08: hosts that are lost one by one never add up to a majority", () => {
  const cluster = new Cluster("abcdefg");
  for (let left = 6; left >= 2; left--)
    cluster.run("abcdefg".slice(0, left), { down: list("abcdefg".slice(left)) }, 70_000);
  expect(cluster.claims("ab", { down: list("cdefg") })).toBe(true);
});

test("SQ08: a lost host that is still listed as running delays no renewal (search:churn, bootstrap node 1)", () => {
  const cluster = new Cluster("abc");
  cluster.unanswering = "c";
  cluster.run("abcd", {}, 2000);
  expect(cluster.claims("ad", { down: list("bc") })).toBe(true);
});

test("SQ08: a member that never answers causes no endless renewals", () => {
  const cluster = new Cluster("abc");
  cluster.unanswering = "c";
  cluster.run("abcd");
  const { term } = cluster.ranges("a");
  cluster.run("abcd", {}, 120_000);
  expect(cluster.ranges("a").term).toBe(term);
});

test("SQ08: any two of three members can claim, whichever was down before", () => {
  const cluster = new Cluster("abc");
  cluster.run("ab", { down: list("c") }, 200_000);
  expect(cluster.claims("ac", { down: list("b") })).toBe(true);
});

test("SQ02: the first claim needs a bootstrap node's answer, and most of the bootstrap nodes", () => {
  expect(new Cluster().claims("ab", { hasJoined: false })).toBe(false);
  expect(new Cluster().claims("ab", { bootstrapNodes: 3 })).toBe(false);
  expect(new Cluster().claims("abc", { bootstrapNodes: 3 })).toBe(true);
});

test("SQ02: of two claims to one range, a voter grants only the first", () => {
  const node = new Cluster("ab").nodes.get("b") as Allocator;
  const vote = (id: number, hash: number) => {
    const claim = {
      kind: "claim",
      id,
      hash,
      isPoll: false,
      ranges: [[5e6, 6e6]],
      absent: [],
      roster: [],
      term: 1,
      granted: [],
    } as const;
    const { sends } = node.step(0, { view: node.peers.view, heard: [[address("a"), claim]] }, []);
    return sends[0]?.[1] as { hash: number; isGranted: boolean };
  };
  const { hash } = vote(0, 0);
  expect([1, 1, 2].map((id) => vote(id, hash).isGranted)).toEqual([true, true, false]);
});

test("SQ03: newcomers do not make a majority", () => {
  const cluster = new Cluster("xyz");
  expect(cluster.claims("abcx")).toBe(false);
  expect(cluster.claims("dyz")).toBe(true);
});

test("SQ03: a voter that missed the outcome makes no majority with those it left out", () => {
  const cluster = new Cluster("abcde");
  cluster.deaf = "c";
  // Time for one renewal. A second would tell c of the first.
  cluster.run("abc", {}, 400);
  expect(cluster.ranges("a").witnesses).toEqual(list("abc"));
  expect(cluster.claims("cde")).toBe(false);
  expect(cluster.claims("ab")).toBe(true);
});

test("SQ03: a node that has lost its disk is no witness", () => {
  const cluster = new Cluster("abc");
  expect(cluster.claims("ab")).toBe(true);
  cluster.nodes.delete("b");
  expect(cluster.claims("bc")).toBe(false);
});

test.each([
  ["cd", ""],
  ["c", "d"],
  ["", "cd"],
])(
  "SQ03: a minority does not win when the majority loses hosts (forgotten: '%s', emptied: '%s')",
  (forgotten, emptied) => {
    const cluster = new Cluster("abcde");
    expect(cluster.claims("cde")).toBe(true);
    for (const name of emptied) cluster.nodes.delete(name);
    expect(cluster.claims(`ab${emptied}`, { forgotten: list(forgotten) })).toBe(false);
    expect(cluster.nodes.get("a")?.awaited).toEqual(["e"]);
    expect(cluster.claims(`abe${emptied}`, { forgotten: list(forgotten) })).toBe(true);
  },
);

test("SQ03: a minority claims once all absent members are forgotten", () => {
  expect(new Cluster("abcde").claims("ab", { forgotten: list("cde") })).toBe(true);
});

test("SQ12: a restored node claims nothing until a silent bootstrap node has voted or is forgotten", () => {
  const unheard = list("c");
  expect(new Cluster().claims("ab", { unheard })).toBe(false);
  expect(new Cluster().claims("abc", { unheard })).toBe(true);
  expect(new Cluster().claims("ab", { unheard, forgotten: unheard })).toBe(true);
});

test("SQ03: a fleet that replaces all its nodes one by one can still claim", () => {
  const cluster = new Cluster("abc");
  for (const side of ["bcd", "cde", "def"]) cluster.run(side, {}, 70_000);
  expect(cluster.claims("def")).toBe(true);
});

test("SQ09: a majority that has resigned blocks nothing, and cannot claim if it returns elsewhere", () => {
  const cluster = new Cluster("abc");
  const a = cluster.nodes.get("a") as Allocator;
  for (const name of list("bc")) {
    const node = cluster.nodes.get(name) as Allocator;
    const { view, ranges, rng } = node.peers;
    const { sends } = node.step(0, { view: { ...view, isLeaving: true }, heard: [] }, []);
    a.step(0, { view: a.peers.view, heard: sends.map(([, message]) => [name, message]) }, []);
    cluster.nodes.set(name, new Allocator(new Ranges(actor, ranges.toSave()), rng, view));
  }
  expect(cluster.claims("bc")).toBe(false);
  expect(cluster.claims("ad")).toBe(true);
});

test("SQ04: a repeated answer does not bring back numbers that were lent on", () => {
  const [lender, borrower] = list("ab") as [Address, Address];
  const view = (new Cluster("ab").nodes.get(borrower) as Allocator).peers.view;
  const ranges = new Ranges(actor);
  const node = new Allocator(ranges, createRng("b"), view);
  const { sends } = node.step(0, { view, heard: [] }, [[1, max]]);
  const [id = 0] = sends.flatMap(([, sent]) => (sent.kind === "borrow" ? sent.id : []));
  const loan = { kind: "lent", id, ranges: [[1, 200_000]], granted: [[1, 200_000]] } as const;
  node.step(1, { view, heard: [[lender, loan]] }, []);
  expect(ranges.lend({ from: 1, max, count: 1000 })).not.toEqual([]);
  const kept = ranges.owned(1, max);
  node.step(2, { view, heard: [[lender, loan]] }, []);
  expect(ranges.owned(1, max)).toEqual(kept);
});

test("SQ04: a newcomer borrows while a member is down, also in a small window", () => {
  const cluster = new Cluster();
  cluster.windows.push([1, 32_767]);
  cluster.run("ab");
  cluster.run("bc", { down: list("a") });
  expect(cluster.ranges("c").countOwned(1, max)).toBeGreaterThan(49_152 / 2);
  expect(cluster.ranges("c").countOwned(1, 32_767)).toBe(1024);
});

test("SQ05: a small window that lost disks have drained stays low, and starves no other", () => {
  const cluster = new Cluster();
  cluster.windows.push([1, 32_767]);
  cluster.run("abc");
  for (const name of "ab") cluster.nodes.delete(name);
  cluster.run("abc");
  const low = [...cluster.nodes.values()].flatMap((node) => node.low(cluster.windows));
  expect(new Set(low.map((want) => want.max))).toEqual(new Set([32_767]));
  for (const name of "abc") expect(cluster.ranges(name).countOwned(1, 32_767)).toBeGreaterThan(0);
});

test("SQ05: 200 nodes that start together fill their reserves from one claim, and fall silent", () => {
  const names = Array.from({ length: 200 }, (_, i) => `n${i}`);
  const cluster = new Cluster(names);
  for (const name of names) expect(cluster.ranges(name).spare.count).toBeGreaterThanOrEqual(32_768);
  expect(cluster.ranges("n0").granted.count).toBe(names.length * 2 ** 16);
  cluster.sent = 0;
  cluster.run(names, {}, 70_000);
  expect(cluster.sent).toBe(0);
});

test("SQ06: a value is the least owned number that fits the increment", () => {
  const ranges = new Ranges(actor);
  ranges.gain([10, 40]);
  ranges.gain([90, 200]);
  expect([1, 151, 201].map((from) => ranges.take(from, max, 50))).toEqual([101, 151, null]);
  expect(ranges.take(41, 89, 1)).toBeNull();
  expect(ranges.countOwned(21, 20)).toBe(0);
  expect(new Ranges(actor, ranges.toSave()).take(1, max, 1)).toBe(10);
  expect(new Ranges(actorId("b".repeat(32)), ranges.toSave()).take(1, max, 1)).toBeNull();
});

test("SQ05, SQ06: a sequence has its reserve where it stands, and never jumps to the range of another", () => {
  const cluster = new Cluster();
  const starts = [11, 50_000_000, 2_147_000_000];
  cluster.windows = starts.map((from) => [from, max]);
  cluster.run("ab");
  for (const name of "ab")
    for (const from of starts)
      expect(cluster.ranges(name).countOwned(from, from + 2 ** 20)).toBeGreaterThanOrEqual(32_768);
  expect(cluster.ranges("a").take(1, max, 1)).toBe(11);
  expect(cluster.ranges("a").take(5_000_000, max, 1)).toBeNull();
  let from = 11;
  for (const name of "ab".repeat(10)) {
    const key = cluster.ranges(name).take(from, max, 1) as number;
    expect(key).toBeGreaterThanOrEqual(from);
    expect(key).toBeLessThan(from + 2 ** 21);
    from = key + 1;
    cluster.windows[0] = [from, max];
    cluster.run("ab");
  }
  for (const name of "ab")
    expect(cluster.ranges(name).lastGiven(from, max)).toBeLessThan(from + 2 ** 22);
  expect(cluster.ranges("a").lastGiven(11, max)).toBeGreaterThanOrEqual(from - 1);
});

test("SQ04: a borrower that is restored again and again finds small numbers above its last key", () => {
  const cluster = new Cluster();
  let from = 1;
  for (let i = 0; i < 5; i++) {
    cluster.nodes.delete("b");
    cluster.windows = [[from, 32_767]];
    cluster.run("ab");
    const key = cluster.ranges("b").take(from, 32_767, 1) as number;
    expect(key).toBeGreaterThanOrEqual(from);
    from = key + 1;
  }
});

/** The member list of the nodes `names`, which are at the addresses `places`. */
function membersAt(names: string, places: string): Pick<AllocatorView, "members"> {
  const members = list(places).map((at, i) => {
    const name = names.charAt(i);
    return {
      address: at,
      name,
      nodeId: nodeId(name.repeat(32)),
      epoch: 1,
      state: "alive" as const,
    };
  });
  return { members };
}

/** The nodes a, b and c have claimed numbers, and restart at these addresses. */
function movedTo(places: string, as = actor): Cluster {
  const cluster = new Cluster();
  cluster.run("abc", membersAt("abc", "abc"));
  const before = [...cluster.nodes.values()];
  cluster.nodes.clear();
  for (const [i, { peers }] of before.entries()) {
    const ranges = new Ranges(as, peers.ranges.toSave());
    cluster.nodes.set(places.charAt(i), new Allocator(ranges, peers.rng, peers.view));
  }
  return cluster;
}

test.each(["xyz", "bac", "bcx"])("SQ10: claims go on when all nodes restart at %s", (places) => {
  for (const as of [actor, actorId("b".repeat(32))])
    expect(movedTo(places, as).claims(places, membersAt("abc", places))).toBe(true);
});

test("SQ10: witnesses that have moved count, and newcomers at their addresses do not", () => {
  const cluster = movedTo("ayz");
  expect(cluster.claims("abc", membersAt("ade", "abc"))).toBe(false);
  expect(cluster.claims("yz", membersAt("bc", "yz"))).toBe(true);
});

test("SQ08: voters that restart before they hear of a won claim become witnesses (seed sweep/7363)", () => {
  const cluster = new Cluster("vwx");
  cluster.deaf = "yz";
  cluster.run("vwxyz");
  for (const name of "xyz") {
    const { ranges, view } = (cluster.nodes.get(name) as Allocator).peers;
    const stored = new Ranges(actor, ranges.toSave());
    cluster.nodes.set(name, new Allocator(stored, createRng(`${name}/2`), view));
  }
  cluster.deaf = "";
  expect(cluster.claims("xyz")).toBe(true);
});

test("SQ10: a placeholder that is known only from another roster is recognized by its name", () => {
  const cluster = movedTo("xyz", actorId("b".repeat(32)));
  cluster.ranges("x").enrol(list(["q/b"]));
  expect(cluster.claims("xyz", membersAt("abc", "xyz"))).toBe(true);
});

test("SQ11: a newcomer that outlives the others by a moment gives none of their numbers (seed sweep/1015)", () => {
  const cluster = new Cluster("ab");
  cluster.run("abc", {}, 10);
  cluster.run("cd", { forgotten: list("ab") });
  const [[first]] = cluster.ranges("c").owned(1, max) as [Interval];
  expect(first).toBeGreaterThan(cluster.ranges("a").granted.max as number);
});

test.each([
  ["the same claim no longer count (seed sweep/3120)", 7, "cd"],
  ["different claims still count, since the first may have voted again", 8, "acd"],
])("SQ09: nodes that resign with votes for %s", (_title, second, pending) => {
  const node = new Cluster("abcd").nodes.get("d") as Allocator;
  const { view, ranges } = node.peers;
  const resign = { kind: "resign", term: ranges.term, pending: list("abcd"), granted: [] } as const;
  const heard = [
    [address("a"), { ...resign, id: 7 }],
    [address("b"), { ...resign, id: second }],
  ] as const;
  node.step(10_000, { view, heard }, []);
  expect(ranges.pending.toSorted().join("")).toBe(pending);
});

test("SQ10: a node that is no witness vouches for its own former address (seed sweep/1634)", () => {
  const cluster = movedTo("x", actorId("b".repeat(32)));
  const view = { ...membersAt("ad", "xd"), forgotten: list("bc") };
  cluster.run("xd", view, 10);
  cluster.ranges("d").enrol(list("a"));
  expect(cluster.claims("xd", view)).toBe(true);
});

test("SQ11: a node that restarts tells the newcomers in its first view (seed sweep/8947)", () => {
  const { ranges, rng, view: before } = (new Cluster("ab").nodes.get("b") as Allocator).peers;
  const view = { ...before, up: list("ac") };
  const { sends } = new Allocator(ranges, rng, view).step(0, { view, heard: [] }, []);
  expect(sends).toMatchObject([["c", { granted: ranges.granted.ranges() }]]);
});

test("SQ15: a roster that changes at every step causes no flood of claims (seed sweep/6446)", () => {
  const leader = new Cluster("abc").nodes.get("a") as Allocator;
  const { view } = leader.peers;
  const borrow = { kind: "borrow", id: 1, from: 5e6, max, count: 1, mayClaim: true } as const;
  leader.step(10_000, { view, heard: [[address("b"), borrow]] }, []);
  const claimsAt = (nowMs: number, more: Partial<AllocatorView>) =>
    leader
      .step(nowMs, { view: { ...view, ...more }, heard: [] }, [])
      .sends.filter(([to, { kind }]) => to === "b" && kind === "claim").length;
  let claims = 0;
  for (let i = 0; i < 100; i++)
    claims += claimsAt(10_000 + i, i % 2 === 0 ? { down: list("z") } : { forgotten: list("z") });
  expect(claims).toBe(4);
  expect(claimsAt(11_000, {})).toBe(1);
});

test.each(["a", "b", "ab", "bc"])(
  "SQ16: claims go on if only %s have forgotten a member (seed sweep/9178)",
  (names) => {
    const cluster = new Cluster("abcd");
    for (const name of names) cluster.forgottenBy.set(name, list("d"));
    expect(cluster.claims("abc")).toBe(true);
  },
);

test("SQ03, SQ16: a minority does not claim because its leader alone has forgotten the others", () => {
  const cluster = new Cluster("abcde");
  cluster.forgottenBy.set("a", list("cde"));
  expect(cluster.claims("ab")).toBe(false);
});
