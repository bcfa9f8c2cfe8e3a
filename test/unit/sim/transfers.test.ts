/** Snapshots that cross the simulated network. */
import { expect, test } from "vitest";
import type { Check } from "../../../sim/host/check.ts";
import { createRun } from "../../../sim/run/run.ts";
import { deep } from "../../depth.ts";
import { mutantScenario } from "../../search/mutants/scenarios.ts";

test("TR01, TR02: under faults, a node that was left behind downloads one complete snapshot and converges", () => {
  let downloads = 0;
  for (let seed = 1; seed <= deep(3); seed++) {
    const run = createRun(mutantScenario("transfers"), { seed });
    const count: Check = { downloaded: () => downloads++ };
    run.world.checks = [...run.world.checks, count];
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
  }
  expect(downloads).toBeGreaterThan(0);
});
