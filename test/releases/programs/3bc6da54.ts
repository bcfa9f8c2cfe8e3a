/** A program written against the third release. It uses every value that is new in it. Never adapt it to a change. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import fc from "fast-check";
import { PatinaClient, PatinaError } from "../../../packaging/exports/client.ts";
import * as core from "../../../packaging/exports/core.ts";
import { drizzle } from "../../../packaging/exports/drizzle.ts";
import { PatinaKysely } from "../../../packaging/exports/kysely.ts";
import * as patina from "../../../packaging/exports/main.ts";
import * as sim from "../../../packaging/exports/sim.ts";
import * as testing from "../../../packaging/exports/testing.ts";

const table = "CREATE TABLE t (id INTEGER PRIMARY KEY NOT NULL, v TEXT)";

export function stores(): void {
  const open = (digit: string) =>
    new patina.SqliteStore({
      path: ":memory:",
      actor: core.actorId(digit.repeat(32)),
      schema: [table],
    });
  const [store, copy] = [open("1"), open("2")];
  const first = store.commit(1, [["insert", "t", { id: 1, v: "a" }]]);
  assert(first.type === "committed" && store.copyBytes > 0 && Array.isArray(store.changedByStart));
  copy.withOriginsOf(store, () => copy.receive(2, first.chunks, []));
  assert.deepEqual(copy.origins("t", [1]), store.origins("t", [1]));
  store.close();
  copy.close();
}

export function simulator(dir: string): void {
  assert.throws(() => sim.defineScenario({ nodes: 0, durationMs: 1 }), sim.ScenarioError);
  writeFileSync(join(dir, "ms.csv"), "0,5\n5,0\n");
  const network = { latencyMatrix: sim.readLatencyMatrix(join(dir, "ms.csv")) };
  const scenario = sim.defineScenario({
    nodes: 2,
    durationMs: 500,
    network,
    workload: [{ kind: "random", ratePerSec: 10 }],
  });
  const use = sim.defineModule({ always: { two: ({ nodes }) => nodes.length === 2 } });
  assert(sim.runSweep(scenario, { seed: 1, runs: 2, use }).ok);
  assert.equal(sim.shrink(scenario, { seed: "1" }), null);
  assert.equal(
    sim.runStudy(scenario, { vary: { broadcast: ["tree", "flood"] }, runs: 2, seed: 1 }).cells
      .length,
    2,
  );
  const storeFactory = sim.sqliteStores({}, dir);
  const run = sim.createRun(scenario, { seed: 1, storeFactory });
  run.step(Infinity);
  assert.deepEqual(
    run.world.nodes[0]?.replica?.absentMembers({ monoMs: run.nowUs / 1000, wallMs: 0 }),
    [],
  );
  storeFactory.clear();
}

export async function properties(): Promise<void> {
  assert(
    fc
      .sample(testing.clusters({ network: testing.networks() }), 2)
      .every(({ durationMs }) => durationMs > 0),
  );
  const test: testing.ClusterTest<Record<string, never>, undefined> = {
    schema: table,
    transactions: fc.nat(3).map((id) => ({ sql: "REPLACE INTO t VALUES (?, 'a')", params: [id] })),
    always: { accepted: ({ history }) => history.every(({ answer }) => answer?.status !== 400) },
  };
  await testing.assertCluster(test, { numRuns: 2 });
  fc.assert(testing.clusterProperty(test), { numRuns: 2 });
}

export async function queryBuilders(dir: string): Promise<void> {
  const set = [
    `db.path=${join(dir, "node.db")}`,
    "api.addr=127.0.0.1:0",
    "gossip.addr=127.0.0.1:0",
    "gossip.plaintext=true",
  ];
  const loaded = patina.loadConfig({ file: null, set, env: {}, cwd: dir, usualFiles: [] });
  const log = patina.startLog({ format: "json", level: "fatal", name: "own" });
  const agent = await patina.startAgent({
    loaded,
    loadAgain: () => loaded,
    log,
    version: "own",
    failed: assert.fail,
  });
  const client = new PatinaClient({ address: agent.apiAddresses, retries: 8 });
  try {
    await client.applySchema([{ name: "schema.sql", text: table }]);
    const db = new PatinaKysely<{ t: { id: number; v: string } }>(client);
    await db.batch([db.insertInto("t").values({ id: 1, v: "a" })]);
    for await (const rows of db.live(db.selectFrom("t").select("v"))) {
      assert.deepEqual(rows, [{ v: "a" }]);
      break;
    }
    assert.deepEqual(
      await drizzle(client)
        .select()
        .from(sqliteTable("t", { id: integer() })),
      [{ id: 1 }],
    );
    assert((await client.origins("t", [1])).length > 0);
    await assert.rejects(client.changeServices("deregister", { id: "web" }), PatinaError);
  } finally {
    client.close();
    await agent.stop();
  }
}
