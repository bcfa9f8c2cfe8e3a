import { expect, test } from "vitest";
import { buildScenario, findBuiltIn } from "../../sim/built-in/built-in.ts";
import { runScenario } from "../../sim/run/run.ts";

test("CT02: seed sweep/5641: an insert that waits for a canary does not lose to a collected delete in a snapshot", () => {
  const scenario = buildScenario(findBuiltIn("everything")!, 5);
  expect(runScenario(scenario, { seed: "sweep/5641" })).toMatchObject({ ok: true, violations: [] });
});
