/** `patina/sim` runs what the command line runs, and turns nothing off silently. */
import { describe, expect, test } from "vitest";
import * as inBrowser from "../../../../packaging/exports/sim-browser.ts";
import {
  createRun,
  defineScenario,
  memoryStores,
  runScenario,
  runStudy,
  runSweep,
  type Scenario,
  type ScenarioFile,
  shrink,
} from "../../../../packaging/exports/sim.ts";
import { profileConfig } from "../../../../core/node/config.ts";

const table = "CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT)";
const checked = "CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT CHECK (buyer <> ''))";
const small = { nodes: 2, durationMs: 500, schema: [table] };
const sql = (...statements: unknown[]) =>
  ({ kind: "sql", atMs: 100, node: 0, statements }) as const;

describe("SQL", () => {
  test.each<[string, Partial<ScenarioFile>]>([
    ["workload[0]", { workload: [sql("INSERT INTO seat VALUES (1, NULL)")] }],
    ["schema[0]", { schema: [checked] }],
    ["schema[1]", { schema: [table, "CREATE UNIQUE INDEX one ON seat (buyer)"] }],
    [
      "faults[0].schema",
      {
        faults: [
          { kind: "schema", atMs: 9, node: 0, schema: [table, "CREATE INDEX i ON seat (buyer)"] },
        ],
      },
    ],
  ])("in %s runs on SQLite by itself, and is refused without", (path, more) => {
    const scenario = defineScenario({ ...small, ...more });
    expect(runScenario(scenario, { seed: 1 })).toMatchObject({ ok: true, store: "sqlite" });
    const said = `${path}: needs SQLite`;
    expect(() => runScenario(scenario, { seed: 1, storeFactory: memoryStores() })).toThrow(said);
    expect(() => inBrowser.runScenario(scenario, { seed: 1 })).toThrow(said);
  });

  test("the tables of a finished run can be read until it is closed", () => {
    const workload = [sql("INSERT INTO seat VALUES (1, 'ada')")];
    const run = createRun(defineScenario({ ...small, workload }), { seed: 1 });
    run.step(Infinity);
    expect(run.dump().nodes[1]?.tables["seat"]?.rows).toEqual([[1, "ada"]]);
    run.close();
    expect(() => run.dump()).toThrow("not open");
  });

  test("result and trace say why each transaction failed", () => {
    const reasons = [
      ["DELETE FROM seats", "no such table: seats"],
      ["DELET FROM seat", "DELET is not allowed"],
      ["INSERT INTO seat VALUES (1, '')", "CHECK constraint failed"],
      [["INSERT INTO seat VALUES (?, ?)", [1]], "Too few parameter"],
      ["SELECT 1; SELECT 2", "more than one statement"],
      [7, "a statement must be"],
    ] as const;
    const twice = {
      kind: "ops",
      atMs: 200,
      node: 0,
      ops: [["insert", "seat", { id: 1 }]],
    } as const;
    const late = { ...sql("SELECT 1"), node: 1, atMs: 300 };
    const workload = [...reasons.map(([statement]) => sql(statement)), twice, twice, twice, late];
    const faults = [{ kind: "crash", atMs: 250, node: 1 }] as const;
    const lines: string[] = [];
    const scenario = defineScenario({ ...small, schema: [checked], workload, faults });
    const { ok, errors } = runScenario(scenario, { seed: 1, trace: (line) => lines.push(line) });
    const said = reasons.map(([, error]) => ({ error: expect.stringContaining(error) }));
    const down = { error: "the node was down or overloaded" };
    expect(ok).toBe(true);
    expect(errors).toMatchObject([
      ...said,
      { error: "UNIQUE constraint failed: seat.id", count: 2 },
      down,
    ]);
    const traced = lines
      .map((line) => JSON.parse(line) as { k: string })
      .filter(({ k }) => k === "fail");
    expect(traced).toMatchObject([...said, down]);
  });
});

test.each([
  [{ checks: ["convergence"] }, 'checks[0]: "convergence" is not known; did you mean "converge"?'],
  [{ checks: [{ sample() {} }] }, "checks of your own go in `use`"],
  [{ checks: "converge" }, "checks: must be a list"],
  [{ module: {} }, 'did you mean "use"?'],
  [{ params: {} }, "params: unknown option; it belongs in the scenario"],
  [{ storefactory: {} }, 'did you mean "storeFactory"?'],
  [{ experiment: "a" }, "experiment: unknown option"],
  [{ seed: {} }, "seed: must be text"],
])("the options %j are refused", (options, said) => {
  expect(() => runScenario(defineScenario(small), { seed: 1, ...(options as object) })).toThrow(
    said,
  );
});

test("sweeps and shrinking refuse every unknown option", () => {
  const scenario = defineScenario(small);
  expect(() => shrink(scenario, { seed: 1, module: {} } as never)).toThrow('did you mean "use"?');
  expect(() => runSweep(scenario, { seed: 1, runs: 1, nodes: 3 } as never)).toThrow(
    "it belongs in the scenario",
  );
});

describe("a scenario that was not parsed", () => {
  const scenario = defineScenario(small);
  const run = (given: object) => runScenario(given as Scenario, { seed: 1 });

  test.each<object>([
    { nodes: 3 },
    { network: { loss: 0.1 } },
    { faults: [{ kind: "partition", atMs: 9, groups: [[0], [1]] }] },
  ])("gets its defaults with %j", (more) => {
    const expected = run(defineScenario({ ...small, ...more }));
    expect(run({ ...scenario, ...more })).toEqual(expected);
    expect(run({ ...small, ...more })).toEqual(expected);
  });

  test.each([
    [{ durationMS: 4 }, 'did you mean "durationMs"?'],
    [{ experiment: "a" }, "experiment: unknown key"],
    [{ nodes: 0 }, "nodes: 0 is out of range"],
    [{ faults: [{ kind: "crsh" }] }, 'did you mean "crash"?'],
  ])("is refused with %j", (more, said) => {
    expect(() => run({ ...scenario, ...more })).toThrow(said);
  });
});

test("a study takes the scenario's seed, and a file a fixed delay", () => {
  const file = { ...small, seed: 7, network: { latencyMs: 10 } };
  expect(defineScenario(file).network.latencyMs).toEqual({ min: 10, max: 10 });
  expect(runStudy(file, { vary: { nodes: [2] }, runs: 1 }).rows).toMatchObject([{ seed: "7/1" }]);
});

test("a number is the same seed as its digits, in options and in files", () => {
  const scenario = defineScenario({ ...small, seed: 1 });
  expect(scenario.seed).toBe("1");
  expect(runScenario(scenario, { seed: 1 })).toEqual(runScenario(scenario, { seed: "1" }));
});

describe("settings", () => {
  const all = (["swim", "gossip", "sync"] as const).flatMap((part) =>
    Object.entries(profileConfig("lan")[part]).flatMap(([key, value]) =>
      typeof value === "number" ? [[part, key] as const] : [],
    ),
  );
  const scenarioWith = (part: string, key: string, value: number) => {
    try {
      const faults = [{ kind: "crash", atMs: 300, node: 2 }] as const;
      const workload = [{ kind: "random", ratePerSec: 10 }] as const;
      return [
        defineScenario({
          nodes: 3,
          durationMs: 1000,
          faults,
          workload,
          settings: { [part]: { [key]: value } },
        }),
      ];
    } catch {
      return [];
    }
  };

  test("no value that is accepted makes a handler throw or stops the clock", () => {
    const scenarios = all.flatMap(([part, key]) =>
      [0, 1, 1000, 2 ** 31 - 1].flatMap((value) => scenarioWith(part, key, value)),
    );
    expect(scenarios.length).toBeGreaterThan(100);
    const broken = scenarios.flatMap((scenario) => {
      const run = createRun(scenario, { seed: 1, checks: [] });
      run.step(1_500_000);
      run.close();
      return run.world.violations.map(
        ({ detail }) => `${JSON.stringify(scenario.settings)} ${detail}`,
      );
    });
    expect(broken).toEqual([]);
  });
});
