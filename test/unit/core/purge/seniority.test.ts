import { expect, test } from "vitest";
import { Cluster, startMs } from "../node/cluster.ts";

const forgetAfterMs = 60_000;
const laterMs = startMs + 10_000;

interface Sides {
  /** The first nodes, which have written a row. */
  readonly old: number;
  /** The nodes that begin later, out of their reach, and finish a round. */
  readonly young: number;
  readonly oldPurges?: boolean;
  readonly oldVersions?: number;
  readonly youngBeganMs?: number;
  readonly witnesses?: number;
}

/** Two groups of nodes that have never met. */
function apart(sides: Sides): Cluster {
  const { old, young, oldVersions = 1, youngBeganMs = laterMs, witnesses = 1 } = sides;
  const absent = Array.from({ length: young }, (_, i) => old + i);
  const cluster = new Cluster({
    nodes: old + young,
    absent,
    beganMs: (n) => (n < old ? startMs : youngBeganMs),
    config: (config) => ({ ...config, collect: { forgetAfterMs, witnesses } }),
  });
  for (let i = 0; i < oldVersions; i++) cluster.put(0, "old");
  cluster.run(5000);
  if (sides.oldPurges === true) cluster.handle(0, { type: "collect" });
  cluster.run(5000);
  for (const n of absent) cluster.join(n, old);
  for (let i = 0; i < 5; i++) cluster.put(old, "young");
  cluster.run(5000);
  cluster.handle(old, { type: "collect" });
  cluster.run(1000);
  expect(cluster.node(old).replica.era).toBeGreaterThan(cluster.node(0).replica.era);
  return cluster;
}

/** Lets the last node find the first. @returns the nodes that have to be rebuilt */
function meet(cluster: Cluster): number[] {
  const seeds = [cluster.node(0).identity.address];
  cluster.handle(cluster.nodes.length - 1, { type: "seeds", seeds });
  cluster.run(30_000);
  return cluster.nodes.filter(({ replica }) => replica.outdated).map(({ n }) => n);
}

test.each<[Sides, number[]]>([
  [{ old: 3, young: 2 }, [3, 4]],
  [{ old: 3, young: 2, oldPurges: true }, [3, 4]],
  [{ old: 2, young: 1 }, [2]],
  [{ old: 2, young: 3, oldPurges: true }, [2, 3, 4]],
  [{ old: 2, young: 2, witnesses: 2 }, [2, 3]],
  [{ old: 1, young: 2, oldVersions: 6 }, [1, 2]],
])("CT14: nodes that began later and purged by themselves are rebuilt: %j", (sides, young) => {
  const cluster = apart(sides);
  const senders = new Set<string>();
  cluster.watch = (_, effect) => {
    if (effect.type === "outdated") senders.add(effect.peers[0] as string);
  };
  expect(meet(cluster)).toEqual(young);
  expect(senders).toContain("n0");
  expect([...cluster.node(0).store.rows("kv")].map(([k]) => k)).toEqual(["old"]);
});

test.each<[string, Sides, number[]]>([
  ["has always been alone and wrote little", { old: 1, young: 2 }, [0]],
  ["began at about the same time", { old: 2, young: 3, youngBeganMs: startMs + 900 }, [0, 1]],
  ["holds nothing", { old: 2, young: 2, oldVersions: 0 }, [0, 1]],
])("CT14: a node that %s is left behind", (_, sides, old) => {
  expect(meet(apart(sides))).toEqual(old);
});

test("CT14: the oldest node is left behind by members that have its versions", () => {
  const cluster = new Cluster({
    nodes: 3,
    beganMs: (n) => (n === 2 ? startMs - 10_000 : laterMs),
    config: (config) => ({ ...config, collect: { forgetAfterMs, witnesses: 1 } }),
  });
  cluster.put(2, "a");
  cluster.run(3000);
  cluster.cut([0, 1], [2]);
  cluster.run(30_000 + forgetAfterMs);
  cluster.handle(0, { type: "collect" });
  cluster.run(1000);
  cluster.heal();
  expect(meet(cluster)).toEqual([2]);
});

test("CT14: a round records when the oldest of its members began", () => {
  const cluster = new Cluster({
    nodes: 3,
    beganMs: (n) => (n === 1 ? startMs : laterMs),
    config: (config) => ({ ...config, collect: { forgetAfterMs, witnesses: 1 } }),
  });
  cluster.handle(0, { type: "collect" });
  cluster.run(1000);
  expect(cluster.nodes.map(({ store }) => store.collection.beganMs)).toEqual(
    Array(3).fill(startMs),
  );
});
