/** Studies from code. */
import { expect, test } from "vitest";
import { runScenario, runStudy, type SimModule } from "../../../../../packaging/exports/sim.ts";
import { ScenarioBase } from "../../../../../runtime/lab/study/change.ts";

const file = {
  nodes: 2,
  start: "warm",
  durationMs: 1000,
  workload: [{ kind: "ops", atMs: 500, node: 0, ops: [["insert", "kv", { k: "a" }]] }],
} as const;

test("every combination runs with the same seeds, and gets its values", () => {
  const vary = { "network.latencyMs": [10, 200], nodes: [2, 3] };
  const study = runStudy(file, { vary, runs: 2, seed: "s" });
  const [head, ...lines] = study.csv().trimEnd().split("\n");
  expect(head).toMatch(/^network.latencyMs,nodes,run,seed,ok,converged,convergedAfterMs,/);
  expect(lines.map((line) => line.split(",", 4).join(" ")).join("; ")).toBe(
    "10 2 1 s/1; 10 2 2 s/2; 10 3 3 s/1; 10 3 4 s/2; 200 2 5 s/1; 200 2 6 s/2; 200 3 7 s/1; 200 3 8 s/2",
  );
  const times = study.cells.map(({ measures }) =>
    Math.floor(measures["convergedAfterMs"]?.value ?? 0),
  );
  expect(times).toEqual([10, 10, 200, 200]);
  expect(study.cells[0]?.measures["ok"]).toMatchObject({ of: "share", n: 2, value: 1, high: 1 });
  for (const text of ["nodes = 3", "time to converge (ms)", "Median and range of 2 runs"])
    expect(study.plot()).toContain(text);
  expect(study.plot()).not.toContain("NaN");
});

test("a module's parameters are varied, its metrics are columns, and a failed run can be repeated", () => {
  const use: SimModule<{ word: string }> = {
    params: { word: "" },
    always: { short: (sim) => sim.params.word.length < 6 },
    sometimes: { long: (sim) => sim.params.word.length > 5, never: () => false },
    metrics: { "a.b": (sim) => (sim.params.word === "<a&b>" ? null : -1) },
  };
  const vary = { "params.word": ["<a&b>", '=cmd("x",1)'] };
  const study = runStudy(
    { ...file, name: "<&>" },
    { vary, runs: 1, seed: 1, use: use as SimModule },
  );
  expect(study).toMatchObject({
    ok: false,
    never: ["never"],
    cells: [{ failed: 0 }, { failed: 1 }],
  });
  expect(study.rows.map((row) => [row["metrics.a.b"], row["broken"]])).toEqual([
    [null, null],
    [-1, "always:short"],
  ]);
  expect(study.csv().split("\n")[2]).toMatch(/^"'=cmd\(""x"",1\)",.*,-1,/);
  expect(study.plot()).not.toMatch(/<a&b>|<&>|NaN/);
  for (const { scenario, result } of study.failed)
    expect(runScenario(scenario, { seed: result.seed, use: use as SimModule }).traceHash).toBe(
      result.traceHash,
    );
});

test.each<[Record<string, unknown[]>, string]>([
  [{ "network.los": [0] }, 'did you mean "loss"?'],
  [{ "network.loss": [0, 10] }, "network.loss=10: scenario: network.loss: 10 is out of range"],
  [{ loss: [0] }, "did you mean network.loss?"],
  [{ periodMs: [900] }, "did you mean settings.swim.periodMs?"],
  [{ "network.loss": [0, 0] }, "has the value 0 twice"],
  [{ "network.loss": [] }, "has no values"],
  [{ "network.loss": [undefined] }, "has a value that is not JSON"],
  [{ "settings.swim.periodMs": [1000, 100] }, "must be more than probeTimeoutMs"],
  [{ "workload.atMs": [1] }, "name an entry from workload.0 to workload.0"],
  [{ "faults.0.atMs": [1] }, "faults is an empty list"],
  [{ "durationMs.x": [1] }, "durationMs is 1000, which has no keys"],
  [{ "params.x": [1] }, "requires a module"],
  [{ "__proto__.x": [1] }, "unknown key"],
  [{ network: [{}], "network.loss": [0] }, 'is a part of "network"'],
  [{ nodes: [2, 0] }, "nodes: 0 is out of range"],
  [{ seed: [1, 2] }, "is an option of the run"],
])("%j is refused before anything runs", (vary, message) => {
  const progress = (): void => expect.unreachable();
  expect(() => runStudy(file, { vary, runs: 1, seed: 1, progress })).toThrow(message);
});

test("a key that the file lacks keeps the defaults beside it, and what depends on a value follows it", () => {
  const base = new ScenarioBase({ ...file, workload: [{ kind: "random", ratePerSec: 1 }] }, "s");
  expect(
    base.with({ "network.latencyMs.max": 9, "workload[0].mix.delete": 0, durationMs: 7000 }),
  ).toMatchObject({
    network: { latencyMs: { min: 1, max: 9 } },
    workload: [{ toMs: 7000, mix: { insert: 4, update: 5, delete: 0 } }],
  });
});

test("a number or boolean in quotes is told to remove them, if that helps", () => {
  const read = (given: object) => () => new ScenarioBase({ ...file, ...given }, "a: b.json");
  for (const given of [
    { nodes: "3" },
    { durationMs: "1e3" },
    { network: { loss: "0.1", latencyMs: "20" } },
    { wholeNodes: "false" },
  ])
    expect(read(given)).toThrow(/; remove the quotes$/);
  for (const given of [{ faults: "3" }, { durationMs: "true" }, { durationMs: "10s" }])
    expect(read(given)).toThrow(/, not "\w+"$/);
});
