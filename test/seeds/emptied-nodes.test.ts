import { expect, test } from "vitest";
import { runScenario } from "../../sim/run/run.ts";
import { type BuiltIn, buildScenario, findBuiltIn } from "../../sim/built-in/built-in.ts";

const scenario = buildScenario(findBuiltIn("emptied-nodes") as BuiltIn);

test("CT14: seed sweep/93: a node that waits for a snapshot does not overrule the only members that can send one", () => {
  expect(runScenario(scenario, { seed: "sweep/93" })).toMatchObject({ ok: true, violations: [] });
});

test("CT12: seed sweep/576: an insert that a rebuild wrote again may lose to a concurrent delete", () => {
  expect(runScenario(scenario, { seed: "sweep/576" })).toMatchObject({ ok: true, violations: [] });
});
