/** Seeds in which a healthy host left an answer. */
import { expect, test } from "vitest";
import { buildScenario } from "../../sim/built-in/built-in.ts";
import { silentHosts } from "../../sim/built-in/silences.ts";
import { runScenario } from "../../sim/run/run.ts";

test.each([
  [8, "mutant-7"],
  [4, "sweep/210"],
  [11, "sweep/183"],
])(
  "WA04: two hosts that hear again keep their last verdicts to themselves (%i nodes, seed %s)",
  (nodes, seed) => {
    expect(runScenario(buildScenario(silentHosts, nodes), { seed }).violations).toEqual([]);
  },
);
