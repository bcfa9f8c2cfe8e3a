/** A cluster that has had very many actors. */
import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import {
  manyActors,
  maxActorsForJoins,
  maxActorsForWrites,
} from "../../../../core/sync/actor-limit.ts";
import { openStoreFile } from "../../../../runtime/engine/store/open-file.ts";
import { databaseFile, type WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, runningCluster, until } from "../../../support/whole-cluster.ts";
import { command, commit } from "../../../support/whole/steps.ts";
import { lists } from "./listed.ts";

const schema = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL);";

/** Restarts the node with this many former actors, whose writes have all been overwritten. */
async function age(host: WholeHost, actors: number): Promise<void> {
  await host.stop();
  const store = openStoreFile(host.machine.disk.realPath(databaseFile));
  const markers = Array.from({ length: actors }, (_, i) => {
    return { actor: actorId(hash("md5", String(i))), from: 1, to: 2 };
  });
  store.receive(0, [], markers);
  store.close();
  host.start();
  await runningCluster().ready(host);
}

test("status and metrics list the members' heads and a few others, and sync-state lists all", () =>
  onWholeNodes({ schema, hosts: 2 }, async ([a, b]) => {
    await commit(b, ["INSERT INTO kv VALUES ('b')"], "?wait=all");
    await age(a, 200);
    await until("a has met b", async () => (await a.status()).members.alive === 2);
    const listed = Object.keys((await a.status()).heads);
    expect(listed).toContain((await b.status()).actor_id);
    expect(listed.length).toBeLessThanOrEqual(18);
    const series = (await a.get("/metrics")).text.match(/^patina_head_version/gm);
    expect(series).toHaveLength(listed.length);
    const { heads } = JSON.parse((await a.run("sync-state", "--json")).stdout);
    expect(Object.keys(heads).length).toBeGreaterThan(200);
  }));

test("SY29: a cluster warns of its actors, then admits no host, and then refuses the writes of a new actor", () =>
  onWholeNodes({ schema, hosts: 1 }, async ([a], cluster) => {
    await age(a, manyActors);
    await lists(a, "actors_many", "has room for 65536");
    await age(a, maxActorsForJoins);
    await lists(a, "actors_exhausted", "no host can join");
    await commit(a, ["INSERT INTO kv VALUES ('old actor')"]);
    const late = cluster.addHost("late");
    cluster.join(late);
    await expect(cluster.ready(late)).rejects.toThrow("move the data to a new cluster");

    await command(a, "backup", "/tmp/backup.db");
    await a.stop();
    await command(a, "restore", "/tmp/backup.db", "--replace");
    a.start();
    await cluster.ready(a);
    await age(a, maxActorsForWrites);
    const refused = await a.write(["INSERT INTO kv VALUES ('new actor')"]);
    expect(refused.toString()).toMatch(/^400 .*this node cannot begin to write/);
    expect(await a.rows("SELECT k FROM kv")).toEqual([["old actor"]]);
  }));
