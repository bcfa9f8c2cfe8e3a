/** Scenarios in which members let go of deleted rows, and some are left behind. */
import { expect, test } from "vitest";
import type { Check } from "../../../sim/host/check.ts";
import { createRun } from "../../../sim/run/run.ts";
import { parseScenario } from "../../../sim/scenario/parse.ts";
import { type BuiltIn, buildScenario, findBuiltIn } from "../../../sim/built-in/built-in.ts";
import { deep } from "../../depth.ts";

const json = {
  nodes: 4,
  durationMs: 14_000,
  network: { latencyMs: { min: 1, max: 30 } },
  workload: [
    { kind: "random", ratePerSec: 40, keys: 40, mix: { insert: 4, update: 3, delete: 4 } },
  ],
  faults: [{ kind: "partition", atMs: 3000, untilMs: 12_000, groups: [[0, 1, 2], [3]] }],
  collect: { everyMs: 500, forgetAfterMs: 1500 },
};

/** What is written later would hide it. */
const early = json.workload.map((one) => ({ ...one, toMs: 5000 }));
/** Two others have to be compared with for some time. */
const patient = { convergeWithinMs: 180_000 };

test("SI35: members purge deleted rows, and one that was away starts from a snapshot of another", () => {
  const parsed = parseScenario(json, "collections");
  if (!parsed.ok) throw new Error(parsed.error);
  for (let seed = 1; seed <= deep(2); seed++) {
    const anew = new Set<number>();
    const check: Check = { dying: ({ n }) => anew.add(n) };
    const run = createRun(parsed.scenario, { seed: String(seed) });
    run.world.checks = [...run.world.checks, check];
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
    expect(run.world.history.era).toBeGreaterThan(0);
    expect(anew).toEqual(new Set([3]));
    for (const { summary } of run.world.nodes) expect(summary.rows).toBeLessThan(41);
  }
});

test("SI35, CT24: the nodes of a branch return one by one, and no row returns or vanishes", () => {
  const scenario = buildScenario(findBuiltIn("left-behind") as BuiltIn);
  let written = 0;
  for (let seed = 4; seed < 4 + deep(2); seed++) {
    const check: Check = { rebuilding: () => (carried) => (written += carried.copied ?? 0) };
    const run = createRun(scenario, { seed: String(seed) });
    run.world.checks = [...run.world.checks, check];
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
  }
  expect(written).toBeGreaterThan(0);
});

test("CT14: nodes that are replaced in a partition never make the others rebuild", () => {
  const faults = [
    { kind: "random", fromMs: 3000, toMs: 12_000, everyMs: 8000, kinds: ["replace"] },
  ];
  const parsed = parseScenario({ ...json, nodes: 5, faults }, "replaced");
  if (!parsed.ok) throw new Error(parsed.error);
  let rebuilds = 0;
  for (let seed = 1; seed <= deep(2); seed++) {
    const [replaced, rebuilt] = [new Set<number>(), new Set<number>()];
    const check: Check = {
      dying: ({ n }, _, isRebuild) => (isRebuild ? rebuilt : replaced).add(n),
    };
    const run = createRun(parsed.scenario, { seed: String(seed) });
    run.world.checks = [...run.world.checks, check];
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
    expect([...rebuilt].filter((n) => !replaced.has(n))).toEqual([]);
    rebuilds += rebuilt.size;
  }
  expect(rebuilds).toBeGreaterThan(0);
});

test("CT10, SY25: a node whose snapshot lacks rows diverges, and fetches another snapshot", () => {
  const hostile = { kind: "hostile", atMs: 3000, toMs: 14_000, node: 1, ratePerSec: 1 };
  const faults = [...json.faults, hostile];
  const parsed = parseScenario(
    { ...json, workload: early, faults, signed: true, expect: patient },
    "liar",
  );
  if (!parsed.ok) throw new Error(parsed.error);
  let again = 0;
  for (let seed = 1; seed <= 3 + deep(2); seed++) {
    let anew = 0;
    const check: Check = { dying: ({ n }) => (anew += Number(n === 3)) };
    const run = createRun(parsed.scenario, { seed: String(seed) });
    run.world.checks = [...run.world.checks, check];
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
    if (anew > 1) again++;
  }
  expect(again).toBeGreaterThan(0);
});

test("SY25: a node whose disk rots is rebuilt where rows are not exchanged", () => {
  const faults = [{ kind: "bitrot", atMs: 8000, node: 2 }];
  const { collect: _, ...plain } = json;
  const parsed = parseScenario(
    { ...plain, workload: early, faults, signed: true, expect: patient },
    "rot",
  );
  if (!parsed.ok) throw new Error(parsed.error);
  const anew = new Set<number>();
  const check: Check = { dying: ({ n }) => anew.add(n) };
  const run = createRun(parsed.scenario, { seed: "1" });
  run.world.checks = [...run.world.checks, check];
  run.step(Infinity);
  expect(run.result()).toMatchObject({ ok: true, violations: [] });
  expect(anew).toEqual(new Set([2]));
});

test("SI35: says what is wrong with a scenario's `collect`", () => {
  expect(parseScenario({ ...json, collect: { everyMs: 0 } }, "x")).toMatchObject({
    ok: false,
    error: expect.stringContaining("collect.everyMs"),
  });
});

test("CT15: members purge without one that an operator has forgotten, and rebuild it if it returns", () => {
  const rebuilt = (...more: object[]): boolean => {
    const faults = [
      { kind: "crash", atMs: 2000, node: 3 },
      ...more,
      { kind: "restart", atMs: 24_000, node: 3 },
    ];
    const collect = { everyMs: 500, forgetAfterMs: 600_000 };
    const parsed = parseScenario(
      { ...json, durationMs: 26_000, workload: early, faults, collect },
      "forget",
    );
    if (!parsed.ok) throw new Error(parsed.error);
    let isRebuilt = false;
    const check: Check = { dying: (_node, _fate, isRebuild) => (isRebuilt ||= isRebuild === true) };
    const run = createRun(parsed.scenario, { seed: "1" });
    run.world.checks = [...run.world.checks, check];
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
    return isRebuilt;
  };
  expect([rebuilt(), rebuilt({ kind: "forget", atMs: 20_000, node: 3 })]).toEqual([false, true]);
});

test.each([8, 12, 35, ...Array.from({ length: deep(3) }, (_, i) => 100 + i)])(
  "CT19: a disk image that starts during a round deletes no newer row (seed %i)",
  (seed) => {
    // The paused member keeps the round open until the copy has met the others.
    const atMs = 3060 + ((seed * 37) % 200);
    const mix = { insert: 4, update: 1, delete: 4 };
    const parsed = parseScenario(
      {
        nodes: 3,
        durationMs: 5950,
        start: "warm",
        network: { latencyMs: { min: 20, max: 60 } },
        workload: [{ kind: "random", ratePerSec: 60, keys: 80, toMs: 5900, mix }],
        faults: [
          { kind: "join", atMs, copyOf: seed % 2 },
          { kind: "pause", atMs: atMs - ((seed * 13) % 60), node: 2 },
          { kind: "resume", atMs: atMs + 500 + (seed % 4) * 200, node: 2 },
        ],
        collect: { everyMs: 3000, forgetAfterMs: 5000 },
      },
      "image",
    );
    if (!parsed.ok) throw new Error(parsed.error);
    const run = createRun(parsed.scenario, { seed: String(seed) });
    run.step(Infinity);
    expect(run.result()).toMatchObject({ ok: true, violations: [] });
  },
);
