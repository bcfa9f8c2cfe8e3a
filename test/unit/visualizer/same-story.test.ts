/** The page and the command on the same run. */
import { expect, test } from "vitest";
import {
  type BuiltIn,
  buildScenario,
  builtIns,
  findBuiltIn,
} from "../../../sim/built-in/built-in.ts";
import { createRun } from "../../../sim/run/run.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";
import type { Scenario, ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { type ForkAddition, forkScenario, sampleRow } from "../../../visualizer/app/fork.ts";
import { firstDifference } from "../../../visualizer/model/compare.ts";
import { behind } from "../../../visualizer/model/convergence.ts";
import { Kind } from "../../../visualizer/model/kinds.ts";
import { lastAt } from "../../../visualizer/model/trace.ts";
import { expectSameStory, loadLines } from "./same-story.ts";

/** A node reports its state at most this often. */
const stateEveryUs = 100_000;

function run(scenario: Scenario, seed = "1") {
  const lines: string[] = [];
  const one = createRun(scenario, { seed, checks: [], trace: (line) => lines.push(line) });
  one.step(Infinity);
  const result = one.result();
  const agreedUs = one.world.disturbedUs + (result.convergedAfterMs ?? 0) * 1000;
  return { lines, loaded: loadLines(lines), result, agreedUs };
}

/** The same faults on few nodes, within three seconds and with few writes. */
function shortened(builtIn: BuiltIn): Scenario {
  const scenario = buildScenario(builtIn, Math.max(builtIn.minNodes, Math.min(builtIn.nodes, 5)));
  const factor = Math.min(1, 3000 / scenario.durationMs);
  const times = ["durationMs", "atMs", "untilMs", "fromMs", "toMs", "everyMs", "forgetAfterMs"];
  return JSON.parse(JSON.stringify(scenario), (key, value: unknown) => {
    if (typeof value !== "number") return value;
    if (times.includes(key)) return Math.ceil(value * factor);
    return key === "ratePerSec" || key === "rowsPerTx" ? Math.min(value, 10) : value;
  }) as Scenario;
}

function expectTimely({ loaded: { index }, result, agreedUs }: ReturnType<typeof run>): void {
  if (result.apart !== undefined || result.stopped !== undefined) return;
  const { t, distinct } = index.agreement;
  const sameSinceUs = t[distinct.findLastIndex((states) => states > 1) + 1] ?? 0;
  const shownUs = Math.max(sameSinceUs, ...index.story.map(({ metAt }) => metAt ?? 0));
  expect(shownUs).toBeLessThanOrEqual(agreedUs + stateEveryUs + 1);
}

test.each(builtIns)("SI40: $name has one verdict and one set of figures", (builtIn) => {
  const ran = run(shortened(builtIn));
  expectSameStory(ran.loaded, ran.result);
  expectTimely(ran);
});

test("SI40: a node that a snapshot brings up to date is shown so at once", () => {
  const ran = run(buildScenario(findBuiltIn("reused-keys") as BuiltIn), "2");
  expect(ran.loaded.trace.kind).toContain(Kind.snapshot);
  expectTimely(ran);
});

const busy: ScenarioFile = {
  nodes: 4,
  start: "warm",
  durationMs: 2000,
  workload: [{ kind: "random", ratePerSec: 20 }],
};
const cut = (...groups: number[][]) => ({ kind: "partition", atMs: 500, groups }) as const;

test.each([
  [[], /^all agree [\d.]+ ms after the last disturbance$/],
  [[cut([0, 1], [2, 3])], /^the sides stay apart \(n0, n1 \| n2, n3\), and each agrees within/],
  [[cut([0, 1, 2], [3])], /^n0, n1, n2 agree.*; n3 stays apart, compared with no other node$/],
  [[cut([0], [1], [2], [3])], /^n0, n1, n2, n3 stay apart, so no two nodes were compared$/],
  [
    [{ kind: "crash", atMs: 500, node: 1 } as const],
    /^the running nodes agree.*; not compared: n1 \(down\)$/,
  ],
])("SI40: after the lasting faults %j, the verdict is %s", (faults, verdict) => {
  const lasting = faults.map((fault) => ({ ...fault, stays: true as const }));
  const { lines, loaded, result } = run(defineScenario({ ...busy, faults: lasting }));
  expectSameStory(loaded, result);
  expect(loaded.outcome?.verdict).toMatch(verdict);

  // Earlier releases wrote no result.
  const { result: _, ...end } = JSON.parse(lines.at(-1) as string);
  const earlier = loadLines([...lines.slice(0, -1), JSON.stringify(end)]).outcome;
  expect(earlier?.verdict).toBe(
    loaded.outcome?.verdict.replace(/ [\d.]+ m?s after the last disturbance/, ""),
  );
});

function forked(original: ReturnType<typeof run>, addition: ForkAddition) {
  const fork = forkScenario(original.loaded.trace.header.options, addition);
  return run(defineScenario(fork as unknown as ScenarioFile));
}

test("how far a node is behind does not depend on what is lost later", () => {
  const original = run(defineScenario({ ...busy, faults: [cut([0], [1, 2, 3])] }));
  const fault = { kind: "crash", atMs: 1900, node: 0, disk: "lost" };
  const fork = forked(original, { kind: "fault", fault });
  const lags = ({ loaded: { trace, index } }: typeof fork, t: number): number[] =>
    [0, 1].map((n) => behind(index.heldSteps, n, lastAt(trace, t)));
  expect(Math.min(...lags(original, 1_899_000))).toBeGreaterThan(0);
  expect(lags(fork, 1_899_000)).toEqual(lags(original, 1_899_000));
  expect(lags(fork, 1_900_000)[1]).toBe(0);
  expectSameStory(fork.loaded, fork.result);
});

test.each<ForkAddition>([
  { kind: "fault", fault: { kind: "crash", atMs: 5000, node: 0 } },
  { kind: "fault", fault: { ...cut([0], [1, 2, 3]), atMs: 5000, untilMs: 30_000 } },
  { kind: "write", atMs: 5000, node: 0, table: "kv", row: { k: "late" } },
])("SI41: a fork after the faults have ended leaves the past as it was: %j", (addition) => {
  const faults = [cut([0], [1, 2, 3]), { kind: "crash", atMs: 1000, node: 2 } as const];
  const original = run(defineScenario({ ...busy, faults, collect: { everyMs: 500 } }));
  const fork = forked(original, addition);
  expect(firstDifference(original.loaded.trace, fork.loaded.trace)).toMatchObject({ t: 5_000_000 });
  expect(fork.loaded.outcome?.verdict).toMatch(/^all agree/);
});

test("SI41: only single faults and writes may come after durationMs", () => {
  const late = { ...busy, lateUntilMs: 9000 };
  expect(() => defineScenario({ ...late, faults: [{ ...cut([0], [1]), untilMs: 3000 }] })).toThrow(
    "faults[0]: must end by durationMs",
  );
  expect(() =>
    defineScenario({ ...late, workload: [{ kind: "random", ratePerSec: 1, toMs: 3000 }] }),
  ).toThrow("workload[0]: must end by durationMs");
});

test("the row that a fork proposes is one that its table takes", () => {
  const schema = [
    "CREATE TABLE t (id INTEGER NOT NULL, b BLOB NOT NULL, x REAL, n TEXT NOT NULL, PRIMARY KEY (id, b))",
  ];
  const original = run(defineScenario({ nodes: 2, durationMs: 100, schema }));
  for (const table of original.loaded.rows.policies.tables) {
    const write = {
      kind: "write",
      node: 0,
      atMs: 50,
      table: table.name,
      row: sampleRow(table),
    } as const;
    expect(forked(original, write).result.errors).toBeUndefined();
  }
  expect.assertions(3);
});
