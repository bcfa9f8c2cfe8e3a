/** Runs in which a purge once changed the rows, or a REPLACE lost to an earlier one. `final-rows` judges each. */
import { expect, test } from "vitest";
import type { CustomPolicy } from "../../../core/crdt/custom-policy.ts";
import { type BuiltIn, buildScenario, findBuiltIn } from "../../../sim/built-in/built-in.ts";
import { FinalRows } from "../../../sim/check/final-rows.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import { createRun } from "../../../sim/run/run.ts";
import { parseScenario } from "../../../sim/scenario/parse.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { deep } from "../../depth.ts";
import { planOf, verdictOf } from "../../search/old-rows/old-rows.ts";

const write = (atMs: number, node: number, ...ops: unknown[]) => ({ kind: "ops", atMs, node, ops });

/** Runs a scenario, which must pass with every row judged. @returns each node's rows of the first table */
function judged(scenario: Scenario, seed: number | string, use?: SimModule): unknown[][] {
  const run = createRun(scenario, { seed: String(seed), ...(use && { use }) });
  run.step(Infinity);
  expect(run.result().violations, `seed ${seed}`).toEqual([]);
  const { counts } = run.world.checks.find((check) => check instanceof FinalRows) as FinalRows;
  expect([...counts.keys()]).toEqual(["judged"]);
  if (scenario.collect != null) expect(run.world.history.era).toBeGreaterThan(0);
  return run.world.nodes.map(({ store }) => [...(store?.rows(store.tables[0]?.name ?? "") ?? [])]);
}

function expectRows(json: object, seeds: number, rows: unknown[][]): void {
  const parsed = parseScenario({ start: "warm", ...json }, "purged-rows");
  if (!parsed.ok) throw new Error(parsed.error);
  for (let seed = 1; seed <= seeds; seed++)
    for (const shown of judged(parsed.scenario, seed)) expect(shown).toEqual(rows);
}

test("CT22, CT25: a new row survives the simultaneous return of three parts that have purged apart", () => {
  const stops = [
    [4, 5800],
    [3, 70_000],
    [2, 70_000],
  ];
  const scenario = {
    nodes: 5,
    durationMs: 90_000,
    collect: { everyMs: 3000, forgetAfterMs: 4000 },
    workload: [
      write(1000, 0, ["insert", "kv", { k: "a", v: "old", n: 1 }]),
      write(5100, 3, ["delete", "kv", { k: "a" }]),
      write(60_000, 3, ["insert", "kv", { k: "a", v: "new", n: 2 }]),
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
      ...stops.map(([node, atMs]) => ({ kind: "crash", atMs, node, disk: "kept" })),
      ...[2, 3, 4].map((node) => ({ kind: "restart", atMs: 82_000, node })),
    ],
  };
  expectRows(scenario, deep(3), [["a", "new", 2]]);
});

test("CT22: two connected nodes count every hit while each sweeps its tombstones at its own pace", () => {
  const pages = Array.from({ length: 200 }, (_, i) => `/${1000 + i}`);
  // The insert and the increment of the counting upsert, on both nodes before either hears of the other.
  const hit = (page: string) => [
    ["insert", "hits", { page }],
    ["update", "hits", { page }, { n: 2 }],
  ];
  const scenario = {
    nodes: 2,
    durationMs: 30_000,
    schema: [
      "CREATE TABLE hits (page TEXT NOT NULL PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0)",
    ],
    collect: { everyMs: 500, forgetAfterMs: 60_000 },
    workload: [
      write(2000, 0, ...pages.map((page) => ["insert", "hits", { page }])),
      write(3000, 0, ...pages.map((page) => ["delete", "hits", { page }])),
      ...pages.flatMap((page, i) => [0, 1].map((n) => write(3500 + 50 * i, n, ...hit(page)))),
    ],
  };
  expectRows(
    scenario,
    deep(1),
    pages.map((page) => [page, 4]),
  );
});

test("CT22, CT24: what an absent node did to deleted rows leaves the new rows with their keys alone", () => {
  const seats = (owner: string) =>
    ["s1", "s2"].map((k) => ["insert", "seats", { k, owner, role: "guest" }]);
  const scenario = {
    nodes: 3,
    durationMs: 30_000,
    profile: "fast",
    schema: ["CREATE TABLE seats (k TEXT NOT NULL PRIMARY KEY, owner TEXT, role TEXT)"],
    collect: { everyMs: 500, forgetAfterMs: 4000 },
    workload: [
      write(2000, 0, ...seats("ann")),
      write(4000, 0, ["delete", "seats", { k: "s1" }], ["delete", "seats", { k: "s2" }]),
      write(20_000, 0, ...seats("bob")),
      write(
        21_000,
        2,
        ["delete", "seats", { k: "s1" }],
        ["update", "seats", { k: "s2" }, { role: "admin" }],
      ),
    ],
    faults: [{ kind: "partition", atMs: 3000, untilMs: 22_000, groups: [[0, 1], [2]] }],
  };
  expectRows(scenario, deep(1), [
    ["s1", "bob", "guest"],
    ["s2", "bob", "guest"],
  ]);
});

test("CR37: of two concurrent REPLACEs the later wins, however often the other side has replaced the row", () => {
  const replace = (atMs: number, node: number, n: number) =>
    write(atMs, node, ["delete", "kv", { k: "web" }], ["insert", "kv", { k: "web", n }]);
  const scenario = {
    nodes: 2,
    durationMs: 10_000,
    workload: [
      replace(2000, 0, 8080),
      replace(4000, 0, 8081),
      replace(4500, 0, 8082),
      replace(6500, 1, 9090),
    ],
    faults: [{ kind: "partition", atMs: 3000, untilMs: 7000, groups: [[0], [1]] }],
  };
  expectRows(scenario, deep(1), [["web", "", 9090]]);
});

test("SI39, CT22: three parts reuse keys and purge apart, and end with the rows that the clients' writes mean", () => {
  for (let seed = 1; seed <= deep(2); seed++)
    judged(buildScenario(findBuiltIn("reused-keys") as BuiltIn, 3 + (seed % 4)), seed);
});

test("OR01, CT25: a NULL in a generation that a census leaves is not taken for one that it ends", () => {
  judged(buildScenario(findBuiltIn("reused-keys") as BuiltIn, 3), "sweep/5492");
});

test.each(["all", "first"] as const)(
  "SI39, CT16, CT22: so they do if they begin with rows that have no name, on %s of the nodes",
  (holders) => {
    const scenario = buildScenario(findBuiltIn("reused-keys") as BuiltIn, 3);
    for (let seed = 1; seed <= deep(1); seed++)
      expect(
        verdictOf({ seed: String(seed), scenario, holders, store: "memory" }).failure,
      ).toBeNull();
  },
);

test("SI39: what the source of a snapshot has purged in a former region takes no row away at a power loss", () => {
  const plan = planOf("sweep/4028");
  expect(plan).toMatchObject({ scenario: { name: "region-forgets" }, store: "memory" });
  expect(verdictOf(plan).failure).toBeNull();
});

test.each([
  [8170, "two nodes return at once, and only one has deleted it"],
  [563, "its updates have come abridged, so that it is in doubt"],
  [8222, "one node brings its insert, and another its abridged delete"],
  [7034, "the node that purged it is rebuilt twice"],
])("CT49, CT50: in run %i, a row without a name stays deleted although %s", (run) => {
  expect(verdictOf(planOf(`sweep/${run}`)).failure).toBeNull();
});

test("SI39, CT22: a purge leaves the rows of a custom merge policy unchanged too", () => {
  const bits: CustomPolicy = {
    join: (a, b) => Number(a) | Number(b),
    edit: (held, pick) => Number(held) | (1 << pick(20)),
  };
  const builtIn = findBuiltIn("reused-keys") as BuiltIn;
  const { schema, ...json } = builtIn.build(4) as { schema: string[] };
  const joined = schema.map((sql) => sql.replace("b TEXT", "b INTEGER /* patina: merge bits */"));
  const parsed = parseScenario({ ...json, nodes: 4, schema: joined }, "joined");
  if (!parsed.ok) throw new Error(parsed.error);
  for (let seed = 1; seed <= deep(1); seed++) judged(parsed.scenario, seed, { policies: { bits } });
});
