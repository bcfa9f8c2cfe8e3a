/** Versions that travel in batches, under faults of every kind. */
import { expect, test } from "vitest";
import { runScenario } from "../../sim/run/run.ts";
import { buildScenario, findBuiltIn } from "../../sim/built-in/built-in.ts";

// The test of all built-in scenarios runs seed 1.
test.each(["2", "3"])(
  "GO24: batches lose nothing amid faults, moves, schema changes and purging, seed %s",
  (seed) => {
    const result = runScenario(buildScenario(findBuiltIn("busy-nemesis")!), { seed });
    expect(result.violations).toEqual([]);
    expect(result.ok).toBe(true);
  },
  60_000,
);
