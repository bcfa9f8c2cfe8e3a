import { expect, test } from "vitest";
import { createRun, runScenario } from "../../sim/run/run.ts";
import { type BuiltIn, buildScenario, findBuiltIn } from "../../sim/built-in/built-in.ts";

const scenario = buildScenario(findBuiltIn("catalog") as BuiltIn);

test("CA09: under the nemesis no living instance is lost, and no removed one returns", () => {
  for (let n = 1; n <= 20; n++) {
    const { violations, ok } = runScenario(scenario, { seed: `sweep/${n}` });
    expect({ violations, ok }).toEqual({ violations: [], ok: true });
  }
});

test("CT14: seed sweep/9888: two nodes that lost their disks and purged in a partition are rebuilt, not the others", () => {
  const run = createRun(scenario, { seed: "sweep/9888" });
  const rebuilt = new Set<number>();
  run.step(10_000_000);
  run.world.checks = [...run.world.checks, { dying: ({ n }) => rebuilt.add(n) }];
  run.step(11_500_000);
  expect(rebuilt).toEqual(new Set([1, 3]));
  run.step(Infinity);
  expect(run.result()).toMatchObject({ ok: true, violations: [] });
});
