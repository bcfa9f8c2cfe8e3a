/** What a sweep says about its runs. */
import { expect, test } from "vitest";
import { sweepText } from "../../../../../runtime/cli/sim/sim-text.ts";
import { SweepTally } from "../../../../../runtime/cli/sim/sweep-report.ts";
import { runScenario } from "../../../../../sim/run/run.ts";
import { defineScenario } from "../../../../../sim/scenario/parse.ts";

test("the times to agreement say how many runs they leave out", () => {
  const result = runScenario(defineScenario({ nodes: 1, durationMs: 10 }), { seed: 1 });
  const tally = new SweepTally();
  [5, null, null].forEach((convergedAfterMs, i) =>
    tally.add({ ...result, run: i + 1, convergedAfterMs }),
  );
  const report = tally.report({ scenario: "s", seed: "1", store: "memory", nodes: "1" }, 0, null);
  expect(report.unsettled).toBe(2);
  expect(sweepText(report, (_, text) => text).join("\n")).toContain(
    "at worst (run 1); never in 2 runs",
  );
});
