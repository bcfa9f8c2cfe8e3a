/** Versions that travel in batches, under faults of every kind. */
import { expect, test } from "vitest";
import { runScenario } from "../../sim/run/run.ts";
import { buildScenario, findBuiltIn } from "../../sim/built-in/built-in.ts";

test.each(["1", "2", "3"])(
  "GO24: batches lose nothing amid faults, moves, schema changes and collection, seed %s",
  (seed) => {
    const result = runScenario(buildScenario(findBuiltIn("busy-nemesis")!), { seed });
    expect(result.violations).toEqual([]);
    expect(result.ok).toBe(true);
  },
  60_000,
);

test("CT12: seed sweep/397: an insert that lost a merge on a node that was rebuilt first is not listed", () => {
  const scenario = buildScenario(findBuiltIn("busy-nemesis")!);
  expect(runScenario(scenario, { seed: "sweep/397" })).toMatchObject({ ok: true, violations: [] });
});
