/** A cluster whose nodes all name one bootstrap node, as people do: whoever leaves finds the others when it is back. */
import { describe, expect, test } from "vitest";
import type { Address } from "../../../../core/base/ids.ts";
import { maxRemembered, sampleMembers } from "../../../../core/swim/remembered-members.ts";
import { SwimLab } from "../../../../sim/labs/swim/lab.ts";
import { calmWithin, expectSafe, range } from "./lab-checks.ts";
import { identity, record, Solo, tag } from "./solo.ts";

const nodes = 4;
/** All sets of nodes but the empty one. */
const subsets = range(1, 1 << nodes).map((bits) =>
  range(0, nodes).filter((n) => (bits & (1 << n)) !== 0),
);

interface Story {
  /** Those that return know whom they knew. */
  readonly memory: boolean;
  /** Those that stay do not look for a bootstrap node that has left, as programs before this rule. */
  readonly oldStayers: boolean;
  /** The bootstrap node is the last to return. */
  readonly seedLast: boolean;
}

function leaveAndReturn(leavers: readonly number[], story: Story): void {
  const lab = new SwimLab({ seed: `lone-seed-${leavers.join("-")}`, nodes: 0 });
  for (let n = 0; n < nodes; n++) lab.addNode();
  for (const { n } of lab.nodes) lab.boot(n, n === 0 ? [] : [0], null);
  calmWithin(lab, 10);
  for (const n of range(0, nodes)) {
    const known = lab.node(n).membership?.aliveAddresses() ?? [];
    if (story.memory) lab.node(n).remembered = sampleMembers(known);
    if (story.oldStayers && !leavers.includes(n)) lab.reseed(n, []);
  }
  for (const n of leavers) lab.leave(n);
  lab.runUntil(lab.nowMs + 5000);
  const order = story.seedLast ? leavers.toReversed() : leavers;
  for (const n of order) {
    lab.restart(n, n === 0 ? [] : [0], !story.memory);
    lab.runUntil(lab.nowMs + 700);
  }
  calmWithin(lab, 15);
  expect([...lab.running()]).toHaveLength(nodes);
  expectSafe(lab);
}

describe("a cluster of which all name one bootstrap node", () => {
  for (const seedLast of [false, true]) {
    const order = seedLast ? "the bootstrap node last" : "the bootstrap node first";
    test(`SW29: any of them leave and return, ${order}, and are one cluster again`, () => {
      for (const leavers of subsets) {
        leaveAndReturn(leavers, { memory: true, oldStayers: false, seedLast });
      }
    });

    test(`SW29: so they are, ${order}, where those who stayed look for nobody who has left`, () => {
      for (const leavers of subsets) {
        leaveAndReturn(leavers, { memory: true, oldStayers: true, seedLast });
      }
    });

    test(`SW21: so they are, ${order}, when those who return remember nobody`, () => {
      for (const leavers of subsets) {
        leaveAndReturn(leavers, { memory: false, oldStayers: false, seedLast });
      }
    });
  }

  test("SW21: a bootstrap node that has left is pinged only by the nodes that list it as a bootstrap node", () => {
    const [a, b] = [identity("a"), identity("b")];
    for (const seeds of [["a"], []]) {
      const solo = new Solo().start(seeds);
      const records = [
        record(a, "alive", 0, { full: true }),
        record(b, "alive", 0, { full: true }),
      ];
      solo.deliver(a, { kind: "joinReply", source: tag(a).lo, size: 3, records });
      solo.hear(b, record(a, "left", 0));
      solo.take();
      let knocks = 0;
      for (let i = 0; i < 20; i++) {
        solo.advance(200);
        knocks += solo.take("ping").filter(({ to }) => to === a.address).length;
      }
      expect(knocks > 0).toBe(seeds.length > 0);
    }
  });

  test("SW29: members from the last run are asked along with the bootstrap nodes, and eventually forgotten", () => {
    const solo = new Solo({ config: { downRetentionMs: 60_000 } }).start(
      ["s1"],
      ["k1", "k2", "self", "s1"],
    );
    expect(solo.take("join").map(({ to }) => to)).toEqual(["s1", "k1", "k2"]);
    const seed = identity("s1");
    const records = [record(seed, "alive", 0, { full: true })];
    solo.deliver(seed, { kind: "joinReply", source: tag(seed).lo, size: 2, records });
    solo.take();
    const knocked = (): string[] => {
      const to = new Set<string>();
      for (let i = 0; i < 50; i++) {
        solo.advance(200);
        for (const ping of solo.take("ping")) if (ping.to !== seed.address) to.add(ping.to);
      }
      return [...to].sort();
    };
    expect(knocked()).toEqual(["k1", "k2"]);
    solo.advance(60_000);
    solo.take();
    expect(knocked()).toEqual([]);
  });

  test("SW29: of a large cluster a few are remembered, from all over the list", () => {
    const many = range(0, 1000).map((n) => `n${String(n).padStart(4, "0")}` as Address);
    const some = sampleMembers(many);
    expect(new Set(some).size).toBe(maxRemembered);
    expect(some.at(-1)?.startsWith("n09")).toBe(true);
    expect(sampleMembers(many.slice(0, 3))).toEqual(many.slice(0, 3));
  });
});
