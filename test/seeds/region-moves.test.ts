/** Seeds of `region-moves` that have failed. */
import { expect, test } from "vitest";
import { buildScenario, builtIns } from "../../sim/built-in/built-in.ts";
import { runScenario } from "../../sim/run/run.ts";

test("GO10, GO20: a node that has moved to another region since its graft gets no pushes unasked", () => {
  const builtIn = builtIns.find(({ name }) => name === "region-moves");
  if (builtIn === undefined) throw new Error("no such scenario: region-moves");
  expect(runScenario(buildScenario(builtIn), { seed: "1" }).violations).toEqual([]);
}, 60_000);
