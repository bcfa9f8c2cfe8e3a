/** Seeds in which a node went on treating a peer as before its move or restart. */
import { expect, test } from "vitest";
import { buildScenario, builtIns } from "../../sim/built-in/built-in.ts";
import { runScenario } from "../../sim/run/run.ts";

function run(scenario: string, seed: string) {
  const builtIn = builtIns.find(({ name }) => name === scenario);
  if (builtIn === undefined) throw new Error(`no such scenario: ${scenario}`);
  return runScenario(buildScenario(builtIn), { seed });
}

test("GO10, GO20: a node that has moved to another region since its graft gets no pushes unasked", () => {
  expect(run("region-moves", "1").violations).toEqual([]);
}, 60_000);

test.each(["2", "5", "6"])(
  "SY12: staged versions do not wait for the timeout of a question that a peer dropped, seed %s",
  (seed) => {
    const result = run("everything", seed);
    expect(result.violations).toEqual([]);
    expect(result.convergedAfterMs).toBeLessThan(500);
  },
  60_000,
);
