/** A program written against release 0.5.0. It uses every value that is new in it. Never adapt it to a change. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { PatinaClient, PatinaError } from "../../../packaging/exports/client.ts";
import * as core from "../../../packaging/exports/core.ts";
import * as patina from "../../../packaging/exports/main.ts";
import * as sim from "../../../packaging/exports/sim.ts";

const actor = core.actorId("a".repeat(32));

export function orderedWrites(): void {
  const options = { path: ":memory:", schema: ["CREATE TABLE t (id INTEGER PRIMARY KEY)"] };
  const writer = new patina.SqliteStore({ ...options, actor });
  const reader = new patina.SqliteStore({ ...options, actor: core.actorId("b".repeat(32)) });
  const deliver = (version: number): void => {
    const served = writer.gate.serve(writer, [{ actor, from: version, to: version }], 1e6);
    reader.gate.receive(reader, 3, served);
  };
  for (const id of [1, 2]) writer.commit(id, [["insert", "t", { id }]]);
  deliver(2);
  assert.deepEqual([...reader.rows("t")], []);
  assert.equal(reader.gate.waiting()[0]?.cause, "version");
  deliver(1);
  reader.unlistApplied();
  assert.deepEqual([...reader.rows("t")], [[1], [2]]);
  assert.deepEqual(reader.gate.staged(), []);
  writer.close();
  reader.close();
}

export function replica(): void {
  const rng: core.Rng = { fork: () => rng, unit: () => 0, below: () => 0, uint32: () => 0 };
  const nodeId = core.nodeId("b".repeat(32));
  const restored = new core.Replica({
    self: { address: core.address("n0"), nodeId, epoch: 1, actor, name: "", region: "" },
    actor,
    holdings: [],
    summary: { hash: "0".repeat(16), rows: 0 },
    config: core.defaultConfig,
    rng,
    directory: new core.Directory(),
  });
  const now = { monoMs: 0, wallMs: 0 };
  const address = core.address("n1");
  restored.markRestored();
  restored.hearOf(now.monoMs, [{ address, nodeId: null, state: "down", region: "", awayMs: 5 }]);
  assert.equal(restored.absentMembers(now)[0]?.address, address);
  assert.equal(restored.silenceOf(address), null);
  assert.equal(restored.silentCount, 0);
  assert.equal(restored.behind(now, actor), 0);
  assert.equal(restored.hasUnstoredChunks, false);
}

export function directory(): void {
  const shared = new core.Directory();
  const definition = { of: "alive", maxCached: 1, make: () => ({}) } as const;
  const find = () => shared.views.find(definition, 0, () => []);
  assert.equal(find(), find());
}

export function detection(): void {
  const faults = [{ kind: "crash", atMs: 1000, node: 2 }] as const;
  const scenario = sim.defineScenario({ nodes: 3, start: "warm", durationMs: 40_000, faults });
  const result = sim.runScenario(scenario, { seed: "1", measureDetection: true });
  const report: sim.DetectionReport | undefined = result.detection;
  assert.equal(report?.declared.count, 1);
}

export async function decrees(dir: string): Promise<void> {
  const set = [
    `db.path=${join(dir, "node.db")}`,
    "api.addr=127.0.0.1:0",
    "gossip.addr=127.0.0.1:0",
    "gossip.plaintext=true",
  ];
  const loaded = patina.loadConfig({ file: null, set, env: {}, cwd: dir, usualFiles: [] });
  const log = patina.startLog({ format: "json", level: "fatal", name: "own" });
  const options = { loaded, loadAgain: () => loaded, log, version: "own", failed: assert.fail };
  const agent = await patina.startAgent(options);
  const headers = () => ({ "x-proxy-key": "key" });
  const client = new PatinaClient({ address: agent.apiAddresses, headers });
  try {
    const unsigned = { subject: "app", generation: 1, body: "", proof: "" };
    await assert.rejects(client.decrees([unsigned]), PatinaError);
  } finally {
    client.close();
    await agent.stop();
  }
}
