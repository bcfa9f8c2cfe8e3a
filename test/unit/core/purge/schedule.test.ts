import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { RoundAttempts } from "../../../../core/purge/round-attempts.ts";
import type { VersionRange } from "../../../../core/node/store.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { deep } from "../../../depth.ts";
import { identityOf } from "../node/cluster.ts";
import { PurgingCluster, withinMs } from "./purging-cluster.ts";

const erased = { state: "erased", why: null };

function written(nodes: number, older: readonly number[] = []): PurgingCluster {
  const cluster = new PurgingCluster({ nodes, older });
  cluster.put(nodes - 1, "a");
  return cluster;
}

function isStable(cluster: PurgingCluster, version: VersionRange): boolean {
  return cluster.nodes.every(({ store: { collection } }) => {
    return collection.free && VersionSet.of(collection.stable).hasAll(version);
  });
}

test.each([1, 3])(
  "CT34: one round covers a write, and an idle cluster makes none (%d nodes)",
  (nodes) => {
    const cluster = written(nodes);
    cluster.pass(withinMs / 3);
    expect([cluster.rounds, cluster.schedule(0).unerasedForMs(cluster.nowMs)]).toEqual([0, 39_999]);
    cluster.pass(withinMs / 3);
    expect([cluster.rounds, cluster.schedule(0).unerasedForMs(cluster.nowMs)]).toEqual([1, 0]);
    cluster.restart(0);
    cluster.pass(3 * withinMs);
    expect(cluster.rounds).toBe(1);
  },
);

test("CT34: restarts do not put a purge off", () => {
  const cluster = written(1);
  for (let i = 0; i < 4; i++) {
    cluster.restart(0);
    cluster.pass(withinMs / 4);
  }
  expect(cluster.rounds).toBe(1);
});

test("CT34: a node that has missed the end of a round asks for another", () => {
  const cluster = written(3);
  let orders = 0;
  // The fourth order is `free`.
  cluster.loses = ({ to, effect }) => to === 2 && effect.kind === "collectOrder" && ++orders === 4;
  cluster.pass(withinMs);
  expect(cluster.rounds).toBe(2);
  expect(isStable(cluster, { actor: identityOf(2).actor, from: 1, to: 1 })).toBe(true);
});

test.each([
  ["fail", 32],
  ["leave out what is due", 9],
])("CT34: in an hour, rounds that %s are tried %d times", (outcome, times) => {
  const attempts = new RoundAttempts(1_800_000);
  let count = 0;
  for (let nowMs = 0; nowMs < 3_600_000; nowMs += 1000) {
    if (!attempts.take(nowMs, true)) continue;
    count++;
    if (outcome === "fail") attempts.failed(nowMs, "n1 is down");
    else attempts.covered(false);
  }
  expect(count).toBe(times);
});

test("CT35: a short absence is no problem; a long one is, on every node, until the member is back", () => {
  const cluster = written(3);
  const delays = () => [0, 1].map((n) => cluster.schedule(n).delay(cluster.nowMs));
  cluster.pass(withinMs / 4);
  cluster.node(2).down = true;
  cluster.pass((withinMs * 2) / 3);
  expect(delays()).toEqual([null, null]);
  cluster.pass(withinMs / 4);
  expect(delays()).toEqual([0, 1].map(() => ({ step: "round", why: "n2 is down" })));
  cluster.restart(2);
  cluster.pass(20_000);
  expect([...delays(), cluster.rounds, cluster.node(2).replica.outdated]).toEqual([
    null,
    null,
    1,
    false,
  ]);
});

test("CT35, CT36: a member whose store cannot erase says why", () => {
  const cluster = written(3);
  const why = "a reader holds its write-ahead log";
  cluster.stuck.set(1, why);
  expect(cluster.purge(2)).toEqual({ n0: erased, n1: { state: "erasing", why }, n2: erased });
  cluster.pass(withinMs);
  expect(cluster.schedule(1).delay(cluster.nowMs)).toEqual({ step: "erasure", why });
  cluster.stuck.clear();
  const { rounds } = cluster;
  cluster.kept.set(2, ["a former database"]);
  const keeping = { state: "keeping", why: "it has erased them, but keeps a former database" };
  expect(cluster.purge(0)).toEqual({ n0: erased, n1: erased, n2: keeping });
  expect(cluster.rounds).toBe(rounds);
});

test("CT47: only an operator's purge erases the history, and a member that cannot is named", () => {
  const cluster = written(3);
  cluster.pass(withinMs);
  expect([cluster.rounds, cluster.historyErasedMs.size]).toEqual([1, 0]);
  cluster.keepsHistory.set(2, "its disk fails");
  const failing = { state: "erasing", why: "its disk fails" };
  expect(cluster.purge(1, 10_000)).toEqual({ n0: erased, n1: erased, n2: failing });
  cluster.keepsHistory.clear();
  expect(cluster.purge(1)).toEqual({ n0: erased, n1: erased, n2: erased });
  expect(cluster.historyErasedMs.size).toBe(3);
});

test("CT36: an absent member holds the purge up, and is listed also once it is retired", () => {
  const cluster = written(3);
  cluster.pass(2000);
  cluster.node(2).down = true;
  cluster.pass(20_000);
  const waiting = { state: "waiting", why: "the purge waits: n2 is down" };
  const absent = { state: "absent", why: "it is down, and purges wait for it" };
  expect(cluster.purge(1, 10_000)).toEqual({ n0: waiting, n1: waiting, n2: absent });
  cluster.handle(0, { type: "retire", address: address("n2") });
  expect(cluster.purge(1)).toMatchObject({ n0: erased, n1: erased, n2: { state: "forgotten" } });
});

test.each([0, 2])(
  "CT34, CT36: with n%d on the last release a round erases nothing, and its upgrade calls for another",
  (n) => {
    const cluster = new PurgingCluster({ nodes: 3, older: [n] });
    cluster.put(1, "a");
    cluster.pass(1000);
    const blocked = { state: "blocked", why: `nothing is erased until n${n} is upgraded` };
    expect(cluster.purge(1)).toMatchObject({ n1: blocked, [`n${n}`]: { state: "older" } });
    cluster.pass(withinMs);
    expect(cluster.rounds).toBe(1);
    cluster.node(n).identity = identityOf(n);
    cluster.restart(n);
    cluster.pass(withinMs / 2);
    expect([cluster.rounds, cluster.erasedEras.size]).toEqual([2, 3]);
  },
);

test.each(Array.from({ length: deep(7) }, (_, i) => String(i)))(
  "CT34, CT36: under faults no member is said to have erased too soon, and after them every write is covered in time (seed %s)",
  (seed) => {
    const rng = createRng(seed);
    const cluster = new PurgingCluster({ nodes: 3, seed, delayMs: 1 + rng.below(200) });
    const writes: (VersionRange & { readonly n: number; readonly atMs: number })[] = [];
    /** The era in which each write first was stable anywhere. */
    const eras = new Map<VersionRange, number>();
    cluster.each = () => {
      for (const { n, down, store, identity } of cluster.nodes) {
        const stable = VersionSet.of(store.collection.stable);
        for (const write of writes)
          if (!eras.has(write) && stable.hasAll(write)) eras.set(write, store.collection.era);
        if (down || rng.below(8) > 0) continue;
        cluster.put(n, `k${rng.below(3)}`);
        const from = writes.filter((one) => one.n === n).length + 1;
        writes.push({ n, atMs: cluster.nowMs, actor: identity.actor, from, to: from });
      }
    };
    cluster.losesQuestion = () => rng.below(5) === 0;
    for (let episode = 0; episode < 5; episode++) {
      const [sick, asker] = [rng.below(3), rng.below(3)];
      const fault = rng.below(4);
      if (fault === 0) cluster.restart(sick);
      if (fault === 1) cluster.stuck.set(sick, "it is busy");
      if (fault === 2)
        cluster.loses = ({ effect }) => effect.plane !== "swim" && rng.below(8) === 0;
      cluster.pass(rng.below(10_000));
      const { ledger: tracker } = cluster.node(asker).replica;
      const held = writes.filter(({ actor, from }) => tracker.get(actor)?.held.has(from));
      const report = cluster.purge(asker, 1000 + rng.below(15_000));
      const era = Math.max(0, ...held.map((write) => eras.get(write) ?? Infinity));
      for (const { n } of cluster.nodes)
        if (report[`n${n}`]?.state === "erased")
          expect(cluster.erasedEras.get(n) ?? 0).toBeGreaterThanOrEqual(era);
      cluster.heal();
      cluster.stuck.clear();
    }
    const [healedMs, rounds] = [cluster.nowMs, cluster.rounds];
    while (cluster.nowMs < healedMs + 2 * withinMs) {
      cluster.pass(10_000);
      const due = writes.filter(({ atMs }) => cluster.nowMs >= Math.max(atMs, healedMs) + withinMs);
      expect(due.filter((write) => !isStable(cluster, write))).toEqual([]);
    }
    expect(cluster.rounds - rounds).toBeLessThanOrEqual(8);
    expect(cluster.purge(rng.below(3))).toEqual({ n0: erased, n1: erased, n2: erased });
  },
);
