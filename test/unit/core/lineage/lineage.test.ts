import { expect, test } from "vitest";
import { type Address, address, type NodeId } from "../../../../core/base/ids.ts";
import type { History } from "../../../../core/lineage/greeting.ts";
import { Lineage, type LineageHost, type SavedLineage } from "../../../../core/lineage/lineage.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import type { Claim } from "../../../../core/sequence/claims.ts";

let ids = 0;

/** A node at a one-letter address. Its bootstrap nodes are a string of such letters. */
class Node {
  readonly nodeId = String(1e9 - ++ids).padStart(32, "0") as NodeId;
  readonly peers = new Set<Node>();
  self: Address;
  actors = new Set<string>();
  history: History = "none";
  saved: SavedLineage | null = null;
  claims: Claim[] = [];
  hasReserve = true;
  isComplete = true;
  lineage!: Lineage;

  constructor(self: string, bootstrapNodes = "") {
    this.self = address(self);
    this.restart(bootstrapNodes);
  }

  restart(bootstrapNodes: string, mergeWith = ""): this {
    const host: LineageHost = {
      self: this.self,
      nodeId: this.nodeId,
      bootstrap: bootstrapNodes.split(""),
      mergeWith: mergeWith.split(""),
      former: [...this.peers],
      bootstrapNodes: () => bootstrapNodes.replace(this.self, "").split("").map(address),
      knows: (at: Address) => [...this.peers].some(({ self }) => self === at),
      actors: () => [...this.actors].sort(),
      history: () => this.history,
      claims: () => this.claims,
      save: (saved: SavedLineage) => (this.saved = saved),
      yieldTo: (_peer, saved, done) => {
        this.saved = saved;
        this.hasReserve = false;
        this.claims = [];
        done(true);
      },
      joinAgain: () => (this.isComplete = false),
    };
    this.lineage = new Lineage(host, this.saved);
    return this;
  }

  write(history: History = "rows"): this {
    this.lineage.ready();
    this.history = history;
    this.actors.add(`a${this.nodeId.slice(1)}`);
    return this;
  }

  dial(to: Node): boolean {
    if (!to.lineage.admit(this.self, this.lineage.greeting(to.self))) return false;
    if (!this.lineage.admit(to.self, to.lineage.greeting(this.self))) return false;
    if (!this.lineage.hears(to.self) || !to.lineage.hears(this.self)) return this.dial(to);
    this.peers.add(to);
    to.peers.add(this);
    return true;
  }

  pull(from: Node): this {
    if (!this.dial(from)) return this;
    this.actors = new Set([...this.actors, ...from.actors]);
    if (this.history === "none") this.history = from.history;
    return this;
  }
}

const meet = (a: Node, b: Node): boolean => a.dial(b) || b.dial(a);

test("LN01: bootstrap nodes that were added after the first write admit nobody", () => {
  const [a, x] = [new Node("a").write(), new Node("x").write()];
  expect(meet(a.restart("ax"), x.restart("ax"))).toBe(false);
});

test("LN01: another cluster is refused at the address of a former member", () => {
  const a = new Node("a", "ab").write();
  new Node("b", "ab").pull(a);
  expect(meet(a, new Node("b", "x").pull(new Node("x").write()))).toBe(false);
});

test("LN02: an empty node with bootstrap nodes of two clusters joins one, even before data arrives", () => {
  const e = new Node("e", "aex");
  e.lineage.ready();
  expect(e.dial(new Node("a").write())).toBe(true);
  expect(meet(e.restart("aex"), new Node("x").write())).toBe(false);
});

test("LN03: a founder admits its bootstrap node, unless that has moved or both have given numbers", () => {
  const founder = () => new Node("b", "ab").write("exclusive");
  expect(founder().dial(new Node("a").write())).toBe(true);
  expect(new Node("a").write().dial(founder())).toBe(true);
  expect(meet(founder(), new Node("a").write("exclusive"))).toBe(false);
  const moved = Object.assign(new Node("x").write(), { self: address("a") }).restart("b");
  expect(meet(founder(), moved)).toBe(false);
});

test.each([
  ["this release", (node: Node) => node],
  ["an earlier release", (node: Node) => Object.assign(node, { saved: null }).restart("abc")],
])(
  "LN03: emptied bootstrap nodes that have given keys refuse a survivor of %s with the same list",
  (_title, start) => {
    const survivor = start(new Node("c", "abc").write("exclusive"));
    expect(meet(new Node("a", "abc").write("exclusive"), survivor)).toBe(false);
  },
);

test("LN07: empty nodes yield one after the other, except one that has given a key meanwhile", () => {
  const a = new Node("a").write("exclusive");
  const b = new Node("b", "abcd");
  b.lineage.ready();
  const [c, d] = [new Node("c", "abcd").pull(b), new Node("d", "abcd").pull(b)];
  expect(a.dial(b)).toBe(true);
  expect(b.lineage.hears(c.self)).toBe(false);
  expect([c.dial(b), meet(d.write("exclusive"), b)]).toEqual([true, false]);
  expect([a, b, c].map((node) => node.hasReserve || node.isComplete)).toEqual([true, false, false]);
});

test("LN01: a member with the lineage that release 0.4.0 stored is admitted by its marks", () => {
  const a = new Node("a").write("exclusive");
  const b = new Node("b", "a").pull(a);
  const { marks } = b.lineage.greeting(a.self);
  b.saved = { stage: "member", marks, unmetSeeds: [], foundedAt: null };
  expect(b.restart("a").dial(a)).toBe(true);
  expect(a.hasReserve && b.hasReserve).toBe(true);
});

test("LN04: a first node that lost its disk is taken back, unless it has given numbers", () => {
  const b = new Node("b", "a").pull(new Node("a").write());
  expect(meet(b, new Node("a").write("exclusive"))).toBe(false);
  expect(b.dial(new Node("a").write())).toBe(true);
});

test("LN05: one node's setting merges two clusters for good", () => {
  const [a, x] = [new Node("a").write("exclusive"), new Node("x").write("exclusive")];
  const [b, y] = [new Node("b", "a").pull(a), new Node("y", "x").pull(x)];
  expect(x.restart("a", "a").dial(a)).toBe(true);
  expect(b.pull(x.restart("")).dial(y)).toBe(true);
});

test("LN06: members that are upgraded apart meet again, even without a common actor", () => {
  const [a, b] = [new Node("a"), new Node("b", "a")];
  b.dial(a);
  for (const node of [a, b]) Object.assign(node.write("exclusive"), { saved: null }).restart("");
  expect(a.dial(b)).toBe(true);
});

test("LN06: a backup of an earlier release is admitted after a hundred replacements", () => {
  let last = new Node("a").write();
  const old = Object.assign(new Node("r"), { actors: last.actors, history: "rows", saved: null });
  for (let i = 0; i < 100; i++) last = new Node("b").pull(last).write();
  Object.assign(last, { saved: null }).restart("");
  expect(old.restart("b").dial(last)).toBe(true);
});

test("LN01, LN03: however two clusters start, each becomes whole and they never mix", () => {
  for (let seed = 0; seed < 200; seed++) {
    const rng = createRng(String(seed));
    const clusters = ["abcde", "vwxyz"].map((names) => {
      const seedsOf = (self: string): string =>
        [names, names.slice(0, 2), names.replace(self, ""), `${names[0]}${self}`][
          seed % 4
        ] as string;
      const nodes = names.split("").map((name) => new Node(name, seedsOf(name)));
      const any = () => nodes[rng.below(nodes.length)] as Node;
      for (let step = rng.below(30); step > 0; step--) {
        const [one, other, draw] = [any(), any(), rng.below(5)];
        if (draw === 0) one.write();
        else if (draw === 1) one.lineage.ready();
        else if (draw === 2) one.restart(seedsOf(one.self));
        else if (one !== other) one[draw === 3 ? "dial" : "pull"](other);
      }
      for (const node of nodes) node.write();
      for (const _ of nodes) for (const a of nodes) for (const b of nodes) if (a !== b) a.pull(b);
      for (const node of nodes) expect(node.actors.size, `seed ${seed}`).toBe(nodes.length);
      return nodes.map((node) => node.restart("abvw"));
    }) as [Node[], Node[]];
    expect(
      clusters[0].some((a) => clusters[1].some((x) => meet(a, x))),
      `seed ${seed}`,
    ).toBe(false);
  }
});

/** Two members that have each claimed 101 to 200 without the other. */
function forked() {
  const a = new Node("a").write("exclusive");
  a.claims = [[1, 100, 1]];
  const b = new Node("b", "a").pull(a);
  a.claims = [[1, 200, 1]];
  b.claims = [[101, 300, 2]];
  return { a, b };
}

test("LN08: members that have won different claims to a number refuse each other, and each other's newcomers", () => {
  const { a, b } = forked();
  expect(meet(a, b)).toBe(false);
  expect(meet(new Node("c", "a").pull(a).restart("a"), b)).toBe(false);
});

test("LN08: a member that has only missed claims is admitted, and learns them", () => {
  const { a, b } = forked();
  b.claims = [];
  expect(meet(a, b)).toBe(true);
  expect(b.lineage.claims).toEqual([[1, 200, 1]]);
});

test("LN08: a merge that an operator orders at one node lasts, and spreads to the others", () => {
  const { a, b } = forked();
  const [c, d] = [new Node("c", "a").pull(a), new Node("d", "b").pull(b)];
  expect(meet(a.restart("", "b"), b)).toBe(true);
  expect([meet(a.restart(""), b), meet(c, b), meet(c, d)]).toEqual([true, true, true]);
});
