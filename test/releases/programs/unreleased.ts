/** Uses every value that is new since the last release. At the next release it becomes part of that release's program. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { PatinaClient } from "../../../packaging/exports/client.ts";
import { actorId } from "../../../packaging/exports/core.ts";
import * as patina from "../../../packaging/exports/main.ts";

export async function leftOutWrites(dir: string): Promise<void> {
  const set = [
    `db.path=${join(dir, "node.db")}`,
    "api.addr=127.0.0.1:0",
    "gossip.addr=127.0.0.1:0",
  ];
  const loaded = patina.loadConfig({ file: null, set, env: {}, cwd: dir, usualFiles: [] });
  const log = patina.startLog({ format: "json", level: "fatal", name: "own" });
  const options = { loaded, loadAgain: () => loaded, log, version: "own", failed: assert.fail };
  const agent = await patina.startAgent(options);
  const client = new PatinaClient({ address: agent.apiAddresses });
  try {
    // An entry that is not in the list does not remain in it.
    assert.deepEqual(await client.applyLeftOut([1]), []);
    const plan = await client.revert({ token: "nobody", since: new Date(0) });
    assert.deepEqual(plan.selected, []);
    await assert.rejects(client.whyRow("nothing", [1]), { code: "not_found" });
    assert.equal((await client.whyService("web")).offered, false);
    assert.equal((await client.history({ since: "10m" })).complete, true);
    assert.deepEqual(await Array.fromAsync((await client.query("SELECT 1")).batches()), [[[1]]]);
    assert.equal((await client.purge()).erased, true);
    assert.deepEqual((await client.tokenUses()).uses, []);
  } finally {
    client.close();
    await agent.stop();
  }
}

export function copiedStore(dir: string): void {
  const schema = ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)"];
  const open = (letter: string) =>
    new patina.SqliteStore({
      path: join(dir, `${letter}.db`),
      actor: actorId(letter.repeat(32)),
      schema,
    });
  const [from, into] = [open("a"), open("b")];
  try {
    from.commit(Date.now(), [["insert", "kv", { k: "colour", v: "green" }]]);
    const stable = [{ actor: from.actor, from: 1, to: 1 }];
    from.keepCollection({ era: 2, stable, members: [], free: true, agreed: null, erases: true });
    while (from.forgetDead(1000));
    assert.deepEqual([from.purgedEra, from.whyUnpurged], [2, null]);
    assert.deepEqual(into.copyStripped(from, Date.now(), "shared"), []);
    into.setBaseline(from.baseline);
    assert.deepEqual([...into.rows("kv")], [["colour", "green"]]);
    assert.equal(into.rowState("kv", ["colour"], []).state, "present");
  } finally {
    from.close();
    into.close();
  }
}
