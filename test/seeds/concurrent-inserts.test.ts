/** Runs in which a delete ends one of two generations of a row. The fleet's checker must not take the result for a loss. */
import { expect, test } from "vitest";
import { buildScenario, type BuiltIn, findBuiltIn } from "../../sim/built-in/built-in.ts";
import { runScenario } from "../../sim/run/run.ts";

test.each([
  ["an update goes with the deleted generation", 3, "sweep/403"],
  ["the delete has seen an update, but not the other insert", 3, "sweep/829"],
  [
    "an insert overtakes the delete before it, and an update goes to the new generation",
    4,
    "sweep/5416",
  ],
])("CR36, CR38: %s", (_title, nodes, seed) => {
  const scenario = buildScenario(findBuiltIn("replaced-nodes") as BuiltIn, nodes);
  expect(runScenario(scenario, { seed })).toMatchObject({ ok: true, violations: [] });
});
