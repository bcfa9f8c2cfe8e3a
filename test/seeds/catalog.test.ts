import { expect, test } from "vitest";
import { runScenario } from "../../sim/run.ts";
import { type BuiltIn, buildScenario, findBuiltIn } from "../../sim/scenarios/built-in.ts";

const scenario = buildScenario(findBuiltIn("catalog") as BuiltIn);

test("CA09: under the nemesis no living instance is lost, and no removed one returns", () => {
  for (let n = 1; n <= 20; n++) {
    const { violations, ok } = runScenario(scenario, { seed: `sweep/${n}` });
    expect({ violations, ok }).toEqual({ violations: [], ok: true });
  }
});

test.each([2462, 4821, 6172, 8274, 9614])(
  "CA09: seed sweep/%i: a node that waits for a dead peer's versions enters itself once it is ready",
  (n) => expect(runScenario(scenario, { seed: `sweep/${n}` }).violations).toEqual([]),
);
