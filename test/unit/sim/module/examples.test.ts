/** The modules in `experiments/examples` do what their page says. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import election from "../../../../experiments/examples/election.ts";
import orSet from "../../../../experiments/examples/or-set.ts";
import push from "../../../../experiments/examples/push.ts";
import {
  defineScenario,
  runScenario,
  runStudy,
  runSweep,
  shrink,
} from "../../../../packaging/exports/sim.ts";

const textOf = (file: string): string =>
  readFileSync(new URL(`../../../../experiments/examples/${file}`, import.meta.url), "utf8");
const scenarioOf = (name: string, more: object = {}) =>
  defineScenario({ ...JSON.parse(textOf(`${name}.json`)), ...more });

test.each(["election", "or-set", "push"])("%s has fewer than 150 lines", (name) => {
  expect(textOf(`${name}.ts`).split("\n").length).toBeLessThan(150);
});

test("one plot shows that random push takes more copies than the tree", () => {
  const study = runStudy(JSON.parse(textOf("push.json")), {
    vary: { nodes: [6, 10], "params.way": ["tree", "push"] },
    measures: ["metrics.copies", "metrics.lastNodeMs"],
    runs: 1,
    seed: 1,
    use: push,
  });
  expect(study.ok).toBe(true);
  expect(study.cells).toHaveLength(4);
  for (const { values, measures } of study.cells) {
    const copies = measures["metrics.copies"]?.value;
    if (values["params.way"] === "tree") expect(copies).toBeLessThan(2);
    else expect(copies).toBeGreaterThan(3.5);
  }
  const plot = study.plot();
  for (const label of ["= tree", "= push", "copies", "lastNodeMs"]) expect(plot).toContain(label);
});

test("a dissemination that returns null leaves the tree as it is", () => {
  const tree = scenarioOf("push", { nodes: 6, params: { way: "tree" } });
  const { planes } = runScenario(scenarioOf("push", { nodes: 6 }), {
    seed: 1,
    use: {},
  });
  expect(runScenario(tree, { seed: 1, use: push }).planes).toEqual(planes);
});

test("a table is an OR-set across partitions", () => {
  const sweep = runSweep(scenarioOf("or-set"), { seed: 1, runs: 2, use: orSet });
  expect(sweep).toMatchObject({ ok: true, failed: [], never: [] });
});

test("the nemesis finds the election's fault, and it shrinks to a few faults", () => {
  const scenario = scenarioOf("election");
  const { failed } = runSweep(scenario, { seed: 1, runs: 20, use: election });
  expect(failed.map(({ seed }) => seed)).toContain("1/4");
  const small = shrink(scenario, { seed: "1/4", use: election });
  expect(small?.check).toBe("always:one-leader-a-term");
  expect(small?.size.faults).toBeLessThanOrEqual(6);
  expect(small?.scenario.faults).toContainEqual(expect.objectContaining({ disk: "torn" }));
  const again = runScenario(small?.scenario ?? scenario, { seed: "1/4", use: election });
  expect(again.violations[0]?.detail).toMatch(/have both won term/);
});

test("with its votes synced, the election survives the same nemesis", () => {
  const scenario = scenarioOf("election", { params: { syncVotes: true } });
  expect(runSweep(scenario, { seed: 1, runs: 20, use: election })).toMatchObject({ ok: true });
});
