/** The life cycle beside real replicas. */
import { describe, expect, test } from "vitest";
import { shuffle } from "../../../../core/base/rng.ts";
import { handOverMs } from "../../../../core/life-cycle/departure.ts";
import { holdWritesMs, LifeCycle } from "../../../../core/life-cycle/life-cycle.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { Cluster, identityOf } from "../node/cluster.ts";

const at = (n: number) => identityOf(n).address;
const all = [0, 1, 2, 3];

class Fleet extends Cluster {
  readonly lifeCycles = new Map<number, LifeCycle>();
  /** Whether nodes arrive with `gossip.new_cluster`. */
  isNew = false;

  /** The first `running` of four nodes are ready, and hold ten versions. */
  constructor(running: number) {
    super({ nodes: 4, absent: all.slice(running) });
    for (const n of all.slice(0, running)) this.attach(n, true).join.end();
    if (running > 0) this.write(0, 10).pass(3000);
  }

  attach(n: number, isComplete: boolean, sharedVersions = 0, isRestored = false) {
    const lifeCycle = new LifeCycle(this.nowMs, {
      replica: this.node(n).replica,
      isReseeded: false,
      activity: () => 0,
      isComplete,
      isRestored,
      sharedVersions,
      rng: createRng(`life/${n}`),
    });
    this.lifeCycles.set(n, lifeCycle);
    return lifeCycle;
  }

  /** Starts an empty node with this bootstrap list. */
  arrive(n: number, list: readonly number[]) {
    const lifeCycle = this.attach(n, false);
    const others = list.filter((seed) => seed !== n).map(at);
    const place = (list[0] ?? n) === n ? "first" : list.includes(n) ? "listed" : "unlisted";
    lifeCycle.bootstrapNodes = { others, place };
    lifeCycle.join.bootstrapNodes = others;
    lifeCycle.isNewCluster = this.isNew;
    this.node(n).down = false;
    this.handle(n, { type: "start", seeds: others });
    return lifeCycle;
  }

  lifeCycle(n: number) {
    return this.lifeCycles.get(n) as LifeCycle;
  }

  write(n: number, count: number) {
    for (let i = 0; i < count; i++) this.put(n, `${n}/${this.nowMs}/${i}`);
    return this;
  }

  /** @returns the phases that each node went through */
  pass(ms: number) {
    const seen = new Map([...this.lifeCycles.keys()].map((n) => [n, new Set<string>()]));
    for (let left = ms; left > 0; left -= 50) {
      for (const [n, lifeCycle] of this.lifeCycles) {
        if (this.node(n).down) continue;
        for (const event of lifeCycle.step(this.nowMs)) this.handle(n, event);
        seen.get(n)?.add(lifeCycle.state.phase);
      }
      this.run(50);
    }
    return [...seen.values()].map((phases) => [...phases].join(" "));
  }

  /** Messages pass, but no rows. */
  withholdRows() {
    this.loses = ({ effect }) => effect.kind === "syncChunks" || effect.kind === "push";
  }
}

describe("arrival", () => {
  test("RD06: empty nodes do not vouch for each other, however long their bootstrap node is away", () => {
    const fleet = new Fleet(1);
    fleet.cut([0], [1, 2, 3]);
    fleet.arrive(1, [0]);
    fleet.arrive(2, [0, 1]);
    fleet.arrive(3, [2]);
    expect(fleet.pass(120_000)).toEqual(["ready", "joining", "joining", "joining"]);
    expect(fleet.lifeCycle(1).state.why).toMatch(/waiting for n0.*gossip.bootstrap/);
    fleet.heal();
    expect(fleet.pass(20_000).slice(1)).toEqual(Array(3).fill("joining ready"));
    expect(fleet.agrees).toBe(true);
  });

  test("RD06: a node whose only source is lost waits until an operator forgets that member", () => {
    const fleet = new Fleet(1);
    fleet.withholdRows();
    fleet.arrive(1, [0]);
    fleet.pass(1000);
    fleet.node(0).down = true;
    expect(fleet.pass(120_000)[1]).toBe("joining");
    fleet.handle(1, { type: "retire", address: at(0) });
    expect(fleet.pass(6000)[1]).toMatch(/ready$/);
  });

  test.each([
    ["waits for silent bootstrap nodes", "unlisted", "silent", "joining"],
    ["waits although it is the first bootstrap node", "first", "silent", "joining"],
    [
      "serves its backup if it is the first bootstrap node of a new cluster",
      "first",
      "silent",
      "joining ready",
    ],
    ["waits although nobody listens at its bootstrap nodes", "unlisted", "closed", "joining"],
  ] as const)("RD12: a restored node %s", (title, place, kind, phases) => {
    const fleet = new Fleet(2);
    fleet.cut([0], [1]);
    fleet.write(0, 1).pass(60_000);
    const lifeCycle = fleet.attach(1, false, 0, true);
    fleet.node(1).replica.peerHoldings.discardReports();
    lifeCycle.bootstrapNodes = { others: [at(0)], place };
    lifeCycle.isNewCluster = title.endsWith("new cluster");
    lifeCycle.join.readiness.unreached(at(0), { kind });
    expect(fleet.pass(30_000)[1]).toBe(phases);
    expect(lifeCycle.hasOnlyBackup).toBe(phases === "joining");
    fleet.heal();
    expect(fleet.pass(120_000)[1]).toMatch(/ready$/);
  });

  test("RD07: a bootstrap node that has been admitted to a cluster with data does not found another", () => {
    const fleet = new Fleet(0);
    fleet.isNew = true;
    fleet.arrive(0, [0, 1]).isBound = true;
    expect(fleet.pass(30_000)).toEqual(["joining"]);
    expect(fleet.lifeCycle(0).awaited).toEqual([at(1)]);
  });

  test("RD07: a node that remembers members of a lost database waits until they are forgotten", () => {
    const fleet = new Fleet(0);
    fleet.isNew = true;
    fleet.arrive(0, [1, 2]).hasLostDatabase = true;
    fleet.arrive(1, [0]);
    expect(fleet.pass(30_000)).toEqual(["joining", "joining"]);
    expect(fleet.lifeCycle(0).awaited).toEqual([at(2)]);
    fleet.handle(0, { type: "retire", address: at(2) });
    for (const phases of fleet.pass(10_000)) expect(phases).toMatch(/ready$/);
  });

  test("SW20: a node whose former peers are all forgotten joins through a new one", () => {
    const fleet = new Fleet(0);
    fleet.attach(0, true).join.bootstrapNodes = [at(2)];
    fleet.node(0).down = false;
    fleet.handle(0, { type: "start", seeds: [], known: [at(2)] });
    fleet.arrive(1, [0]);
    fleet.pass(10_000);
    const { membership } = fleet.node(0).replica;
    expect([membership.aliveCount, membership.joining]).toEqual([1, true]);
    fleet.handle(0, { type: "retire", address: at(2) });
    fleet.pass(60_000);
    expect(membership.joining).toBe(false);
  });

  test.each([
    ["no bootstrap nodes", "", 0],
    ["a common list", "012 012 012", 2],
    ["lists of the others", "12 02 01", 2],
    ["a ring", "1 2 0", 2],
    ["the first of a list, alone", "012", 10],
    ["most of a list", "301 301", 10],
    ["most of the lists of the others", "13 03", 10],
    ["a later one of a list, alone", "102", null],
    ["a list without it", "3", null],
  ])("RD07: founding with %s", (_, lists, afterSec) => {
    for (const isNew of [true, false]) {
      const fleet = new Fleet(0);
      fleet.isNew = isNew;
      const sec = afterSec === 10 && !isNew ? null : afterSec;
      lists.split(" ").forEach((list, n) => fleet.arrive(n, list.split("").map(Number)));
      expect(fleet.pass((sec ?? 120) * 1000).join()).not.toContain("ready");
      for (const phases of fleet.pass(3000)) expect(phases.endsWith("ready")).toBe(sec !== null);
    }
  });

  test("RD07, RD15: whatever their lists, emptied nodes serve nobody while they list the silent node that has the data", () => {
    const rng = createRng("lists");
    for (let run = 0; run < 30; run++) {
      const fleet = new Fleet(1);
      fleet.cut([0], [1, 2, 3]);
      const lists = [1, 2, 3].map(() => {
        const list = all.filter((n) => n === 0 || rng.below(2) === 0);
        shuffle(list, rng);
        return list;
      });
      const lifeCycles = lists.map((list, i) => {
        fleet.pass(rng.below(3) * 4000);
        return fleet.arrive(i + 1, list);
      });
      fleet.pass(40_000);
      for (const { state } of lifeCycles) expect(state.unreadable, lists.join(" ")).not.toBeNull();
      fleet.heal();
      fleet.pass(20_000);
      for (const { state } of lifeCycles) expect(state.unreadable, lists.join(" ")).toBeNull();
      expect(fleet.agrees).toBe(true);
    }
  });

  test("RD07: a bootstrap node does not found a cluster while another empty bootstrap node waits for a node", () => {
    const fleet = new Fleet(1);
    fleet.cut([0], [1, 2]);
    fleet.arrive(1, [1, 2]);
    fleet.arrive(2, [1, 2, 0]);
    expect(fleet.pass(60_000)).toEqual(["ready", "joining", "joining"]);
  });

  test("RD04: a first bootstrap node that starts alone is ready seconds before it would refuse a held write", () => {
    const fleet = new Fleet(0);
    fleet.isNew = true;
    fleet.arrive(0, [0, 1, 2]);
    expect(fleet.pass(holdWritesMs - 3000)).toEqual(["joining ready"]);
  });
});

describe("readers", () => {
  test("RD15: an empty node turns them away until it has the data, also after a restart halfway", () => {
    const fleet = new Fleet(1);
    fleet.withholdRows();
    const first = fleet.arrive(1, [0]);
    expect(first.state.unreadable).not.toBeNull();
    fleet.pass(120_000);
    expect(first.state.unreadable).toContain("10 are missing");
    expect(fleet.attach(1, first.isComplete).state.unreadable).not.toBeNull();
    fleet.heal();
    fleet.pass(20_000);
    expect(fleet.lifeCycle(1).state.unreadable).toBeNull();
  });

  test("RD15: a node that restarts with its data serves them at once, alone, far behind or stale", () => {
    const fleet = new Fleet(3);
    fleet.cut([0, 1], [2]);
    const lifeCycle = fleet.attach(2, true);
    expect(lifeCycle.state).toMatchObject({ phase: "joining", unreadable: null });
    fleet.write(0, 50).pass(30_000);
    fleet.withholdRows();
    fleet.pass(10_000);
    expect(lifeCycle.state).toMatchObject({ phase: "behind", unreadable: null });
    lifeCycle.faults.rebuild = "it has missed a purge";
    fleet.pass(100);
    expect(lifeCycle.state).toMatchObject({ why: "it has missed a purge", unreadable: null });
  });

  test("RD15: a copy is not complete while the node cannot apply its versions", () => {
    const fleet = new Fleet(1);
    const lifeCycle = fleet.arrive(1, [0]);
    lifeCycle.policyFault = "merge policy tags is not loaded";
    fleet.pass(10_000);
    expect([lifeCycle.isComplete, lifeCycle.state.unreadable]).toEqual([
      false,
      expect.stringMatching(/tags/),
    ]);
  });
});

describe("falling behind", () => {
  test("RD08: nodes that took themselves for a new cluster join again when they find the data", () => {
    const fleet = new Fleet(1);
    fleet.cut([0], [1, 2]);
    fleet.isNew = true;
    for (const n of [1, 2]) fleet.arrive(n, [0, 1, 2]);
    expect(fleet.pass(12_000)[1]).toBe("joining ready");
    fleet.withholdRows();
    expect(fleet.pass(10_000)).toEqual(["ready", "ready joining", "ready joining"]);
    fleet.cut([0], [1, 2]);
    expect(fleet.pass(120_000)).toEqual(["ready", "joining", "joining"]);
    fleet.heal();
    expect(fleet.pass(20_000)).toEqual(["ready", "joining ready", "joining ready"]);
  });

  test.each([
    [0, ["ready", "ready", "ready behind"]],
    [2, ["ready", "ready", "ready"]],
  ])(
    "RD08: after node %i wrote most versions in a partition, the phases are %j",
    (writer, phases) => {
      const fleet = new Fleet(3);
      fleet.cut([0, 1], [2]);
      expect(fleet.write(writer, 50).pass(30_000)).toEqual(Array(3).fill("ready"));
      fleet.withholdRows();
      expect(fleet.pass(10_000)).toEqual(phases);
      fleet.heal();
      expect(fleet.pass(20_000)[2]).toMatch(/ready$/);
    },
  );

  test.each([
    ["busy", "ready"],
    ["failing", "ready"],
    ["merging", "behind"],
  ] as const)("RD08: a node that falls behind, and is then %s, is %s", (cause, phase) => {
    const fleet = new Fleet(3);
    fleet.cut([0, 1], [2]);
    fleet.write(0, 50).pass(30_000);
    fleet.withholdRows();
    expect(fleet.pass(10_000)[2]).toBe("ready behind");
    const stall = { cause, detail: "", sinceMs: fleet.nowMs };
    fleet.node(2).replica.stallOf = (member) => (member === at(2) ? stall : null);
    fleet.pass(2000);
    expect(fleet.lifeCycle(2).state.phase).toBe(phase);
  });

  test("RD08: no load makes a node unready", () => {
    const fleet = new Fleet(3);
    fleet.withholdRows();
    expect(fleet.write(0, 500).write(1, 50).pass(30_000)).toEqual(Array(3).fill("ready"));
  });

  test("RD14: writes that its merge policies refuse keep a node from becoming ready, but not from staying so", () => {
    const fleet = new Fleet(2);
    fleet.lifeCycle(1).joinAgain(fleet.nowMs, at(0));
    for (const n of [0, 1]) fleet.lifeCycle(n).policyFault = "merge policy tags is not loaded";
    fleet.pass(90_000);
    expect(fleet.lifeCycle(0).state.phase).toBe("ready");
    expect(fleet.lifeCycle(1).state).toMatchObject({
      why: expect.stringContaining("tags"),
      hasData: false,
    });
    fleet.lifeCycle(1).policyFault = null;
    fleet.pass(1000);
    expect(fleet.lifeCycle(1).state.phase).toBe("ready");
  });

  test("RD09: a node that two peers refuse is not ready until one accepts it", () => {
    const fleet = new Fleet(3);
    fleet.cut([0], [1, 2]);
    fleet.pass(30_000);
    const phases = [1, 2].map((n) => {
      fleet
        .lifeCycle(0)
        .join.readiness.unreached(at(n), { kind: "refused", why: "unknown authority" });
      return fleet.pass(100)[0];
    });
    fleet.heal();
    expect([...phases, fleet.pass(10_000)[0]]).toEqual(["ready", "behind", "behind ready"]);
  });
});

describe("departure", () => {
  function stop(fleet: Fleet, nodes: readonly number[], withinMs: number) {
    for (const n of nodes) fleet.lifeCycle(n).leave(fleet.nowMs);
    fleet.pass(withinMs + 100);
    return nodes.map((n) => fleet.lifeCycle(n).handedOver);
  }

  test("RD10, RD11: writes of a partition are counted, and handed over to a member that is still listed as down", () => {
    const fleet = new Fleet(2);
    fleet.cut([0], [1]);
    fleet.write(1, 5).pass(30_000);
    expect([0, 1].map((n) => fleet.lifeCycle(n).unsharedVersions)).toEqual([0, 5]);
    fleet.heal();
    expect(stop(fleet, [1], 1000)).toEqual([{ unconfirmed: 0, abandoned: 0 }]);
    expect(fleet.agrees).toBe(true);
  });

  test("RD10: two nodes that stop together do not rely on each other", () => {
    const fleet = new Fleet(3);
    fleet.cut([0], [1, 2]);
    fleet.write(1, 5).pass(30_000);
    const results = stop(fleet, [1, 2], handOverMs.unanswered);
    expect(results.map((one) => one?.abandoned)).toEqual([5, 5]);
  });

  test("RD10: a node hands over what a departed member gave it", () => {
    const fleet = new Fleet(3);
    fleet.cut([0], [1, 2]);
    expect(stop(fleet.write(1, 5), [1], 1000)[0]?.unconfirmed).toBe(0);
    fleet.handle(1, { type: "leave" });
    fleet.pass(2000);
    expect(stop(fleet, [2], handOverMs.unanswered)[0]?.abandoned).toBe(5);
  });

  test("RD10: a whole cluster stops at once, and a node that is cut off abandons nothing that had spread", () => {
    const results = stop(new Fleet(3).write(1, 5), [0, 1, 2], 1000);
    const apart = new Fleet(3);
    apart.cut([0], [1, 2]);
    results.push(...stop(apart, [0], handOverMs.shared));
    expect(results.map((one) => one?.abandoned)).toEqual([0, 0, 0, 0]);
    const { sharedVersions } = apart.lifeCycle(0);
    apart.restart(0);
    expect(apart.attach(0, true, sharedVersions).unsharedVersions).toBe(0);
    expect(apart.attach(0, true).unsharedVersions).toBe(10);
  });

  test("RD10: a peer that answers but takes nothing is waited for within the bound", () => {
    const fleet = new Fleet(2);
    fleet.withholdRows();
    expect(stop(fleet.write(1, 5), [1], handOverMs.answered - 500)).toEqual([null]);
    fleet.pass(500);
    expect(fleet.lifeCycle(1).handedOver).toEqual({ unconfirmed: 5, abandoned: 5 });
    fleet.lifeCycle(1).stay();
    expect(fleet.pass(100)[1]).toBe("ready");
  });
});
