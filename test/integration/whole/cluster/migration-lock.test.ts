/** Migrations against another node's migrations, and against the writes of an absent node. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ActorId, NodeId } from "../../../../core/base/ids.ts";
import { openStoreFile } from "../../../../runtime/engine/store/open-file.ts";
import type { PgSession } from "../../../../runtime/lab/whole/clients/postgres.ts";
import { openSimulation } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

const { run, close } = openSimulation();
afterAll(close);
let cluster: PlannedCluster;
let a: PgSession;
let b: PgSession;

beforeAll(() =>
  run(async () => {
    cluster = await startedCluster({ nodes: 2, schema: "" });
    [a, b] = [cluster.host(0).session(), cluster.host(1).session()];
    await a.query(`CREATE TABLE schema_migrations (id serial PRIMARY KEY, name text);
  CREATE TABLE items (id int PRIMARY KEY, price numeric(8, 2), code text, fax text); CREATE TABLE other (id int PRIMARY KEY);
  INSERT INTO items VALUES (1, 1, '1'), (2, 2, '2')`);
  }),
);

const rows = async (client: PgSession, text: string) =>
  (await client.query(text)).map((row) => row.map(String).join());
const codeOf = (client: PgSession, sql: string) => client.ask(sql).then(({ code }) => code ?? "ok");

async function expectEverywhere(sql: string, expected: string[]): Promise<void> {
  await cluster.agree();
  for (const client of [a, b]) await poll(() => rows(client, sql)).toEqual(expected);
}

/** Node 1 writes while node 0 is stopped, and then node 0 migrates while node 1 is. */
async function apart(onB: string, onA: () => Promise<unknown>): Promise<void> {
  await cluster.stop(0);
  await b.query(onB);
  await cluster.stop(1, "SIGKILL");
  await cluster.start(0);
  a = cluster.host(0).session();
  await onA();
  await cluster.start(1);
  b = cluster.host(1).session();
}

test.each([
  ["with DDL", "ALTER TABLE items ALTER price TYPE numeric(9, 2) USING price * 2", "6.00"],
  ["without DDL", "UPDATE items SET price = price * 2", "12.00"],
])("TU01: a migration %s that two nodes begin at once runs once", (name, step, sum) =>
  run(async () => {
    // The locks differ, so only the migration lock keeps the two apart.
    for (const [key, client] of [a, b].entries())
      await client.query(`SELECT pg_advisory_lock(${key})`);
    const migrate = (client: PgSession) =>
      codeOf(client, `${step}; INSERT INTO schema_migrations (name) VALUES ('${name}')`).finally(
        () => client.query("SELECT pg_advisory_unlock_all()"),
      );
    expect(new Set(await Promise.all([a, b].map(migrate)))).toEqual(new Set(["ok", "40001"]));
    await expectEverywhere("SELECT sum(price) FROM items", [sum]);
  }),
);

test("TU05, TU06: a conversion names an absent member, which later converts or lists its writes, once", () =>
  run(async () => {
    await a.query(
      "INSERT INTO items VALUES (3, 3, '3'); UPDATE items SET price = id; INSERT INTO other VALUES (1)",
    );
    await cluster.agree();
    const late = `UPDATE items SET price = 3.5 WHERE id = 1; UPDATE items SET code = 'x' WHERE id = 2;
    UPDATE items SET fax = '555' WHERE id = 3; INSERT INTO items VALUES (4, 4.25, '04'), (5, 5, 'y')`;
    await apart(late, async () => {
      await a.query(`ALTER TABLE items DROP fax, ADD open bool NOT NULL DEFAULT false, ADD at timestamptz NOT NULL DEFAULT now();
      ALTER TABLE items ALTER open SET DEFAULT true`);
      const convert =
        "ALTER TABLE items ALTER price TYPE int USING price * 100, ALTER code TYPE int USING code::int";
      await expect(a.query(convert)).rejects.toThrow(/absent: n1 .*patina\.allow_absent/);
      await a.query(`SET patina.allow_absent = on; ${convert}`);
    });
    await expectEverywhere("SELECT price FROM items WHERE id = 1", ["350"]);
    await cluster.stop(1, "SIGKILL");
    await cluster.start(1);
    b = cluster.host(1).session();
    await expectEverywhere(
      "SELECT id, price, code, open FROM items WHERE at > '2020-01-01' ORDER BY id",
      ["1,350,1,f", "2,200,2,f", "3,300,3,f", "4,425,4,f"],
    );
    expect(
      await cluster.node(1).rows("SELECT key, reason FROM patina_left_out ORDER BY 1"),
    ).toEqual([
      ['{"id":2}', "not converted"],
      ['{"id":3}', "schema changed"],
      ['{"id":5}', "not converted"],
    ]);
  }));

test("TU06: a restored node's writes lose to later ones, and no other statement overwrites them unlisted", () =>
  run(async () => {
    const convert = "ALTER TABLE @ ALTER v TYPE bigint USING v * 100";
    const migrations = {
      plain: convert,
      newer: convert,
      twice: convert,
      chosen: "UPDATE @ SET w = 'small' WHERE v < 3",
      upsert: "INSERT INTO @ VALUES (1) ON CONFLICT (id) DO UPDATE SET v = @.v * 100",
      rekeyed: "ALTER TABLE @ ALTER id TYPE text; UPDATE @ SET v = 2 WHERE v = 1",
      refill: "DELETE FROM @; INSERT INTO @ VALUES (1, 100)",
    };
    const forAll = (sql?: string, between = ";") =>
      Object.entries(migrations)
        .map(([table, own]) => (sql ?? own).replaceAll("@", table))
        .join(between);
    const allow = "SET patina.allow_absent = on";
    await a.query(
      forAll("CREATE TABLE @ (id int PRIMARY KEY, v int, w text); INSERT INTO @ VALUES (1, 1)"),
    );
    await cluster.stop(0);
    await b.query(forAll("UPDATE @ SET v = 5"));
    await apart(`${allow}; ${convert.replace("@", "twice")}`, async () => {
      const store = openStoreFile(cluster.plan(1).dbPath);
      store.engine.renew("a".repeat(32) as ActorId, "a".repeat(32) as NodeId);
      store.close();
      await a.query("UPDATE newer SET v = 7");
      await a.query(`${allow}; ${forAll()}`);
    });
    await expectEverywhere(forAll("SELECT '@', v FROM @", " UNION ALL "), [
      "plain,500",
      "newer,700",
      "twice,100",
      "chosen,5",
      "upsert,100",
      "rekeyed,2",
      "refill,100",
    ]);
    const listed = await cluster
      .node(1)
      .rows(`SELECT "table" FROM patina_left_out WHERE id > 3 ORDER BY 1`);
    expect(listed.flat()).toEqual(["chosen", "refill", "rekeyed", "twice", "upsert"]);
  }));

test("TU06: schema apply names an absent member, whose rows keep the default of their time", () =>
  run(async () => {
    await apart("INSERT INTO other VALUES (2)", async () => {
      await a.query("ALTER TABLE other ADD n int NOT NULL DEFAULT 71");
      const http = cluster.client(cluster.node(0));
      const text = (await http.schema()).join(";\n").replace("DEFAULT 71", "DEFAULT 72");
      const answer = await http
        .applySchema([{ name: "schema.sql", text }], { allowDestructive: true })
        .finally(() => http.close());
      expect(JSON.stringify(answer)).toMatch(/absent members .* n1/);
    });
    await expectEverywhere("SELECT id, n FROM other ORDER BY id", ["1,71", "2,71"]);
  }));
