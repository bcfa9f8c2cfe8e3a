/** Replays the first failing run of each planted bug, as the manual lists them. `npm run sim:zoo` renews the list. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import zoo, { bugs } from "../../experiments/examples/zoo.ts";
import {
  allowAwait,
  createRun,
  runScenario,
  type Scenario,
  shrink,
  strategies,
  swarmScenario,
} from "../../packaging/exports/sim.ts";
import { shortStory } from "../../runtime/lab/run/short-story.ts";
import others, { bugs as otherBugs } from "../search/zoo/others.ts";
import { scenarioOf } from "../search/zoo/scenario.ts";

const page = readFileSync(new URL("../../docs/simulate/finding-bugs.md", import.meta.url), "utf8");
const bootstrapAddressOf = (bug: string): string =>
  `1/${new RegExp(`\`${bug}\` \\| (\\d+)`).exec(page)?.[1]}`;

test.each([...Object.keys(bugs), ...otherBugs])(
  "FB07: %s fails with a seed that the correct protocol passes",
  async (planted) => {
    const seed = bootstrapAddressOf(planted);
    const use = planted in bugs ? zoo : others;
    const checksOf = (bug?: string) =>
      allowAwait(() =>
        runScenario(scenarioOf(use, bug, seed), { seed, use }).violations.map(({ check }) => check),
      );
    expect(await checksOf(planted)).toContainEqual(expect.stringMatching(/^finally:(kv|lock)$/));
    for (const correct of use === zoo ? ["none", "none-with-lease"] : [planted.split("-")[0]])
      expect(await checksOf(correct)).toEqual([]);
  },
);

test("FB06: a stale read shrinks to a story of one screen", () => {
  const bug = "read-at-deposed-leader";
  const options = { seed: "1/33", use: zoo, strategy: strategies.random };
  const small = shrink({ ...swarmScenario(options.seed), params: { bug } }, options);
  expect(small?.size).toMatchObject({ nodes: 3, faults: 1, calls: 3 });
  expect(small?.scenario.nodes.map(({ name }) => name)).toEqual(["n0", "n1", "n2"]);
  const trace: string[] = [];
  const run = createRun(small?.scenario as Scenario, {
    ...options,
    trace: (line) => trace.push(line),
  });
  run.step(Infinity);
  const story = run.world.violations.flatMap((violation) => shortStory(run, trace, violation));
  expect(story.length).toBeLessThanOrEqual(32);
  expect(story.join("\n")).toMatch(
    /role=leader.*✗ \w+ asks n\d: write.*✗ \w+ asks n\d: read.*not linearizable/s,
  );
});
