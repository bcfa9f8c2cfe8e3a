/** Release 0.5.0 knows nothing of stalls. It learns a stalled member's checks from the rows that a deputy writes. */
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { withConsulApi } from "../../support/agreement-cluster.ts";
import { holdWriteLock } from "../../support/chaos/write-lock.ts";
import { skipFor } from "../../support/needs.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { complaintsOfRelease } from "../../releases/complaints.ts";
import { releasedProgram } from "../../releases/sources.ts";

const released = await releasedProgram("316f28c5");
const [old, healthy, sick] = [0, 1, 2];
const all = [old, healthy, sick];

async function mixedCluster() {
  const cluster = await plannedCluster({ nodes: ["old", "healthy", "sick"] });
  const ports = await freePorts(all.length);
  cluster.argsOf = (i) => ["--set", `api.pg.addr=127.0.0.1:${ports[i]}`];
  const { consul } = await withConsulApi(cluster);
  const older = { program: released as string };
  await Promise.all(all.map((i) => cluster.start(i, [], i === old ? older : cluster.launch)));
  await expect.poll(() => cluster.isReady()).toBe(true);
  const rows = (i: number, sql: string) =>
    expect.poll(async () => (await cluster.node(i).rows(sql)).join());
  return {
    cluster,
    rows,
    execute: async (i: number, sql: string) => {
      const db = new pg.Client({ host: "127.0.0.1", port: ports[i], user: "app" });
      await db.on("error", () => {}).connect();
      await db.query(sql).finally(() => db.end());
    },
    tellSick: async (action: string, body: object) => {
      const answer = await cluster.node(sick).post(`/v1/services/${action}`, body);
      expect(answer.ok, await answer.text()).toBe(true);
    },
    expectPassing: async (ids: readonly string[]) => {
      const sql = "SELECT id FROM catalog_health WHERE state = 'passing' ORDER BY id";
      for (const i of all) {
        await rows(i, sql).toBe(ids.join());
        await expect
          .poll(async () => (await fetch(`${consul(i)}/v1/health/service/web?passing`)).json())
          .toMatchObject(ids.map((ID) => ({ Service: { ID } })));
      }
    },
  };
}

test(
  "ST05: a node of 0.5.0 drops the failed instance of a member that cannot store, and migrations go on",
  skipFor(released === null ? "needs git, tar and the commit 316f28c5" : null),
  async () => {
    const { cluster, rows, execute, tellSick, expectPassing } = await mixedCluster();
    for (const id of ["a", "b"]) {
      await tellSick("register", { service: { id, name: "web", check: { ttl: "1h" } } });
      await tellSick("heartbeat", { id, status: "passing" });
    }
    await expectPassing(["a", "b"]);

    await execute(old, "CREATE TABLE items (id serial PRIMARY KEY)");
    await cluster.agree();
    await execute(healthy, "ALTER TABLE items ADD COLUMN a int");
    await cluster.agree();
    await Promise.all(all.map((i) => execute(i, "INSERT INTO items (a) VALUES (1), (2)")));
    // Rows that got the same number would have merged.
    for (const i of all) await rows(i, "SELECT count(a) FROM items").toBe("6");

    const unlock = holdWriteLock(cluster.plan(sick).dbPath);
    onTestFinished(unlock);
    await tellSick("heartbeat", { id: "a", status: "critical" });
    await expectPassing(["b"]);
    await expect
      .poll(async () => JSON.stringify((await cluster.node(healthy).status()).problems))
      .toContain("member sick is stalled");

    // The second migration finds a member that lacks the first.
    for (const column of ["b", "c"])
      await execute(healthy, `ALTER TABLE items ADD COLUMN ${column} int`);
    await rows(old, "SELECT count(c) FROM items").toBe("0");
    for (const i of [old, healthy]) await execute(i, "INSERT INTO items (c) VALUES (1)");

    unlock();
    for (const i of all) await rows(i, "SELECT count(*), count(c) FROM items").toBe("8,2");
    await expectPassing(["b"]);
    // The owner's rows must win over those that its deputy wrote.
    await tellSick("heartbeat", { id: "a", status: "passing" });
    await expectPassing(["a", "b"]);
    await cluster.agree();

    expect(cluster.unexpectedExit).toBeNull();
    expect(complaintsOfRelease(cluster.log(old))).toEqual([]);
    const { counters } = await cluster.node(old).status();
    expect(counters).toMatchObject({ rejected_messages_total: 0, swim_rejected_total: 0 });
  },
);
