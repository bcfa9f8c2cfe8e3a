/** Seeds of `region-forgets` that failed once. */
import { expect, test } from "vitest";
import { runScenario } from "../../sim/run/run.ts";
import { parseScenario } from "../../sim/scenario/parse.ts";
import { regionScenarios } from "../../sim/built-in/regions.ts";

const scenario = regionScenarios.find(({ name }) => name === "region-forgets");
const alter = { kind: "random", fromMs: 500, toMs: 23_000, everyMs: 1500, kinds: ["alter"] };

test.each([
  ["CT04", "u414", "a later round let in a member that had missed the agreed one", 4, [alter]],
  [
    "CT04",
    "t664",
    "some stayed agreed to a failed round, and a node was rebuilt again and again",
    8,
    [],
  ],
  ["RG10", "t801", "a returning node's old versions came in the midst of a round", 7, []],
  ["RG10", "w149", "such a node was rebuilt again and again while the round did not end", 9, []],
  ["CT03", "A1266", "two that started again behind a cut took themselves for the majority", 4, []],
])("%s: %s: %s", (_rule, seed, _what, nodes, more) => {
  const built = scenario?.build(nodes) as { faults: object[] };
  const parsed = parseScenario({ ...built, faults: [...built.faults, ...more] }, "region-forgets");
  if (!parsed.ok) throw new Error(parsed.error);
  expect(runScenario(parsed.scenario, { seed }).violations).toEqual([]);
});
