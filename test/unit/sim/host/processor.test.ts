import { expect, test } from "vitest";
import { simulatedCore } from "../../../../experiments/09-sim-and-reality/simulated.ts";
import { Fleet } from "../../../../experiments/framework/fleet.ts";
import { Saturation } from "../../../../sim/host/saturation.ts";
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

test("waiting transactions share a commit, 64 at most", () => {
  const cpu = { costs: { ...free, transactionUs: 100_000 } };
  const fleet = new Fleet({ nodes: 1, start: "warm", durationMs: 20_000, cpu }, "1");
  fleet.runUntil(1234);
  const beforeUs = fleet.run.world.cpuUs;
  for (let i = 0; i < 100; i++) fleet.write(0);
  fleet.runUntil(2000);
  const groups = Map.groupBy(fleet.writes, ({ committedUs }) => committedUs);
  expect(Array.from(groups.values(), ({ length }) => length)).toEqual([1, 64, 35]);
  expect(Math.floor((fleet.run.world.cpuUs - beforeUs) / 100_000)).toBe(3);
});

test("a machine counts as saturated only while its cores have no idle time", () => {
  const saturation = new Saturation(2);
  expect(saturation.read(10e6, 17e6)).toBe(0);
  expect(saturation.read(20e6, 37e6)).toBeGreaterThan(0.9);
  expect(saturation.read(30e6, 38e6)).toBeLessThan(0.1);
});

test("three nodes on one core keep up with 400 writes a second, as real ones do", () => {
  expect(Math.max(...simulatedCore(3, 20, 400, "1").ms)).toBeLessThan(250);
});

// The real figures are those of "What a write costs a fleet" in docs/reference/figures.md.
test.each([
  [8, 0, 5.7],
  [8, 10, 39],
  [8, 100, 170],
  [30, 10, 46],
])(
  "each of %d nodes at %d writes a second uses about %d ms of CPU a second",
  (nodes, perSec, realMs) => {
    const cpu = { cores: 2, nodesPerMachine: nodes };
    const network = { latencyMs: { min: 0.05, max: 0.2 } };
    const fleet = new Fleet(
      { nodes, start: "warm", signed: true, durationMs: 60_000, network, cpu },
      "1",
    );
    const [fromMs, seconds] = [20_000, 4];
    fleet.runUntil(fromMs);
    const beforeUs = fleet.run.world.cpuUs;
    for (let i = 0; i < perSec * seconds; i++) {
      fleet.runUntil(fromMs + (1000 * i) / perSec);
      fleet.write(i % nodes);
    }
    fleet.runUntil(fromMs + 1000 * seconds);
    const simulatedMs = (fleet.run.world.cpuUs - beforeUs) / 1000 / nodes / seconds;
    expect(Math.max(simulatedMs / realMs, realMs / simulatedMs)).toBeLessThan(1.5);
  },
);

test("an invalid processor is refused by its key", () => {
  expect(() => fourNodes({ cpu: { cores: 0 } })).toThrow("cpu.cores");
  expect(() => fourNodes({ cpu: { costs: { sendUs: -1 } } })).toThrow("cpu.costs.sendUs");
});
