/** The loss that release 0.5.0 documents, and that named generations end. */
import { describe, expect, test } from "vitest";
import { createRun } from "../../sim/run/run.ts";
import { defineScenario } from "../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../sim/scenario/scenario.ts";

describe("a partition into three parts", () => {
  // Node 4 receives a delete and goes down. Nodes 2 and 3 purge, insert the key again, and purge once more. Nodes 0 and
  // 1 purge too. Then 2, 3 and 4 are rebuilt at the same moment.
  const threeParts: ScenarioFile = {
    nodes: 5,
    durationMs: 90_000,
    start: "warm",
    collect: { everyMs: 3000, forgetAfterMs: 4000 },
    workload: [
      { kind: "ops", atMs: 1000, node: 0, ops: [["insert", "kv", { k: "a", v: "old", n: 1 }]] },
      { kind: "ops", atMs: 5100, node: 3, ops: [["delete", "kv", { k: "a" }]] },
      { kind: "ops", atMs: 60_000, node: 3, ops: [["insert", "kv", { k: "a", v: "new", n: 2 }]] },
    ],
    faults: [
      {
        kind: "partition",
        atMs: 5000,
        untilMs: 80_000,
        groups: [
          [0, 1],
          [2, 3, 4],
        ],
      },
      { kind: "crash", atMs: 5800, node: 4, disk: "kept" },
      ...[3, 2].map((node) => ({ kind: "crash", atMs: 70_000, node, disk: "kept" }) as const),
      ...[2, 3, 4].map((node) => ({ kind: "restart", atMs: 82_000, node }) as const),
    ],
  };

  function fateOfNewRow(scenario: ScenarioFile, seed: number): "kept" | "listed" | "lost" {
    const run = createRun(defineScenario(scenario), { seed });
    let isListed = false;
    run.world.checks = [
      ...run.world.checks,
      {
        rebuilding:
          ({ n }) =>
          ({ leftOut }) => {
            // Only these two have had the new row.
            isListed ||= (n === 2 || n === 3) && leftOut.length > 0;
          },
      },
    ];
    run.step(Infinity);
    expect(run.result()).toMatchObject({ converged: true, writes: { acked: 3 } });
    if (run.dump().nodes.every(({ tables }) => tables["kv"]?.rows[0]?.[1] === "new")) return "kept";
    return isListed ? "listed" : "lost";
  }

  test("CT22: a row that was purged and inserted again is kept", () => {
    // The seed decides which node is rebuilt first.
    const seeds = Array.from({ length: 16 }, (_, i) => i + 1);
    expect(new Set(seeds.map((seed) => fateOfNewRow(threeParts, seed)))).toEqual(new Set(["kept"]));
  });
});
