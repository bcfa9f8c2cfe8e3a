/** Scenarios, modules and tests of applications on whole nodes. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { assertCluster, clusters } from "../../../packaging/exports/testing.ts";
import type { HostedRun } from "../../../runtime/lab/whole/hosted-run.ts";
import { defineModule } from "../../../sim/module/api.ts";
import { runScenario } from "../../../sim/run/run.ts";
import type { WholeStores } from "../../../sim/run/whole-run.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { conditionText } from "../../../visualizer/model/timeline.ts";
import { shrink } from "../../../sim/shrink/shrink.ts";
import { expectSameStory, loadLines } from "../../unit/visualizer/same-story.ts";
import { runWhole, withWholeNodes } from "../../support/whole-run.ts";

test("a seed repeats exactly, whether or not it is traced, and whether or not threads share files", async () => {
  const file: ScenarioFile = {
    nodes: 2,
    durationMs: 5000,
    wholeNodes: true,
    application: {},
    network: { loss: 0.01 },
    faults: [
      { kind: "load", atMs: 0, node: 0, variant: "sessions" },
      { kind: "release", atMs: 0, node: 1, variant: "new-table" },
      { kind: "kill", atMs: 3000, node: 0 },
    ],
  };
  const kinds = new Set();
  const first = await runWhole(file, { trace: (line) => kinds.add(JSON.parse(line).k) });
  const second = await withWholeNodes((stores) => {
    const host: WholeStores["host"] = (...given) => {
      const run = stores.host(...given) as HostedRun;
      run.cluster.simulation.sharesFiles = false;
      return run;
    };
    const storeFactory = { ...stores, host };
    return runScenario(defineScenario(file), { seed: "1", storeFactory });
  });
  expect(first).toMatchObject({ ok: true, faults: { load: 1, release: 1, kill: 1 } });
  expect(second).toEqual(first);
  for (const kind of ["send", "recv", "member", "commit", "apply", "state", "schema", "note"])
    expect(kinds).toContain(kind);
});

test("SI40: neither the command nor the page counts a sick or a revoked node among those that agree", async () => {
  const lines: string[] = [];
  const result = await runWhole(
    {
      nodes: 4,
      durationMs: 2000,
      application: { workloads: ["seats"] },
      workload: [{ kind: "random", ratePerSec: 3, keys: 5 }],
      faults: [
        { kind: "operator", atMs: 0, node: 2, variant: "revoke" },
        { kind: "full-disk", atMs: 1000, node: 3, stays: true },
      ],
    },
    { trace: (line) => lines.push(line) },
  );
  const loaded = loadLines(lines);
  expectSameStory(loaded, result);
  expect(loaded.outcome?.verdict).toMatch(
    /^n0, n1 agree .*; n3 stays apart, compared with no other node; not compared: n2 \(removed\)$/,
  );
  expect([2, 3].map((n) => conditionText(loaded.index.timeline, n, loaded.end))).toEqual([
    "removed from the cluster",
    "running, but sick: disk full",
  ]);
});

test("an ordinary scenario runs on whole nodes", async () => {
  const result = await runWhole({
    nodes: 2,
    durationMs: 4000,
    workload: [{ kind: "random", ratePerSec: 8, keys: 5 }],
    faults: [
      { kind: "partition", atMs: 500, untilMs: 1500, groups: [[0], [1]] },
      { kind: "crash", atMs: 1400, node: 1, disk: "lost" },
      { kind: "join", atMs: 2000 },
    ],
  });
  expect(result).toMatchObject({ ok: true, converged: true, writes: { lost: 0 } });
  expect(result.writes.lostWithDisk).toBeGreaterThan(0);
});

test("a module's clients get the real API's answers under each fault of a host", async () => {
  const seen: Record<string, unknown> = {};
  const use = defineModule({
    setup: ["INSERT INTO kv (k, n) VALUES ('a', 0)"],
    clients: {
      *writer(client) {
        const add = "UPDATE kv SET n = n + :step";
        for (const kind of ["full-disk", "file-lock", "hung-writer", "long-write"] as const) {
          const fault = client.fault({ kind, node: 0 });
          yield* client.sleep(100);
          const during = yield* client.execute(0, add, { step: 1 }, { timeoutMs: 1000 });
          fault.lift();
          const after = yield* client.execute(0, add, { step: 1 });
          seen[kind] = [during.ok || during.code, after.status];
        }
        const exact = [2n ** 60n, 0.5, new Uint8Array([1])];
        const answer = yield* client.query(0, "SELECT ? AS a, ? AS b, ? AS c", exact);
        expect(answer.ok && Object.values(answer.rows[0] ?? {})).toEqual(exact);
      },
    },
    eventually: { counted: (_sim, node) => node.rows("kv")[0]?.["n"] === 7 },
  });
  const { violations } = await runWhole({ nodes: 1, durationMs: 20_000 }, { use });
  expect(seen).toEqual({
    "full-disk": ["disk_full", 200],
    "file-lock": ["timeout", 200],
    "hung-writer": ["timeout", 200],
    "long-write": ["timeout", 200],
  });
  expect(violations).toEqual([]);
});

test("writes that are never answered count as failed, under a fault that has replaced a passing one", async () => {
  const { writes, untested } = await runWhole({
    nodes: 1,
    durationMs: 2000,
    workload: [{ kind: "sql", atMs: 1500, node: 0, statements: ["INSERT INTO kv (k) VALUES (1)"] }],
    faults: [
      { kind: "hung-writer", atMs: 0, node: 0, untilMs: 1000 },
      { kind: "hung-writer", atMs: 500, node: 0, stays: true },
    ],
  });
  expect(writes).toMatchObject({ acked: 0, failed: 1 });
  expect(untested).toHaveProperty("failed-calls");
});

test("a failure shrinks to the fault that causes it", async () => {
  const use = defineModule({
    clients: {
      *writer(client) {
        yield* client.sleep(500);
        yield* client.execute(0, "INSERT INTO kv (k) VALUES ('a')");
      },
    },
    always: { stored: ({ history }) => history.every(({ answer }) => answer?.status !== 507) },
  });
  const scenario = defineScenario({
    nodes: 1,
    durationMs: 2000,
    wholeNodes: true,
    faults: [
      { kind: "clock", atMs: 10, node: 0, jumpMs: 5 },
      { kind: "full-disk", atMs: 400, node: 0 },
    ],
  });
  const shrunk = await withWholeNodes((storeFactory, afterRun) =>
    shrink(scenario, { seed: 1, use, storeFactory, afterRun, maxRuns: 8 }),
  );
  expect(shrunk?.scenario.faults.map(({ kind }) => kind)).toEqual(["full-disk"]);
});

test("assertCluster takes wholeNodes", async () => {
  const given = {
    wholeNodes: true,
    schema: "CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT)",
    transactions: fc.constant("INSERT OR REPLACE INTO seat VALUES (1, 'ada')"),
    cluster: clusters({ maxNodes: 2, kinds: ["slow-writer"] }),
  };
  const failing = assertCluster(
    { ...given, always: { empty: (_sim, node) => node.rows("seat").length === 0 } },
    { seed: 1, endOnFailure: true },
  );
  await expect(failing).rejects.toThrow(/asks n\d: INSERT OR REPLACE.*always:empty/s);
});

test.each<[Partial<ScenarioFile>, string]>([
  [{ wholeNodes: false, faults: [{ kind: "full-disk", atMs: 0, node: 0 }] }, "add --whole-nodes"],
  [{ faults: [{ kind: "bitrot", atMs: 0, node: 0 }] }, "not available with whole nodes"],
  [{ faults: [{ kind: "release", atMs: 0, node: 0 }] }, "needs the key application"],
  [{ collect: { everyMs: 1000 } }, "collect: is not available with whole nodes"],
  [{ nodes: 33 }, "at most 32 whole nodes"],
  [{ nodeSettings: { "api.max_concurent": 5 } }, "nodeSettings.api.max_concurent"],
  [{ nodeSettings: { "db.path": "other.db" } }, "db.path: is chosen by the simulator"],
  [{ nodeSettings: { "catalog.dns_addr": "127.0.0.1:53" } }, "is chosen by the simulator"],
  [{ application: {}, schema: ["CREATE TABLE Items (id INTEGER PRIMARY KEY)"] }, "rename yours"],
])("%j is refused", async (more, message) => {
  await expect(runWhole({ nodes: 1, durationMs: 1, ...more })).rejects.toThrow(message);
});
