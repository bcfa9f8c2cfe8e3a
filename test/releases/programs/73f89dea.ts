/** A program written against the last release. Never adapt it to a change. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { PatinaClient } from "../../../packaging/exports/client.ts";
import * as core from "../../../packaging/exports/core.ts";
import * as patina from "../../../packaging/exports/main.ts";
import * as sim from "../../../packaging/exports/sim.ts";

export function replica(): void {
  const rng: core.Rng = { fork: () => rng, unit: () => 0, below: () => 0, uint32: () => 0 };
  const actor = core.actorId("a".repeat(32));
  const nodeId = core.nodeId("b".repeat(32));
  const node = new core.Replica({
    self: { address: core.address("n0"), nodeId, epoch: 1, actor, name: "", region: "" },
    actor,
    holdings: [],
    summary: { hash: "0".repeat(16), rows: 0 },
    config: core.defaultConfig,
    rng,
    directory: new core.Directory(),
  });
  assert.equal(node.stallOf(core.address("n1")), null);
  assert.equal(node.records.hasEnded(core.address("n1")), false);
  assert.deepEqual(node.awaitedMembers({ monoMs: 0, wallMs: 0 }), []);
  assert.equal(node.pushedMs, Infinity);
  assert.equal(node.holds({ actor, version: 0 }), true);
  assert.equal(node.holds({ actor, version: 1 }), false);
}

export async function sessions(dir: string): Promise<void> {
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
  const client = new PatinaClient({ address: agent.apiAddresses });
  try {
    await assert.rejects(client.terminateSession(1), /no such session/);
  } finally {
    client.close();
    await agent.stop();
  }
}

export function strategies(): void {
  const scenario = sim.defineScenario({ nodes: 3, durationMs: 500, faults: [{ kind: "swarm" }] });
  const own: sim.Strategy = { tactics: (arena) => sim.strategies.pct.tactics(arena) };
  for (const strategy of [own, sim.strategies.aimed, sim.strategies.guided, sim.strategies.random])
    assert.deepEqual(sim.runScenario(scenario, { seed: 1, strategy }).violations, []);
}
