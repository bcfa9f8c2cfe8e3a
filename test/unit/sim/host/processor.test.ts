import { expect, test } from "vitest";
import { measuredCosts } from "../../../../sim/scenario/cpu-costs.ts";
import { createRun, runScenario } from "../../../../sim/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../../../sim/scenario/scenario.ts";

const free = Object.fromEntries(Object.keys(measuredCosts).map((key) => [key, 0]));
const fourNodes = (more: Partial<ScenarioFile>) =>
  defineScenario({ nodes: 4, durationMs: 20_000, ...more });

test.each([
  [1, 4, 1],
  [1, 2, 2],
  [0.25, 1, 1],
  [16, 4, 4],
])(
  "with %d cores for each %d nodes, four busy threads get %d cores",
  (cores, nodesPerMachine, used) => {
    const run = createRun(
      fourNodes({ cpu: { cores, nodesPerMachine, costs: { ...free, startUs: 1e9 } } }),
      { seed: 1 },
    );
    run.step(10e6);
    run.abandon();
    expect(run.world.cpuUs / 10e6).toBeCloseTo(used, 1);
  },
);

test("each end of a connection pays for one handshake, and again after a restart", () => {
  const handshakes = (more: Partial<ScenarioFile>): number => {
    const cpu = { costs: { ...free, handshakeUs: 100_000 } };
    return Math.floor((runScenario(fourNodes({ cpu, ...more }), { seed: 1 }).cpuMs ?? NaN) / 100);
  };
  expect(handshakes({})).toBe(12);
  expect(handshakes({ start: "warm" })).toBe(0);
  expect(handshakes({ start: "warm", faults: [{ kind: "crash", atMs: 5000, node: 3 }] })).toBe(6);
});

test("an invalid processor is refused by its key", () => {
  expect(() => fourNodes({ cpu: { cores: 0 } })).toThrow("cpu.cores");
  expect(() => fourNodes({ cpu: { costs: { sendUs: -1 } } })).toThrow("cpu.costs.sendUs");
});
