import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { endKeptMs, Ends } from "../../../../core/members/ends.ts";
import { placeholderOf } from "../../../../core/swim/whereabouts.ts";
import { endable, isSuperseded } from "../../../../core/members/exclusions.ts";
import type { Absence } from "../../../../core/members/record.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { identityOf, startMs } from "../node/cluster.ts";
import { Fleet, forgetAfterMs, listedMs, strangers } from "./fleet.ts";

const bootstrapNodes = Number(process.env["RECORD_SEEDS"] ?? 12);

function withLost(nodes: number, ...lost: number[]): Fleet {
  const fleet = new Fleet({ nodes });
  for (const n of lost) fleet.node(n).down = true;
  fleet.run(15_000);
  return fleet;
}

function purge(fleet: Fleet): string | null | undefined {
  fleet.handle(0, { type: "collect" });
  fleet.run(500);
  return fleet.notices(0, "collected").at(-1)?.why;
}

test("MR01: a member stays removed however many others are removed after it", () => {
  const fleet = withLost(3, 2);
  fleet.forget(0, 2);
  fleet.run(1000);
  fleet.stop(1)(0, strangers(5000));
  fleet.run(5000);
  fleet.stop(0)(1);
  fleet.run(5000);
  expect([fleet.awaited(0), fleet.awaited(1)]).toEqual([[], []]);
  expect(fleet.node(0).replica.retired.list()).toHaveLength(5001);
});

test("MR01: an end holds at an address that the member had earlier", () => {
  const fleet = new Fleet({ nodes: 4 });
  const start = fleet.stop(0);
  fleet.node(3).identity = { ...identityOf(3), address: address("elsewhere") };
  fleet.stop(3)(1);
  fleet.run(5000);
  fleet.node(3).down = true;
  fleet.run(3 * listedMs);
  fleet.forget(1, 3);
  start(1);
  fleet.run(5000);
  expect(fleet.awaited(0)).toEqual([]);
  expect(fleet.node(0).replica.retired.has(address("n3"))).toBe(true);
});

test("MR01: the end of a member does not hold for the next one at its address", () => {
  const fleet = withLost(3, 2);
  fleet.forget(0, 2);
  fleet.node(2).identity = { ...identityOf(9), address: address("n2") };
  fleet.stop(2)(0);
  fleet.run(5000);
  fleet.node(2).down = true;
  fleet.run(3 * listedMs);
  fleet.stop(1)(0);
  fleet.run(5000);
  expect([fleet.awaited(0), fleet.awaited(1)]).toEqual([["n9"], ["n9"]]);
});

test.each([
  { returns: "in the same run", starts: 0 },
  { returns: "in its next run", starts: 1 },
])(
  "MR01: an unlisted member that started with its clock ahead can be removed, until it returns $returns",
  ({ starts }) => {
    const fleet = new Fleet({ nodes: 3 });
    const ahead = fleet.node(2);
    const epoch = startMs + 12 * 86_400_000;
    ahead.replica = ahead.boot(epoch);
    fleet.join(2, 0);
    fleet.run(5000);
    ahead.down = true;
    const restarts = [0, 1].map((n) => fleet.stop(n));
    for (const [n, start] of restarts.entries()) start(1 - n);
    fleet.run(5000);
    expect([fleet.awaited(0), fleet.awaited(1)]).toEqual([["n2"], ["n2"]]);
    fleet.forget(0, 2);
    fleet.run(5000);
    expect([fleet.awaited(0), fleet.awaited(1)]).toEqual([[], []]);
    ahead.replica = ahead.boot(epoch + starts);
    fleet.join(2, 0);
    fleet.run(5000);
    expect([0, 1].map((n) => fleet.node(n).replica.retired.has(address("n2")))).toEqual([
      false,
      false,
    ]);
  },
);

test("MR02: nodes that agree send as little about 5,000 ends as about one, and a newcomer gets them once", () => {
  const [few, many] = [1, 5000].map((count) => {
    const fleet = new Fleet({ nodes: 5, absent: [4] });
    fleet.stop(0)(1, strangers(count));
    fleet.run(300_000);
    const idle = fleet.recordBytes(240_000);
    fleet.join(4, 0);
    const joining = fleet.recordBytes(5000);
    expect(fleet.node(4).replica.retired.list()).toHaveLength(count);
    return { idle, joining };
  });
  expect(many?.idle).toBe(few?.idle);
  expect(many?.joining).toBeLessThan(5000 * 60);
});

test("MR02: an end that release 0.5.0 has stored twice, without its name, counts once", () => {
  const bare = strangers(128)
    .flatMap((end) => [end, { ...end, address: placeholderOf(end.address, end.name as string) }])
    .map((end) => ({ ...end, name: undefined, nodeId: undefined }));
  const [named, told] = [new Ends(), new Ends()];
  for (const end of strangers(128)) named.add(end);
  expect(bare.filter((end) => named.add(end) !== null)).toEqual([]);
  for (const end of bare) told.add(end);
  expect([told.size, told.digests(4)]).toEqual([128, named.digests(4)]);
});

test("MR02: ends expire", () => {
  const ends = new Ends();
  for (const end of strangers(10)) ends.add(end);
  ends.expire(startMs + endKeptMs + 7);
  expect(ends.list().map(({ name }) => name)).toEqual(["gone-7", "gone-8", "gone-9"]);
  ends.expire(startMs + endKeptMs + 10);
  expect(ends.digests(1)).toEqual([0]);
});

test("MR03: each wait for an absent member ends when the node says that it will", () => {
  const fleet = withLost(3, 2);
  const waitsMs = () => fleet.node(0).replica.awaitedMembers(fleet.now)[0]?.waitsMs;
  const { decisions = 0, purges = 0, migrations = 0 } = waitsMs() ?? {};
  const beganMs = fleet.nowMs;
  const runTo = (ms: number) => fleet.run(beganMs + ms - fleet.nowMs);
  const state = () => fleet.node(0).replica.membership.stateOf(address("n2"));
  runTo(decisions - 2000);
  expect(state()).toBe("down");
  runTo(decisions + 2000);
  expect([state(), waitsMs()?.decisions]).toEqual([undefined, 0]);
  runTo(purges - 1000);
  expect(purge(fleet)).toBe("n2 is down");
  runTo(purges + 1);
  expect([waitsMs()?.purges, purge(fleet)]).toEqual([0, null]);
  runTo(migrations - 1);
  expect(fleet.awaited(0)).toEqual(["n2"]);
  runTo(migrations + 1);
  expect(fleet.awaited(0)).toEqual([]);
});

test("MR04: a newcomer waits for a member that the lists have dropped, and no longer than the others", () => {
  const fleet = new Fleet({ nodes: 4, absent: [3] });
  fleet.node(2).down = true;
  fleet.run(4 * listedMs);
  fleet.join(3, 0);
  fleet.run(5000);
  const [old, young] = [0, 3].map((n) => fleet.node(n).replica.awaitedMembers(fleet.now));
  expect(young).toMatchObject([{ name: "n2", state: "down" }]);
  expect(Math.abs((young?.[0]?.awayMs ?? 0) - (old?.[0]?.awayMs ?? 0))).toBeLessThan(2000);
});

test("CT26: hosts that are lost one after another put a purge off by at most twice the wait for one", () => {
  const fleet = new Fleet({ nodes: 9 });
  const whys = [8, 7, 6, 5].map((n) => {
    fleet.node(n).down = true;
    fleet.run(0.6 * forgetAfterMs);
    return purge(fleet);
  });
  expect(whys).toEqual(["n8 is down", "n7 is down", "n6 is down", null]);
  fleet.node(4).down = true;
  fleet.run(0.6 * forgetAfterMs);
  expect(purge(fleet)).toBe("n4 is down");
});

test("CT26: hosts that are lost one after another do not add up to a majority against the first purge", () => {
  const fleet = new Fleet({ nodes: 9 });
  for (const n of [8, 7, 6, 5, 4, 3]) {
    fleet.node(n).down = true;
    fleet.run(0.6 * forgetAfterMs);
  }
  expect(purge(fleet)).toBeNull();
});

test("CT26: a minority that has lost the others at once does not purge", () => {
  const fleet = withLost(5, 2, 3, 4);
  fleet.run(3 * forgetAfterMs);
  expect(purge(fleet)).toBe("most members are gone");
});

test("CT26: a member that was lost long ago does not shorten the wait for another", () => {
  const fleet = withLost(5, 4);
  fleet.run(3 * forgetAfterMs);
  fleet.node(3).down = true;
  fleet.run(0.9 * forgetAfterMs);
  expect(purge(fleet)).toBe("n3 is down");
});

test.each([
  ["all others are here", 2, [1], ["n1"]],
  ["most members are here", 5, [3, 4], ["n4"]],
  ["half of the members are away", 4, [2, 3], []],
])("MR05: whether an excluded member may be ended if %s", (_when, nodes, lost, ended) => {
  const fleet = withLost(nodes, ...lost);
  const isExcluded = ({ name }: Absence) => name === `n${nodes - 1}`;
  expect(endable(fleet.node(0).replica, fleet.nowMs, isExcluded)).toEqual(ended);
});

test("MR05: a member is superseded by a later host of its name, if the name has one key", () => {
  const fleet = new Fleet({ nodes: 3, absent: [2] });
  fleet.node(1).down = true;
  fleet.run(15_000);
  const { replica } = fleet.node(0);
  const isGone = (hasOneKey: boolean) =>
    isSuperseded(replica, replica.records.absenceAt(address("n1")) as Absence, () => hasOneKey);
  expect(isGone(true)).toBe(false);
  fleet.node(2).identity = { ...fleet.node(2).identity, name: "n1" };
  fleet.stop(2)(0);
  fleet.run(2000);
  expect([isGone(false), isGone(true)]).toEqual([false, true]);
});

test("MR01, MR02: after any history of stops, cuts and removals, all nodes wait for just the hosts that nobody has removed", {
  timeout: bootstrapNodes * 10_000,
}, () => {
  for (let seed = 1; seed <= bootstrapNodes; seed++) {
    const rng = createRng(`records/${seed}`);
    const fleet = new Fleet({ nodes: 6, seed: String(seed) });
    const stopped = new Map<number, (seed: number) => void>();
    const removed = new Set<number>();
    for (let step = 0; step < 14; step++) {
      // Nodes 0 and 1 keep running, so that what they are told is not lost.
      const n = 2 + rng.below(4);
      const start = stopped.get(n);
      if (rng.below(5) === 0) fleet.cut([0, 2, 3], [1, 4, 5]);
      else if (start === undefined) stopped.set(n, fleet.stop(n));
      else if (rng.below(2) === 0) {
        if (rng.below(3) === 0)
          fleet.node(n).identity = { ...fleet.node(n).identity, address: address(`a${step}`) };
        stopped.delete(n);
        removed.delete(n);
        fleet.heal();
        start(rng.below(2));
      } else {
        fleet.forget(rng.below(2), n);
        removed.add(n);
      }
      fleet.run(16_000 + rng.below(3000));
      if (rng.below(2) === 0) fleet.heal();
    }
    fleet.heal();
    for (const n of [0, 1]) fleet.stop(n)(1 - n);
    fleet.run(130_000);
    const missed = [...stopped.keys()].filter((n) => !removed.has(n)).map((n) => `n${n}`);
    for (const n of [0, 1]) expect(fleet.awaited(n), `seed ${seed}, n${n}`).toEqual(missed.sort());
  }
});
