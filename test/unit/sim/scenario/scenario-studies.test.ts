/** What scenarios offer for studies: shares, a latency matrix, faults that stay, a window, another size. */
import { expect, test } from "vitest";
import { runScenario } from "../../../../sim/run/run.ts";
import type { JsonObject } from "../../../../sim/scenario/json-reader.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import { bridges, resized } from "../../../../sim/scenario/resize.ts";
import type { ScenarioFile, Shares } from "../../../../sim/scenario/scenario.ts";
import { shrink } from "../../../../sim/shrink/shrink.ts";
import { forgetsDeletes } from "../faulty-stores.ts";

const base = { nodes: 4, start: "warm", durationMs: 4000 } as const;
const define = (file: Partial<ScenarioFile> | JsonObject) =>
  defineScenario({ ...base, ...file } as ScenarioFile);
const run = (file: Partial<ScenarioFile>, seed = 1) => runScenario(define(file), { seed });
const workload = [{ kind: "random", ratePerSec: 20 }] as const;
const writeOn = (node: number, atMs = 2000) =>
  ({ kind: "ops", atMs, node, ops: [["insert", "kv", { k: `${node}/${atMs}` }]] }) as const;
const cut = <Groups>(groups: Groups) => ({ kind: "partition", atMs: 1000, groups }) as const;

test.each<[Shares, number, string]>([
  [[0.5, 0.5], 5, "0,1,2|3,4"],
  [[0.3, "rest"], 10, "0,1,2|3,4,5,6,7,8,9"],
  [["rest", 0.01], 3, "0,1|2"],
  [[0.33, 0.33, 0.33], 6, "0,1|2,3|4,5"],
])("SI13: shares %j of %i nodes are %s", (shares, nodes, groups) => {
  const [fault] = define({ nodes, faults: [cut(shares)] }).faults;
  expect(fault?.kind === "partition" && fault.groups.join("|")).toBe(groups);
});

test("SI13: shares include the nodes that have joined by then", () => {
  const faults = [cut([0.5, 0.5]), { kind: "join", atMs: 500 }, { kind: "join", atMs: 2000 }];
  const scenario = define({ nodes: 3, faults });
  expect(JSON.stringify(scenario.faults[0])).toContain("[[0,1],[2,3]]");
  expect(bridges(scenario, false)).toEqual([expect.stringContaining("node 4 is in no group")]);
});

const gone = { kind: "crash", atMs: 1000, node: 0, stays: true } as const;

test.each<[JsonObject, string]>([
  [{ faults: [cut([0, 1])] }, "groups[0]: must be a list of nodes"],
  [{ faults: [cut([0.5, 0.2])] }, "add up to 0.7"],
  [{ faults: [cut([0.5, 0.5, "rest"])] }, 'nothing is left for "rest"'],
  [{ nodes: 1, faults: [cut([0.5, 0.5])] }, "2 groups need as many nodes"],
  [{ faults: [{ ...cut([0.5, 0.5]), untilMs: 2000, stays: true }] }, "cannot have an end time"],
  [{ faults: [gone, { kind: "restart", atMs: 2000, node: 0 }] }, "would end the crash of node 0"],
  [{ window: { fromMs: 4000 } }, "window: is empty"],
  [{ network: { latencyMatrix: [[0, 1], [1]] } }, "latencyMatrix[1]: has 1 delays"],
  [{ network: { latencyMatrix: [[-1]] } }, "out of range"],
  [{ network: { latencyMatrix: "rtt.csv" } }, "readLatencyMatrix"],
  [{ network: { latencyMs: { matrix: [[0]] } } }, "goes in network.latencyMatrix"],
  [
    { nodes: [{ region: "tokio" }], network: { latencyMatrix: { regions: ["tokyo"], ms: [[1]] } } },
    'not a region of the latency matrix; did you mean "tokyo"?',
  ],
])("SI13: %j is refused", (file, message) => {
  expect(() => define(file)).toThrow(message);
});

test("SI13: with more nodes, a cut still cuts, regions go on, and joiners keep their faults", () => {
  const file = {
    ...base,
    nodes: [{ name: "a", region: "x" }, { region: "y" }, { region: "x" }, { region: "y" }],
    workload,
    faults: [
      { ...cut([[0], [1, 2, 3]]), untilMs: 3000 },
      { kind: "join", atMs: 3000 },
      { kind: "crash", atMs: 3500, node: 4 },
    ],
  };
  const larger = define(resized(file, 8));
  expect(larger.nodes.map(({ region }) => region).join("")).toBe("xyxyxyxy");
  expect(larger.nodes[0]?.name).toBe("a");
  expect(JSON.stringify(larger.faults[0])).toContain("[[0,4],[1,2,3,5,6,7]]");
  expect(larger.faults[2]).toMatchObject({ node: 8 });
  expect(bridges(larger, true)).toEqual([]);
  expect(runScenario(larger, { seed: 1 }).partitions[0]?.versionsApart).toBeGreaterThan(10);
  // Node 3 is not taken for the joiner.
  expect(() => define(resized(file, 3))).toThrow("no such node");
});

test("SI13: cuts that cannot be scaled are named", () => {
  const faults = [cut([[0], [1]]), { kind: "link", atMs: 0, from: 2, to: 3, cut: true }];
  expect(bridges(define(resized({ ...base, faults }, 6)), true)).toEqual([
    expect.stringContaining("faults[0]: 4 nodes are in no group"),
    expect.stringContaining("faults[1]: a cut link is not scaled"),
  ]);
});

test("SI13: a matrix gives each direction its delay, by region or by node, also after a heal", () => {
  const ms = [
    [0, 200],
    [60, 0],
  ];
  const timeFrom = (node: number, file: Partial<ScenarioFile>) => {
    const faults = [{ kind: "heal", atMs: 500 }] as const;
    const scenario = define({ nodes: 2, workload: [writeOn(node, 3990)], faults, ...file });
    expect(define(JSON.parse(JSON.stringify(scenario)) as JsonObject)).toEqual(scenario);
    return Math.floor(runScenario(scenario, { seed: 1 }).convergedAfterMs ?? NaN);
  };
  expect([0, 1].map((n) => timeFrom(n, { network: { latencyMatrix: ms } }))).toEqual([200, 60]);
  const latencyMatrix = { regions: ["a", "b"], ms, roundTrip: true };
  const network = { latencyMatrix, latencyMs: { min: 7, max: 7 } };
  expect(timeFrom(0, { network, nodes: [{ region: "b" }, { region: "a" }] })).toBe(37);
});

test("SI16: under a partition that stays, each side converges by itself", () => {
  const result = run({
    network: { latencyMs: { min: 50, max: 50 } },
    workload: [writeOn(0), writeOn(2, 3000)],
    faults: [
      { ...cut([0.5, 0.5]), stays: true },
      { kind: "heal", atMs: 1500 },
    ],
  });
  expect(result).toMatchObject({ ok: true, sides: 2, stateHash: "" });
  expect(result.partitions).toMatchObject([{ toMs: result.virtualMs, states: 2, rowsApart: 2 }]);
  expect(Math.floor(result.convergedAfterMs ?? NaN)).toBe(50);
});

test("SI17: a side whose nodes differ is found, and shrinks with its window", () => {
  const scenario = define({
    workload: [writeOn(2), { ...writeOn(2, 3000), ops: [["delete", "kv", { k: "2/2000" }]] }],
    faults: [{ ...cut([0.5, 0.5]), stays: true }],
    window: {},
    expect: { convergeWithinMs: 1000 },
  });
  const options = { seed: 1, storeFactory: forgetsDeletes(({ version }) => version === 2) };
  const { violations } = runScenario(scenario, { ...options, checks: ["converge"] });
  expect(violations).toMatchObject([{ check: "converge", node: 3 }]);
  expect(shrink(scenario, options)?.scenario.window).toBeUndefined();
});

test.each<[NonNullable<ScenarioFile["faults"]>[number], number | undefined]>([
  [{ ...cut([[0], [1]]) }, undefined],
  [{ ...cut([0.5, 0.5]), oneway: true }, 2],
  [{ kind: "link", atMs: 1000, from: 0, to: 1, cut: true }, undefined],
  [{ kind: "pause", atMs: 1000, node: 0 }, 2],
  [{ kind: "block", atMs: 1000, node: 0 }, 2],
  [{ kind: "slow", atMs: 1000, node: 0, factor: 100 }, undefined],
  [{ kind: "clock", atMs: 1000, node: 0, jumpMs: -5000 }, undefined],
  [gone, undefined],
])("SI16: %j stays to the end, whatever the nemesis does", (fault, sides) => {
  for (const seed of [1, 2, 3]) {
    const kinds = ["crash", "pause", "block", "slow", "partition"] as const;
    const faults = [
      { ...fault, stays: true },
      { kind: "random", everyMs: 300, kinds },
    ] as const;
    const lines: string[] = [];
    const trace = (line: string) => line.includes('"stays"') && lines.push(line);
    const result = runScenario(define({ workload, faults }), { seed, trace });
    expect([result.violations, result.ok, result.sides]).toEqual([[], true, sides]);
    expect(lines.map((line) => (JSON.parse(line) as { k?: string }).k)).toEqual([
      undefined,
      "fault",
    ]);
  }
});

test("SI18: writes held only by a permanently removed node are counted", () => {
  const faults = [cut([[0], [1, 2, 3]]), { ...gone, atMs: 3000, disk: "lost" }] as const;
  const result = run({ workload: [writeOn(0)], faults });
  expect(result).toMatchObject({ ok: true, writes: { acked: 1, lost: 0, lostWithDisk: 1 } });
});

test("SI15: a window counts what the trace has in it, and times its writes to the last node", () => {
  const sent: number[] = [];
  const trace = (line: string): void => {
    const { k, t, bytes } = JSON.parse(line) as { k: string; t: number; bytes: number };
    if (k === "send" && t >= 1e6 && t < 3e6) sent.push(bytes);
  };
  const scenario = define({
    nodes: 3,
    network: { latencyMs: { min: 40, max: 40 } },
    workload: [writeOn(0, 500), writeOn(0, 1500), writeOn(0, 2990), writeOn(0, 3000)],
    window: { fromMs: 1000, toMs: 3000 },
  });
  const { window } = runScenario(scenario, { seed: 1, trace });
  const bytes = sent.reduce((a, b) => a + b);
  expect(window).toMatchObject({ messages: sent.length, bytes, writes: 2 });
  expect(window?.bytesPerNodeSec).toBeCloseTo(bytes / 6, 0);
  expect(window?.spread.medianMs).toBeCloseTo(40, 0);
  const plain = define({ workload });
  const measured = runScenario(plain, { seed: 1, measure: true });
  expect({ ...measured, window: undefined }).toEqual(runScenario(plain, { seed: 1 }));
});
