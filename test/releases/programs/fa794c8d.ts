/** A program written against the fourth release. It uses every value that is new in it. Never adapt it to a change. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { PatinaClient, PatinaError } from "../../../packaging/exports/client.ts";
import * as core from "../../../packaging/exports/core.ts";
import * as patina from "../../../packaging/exports/main.ts";
import * as sim from "../../../packaging/exports/sim.ts";

const table = "CREATE TABLE t (id INTEGER PRIMARY KEY NOT NULL, v TEXT)";

export function rehearsals(): void {
  const actor = core.actorId("1".repeat(32));
  const store = new patina.SqliteStore({ path: ":memory:", actor, schema: [table] });
  store.rehearse(() => {});
  store.endRehearsal();
  assert.equal(store.commit(1, [["insert", "t", { id: 1, v: "a" }]]).type, "committed");
  store.close();
}

export async function simulator(): Promise<void> {
  const call = { client: "c", key: "k", outcome: "ok" } as const;
  const stale: sim.Operation[] = [
    { ...call, id: 0, op: "write", value: 1, start: 0, end: 1 },
    { ...call, id: 1, op: "read", result: null, start: 2, end: 3 },
  ];
  assert.equal(sim.checkLinearizable("register", stale).verdict, "violation");
  for (const check of [sim.checkConvergence, sim.checkMonotonicReads, sim.checkReadYourWrites])
    assert.notEqual(check(sim.operationsOf([])).verdict, "violation");
  assert.notDeepEqual(sim.refusal("busy"), sim.unknownOutcome("busy"));
  assert.equal(await sim.allowAwait(() => sim.swarmScenario(1, 3).nodes.length), 3);
}

export function replica(): void {
  const rng: core.Rng = { fork: () => rng, unit: () => 0, below: () => 0, uint32: () => 0 };
  const [actor, address] = [core.actorId("a".repeat(32)), core.address("n0")];
  const one = new core.Replica({
    self: { address, nodeId: core.nodeId("b".repeat(32)), epoch: 1, actor, name: "", region: "" },
    actor,
    holdings: [],
    summary: { hash: "0".repeat(16), rows: 0 },
    config: core.defaultConfig,
    rng,
    directory: new core.Directory(),
  });
  assert.deepEqual([one.retired.list(), one.nearestFirst(actor, [address])], [[], [address]]);
}

export async function locks(dir: string): Promise<void> {
  const set = [
    `db.path=${join(dir, "node.db")}`,
    "name=own",
    "api.addr=127.0.0.1:0",
    "gossip.addr=127.0.0.1:0",
    "gossip.plaintext=true",
    "catalog.enabled=true",
  ];
  const loaded = patina.loadConfig({ file: null, set, env: {}, cwd: dir, usualFiles: [] });
  const log = patina.startLog({ format: "json", level: "fatal", name: "own" });
  const options = { loaded, loadAgain: () => loaded, log, version: "own", failed: assert.fail };
  const agent = await patina.startAgent(options);
  const client = new PatinaClient({ address: agent.apiAddresses, retries: 8 });
  try {
    assert((await client.draftSchema(table)).files.length > 0);
    assert(Array.isArray(await client.retryVersions()));
    await assert.rejects(client.forgetMember("nobody"), PatinaError);
    await client.agreement({ order: "init", voters: ["own"], prefixes: ["locks/"] });
    await (await client.lock("job")).release();
  } finally {
    client.close();
    await agent.stop();
  }
}
