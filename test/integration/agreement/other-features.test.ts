/** Agreement beside SQL clients, and beside older releases. */
import { Client } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { releasedProgram } from "../../releases/sources.ts";
import { agreementCluster, withConsulApi } from "../../support/agreement-cluster.ts";
import { needsLinux } from "../../support/needs.ts";
import { kvSchema, plannedCluster } from "../../support/node-process.ts";
import { clientsOf, pauseWriter } from "./keys.ts";

test(
  "SQL cannot change the mirror, and locks do not wait for a blocked or killed writer",
  needsLinux,
  async () => {
    const [port = 0] = await freePorts(1);
    const group = await agreementCluster({
      nodes: 1,
      schema: `${kvSchema} CREATE TRIGGER wipe AFTER INSERT ON kv BEGIN DELETE FROM catalog_keys WHERE key = new.k; END;`,
      settings: { "api.pg.addr": `127.0.0.1:${port}` },
    });
    const { call, put, acquire, mirror } = clientsOf(group);
    const node = group.cluster.node(0);
    await put(0, "plain", "1");
    const end = pauseWriter(node.pid);
    expect([await acquire(0, "locks/a"), await acquire(0, "locks/a")]).toEqual([true, false]);
    expect(await mirror(0)).toEqual({ plain: "1" });
    end("SIGKILL");
    await expect.poll(() => mirror(0)).toEqual({ plain: "1", "locks/a": "held" });

    const pg = new Client({ host: "127.0.0.1", port, user: "test" });
    await pg.connect();
    onTestFinished(() => pg.end());
    for (const sql of [
      "INSERT INTO catalog_keys (key) VALUES ('locks/b')",
      "INSERT INTO catalog_keys (key) VALUES ('locks/a') ON CONFLICT (key) DO UPDATE SET flags = 1",
      "UPDATE catalog_keys SET key = 'free' WHERE key = 'locks/a'",
      "UPDATE catalog_keys SET key = 'locks/b' WHERE key = 'plain'",
      "UPDATE catalog_keys SET flags = 99 WHERE key = '/patina/agreement'",
      "DELETE FROM catalog_keys",
      "DELETE FROM catalog_keys WHERE key = '/patina/agreement/checkpoint'",
      "INSERT INTO kv VALUES ('locks/a', '')",
    ]) {
      const refusal = /agreed prefix|is reserved/;
      expect((await node.transact([sql])).results[0]?.error, sql).toMatch(refusal);
      await expect(
        pg.query(`BEGIN; ${sql}`).then(() => pg.query("COMMIT")),
        sql,
      ).rejects.toThrow(refusal);
    }
    expect(await mirror(0)).toEqual({ plain: "1", "locks/a": "held" });
    expect(await call(0, "GET", "kv/?keys")).toBe('["locks/a","plain"]');
    expect(await call(0, "GET", "kv//patina/agreement")).toBe("404");
    await call(0, "DELETE", "kv/?recurse");
    expect(await node.rows("SELECT key FROM catalog_keys")).toContainEqual(["/patina/agreement"]);
    expect(await node.metric("patina_agreement_mirror_repairs_total")).toBe(0);
  },
);

test("init names a node of 0.3.0, which carries the mirror, and whose writes to it are undone", async ({
  skip,
}) => {
  const release = await releasedProgram("3bc6da54");
  if (release === null) return skip("this clone lacks the release's commit");
  const group = await withConsulApi(await plannedCluster({ nodes: 2 }));
  const { cluster, order } = group;
  const { call, put, get, mirror } = clientsOf(group);
  await Promise.all([cluster.start(0), cluster.start(1, [], { program: release })]);
  await expect.poll(() => cluster.isReady()).toBe(true);
  const init = { order: "init", voters: ["n0"], prefixes: ["locks/"] };
  await Promise.all([
    expect(order(init)).rejects.toThrow("older release: n1"),
    expect(order({ ...init, voters: ["n1"], force: true })).rejects.toThrow(
      "n1 cannot become a voter",
    ),
    order({ ...init, force: true }),
  ]);
  await put(0, "locks/a", "agreed");
  await expect.poll(() => mirror(1)).toEqual({ "locks/a": "agreed" });
  expect(await call(1, "PUT", "kv/locks/a?cas=0")).toMatch(/^501/);
  expect(await call(1, "DELETE", "kv/?recurse")).toBe("true");
  await put(1, "locks/b", "plain");
  expect((await get(0, "locks/a")).value).toBe("agreed");
  await expect
    .poll(() => cluster.node(1).rows("SELECT key FROM catalog_keys ORDER BY key"))
    .toEqual([["/patina/agreement"], ["/patina/agreement/checkpoint"], ["locks/a"]]);
  await expect.poll(() => cluster.node(0).metric("patina_agreement_mirror_repairs_total")).toBe(2);
});

test("AG19: a voter of fa794c8d follows and leads, and a mirror that it wrote is recovered only on request", async ({
  skip,
}) => {
  const release = await releasedProgram("fa794c8d");
  if (release === null) return skip("this clone lacks the release's commit");
  const group = await withConsulApi(await plannedCluster({ nodes: 2 }));
  const { cluster, order } = group;
  const { put, get, acquire, mirror, run } = clientsOf(group);
  await Promise.all([cluster.start(0), cluster.start(1, [], { program: release })]);
  await expect.poll(() => cluster.isReady()).toBe(true);
  await order({ order: "init", voters: ["n0"], prefixes: ["locks/"] });
  expect(await acquire(1, "locks/a")).toBe(true);
  await order({ order: "replace", old: "n0", new: "n1" }, 1);
  await order({ order: "add_prefix", prefix: "more/" });
  expect(await acquire(0, "locks/a")).toBe(false);
  await put(0, "more/a", "1");
  await expect.poll(() => mirror(0)).toEqual({ "locks/a": "held", "more/a": "1" });
  await cluster.stop(1);
  const recover = ["agreement", "recover", "n0", "--old-voters-are-gone"];
  expect((await run(0, ...recover)).stderr).toContain("does not match its checkpoint");
  expect((await run(0, ...recover, "--keys-from", "mirror")).status).toBe(0);
  expect((await get(0, "more/a")).value).toBe("1");
});
