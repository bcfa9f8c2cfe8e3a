/** Seeds of the membership lab that once went wrong, each with its story. */
import { expect, test } from "vitest";
import { crash } from "../../sim/labs/swim/figures.ts";
import { runNemesis } from "../support/swim-nemesis.ts";
import { loadSwitchable } from "../search/mutants/switchable.ts";

test("SW09, SW17: nx13: poor health made pings so rare that one member kept a refuted suspicion for 7 s", async () => {
  const options = { seed: "nx13", nodes: 40, troubleSec: 60, calmSec: 30, loss: 0.02 };
  const { calmAfterSec, violations } = runNemesis(options);
  expect(violations).toEqual([]);
  expect(calmAfterSec).toBeGreaterThanOrEqual(0);
  expect(calmAfterSec).toBeLessThan(4);
  const mutant = {
    name: "swim-poor-health-stops-pings",
    file: "core/swim/prober.ts",
    find: "this.#longer--;\n    this.skip(now, true, out);",
    replace: "this.#longer--;\n    this.skip(now, false, out);",
  };
  const copy = await loadSwitchable<{ runNemesis: typeof runNemesis }>(
    "test/support/swim-nemesis.ts",
    [mutant],
  );
  const undone = copy.withMutant(mutant.name, () => copy.module.runNemesis(options));
  expect(undone.calmAfterSec, "the seed no longer needs these pings").toBeGreaterThanOrEqual(4);
});

// This seed passes even if the last round of telling is skipped, so it checks only how fast the news spreads.
test("SW15: swim-7 of a thousand: all had heard a death so often that none told the one it had missed", () => {
  // Each asks the dead once more for 150 ms before it passes the news on.
  expect(crash({ nodes: 1000, seed: "swim-7" }, 0).spreadSec).toBeLessThan(1);
});
