/** Limited bandwidth in whole runs. `network.test.ts` has the queues by themselves. */
import { expect, test } from "vitest";
import { runScenario } from "../../../../sim/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../../../sim/scenario/scenario.ts";
import { noDrops } from "../../../../sim/network/traffic.ts";

/** Node 0 writes 500 kB, which take 10 s at the bandwidth of these tests. */
function run(changes: Partial<ScenarioFile>) {
  const row = { k: "k$i", v: `${"x".repeat(1000)}$i` };
  const scenario = defineScenario({
    nodes: 2,
    start: "warm",
    durationMs: 3000,
    expect: { convergeWithinMs: 120_000, falseDeaths: 0 },
    workload: [{ kind: "ops", atMs: 500, node: 0, ops: [["fill", "kv", 1, 500, row]] }],
    ...changes,
  });
  return runScenario(scenario, { seed: 1 });
}

test.each<Partial<ScenarioFile>>([
  { network: { bandwidthBytesPerSec: 50_000 } },
  { network: { nodeBandwidthBytesPerSec: 50_000 } },
  { nodes: [{}, { bandwidthBytesPerSec: 50_000 }], network: { nodeBandwidthBytesPerSec: 1e9 } },
])("SI08: a transfer crosses once, and no ping is dropped beside it: %j", (limit) => {
  const result = run(limit);
  expect(result).toMatchObject({ ok: true, dropped: noDrops });
  expect(result.convergedAfterMs).toBeGreaterThan(10_000);
  expect(result.convergedAfterMs).toBeLessThan(11_000);
});

test("SI08: a write that has not left its node is lost with it, and the result counts the messages", () => {
  const { writes, dropped } = run({
    network: { bandwidthBytesPerSec: 50_000 },
    faults: [{ kind: "crash", atMs: 1000, node: 0, disk: "lost", stays: true }],
  });
  expect(writes.lostWithDisk).toBe(1);
  expect(dropped?.dead).toBeGreaterThan(10);
  expect({ ...dropped, dead: 0, cut: 0 }).toEqual(noDrops);
});
