/** The watch in simulated fleets, judged by which hosts each node offers. */
import { describe, expect, test } from "vitest";
import { Fleet, reachedMs } from "../../../../experiments/framework/fleet.ts";
import { Outages } from "../../../../experiments/framework/outages.ts";
import { range } from "../../../../sim/built-in/parts.ts";
import type { SimNode } from "../../../../sim/host/node.ts";
import type { Fault } from "../../../../sim/scenario/scenario.ts";

const cities = ["iad", "ams", "sjc", "sin", "gru", "nrt", "fra", "syd"];

function fleetOf({
  nodes = 16,
  regions = 8,
  loss = 0,
  profile = "lan",
  swim = {},
  seed = "watch",
} = {}) {
  const fleet = new Fleet(
    {
      nodes: regions === 0 ? nodes : range(0, nodes).map((n) => ({ region: cities[n % regions] })),
      network: { latencyMs: regions === 0 ? 0.5 : { geo: "world" }, loss },
      durationMs: 3_600_000,
      start: "warm",
      profile,
      settings: { swim },
    },
    seed,
  );
  const outages = new Outages(fleet);
  outages.observe(12_000);
  const cause = (fault: object) =>
    fleet.run.faults.carryOut({ atMs: fleet.nowMs, ...fault } as Fault);
  const pause = (node: number, forMs: number) => {
    cause({ kind: "pause", node });
    outages.observe(forMs);
    cause({ kind: "resume", node });
  };
  const cutLink = (from: number, to: number) =>
    cause({ kind: "link", from, to, cut: true, loss: 0, latencyMs: null, untilMs: null });
  const silenceAt = (node: number, about: number) =>
    fleet.nodes[node]!.replica!.silenceOf(fleet.nodes[about]!.address);
  const numberOf = (member: string) => fleet.nodes.findIndex(({ address }) => address === member);
  return { fleet, outages, cause, pause, cutLink, silenceAt, numberOf };
}

describe.each([
  ["regions of two", {}],
  ["regions of two with wan", { profile: "wan" }],
  ["regions of one", { nodes: 8 }],
  ["no regions", { nodes: 24, regions: 0, profile: "wan" }],
])("%s", (_, layout) => {
  test("WA02, WA05: a dead host leaves all answers in about two seconds, and never comes back", () => {
    const { fleet, outages } = fleetOf(layout);
    const { allMs, wronglyMissing } = outages.crash([5], 90_000);
    expect(allMs).toBeLessThan(2500);
    expect(wronglyMissing).toBe(0);
    expect(outages.changes).toBe(fleet.nodes.length - 1);
  });

  test("WA03, WA06: both sides see a cut within 5 s and its end within 2 s, while a dead host stays out", () => {
    const { fleet, outages } = fleetOf({ ...layout, loss: 0.01 });
    outages.crash([5], 3000);
    const cut = outages.cut(
      range(0, fleet.nodes.length).filter((n) => n % 8 < 2),
      6000,
    );
    const healed = outages.heal(30_000);
    expect(cut.allMs).toBeLessThan(5000);
    expect(healed.allMs).toBeLessThan(2000);
    expect(cut.wronglyMissing + healed.wronglyMissing).toBe(0);
  });

  test("WA01: no answer changes under 5 % loss while each host in turn pauses for a second", () => {
    const { fleet, outages, pause } = fleetOf({ ...layout, loss: 0.05 });
    for (let i = 0; i < 48; i++) {
      pause(i % fleet.nodes.length, 1000);
      outages.observe(330);
    }
    expect(outages.changes).toBe(0);
  });
});

test("WA01: no broken link between two hosts, or two regions, changes an answer", () => {
  const { outages, cause, cutLink } = fleetOf({ nodes: 8, regions: 4, profile: "wan" });
  const hosts = range(1, 7).map((other) => [[0], [other]] as const);
  const regions = range(1, 3).map(
    (other) =>
      [
        [0, 4],
        [other, other + 4],
      ] as const,
  );
  for (const [here, there] of [...hosts, ...regions]) {
    for (const a of here) {
      for (const b of there) {
        cutLink(a, b);
        cutLink(b, a);
      }
    }
    outages.observe(8000);
    cause({ kind: "heal" });
  }
  expect(outages.changes).toBe(0);
});

test.each([[[3]], [[3, 6]], [[1, 9, 4, 12]]])(
  "WA04: the deaf hosts %j convince nobody else",
  (deaf) => {
    const { outages, cause, silenceAt } = fleetOf({ profile: "wan" });
    const others = range(0, 16).filter((n) => !deaf.includes(n));
    cause({ kind: "partition", groups: [others, deaf], oneway: true, untilMs: null });
    const observers = deaf.length === 1 ? range(0, 16) : others;
    for (let i = 0; i < 30; i++) {
      outages.observe(500);
      expect(
        observers.flatMap((n) => others.flatMap((about) => silenceAt(n, about) ?? [])),
      ).toEqual([]);
    }
  },
);

test("WA03: the last living host of a region stays", () => {
  for (const survivor of [1, 13, 28]) {
    const { outages } = fleetOf({ nodes: 36, regions: 3, profile: "wan" });
    const { allMs, wronglyMissing } = outages.crash(
      range(0, 36).filter((n) => n % 3 === 1 && n !== survivor),
      8000,
    );
    expect(wronglyMissing).toBe(0);
    expect(allMs).toBeLessThan(5000);
  }
});

test("WA05: when the watcher dies too, the next one keeps the failure report up", () => {
  const { outages, silenceAt, numberOf } = fleetOf({ profile: "wan" });
  outages.crash([5], 2500);
  outages.crash([numberOf(silenceAt(0, 5)!.watcher)], 90_000);
  expect(outages.changes).toBe(15 + 14);
});

test.each([
  ["is withdrawn by the witness if the watcher dies", ["watcher"], 6000],
  ["runs out if both die", ["watcher", "witness"], 18_000],
] as const)("WA05, WA06: a failure report %s", (_, roles, withinMs) => {
  const { outages, cause, silenceAt, numberOf } = fleetOf({ profile: "wan" });
  cause({ kind: "pause", node: 5 });
  outages.observe(2500);
  outages.crash(
    roles.map((role) => numberOf(silenceAt(0, 5)![role])),
    1,
  );
  cause({ kind: "resume", node: 5 });
  expect(outages.observe(20_000).allMs).toBeLessThan(withinMs);
});

test.each([
  [16, "crash", "restart", 1],
  [16, "pause", "resume", 1],
  [48, "crash", "restart", 3],
])(
  "WA06: among %i, the first hosts of a region to return from a %s bring back no others",
  (nodes, stop, start, count) => {
    for (const isReversed of [false, true]) {
      const { fleet, outages, cause } = fleetOf({ nodes, profile: "wan" });
      const region = range(0, nodes).filter((n) => n % 8 === 5);
      if (isReversed) region.reverse();
      for (const node of region) cause({ kind: stop, node, disk: "kept" });
      outages.observe(6000);
      const offered = () =>
        region.filter((n) => {
          const { address } = fleet.nodes[n]!;
          const replica = fleet.nodes[2]!.replica!;
          return replica.membership.isPeer(address) && replica.silenceOf(address) === null;
        });
      for (const node of region.slice(0, count)) cause({ kind: start, node });
      for (let ms = 0; ms < 30_000; ms += 100) {
        outages.observe(100);
        expect(region.slice(0, count)).toEqual(
          ms < 4000 ? expect.arrayContaining(offered()) : offered(),
        );
      }
    }
  },
);

test("WA05: the last survivor does not take a dead host back", () => {
  const { outages } = fleetOf({ nodes: 5, regions: 0, profile: "wan" });
  outages.crash([4], 2500);
  outages.crash([1, 2, 3], 20_000);
  expect(outages.changes).toBe(4);
});

test("WA05: a node that starts is told of the failure reports in force", () => {
  const { outages, cause, silenceAt } = fleetOf({ profile: "wan" });
  outages.crash([5, 8], 9000);
  cause({ kind: "restart", node: 8 });
  outages.observe(2000);
  expect(silenceAt(8, 5)).not.toBeNull();
});

test("WA07: a host that flaps stays out from the third time on, and returns once it is steady", () => {
  const { outages, pause, silenceAt } = fleetOf();
  for (let i = 0; i < 12; i++) {
    pause(5, 3000);
    outages.observe(3000);
  }
  expect(outages.changes).toBe(5 * 15);
  expect(silenceAt(0, 5)?.cause).toBe("flapping");
  expect(outages.observe(45_000).allMs).toBeLessThan(40_000);
});

test.each(["lan", "wan", "fast"])("WA08: with %s, the watch does not hasten a death", (profile) => {
  const meanMs = (silentAfterMs: number) => {
    const times = range(0, 12).map((seed) => {
      const { fleet, outages } = fleetOf({
        nodes: 8,
        regions: 0,
        profile,
        swim: { silentAfterMs },
        seed: `${seed}`,
      });
      const fromMs = fleet.nowMs;
      const knows = ({ replica }: SimNode) =>
        replica?.membership.stateOf(fleet.nodes[5]!.address) === "down";
      for (outages.crash([5], 0); !fleet.nodes.some(knows); ) outages.observe(100);
      return fleet.nowMs - fromMs;
    });
    return times.reduce((a, b) => a + b) / times.length;
  };
  expect(meanMs(1000)).toBeGreaterThanOrEqual(0.98 * meanMs(0));
});

test("WA08: an idle node sends no more messages than without the watch", () => {
  const sent = (silentAfterMs: number) => {
    const { fleet, outages } = fleetOf({ swim: { silentAfterMs } });
    const { messages } = fleet.run.world.traffic;
    const before = messages[0]!;
    outages.observe(60_000);
    return messages[0]! - before;
  };
  expect(sent(1000)).toBeLessThanOrEqual(sent(0));
});

test("WA01: silentAfterMs delays the failure report, and 0 leaves it to SWIM", () => {
  const untilMs = (silentAfterMs: number) =>
    fleetOf({ profile: "wan", swim: { silentAfterMs } }).outages.crash([5], 10_000).allMs;
  expect(Math.abs(untilMs(4000) - 4800)).toBeLessThan(600);
  expect(untilMs(0)).toBe(Infinity);
});

test.each([3, 0])(
  "WA09: with %i regions, writes go around a paused relay, which misses none",
  (regions) => {
    const { fleet, outages, cause } = fleetOf({ nodes: 30, regions, profile: "wan" });
    const slowestMs = (count: number) => {
      for (let i = 0; i < 50; i++) {
        // Too long for a spare copy.
        fleet.write(2 + (i % 28), undefined, 5000);
        outages.observe(10);
      }
      outages.observe(500);
      return Math.max(
        ...fleet.writes.slice(-50).map((write) => reachedMs(write, count) ?? Infinity),
      );
    };
    const calmMs = slowestMs(29);
    cause({ kind: "pause", node: 1 });
    outages.observe(2500);
    expect(slowestMs(28)).toBeLessThan(calmMs + 20);
    cause({ kind: "resume", node: 1 });
    outages.observe(500);
    expect(fleet.writes.every((write) => reachedMs(write, 29) !== null)).toBe(true);
  },
);

test("SW41: lan raises hardly a suspicion across the world at 5 % loss", () => {
  const { fleet, outages } = fleetOf({ loss: 0.05, swim: { silentAfterMs: 0 } });
  outages.observe(300_000);
  const raised = fleet.nodes.map(
    ({ replica }) => replica!.membership.stats().counters.suspicionsRaised,
  );
  expect(raised.reduce((a, b) => a + b)).toBeLessThan(3);
});

test("WA06: a host that its witness hears before its watcher does is not dropped again by a repeated failure report", () => {
  for (let afterMs = 2300; afterMs < 4300; afterMs += 50) {
    const { outages, cutLink, silenceAt, numberOf } = fleetOf({ profile: "wan" });
    outages.cut([13], afterMs);
    // On real nodes, their connection is still backing off.
    cutLink(13, numberOf(silenceAt(0, 13)!.watcher));
    expect(outages.heal(4000).wronglyMissing, `after ${afterMs} ms`).toBe(0);
  }
});
