/** `patina schema apply`: one node is told, and all have it, whatever their schema files say. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { kvSchema } from "../../../support/kv-schema.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { fetch } from "../../../support/whole/fetch.ts";
import { type PlannedCluster, plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import type { RunningNode } from "../../../support/whole/running-node.ts";

const wide = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT, owner TEXT DEFAULT 'nobody');";

test("SC02: a schema applied on one node reaches all, including one that was down and one without schema files", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 3 });
    const none = join(cluster.dir, "none.sql");
    writeFileSync(none, "");
    const withoutFiles = ["--set", `db.schema_paths=${none}`];
    const [one, two] = await Promise.all([cluster.start(0), cluster.start(1)]);
    const client = cluster.client(one);
    const file = { name: "new.sql", text: `${wide} CREATE INDEX by_owner ON kv (owner);` };
    const plan = await client.planSchema([file]);
    expect(plan.steps).toEqual(["added: 1 column (kv.owner), 1 index (by_owner)"]);
    await two.end("SIGTERM");
    expect(await client.applySchema([file], plan)).toEqual(plan.steps);
    await client.execute("INSERT INTO kv (k) VALUES ('a')");

    const again = await cluster.start(1);
    const fresh = await cluster.start(2, withoutFiles);
    for (const node of [one, again, fresh]) {
      await poll(async () => await node.rows("SELECT k, owner FROM kv").catch(() => [])).toEqual([
        ["a", "nobody"],
      ]);
      const { schema, db, schema_differences: differences } = await cluster.client(node).status();
      expect([schema.tables, db.quarantined, differences]).toEqual([["kv"], 0, []]);
    }
    await keyAndBack(cluster);
    // What is given to all does not go through the files of one.
    writeFileSync(none, `${kvSchema} CREATE TABLE other (id INTEGER PRIMARY KEY);`);
    expect(await cluster.client(fresh).reload()).toContain("added: 1 table (other)");
    writeFileSync(none, wide.replace("owner", "mine TEXT, owner"));
    const [refused] = await cluster.client(fresh).reload();
    expect(refused).toMatch(/^schema: refused: .*column mine of kv .*patina schema apply FILE…/);
    await expect(client.applySchema([file], plan)).rejects.toMatchObject({
      code: "schema_refused",
      message: expect.stringMatching(/^the plan was made for schema .*make a new plan/),
    });
  }));

test("SC02: a plan names a stopped member, the option that it makes necessary, and the subscriptions that will end", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 3 });
    const [one, , three] = await Promise.all([0, 1, 2].map((n) => cluster.start(n)));
    const client = cluster.client(one!);
    await client.execute("INSERT INTO kv VALUES ('a', '1')");
    await cluster.agree();
    const following = new AbortController();
    const live = await fetch(`${one!.api}/v1/subscriptions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify("SELECT * FROM kv"),
      signal: following.signal,
    });
    await live.body?.getReader().read();
    const retyped = [
      { name: "s.sql", text: "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v INTEGER);" },
    ];
    const calm = await client.planSchema(retyped);
    expect(calm).toMatchObject({ nodes: [], subscriptions: [{ sql: "SELECT * FROM kv" }] });
    expect(JSON.stringify(calm)).not.toMatch(/allow-absent|"error"/);

    await three!.end("SIGTERM");
    const absent = async () => (await client.planSchema(retyped)).nodes.join();
    await poll(absent).toMatch(/^n2 .* is stopped/);
    expect((await client.planSchema(retyped)).notes).toContainEqual(
      expect.stringMatching(/rows of kv: .*--allow-absent/),
    );
    await expect(client.applySchema(retyped, { allowDestructive: true })).rejects.toThrow(
      "--allow-absent",
    );
    expect(await client.planSchema([{ name: "s.sql", text: wide }])).toMatchObject({
      notes: [],
      subscriptions: [{ error: "its columns change to: k, v, owner" }],
    });
    following.abort();
  }));

test("SC21: a large table keeps its values under another default, without a rewrite", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    const [one, two] = await Promise.all([cluster.start(0), cluster.start(1)]);
    const client = cluster.client(one);
    await client.execute(
      "WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 5000) INSERT INTO kv SELECT i, i FROM c",
    );
    await client.applySchema([{ name: "s.sql", text: wide }]);
    const next = [{ name: "s.sql", text: wide.replace("nobody", "root") }];
    const plan = await client.planSchema(next);
    expect(plan).toMatchObject({ rewrites: [], notes: [expect.stringContaining("old default")] });
    expect(await client.applySchema(next, plan)).toEqual(plan.steps);
    await cluster.agree();
    await two.commit(["INSERT INTO kv (k) VALUES ('new')"]);
    expect(await two.rows("SELECT owner, count(*) FROM kv GROUP BY 1")).toEqual([
      ["nobody", 5000],
      ["root", 1],
    ]);
  }));

/** Another key is applied on one node while another one has a live query of the table, and taken back on a third. */
async function keyAndBack(cluster: PlannedCluster): Promise<void> {
  const [one, two, three] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  const following = new AbortController();
  const live = await fetch(`${two.api}/v1/subscriptions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify("SELECT k FROM kv"),
    signal: following.signal,
  });
  await live.body?.getReader().read();
  const text = "CREATE TABLE kv (k TEXT, v TEXT, owner TEXT PRIMARY KEY NOT NULL);";
  const files = [{ name: "key.sql", text }];
  const plan = await cluster.client(one).planSchema(files);
  expect(plan).toMatchObject({ rewrites: ["kv"] });
  expect(plan.subscriptions).toMatchObject([{ sql: "SELECT k FROM kv", node: expect.any(String) }]);
  expect(plan.subscriptions[0]?.error).toBeUndefined();
  const renamed = [{ name: "key.sql", text: text.replace("(k TEXT", "(other TEXT") }];
  expect((await cluster.client(one).planSchema(renamed)).subscriptions).toMatchObject([
    { error: "no such column: k" },
  ]);
  await cluster.client(one).applySchema(files, { plan: plan.plan, allowDestructive: true });
  const keyOn = (node: RunningNode) => () =>
    node.rows("SELECT k, name FROM kv, pragma_table_info('kv') WHERE pk = 1").catch(() => []);
  await poll(keyOn(three)).toEqual([["a", "owner"]]);
  following.abort();
  await cluster.client(three).undoSchema({ allowDestructive: true });
  for (const node of [one, two]) await poll(keyOn(node)).toEqual([["a", "k"]]);
}

test("SC11: rows written before a node learned of a new primary key appear under that key after sync", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    const none = join(cluster.dir, "none.sql");
    writeFileSync(none, "");
    const start = (node: number) => cluster.start(node, ["--set", `db.schema_paths=${none}`]);
    const [one, two] = await Promise.all([start(0), start(1)]);
    await cluster.client(one).applySchema([{ name: "s.sql", text: kvSchema }]);
    await cluster.client(one).execute("INSERT INTO kv VALUES ('a', 'x'), ('b', 'y')");
    const rowsOn = (node: RunningNode, sql: string) => () => node.rows(sql).catch(() => []);
    await poll(rowsOn(two, "SELECT count(*) FROM kv")).toEqual([[2]]);
    await one.end("SIGTERM");
    await cluster.client(two).execute("INSERT INTO kv VALUES ('c', 'z')");
    await cluster.client(two).execute("UPDATE kv SET v = 'new' WHERE k = 'a'");
    await cluster.client(two).execute("DELETE FROM kv WHERE k = 'b'");
    await two.end("SIGTERM");
    const maker = await start(0);
    const waiving = cluster.host(0).session();
    await waiving.query(`SET patina.allow_absent = on;
      ALTER TABLE kv DROP CONSTRAINT kv_pkey, ADD PRIMARY KEY (v)`);
    const late = await start(1);
    for (const node of [maker, late]) {
      await poll(rowsOn(node, "SELECT v, k FROM kv ORDER BY v")).toEqual([
        ["new", "a"],
        ["z", "c"],
      ]);
    }
  }));
