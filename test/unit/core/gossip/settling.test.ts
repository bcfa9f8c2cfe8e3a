/** The tree of a whole simulated cluster: what it costs. */
import { expect, test } from "vitest";
import { measureBroadcast } from "../../../../bench/sim/broadcast.ts";

test.each(["a", "b"])(
  "GO08: a hundred nodes that write in turn get each message once, seed %s",
  (seed) => {
    const { copies, delivered } = measureBroadcast({
      seed,
      nodes: 100,
      mode: "tree",
      latencyMs: { min: 0.25, max: 0.75 },
      profile: "lan",
      loss: 0,
      messages: 120,
      everyMs: 100,
      valueBytes: 100,
    });
    expect(delivered).toBe(1);
    expect(copies).toBeLessThan(1.01);
  },
);

test("GO26: versions that wait in batches are not grafted", () => {
  const { lastMs, copiesSettled, byBroadcast } = measureBroadcast({
    seed: "a",
    nodes: 40,
    mode: "tree",
    latencyMs: { min: 0.25, max: 0.75 },
    profile: "lan",
    loss: 0,
    messages: 1500,
    everyMs: 10,
    valueBytes: 10,
  });
  expect(lastMs.p50).toBeGreaterThan(10);
  expect(copiesSettled).toBeLessThan(1.06);
  expect(byBroadcast).toBe(1);
});
