/** A program written against release 0.4.0. It uses every value that is new in it. Never adapt it to a change. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { PatinaClient, PatinaError } from "../../../packaging/exports/client.ts";
import * as core from "../../../packaging/exports/core.ts";
import * as patina from "../../../packaging/exports/main.ts";
import type { CustomPolicy } from "../../../packaging/exports/sim.ts";
import { assertLaws, catalogSchema } from "../../../packaging/exports/testing.ts";

const actor = core.actorId("a".repeat(32));

export function keptRehearsal(): void {
  const schema = ["CREATE TABLE t (id INTEGER PRIMARY KEY NOT NULL, v TEXT)"];
  const store = new patina.SqliteStore({ path: ":memory:", actor, schema });
  const end = store.schemaChanges.enclose();
  store.rehearse((open) => {
    const transaction = open();
    transaction.run("INSERT INTO t VALUES (1, 'a')");
    transaction.finish();
  });
  assert.equal(store.keepRehearsal(1).type, "committed");
  end(true);
  assert.deepEqual(store.strippedVersions(), []);
  store.close();
}

export async function testing(): Promise<void> {
  const greatest: CustomPolicy<number> = {
    join: (a, b) => Math.max(a, b),
    edit: (_value, _pick, id) => id,
  };
  const sum: CustomPolicy<number> = { ...greatest, join: (a, b) => a + b };
  await assertLaws(greatest, { seed: 1, numRuns: 20 });
  await assert.rejects(assertLaws(sum, { seed: 1 }));
  assert.match(catalogSchema, /catalog_keys/);
}

export function replica(): void {
  const rng: core.Rng = { fork: () => rng, unit: () => 0, below: () => 0, uint32: () => 0 };
  const nodeId = core.nodeId("b".repeat(32));
  const directory = new core.Directory();
  assert.deepEqual(directory.entriesOf(nodeId), []);
  const one = new core.Replica({
    self: { address: core.address("n0"), nodeId, epoch: 1, actor, name: "", region: "" },
    actor,
    holdings: [],
    summary: { hash: "0".repeat(16), rows: 0 },
    config: core.defaultConfig,
    rng,
    directory,
  });
  one.guard({ admits: () => true, voided: one.ledger.voided });
  one.reportCondition(() => assert.fail("no peer has asked"));
  assert.equal(one.peerHoldings.reports.size, 0);
}

export async function members(dir: string): Promise<void> {
  const set = [
    `db.path=${join(dir, "node.db")}`,
    "name=own",
    "api.addr=127.0.0.1:0",
    "gossip.addr=127.0.0.1:0",
    "gossip.plaintext=true",
  ];
  const loaded = patina.loadConfig({ file: null, set, env: {}, cwd: dir, usualFiles: [] });
  const log = patina.startLog({ format: "json", level: "fatal", name: "own" });
  const options = { loaded, loadAgain: () => loaded, log, version: "own", failed: assert.fail };
  const agent = await patina.startAgent(options);
  const client = new PatinaClient({ address: agent.apiAddresses });
  try {
    await assert.rejects(client.revokeMember({ name: "nobody" }), PatinaError);
    assert(Array.isArray(await client.leave({ force: true })));
  } finally {
    client.close();
    await agent.stop();
  }
}
