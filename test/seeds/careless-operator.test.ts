import { expect, test } from "vitest";
import { buildScenario, type BuiltIn, findBuiltIn } from "../../sim/built-in/built-in.ts";
import { runScenario } from "../../sim/run/run.ts";

test.each([
  ["RD06: a new node waits for its region although the peer that told of it is cut off", "15", 3],
  ["RD06: a new node waits for its region before it has the list of members", "50", 5],
  ["RD13: a node passes on the absent members of which it has only heard", "sweep1/680", 4],
  ["RD13: a member that was suspect when a node stopped is not forgotten", "sweep1/408", 3],
  ["OR06: versions that wait in a snapshot are released by those carried over", "sweep1/527", 3],
  ["CT04: a host that is restored at once does not bring back a purged row", "b/1065", 3],
  ["LN07: a founder that yields to a forgotten member waits for its data", "b/2535", 3],
  ["RD06: a member's report of the shared tables does not stand for its region's", "b/6477", 4],
  ["LN08: hosts that went on from a backup refuse an old disk with the same keys", "mutant-82", 3],
  ["LN07: a third side refuses an empty node that is yielding to one with keys", "d0/715", 5],
  [
    "LN07: a row counts as history although it was written before the origin was known",
    "sweep/3543",
    4,
  ],
  ["LN01: emptying one of two sides without origins ends their refusal", "d1/324", 3],
  ["SW20: a node whose former peers are all forgotten joins through a new one", "20", 5],
  ["RD07: a founder gives numbers when all members that it remembers are forgotten", "sweep/19", 3],
])("%s (seed %s)", (_title, seed, nodes) => {
  const scenario = buildScenario(findBuiltIn("careless-operator") as BuiltIn, nodes);
  expect(runScenario(scenario, { seed })).toMatchObject({ ok: true, violations: [] });
});

test("RD13: a new node waits for a member that its peer still takes for alive (seed sweep1/987)", () => {
  const scenario = buildScenario(findBuiltIn("careless-operator") as BuiltIn, 5);
  expect(runScenario(scenario, { seed: "sweep1/987" })).toMatchObject({ ok: true, violations: [] });
});
