/**
 * Seeds that once failed, but now pass even if their mend is undone. They show only that the run succeeds. Each belongs
 * in `regressions` as soon as a schedule is known that leads to its situation.
 */
import { expect, test } from "vitest";
import { buildScenario, type BuiltIn, findBuiltIn } from "../../sim/built-in/built-in.ts";
import { runScenario } from "../../sim/run/run.ts";

test.each([
  [
    "CT04: members that stay agreed to a failed round do not have a node rebuilt again and again",
    "region-forgets",
    "t664",
    8,
  ],
  [
    "CT12: an insert that a rebuild wrote again may lose to a concurrent delete",
    "emptied-nodes",
    "sweep/576",
    5,
  ],
  [
    "CT14: a node that waits for a snapshot does not overrule the only members that can send one",
    "emptied-nodes",
    "sweep/93",
    5,
  ],
  [
    "SI27: the node that goes first for a canary table is rebuilt from a snapshot in which versions are held back",
    "everything",
    "sweep/507",
    4,
  ],
])("%s (%s, seed %s)", (_title, name, seed, nodes) => {
  const scenario = buildScenario(findBuiltIn(name) as BuiltIn, nodes);
  expect(runScenario(scenario, { seed })).toMatchObject({ ok: true, violations: [] });
});
