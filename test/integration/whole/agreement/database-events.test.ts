/** Agreement beside the database's own events. */
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { printedJson } from "../../../support/patina-process.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { plannedGroup } from "./group.ts";

test("voters in three regions keep their votes through a restore, purging and a rebuild, but not a reseed", () =>
  simulated(async () => {
    const group = await plannedGroup();
    const { cluster, order, put, get, acquire, mirror, run } = group;
    cluster.argsOf = (i) => ["--set", `gossip.region=r${i}`];
    await cluster.startAll();
    await poll(() => cluster.isReady()).toBe(true);
    const voters = ["n0", "n1", "n2"];
    await order({ order: "init", voters, prefixes: ["locks/"] });
    await put(1, "locks/a", "old");
    await poll(() => mirror(0)).toEqual({ "locks/a": "old" });
    const backup = join(cluster.dir, "backup.db");
    expect((await run(0, "backup", backup)).status).toBe(0);
    expect(await acquire(1, "locks/a")).toBe(true);

    await cluster
      .node(1)
      .transact([
        "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 3000) INSERT INTO kv SELECT i, '' FROM s",
      ]);
    await cluster.node(1).commit(["DELETE FROM kv"], "?wait=all&wait_timeout=60");
    const tombstones = () =>
      Promise.all(cluster.nodes.map((node) => node.metric("patina_db_tombstones")));
    const rounds = () =>
      Promise.all(cluster.nodes.map((node) => node.metric("patina_collections_total")));
    await poll(rounds, { timeout: 120_000 }).not.toEqual([0, 0, 0]);
    await poll(tombstones).toEqual([0, 0, 0]);
    await cluster.stop(0);
    for (const file of globSync(`${cluster.plan(0).dbPath}*`)) rmSync(file, { recursive: true });
    const region = ["--set", "gossip.region=r0"];
    expect((await run(0, "restore", backup, ...region)).status).toBe(0);
    await cluster.start(0);
    expect((await get(0, "locks/a")).value).toBe("held");
    await poll(() => cluster.log(0)).toContain("was rebuilt from");
    await cluster.stop(1);
    expect(await acquire(0, "locks/a")).toBe(false);
    await poll(() => mirror(0)).toEqual({ "locks/a": "held" });
    const { index } = await get(0, "locks/a");

    await cluster.stopAll("SIGKILL");
    const id = String(
      printedJson(await run(0, "reseed", backup, "--json", ...region))["reseed_id"],
    );
    // The voters that have missed it still have a majority, but must not use it (RD16).
    await cluster.startAll();
    await poll(async () => (await cluster.node(1).status()).unreadable).toContain(id);
    const refused = await cluster.node(1).post("/v1/locks/open", { ttl: 60 });
    expect([refused.status, await refused.text()]).toEqual([503, expect.stringContaining(id)]);
    await cluster.stopAll("SIGKILL");
    for (const i of [1, 2]) await run(i, "reseed", "--join", id);
    await cluster.startAll();
    await poll(() => cluster.isReady()).toBe(true);
    await poll(() => cluster.log(1)).toContain("predates a reseed");
    const { notes } = await order({
      order: "recover",
      voters: voters.toReversed(),
      old_voters_are_gone: true,
      delay_ms: 0,
    });
    expect(notes[0]).toContain("from catalog_keys");
    expect(await get(1, "locks/a")).toEqual({
      value: "old",
      index: expect.toSatisfy((n: number) => n > index),
    });
    expect(await acquire(1, "locks/a")).toBe(true);
  }));
