/** Fleets that are short of CPU. Each run also has the check `pacing`. */
import { expect, test } from "vitest";
import { runScenario } from "../../sim/run/run.ts";
import { defineScenario } from "../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../sim/scenario/scenario.ts";
import { type BuiltIn, buildScenario, findBuiltIn } from "../../sim/built-in/built-in.ts";
import { range } from "../../sim/built-in/parts.ts";

const storm = buildScenario(findBuiltIn("restart-storm") as BuiltIn);
const run = (changes: Partial<ScenarioFile>) =>
  runScenario(defineScenario({ ...storm, ...changes }), { seed: 1 });
const unpaced = { settings: { swim: { paceMax: 1 } } };

test("SW32: a restart of nine nodes ends in a storm, unless nodes shed work", () => {
  const paced = run({});
  expect(paced.violations).toEqual([]);
  expect(run(unpaced).convergedAfterMs ?? Infinity).toBeGreaterThan(3 * paced.convergedAfterMs!);
  expect(run({ ...unpaced, cpu: undefined }).violations).toEqual([]);
});

test("SW32: a fleet settles after all nodes start at once", () => {
  const cpu = { cores: 2, nodesPerMachine: 48 };
  expect(
    run({ start: "cold", cpu, faults: [], expect: { convergeWithinMs: 90_000 } }).violations,
  ).toEqual([]);
});

test("SW33: nobody is declared down after all nodes were paused for 30 s", () => {
  const faults = range(0, 48).map((node) => ({ kind: "pause", atMs: 5000, node }) as const);
  expect(run({ durationMs: 35_000, faults, expect: { falseDeaths: 0 } }).violations).toEqual([]);
});

test("SW34, SW35: a starved node recovers from a burst of writes, although it stays starved", () => {
  const { violations } = run({
    cpu: {},
    faults: [{ kind: "slow", atMs: 5000, node: 5, factor: 50, stays: true }],
    workload: [{ kind: "random", fromMs: 20_000, toMs: 21_000, ratePerSec: 50, nodes: [0] }],
    expect: { convergeWithinMs: 90_000 },
  });
  expect(violations).toEqual([]);
});
