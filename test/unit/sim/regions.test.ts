/** Regional tables among simulated nodes: who holds what, and what becomes of it when a node moves. */
import { expect, test } from "vitest";
import { createRun, runScenario } from "../../../sim/run/run.ts";
import { parseScenario } from "../../../sim/scenario/parse.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { regionalProblem } from "../../../sim/check/regional.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '', n INTEGER)",
  "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, v TEXT)",
];

function scenario(more: object): Scenario {
  const nodes = ["ams", "ams", "iad", "iad"].map((region, n) => ({ name: `n${n}`, region }));
  const parsed = parseScenario({ nodes, durationMs: 10_000, schema, ...more }, "regions");
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.scenario;
}

const write = (atMs: number, node: number, k: string): object => {
  return { kind: "ops", atMs, node, ops: [["upsert", "near", { k, v: `of ${node}` }]] };
};

test("RG01: nodes hold the rows of their own region, also where two regions have the same key", () => {
  const run = createRun(
    scenario({ workload: [write(1000, 0, "a"), write(1000, 3, "a"), write(1500, 2, "b")] }),
    { seed: "1" },
  );
  run.step(9_000_000);
  const rowsOf = run.dump().nodes.map(({ tables }) => tables["near"]?.rows);
  const [ams, iad] = [
    [["a", "of 0"]],
    [
      ["a", "of 3"],
      ["b", "of 2"],
    ],
  ];
  expect(rowsOf).toEqual([ams, ams, iad, iad]);
  const held = run.world.nodes.map(({ store }) => store?.holdings().length);
  expect(held).toEqual([1, 1, 2, 2]);
  run.step(Infinity);
  expect(run.result().ok).toBe(true);
});

test("RG01: a node that moves counts as a peer in its new region, and no longer in the old one", () => {
  const faults = [{ kind: "move", atMs: 2000, node: 0, region: "iad" }];
  const run = createRun(scenario({ workload: [write(1000, 0, "a")], faults }), { seed: "1" });
  const peers = () => run.world.nodes.map(({ replica }) => replica?.regional?.peers);
  run.step(1_900_000);
  expect(peers()).toEqual([1, 1, 1, 1]);
  run.step(9_900_000);
  expect(peers()).toEqual([2, 0, 2, 2]);
});

test("RG03: a node moves only once another one has what it wrote", () => {
  const cut = { kind: "partition", atMs: 900, untilMs: 6000, groups: [[0], [1, 2, 3]] };
  const run = createRun(
    scenario({
      workload: [write(1000, 0, "alone"), write(1000, 2, "there")],
      faults: [cut, { kind: "move", atMs: 2000, node: 0, region: "iad" }],
    }),
    { seed: "1" },
  );
  const [node, peer] = run.world.nodes;
  const near = (n: number): unknown => run.dump().nodes[n]?.tables["near"]?.rows;
  run.step(5_900_000);
  expect([node?.store?.region, near(0)]).toEqual(["ams", [["alone", "of 0"]]]);
  run.step(9_900_000);
  expect([node?.store?.region, near(0)]).toEqual(["iad", [["there", "of 2"]]]);
  expect([peer?.store?.region, near(1)]).toEqual(["ams", [["alone", "of 0"]]]);
  run.step(Infinity);
  expect(run.result()).toMatchObject({ ok: true, writes: { lost: 0 } });
});

test("RG03: nodes that leave a region together never drop the last copy of a write", () => {
  const move = (node: number): object => ({ kind: "move", atMs: 2000, node, region: "nrt" });
  const run = createRun(scenario({ workload: [write(1000, 0, "a")], faults: [move(0), move(1)] }), {
    seed: "1",
  });
  run.step(Infinity);
  expect(run.result()).toMatchObject({ ok: true, writes: { lost: 0 } });
  const { nodes } = run.world;
  expect(nodes.slice(0, 2).map(({ store }) => store?.region)).toEqual(["ams", "ams"]);
  expect(run.dump().nodes[0]?.tables["near"]?.rows).toEqual([["a", "of 0"]]);
});

test("SI36: regional rows that only one node holds are a violation", () => {
  const run = createRun(scenario({ workload: [write(1000, 0, "a")] }), { seed: "1" });
  run.step(5_000_000);
  const { nodes } = run.world;
  expect(regionalProblem(nodes)).toBeNull();
  nodes[1]?.store?.enterRegion("ams");
  expect(regionalProblem(nodes)).toMatch(/^n1 holds 0 rows .* of region ams, and n0 1 rows/);
});

test("RG04: nodes that are left behind by purges, and move, lose nothing of their regions", () => {
  const random = { kind: "random", fromMs: 0, toMs: 18_000, keys: 20 };
  const mix = { insert: 4, update: 2, delete: 4 };
  const result = runScenario(
    scenario({
      durationMs: 20_000,
      collect: { everyMs: 1000, forgetAfterMs: 2000 },
      workload: [
        { ...random, mix, ratePerSec: 20 },
        { ...random, mix, ratePerSec: 40, table: "near" },
      ],
      faults: [{ kind: "random", everyMs: 700, kinds: ["move", "partition", "crash"] }],
    }),
    { seed: "3" },
  );
  expect(result.violations).toEqual([]);
});
