/** What an operator does with the writes that a rebuild left out. */
import { expect, test } from "vitest";
import { receiptFor } from "../../../core/sync/receipts.ts";
import { FileNode } from "../../unit/runtime/engine/writer/rebuild/returning-nodes.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

const schema = `CREATE TABLE "a b" (k BLOB NOT NULL PRIMARY KEY, "it's" ANY, name TEXT NOT NULL UNIQUE,
  n INTEGER /* patina: counter */ NOT NULL DEFAULT 0) STRICT;`;
const values = [
  "9007199254740993",
  "1.0",
  "9e999",
  "0.1",
  "x'00ff'",
  "'a' || char(0, 34, 233)",
  "NULL",
];
const all = `SELECT hex(k), typeof("it's"), hex("it's"), name, n FROM "a b" ORDER BY k`;

test("CT13: status and a metric count them, and patina left-out shows them and writes them again, once", async () => {
  const cluster = await plannedCluster({ schema, nodes: 1, plaintext: true });
  const [centre, away] = [
    new FileNode([schema]),
    new FileNode([schema], { path: cluster.plans[0]?.dbPath }),
  ];
  const each = (sql: (value: string, i: number) => string): string[] => values.map(sql);
  centre.write(...each((_, i) => `INSERT INTO "a b" VALUES (x'0${i}', 'first', 'n${i}', 5)`));
  centre.write(`INSERT INTO "a b" VALUES (x'10', 0, 'kept', 0), (x'11', 0, 'taken', 0)`);
  away.pull(centre);
  // Versions that follow one with a receipt are written again, and their updates of deleted rows are listed (CT06).
  away.write(`UPDATE "a b" SET "it's" = 2 WHERE k = x'11'`);
  centre.store.receive(Date.now(), [], [receiptFor({ actor: away.store.actor, from: 1, to: 1 })]);
  away.write(...each((value, i) => `UPDATE "a b" SET "it's" = ${value} WHERE k = x'0${i}'`));
  const expected = away.ask(all).slice(0, -1);
  away.write(`UPDATE "a b" SET "it's" = 1 WHERE k = x'11'`);
  centre.write(
    `DELETE FROM "a b" WHERE k <> x'10'`,
    `INSERT INTO "a b" VALUES (x'12', 0, 'taken', 0)`,
  );
  centre.collect();
  await away.rebuildFrom(centre);
  away.store.close();

  const node = await cluster.start(0);
  const run = (...args: string[]) => patina([...args, "--api-addr", node.api]);
  await expect.poll(() => node.metric("patina_db_left_out")).toBe(8);
  expect((await run("status")).stdout).toMatch(/warning +8 acknowledged writes were left out/);
  expect(await run("leave")).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/8 writes as left out.*the node stays/),
  });
  expect((await run("left-out")).stdout).toMatch(
    /^ 1 +\S+Z +a b +{"k":{"hex":"00"}} +write +deleted +{"it's":9007199254740993}$/m,
  );
  expect(await run("left-out", "apply", "1", "77")).toMatchObject({ status: 6 });
  expect(await run("left-out", "apply", "1")).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(/was deleted or replaced; .* --allow-overwrite\n0 entries/),
  });
  expect(await run("left-out", "apply", "--all", "--allow-overwrite")).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(
      /^entry 8 was not applied and remains in the list: .*UNIQUE.*\n7 entries applied\n$/,
    ),
  });
  expect((await node.rows(all)).slice(0, -1)).toEqual(expected);
  expect(JSON.parse((await run("left-out", "--json")).stdout)).toMatchObject({
    left_out: [{ id: 8, table: "a b", values: { "it's": 1 }, row: { name: "taken" } }],
  });
  expect(await run("left-out", "discard", "8")).toMatchObject({ stdout: "1 entry discarded\n" });
  expect(await node.rows("SELECT * FROM patina_left_out")).toEqual([]);
});
