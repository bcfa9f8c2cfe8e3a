import { expect, test } from "vitest";
import raft from "../../../../experiments/examples/raft.ts";
import {
  createRun,
  runScenario,
  type Scenario,
  type SimModule,
  strategies,
  type Strategy,
  swarmScenario,
} from "../../../../packaging/exports/sim.ts";
import { branchedSeed, splitSeed } from "../../../../sim/kernel/branches.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { Search } from "../../../../sim/search/search.ts";
import { SituationWatch } from "../../../../sim/search/situations.ts";
import { readStrategy } from "../../../../sim/search/strategies.ts";
import { endingAt } from "../../../../sim/shrink/timing.ts";

function ran(seed: string, strategy: Strategy, more: Partial<Scenario> = {}, isWatched = false) {
  const lines: string[] = [];
  const trace = (line: string) => void (line.includes('"fault') || lines.push(line));
  const scenario = { ...endingAt(swarmScenario(seed), 2000), ...more };
  const run = createRun(scenario, { seed, use: raft, strategy, trace });
  const watch = isWatched ? new SituationWatch(run.world, run.faults) : null;
  run.step(Infinity);
  const faults = run.faults.ran.map(({ fault }) => fault);
  return { lines, faults, reached: watch?.reached, violations: run.world.violations };
}

test("FB10: a branch equals its run until its time, and differs afterwards", () => {
  const seeds = ["a", "a@700.1", "a@700.1@1200.5"];
  const [first, second, third] = seeds.map((seed) => ran(seed, strategies.guided).lines);
  const until = (ms: number, lines: string[] = []) =>
    lines.filter((line) => JSON.parse(line).t < ms * 1000);
  expect(until(700, second)).toEqual(until(700, first));
  expect(until(1200, second)).not.toEqual(until(1200, first));
  expect(until(1200, third)).toEqual(until(1200, second));
  expect(third).not.toEqual(second);
});

test("FB10: a branch replaces the later ones of its seed, and other text is no branch", () => {
  expect(branchedSeed("a@100.1@900.2", { atMs: 500, salt: 3 })).toBe("a@100.1@500.3");
  for (const root of ["", "1.5", "me@host", "a@1.2/7"])
    expect(splitSeed(root)).toEqual({ root, branches: [] });
});

test.each(Object.entries(strategies))(
  "FB05: the triggers of %s repeat its run, watched or not",
  (_, strategy) => {
    for (let i = 0; i < 6; i++) {
      const seed = `${i}@900.${i}`;
      const { lines, faults, reached } = ran(seed, strategy, {}, true);
      expect(reached?.length).toBeGreaterThan(0);
      expect(ran(seed, strategy, { faults }).lines).toEqual(lines);
    }
  },
);

test("FB11: a search chooses the same seeds however many runs are under way", () => {
  const seedsWith = (threads: number): string[] => {
    const search = new Search(strategies.guided);
    const seeds: string[] = [];
    for (let ended = 0; seeds.length < 700; ) {
      const next = seeds.length - ended < threads ? search.next(`s/${seeds.length}`) : undefined;
      if (next !== undefined) seeds.push(next);
      else {
        const seed = seeds[ended++] as string;
        const rng = createRng(`${seed}!`);
        search.ended(seed, [[rng.below(300), 1 + rng.below(9000)]], seed.includes("@"));
      }
    }
    return seeds;
  };
  const alone = seedsWith(1);
  expect(alone.filter((seed) => seed.includes("@")).length).toBeGreaterThan(100);
  for (const threads of [7, 200]) expect(seedsWith(threads)).toEqual(alone);
});

test.each([
  [{}, "strategy.tactics: must be a function"],
  [{ tactics: () => null }, "must return a list of functions"],
  [{ tactics: () => [() => ({ action: "melt", longestMs: 1 })] }, "blow.action"],
  [{ tactics: () => [() => ({ action: "crash" })] }, "blow.longestMs"],
  [{ tactics: () => [() => ({ action: "crash", longestMs: 1, nodes: [9] })] }, "blow.nodes[0]"],
])("a mistake in a user's strategy is named: %#", (given, text) => {
  expect(() => ran("a", readStrategy(given))).toThrow(text);
});

test("the default strategy does not keep a node in a loop of restarts", () => {
  let starts = 0;
  const use: SimModule = {
    protocol(node) {
      starts++;
      const greet = () => {
        node.setTimer("greet", 1000);
        for (let i = 0; i < 150; i++) node.send(node.peers, { kind: "hello" });
      };
      return { start: greet, timer: greet, message() {} };
    },
  };
  // This seed draws the tactic that restarts a node when it sends.
  runScenario(swarmScenario(58, 3), { seed: 58, use });
  expect(starts).toBeGreaterThan(300);
  expect(starts).toBeLessThan(800);
});

test("FB13: without clients, the nemesis has no fault in force for 1.8 s after every 3 s", () => {
  const { workload: _, tolerates: __, ...use } = raft;
  const ends = ["1", "2", "3", "4"].flatMap((seed) => {
    const lines: string[] = [];
    runScenario(swarmScenario(seed), { seed, use, trace: (line) => void lines.push(line) });
    const notes = lines.map((line) => JSON.parse(line)).filter((one) => one.client === "trigger");
    return notes.map(({ t, text }) => ((t / 1000) % 4800) + +(/for (\d+) ms/.exec(text)?.[1] ?? 0));
  });
  expect(ends.length).toBeGreaterThan(10);
  // A fault may begin up to 100 ms after its step.
  expect(Math.max(...ends)).toBeLessThanOrEqual(3101);
});
