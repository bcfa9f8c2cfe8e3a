import { expect, test } from "vitest";
import { createRun } from "../../../../sim/run/run.ts";
import { parseScenario } from "../../../../sim/scenario/parse.ts";
import { type NemesisKind, nemesisKinds } from "../../../../sim/scenario/scenario.ts";

function run(kinds: readonly NemesisKind[] | undefined, nodes: number, seed: string) {
  const parsed = parseScenario(
    {
      nodes: Array.from({ length: nodes }, (_, n) => ({ region: n % 2 === 0 ? "ams" : "nrt" })),
      durationMs: 8000,
      faults: [{ kind: "random", toMs: 7000, everyMs: 100, ...(kinds ? { kinds } : {}) }],
    },
    "nemesis",
  );
  if (!parsed.ok) throw new Error(parsed.error);
  return createRun(parsed.scenario, { seed });
}

test.each(nemesisKinds)(
  "SI28: told to do %s it does nothing else, and ends what it began",
  (kind) => {
    const one = run([kind], 5, "n");
    one.step(7_000_000);
    const madeOf: Record<string, string[]> = {
      branch: ["partition"],
      replace: ["partition", "crash"],
    };
    expect(Object.keys(one.faults.begun)).toEqual(madeOf[kind] ?? [kind]);
    expect(one.faults.active).toEqual([]);
    one.step(Infinity);
    expect(one.result().violations).toEqual([]);
  },
);

test("SI28: the nemesis uses every fault by default, and always leaves a node running", () => {
  const all = run(undefined, 3, "everything");
  for (let us = 0; us <= 7_000_000; us += 50_000) {
    all.step(us);
    const up = all.world.nodes.filter((node) => node.runState === "running");
    expect(up.length).toBeGreaterThan(0);
  }
  expect(Object.keys(all.faults.begun).length).toBeGreaterThan(6);
  expect(all.faults.active).toEqual([]);
});

test("SI28: the nemesis keeps to its limits in a one-node cluster", () => {
  const alone = run(undefined, 1, "alone");
  alone.step(Infinity);
  expect(alone.result().ok).toBe(true);
});
