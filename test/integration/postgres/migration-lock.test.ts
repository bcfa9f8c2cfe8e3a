/** A migration against another node's writes. `npm run search:ddl` tries many more. */
import type pg from "pg";
import { afterAll, expect, test } from "vitest";
import { listeningCluster } from "./listening-cluster.ts";

const { cluster, connect } = await listeningCluster();
afterAll(() => cluster.dispose());
await cluster.meet();
const [a, b] = [await connect(0), await connect(1)];
await a.query(`CREATE TABLE items (id int PRIMARY KEY, price numeric(8, 2), code text, fax text); CREATE TABLE other (id int PRIMARY KEY);
  INSERT INTO items VALUES (1, 4, '1'), (2, 8, '2')`);

const rows = async (client: pg.Client, text: string) =>
  (await client.query({ text, rowMode: "array" })).rows.map((row) => row.map(String).join());
const codeOf = (client: pg.Client, sql: string) =>
  client.query(sql).then(
    () => "ok",
    (error: pg.DatabaseError) => error.code,
  );

async function expectEverywhere(sql: string, expected: string[]): Promise<void> {
  await cluster.agree();
  for (const client of [a, b]) await expect.poll(() => rows(client, sql)).toEqual(expected);
}

test("TU02, TU03: another node's writes come before or after a migration, and its other tables stay writable", async () => {
  await a.query("BEGIN; CREATE TABLE totals (sum int)");
  await b.query("INSERT INTO items VALUES (3, 8, '3')");
  await a.query("INSERT INTO totals SELECT sum(price) FROM items; UPDATE items SET price = 1");
  await b.query("INSERT INTO other VALUES (1)");
  expect(await codeOf(b, "SET LOCAL lock_timeout = 50; DELETE FROM items")).toBe("55P03");
  const waiting = [
    b.query("UPDATE items SET price = price + 1 WHERE id = 2"),
    cluster.node(1).post("/v1/transactions", ["UPDATE items SET price = price + 2 WHERE id = 3"]),
  ];
  await a.query("COMMIT");
  await Promise.all(waiting);
  await expectEverywhere("SELECT max(sum), sum(price) FROM totals, items", ["20,6.00"]);
});
