/** Images of disks that are started as nodes, whoever is cut off from whom. */
import { expect, test } from "vitest";
import type { Chunk } from "../../../../core/node/store.ts";
import { traceChanges } from "../../../../core/trace/changes.ts";
import type { SimNode } from "../../../../sim/host/node.ts";
import { createRun } from "../../../../sim/run/run.ts";
import { parseScenario } from "../../../../sim/scenario/parse.ts";
import type { MemoryStore } from "../../../../sim/store/memory-store.ts";
import { deep } from "../../../depth.ts";

function scenarioOf(json: object) {
  const parsed = parseScenario(json, "copies");
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.scenario;
}

test("SI34: a node that joins with an image has the data, and is known by another actor soon", () => {
  const scenario = scenarioOf({
    nodes: 3,
    durationMs: 9000,
    workload: [{ kind: "random", toMs: 3000, ratePerSec: 50, keys: 20 }],
    faults: [{ kind: "join", atMs: 4000, copyOf: 1 }],
  });
  expect(scenarioOf(JSON.parse(JSON.stringify(scenario)) as object)).toEqual(scenario);
  const run = createRun(scenario, { seed: "1" });
  run.step(4_000_000);
  const [original, copy] = [run.world.nodes[1], run.world.nodes[3]];
  expect(copy?.summary).toEqual(original?.summary);
  expect(copy?.actor).toBe(original?.actor);
  run.step(7_000_000);
  expect(copy?.actor).not.toBe(original?.actor);
  run.step(Infinity);
  expect(run.result()).toMatchObject({ ok: true, violations: [] });
});

test("SI34: names the node that a disk was copied from", () => {
  const join = { kind: "join", atMs: 1, unnoticed: true };
  expect(parseScenario({ nodes: 2, durationMs: 10, faults: [join] }, "x")).toMatchObject({
    ok: false,
    error: expect.stringContaining("requires copyOf"),
  });
});

const network = { latencyMs: { min: 1, max: 20 }, loss: 0.01 };

test("AU01, AU03, AU04: random faults around images lose no write and use no number twice", () => {
  const kinds = ["partition", "link", "crash", "pause", "slow", "block", "clock"];
  const scenario = scenarioOf({
    nodes: 4,
    durationMs: 15_000,
    network,
    workload: [{ kind: "random", ratePerSec: 30, keys: 40 }],
    faults: [
      { kind: "random", fromMs: 2000, toMs: 14_000, everyMs: 1000, kinds },
      ...[0, 4, 1].map((copyOf, i) => ({ kind: "join", atMs: 4000 + 3000 * i, copyOf })),
    ],
  });
  for (let seed = 1; seed <= deep(3); seed++) {
    const run = createRun(scenario, { seed: String(seed) });
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
  }
});

test("AU05: writes of two partitioned copies under the same version numbers reach every node", () => {
  const join = { kind: "join", atMs: 3000, copyOf: 1, unnoticed: true };
  const groups = [
    [0, 1],
    [2, 3, 4],
  ];
  const scenario = scenarioOf({
    nodes: 4,
    durationMs: 10_000,
    network,
    // No moment is quiet enough to compare rows.
    workload: [{ kind: "random", ratePerSec: 300, keys: 1e9, mix: { insert: 1 } }],
    faults: [join, { kind: "partition", atMs: 3000, untilMs: 6000, groups }],
  });
  const seeds = deep(2);
  let shared = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const run = createRun(scenario, { seed: String(seed) });
    const { world } = run;
    const acked = new Set<unknown>();
    const numbers = new Set<string>();
    const committed = (_: unknown, chunks: readonly Chunk[]): void => {
      for (const [, [key]] of traceChanges(chunks)) acked.add(key);
      const { actor, version } = chunks[0] as Chunk;
      if (numbers.has(`${actor}/${version}`)) shared++;
      numbers.add(`${actor}/${version}`);
    };
    world.checks = [...world.checks, { committed }];
    run.step(8_000_000);
    const before = [...acked];
    run.step(8_500_000);
    expect(before.length).toBeGreaterThan(2000);
    for (const { store } of world.nodes) {
      const held = new Set([...(store as MemoryStore).rows("kv")].map(([key]) => key));
      expect(before.filter((key) => !held.has(key as string))).toEqual([]);
    }
    run.step(Infinity);
    const { hash } = (world.nodes[0] as SimNode).summary;
    for (const { summary } of world.nodes) expect(summary.hash).toBe(hash);
  }
  expect(shared).toBeGreaterThan(100 * seeds);
});
