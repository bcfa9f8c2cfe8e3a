/** Three accidents, each undone with `patina revert` while good writes go on. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { openSimulation, partition, sleep, until } from "../../support/whole-cluster.ts";

const schema = `
  CREATE TABLE apps (id INTEGER PRIMARY KEY, name TEXT UNIQUE, deploys INTEGER COUNTER NOT NULL DEFAULT 0, icon BLOB);
  CREATE TABLE machines (id INTEGER PRIMARY KEY, app INTEGER REFERENCES apps ON DELETE CASCADE, image TEXT, state TEXT);
  CREATE INDEX by_app ON machines (app);`;
const numbers = (count: number): string =>
  `(WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT ${count}) SELECT i FROM s)`;
const summary = `SELECT (SELECT count(*) || ' apps, ' || total(deploys) || ' deploys' FROM apps),
  (SELECT group_concat(n || ' ' || image) FROM (SELECT count(*) AS n, image FROM machines GROUP BY 2 ORDER BY 2))`;

const { cluster, run, close } = openSimulation({ schema });
const [a, b, c] = ["a", "b", "c"].map((name) => cluster.addHost(name)) as [
  WholeHost,
  WholeHost,
  WholeHost,
];

async function write(host: WholeHost, sql: string, init?: RequestInit): Promise<string> {
  const { status, json, text } = await host.write([sql], "", init);
  expect(status, text).toBe(200);
  return `${host.name}:${json.version}`;
}

async function expectEverywhere(...wanted: string[]): Promise<void> {
  await sleep(2000);
  for (const host of cluster.hosts) expect(await host.rows(summary)).toEqual([wanted]);
}

beforeAll(
  () =>
    run(async () => {
      await cluster.found();
      await write(a, `INSERT INTO apps SELECT i, 'app' || i, 1, x'00ff' FROM ${numbers(30)}`);
      await write(a, `INSERT INTO machines SELECT i, 1 + i % 30, 'v1', 'up' FROM ${numbers(3000)}`);
      await expectEverywhere("30 apps, 30.0 deploys", "3000 v1");
    }),
  120_000,
);
afterAll(close);

test("an update of 3,000 rows is reverted during a partition, and later writes on both sides stay", () =>
  run(async () => {
    const bad = await write(a, "UPDATE machines SET image = 'broken'");
    await sleep(1000);
    const heal = partition([a, b], [c]);
    const later = await write(b, "UPDATE machines SET image = 'v2' WHERE id = 7");
    await write(c, "UPDATE machines SET image = 'v2' WHERE id = 8");
    await sleep(10_000);
    const plan = await b.run("revert", bad, "--limit", "2");
    expect(plan.stdout.replace(/at \d.*UTC/, "at TIME")).toBe(`1 transaction of a, at TIME

TABLE     RESTORE  UPDATE  DELETE  COUNTERS  LEAVE
machines        0   2,999       0         0      1

Changes:
  machines  id=1  image: 'broken' -> 'v1'
  machines  id=2  image: 'broken' -> 'v1'
  and 2,997 more; --limit lists more

Left as they are:
  machines  id=7  image: changed since, by ${later}
`);
    expect(plan).toMatchObject({ code: 1, stderr: expect.stringContaining("add --yes") });
    const done = await b.run("revert", bad, "--yes");
    expect(done.stdout).toContain("Reverted: 2,999 rows updated; 1 left unchanged.");
    heal();
    await until("the sides have merged", async () => {
      return (await c.rows("SELECT 1 FROM machines WHERE image = 'broken'")).length === 0;
    });
    await expectEverywhere("30 apps, 30.0 deploys", "2998 v1,2 v2");
  }));

test("a DELETE with cascades is reverted, and that revert too", () =>
  run(async () => {
    const [bad] = await Promise.all([
      write(b, "DELETE FROM apps"),
      write(c, "UPDATE apps SET deploys = deploys + 1 WHERE id = 1"),
    ]);
    await expectEverywhere("0 apps, 0.0 deploys", null as never);
    const client = await c.client();
    const { changes } = await client.revert({ transactions: [bad], limit: 1 });
    expect(changes).toMatchObject([{ key: { id: 1 }, new: { deploys: 2, name: "app1" } }]);
    expect(String(changes[0]?.new?.["icon"] as Uint8Array)).toBe("0,255");
    const undoOf = async (...ids: string[]): Promise<string[]> => {
      const { stderr } = await c.run("revert", ...ids, "--yes");
      return /^To undo this: patina revert (.*)$/m.exec(stderr)?.[1]?.split(" ") ?? [stderr];
    };
    const first = await undoOf(bad);
    await expectEverywhere("30 apps, 31.0 deploys", "2998 v1,2 v2");
    const second = await undoOf(...first);
    await expectEverywhere("0 apps, 0.0 deploys", null as never);
    await undoOf(...second);
    await expectEverywhere("30 apps, 31.0 deploys", "2998 v1,2 v2");
  }));

test("all that a token wrote through three nodes is reverted once, by two operators who are administrators", () =>
  run(async () => {
    const created = await a.run(..."token create runaway --cluster --read * --write *".split(" "));
    const token = created.stdout.trim();
    const init = { headers: { authorization: `Bearer ${token}` } };
    for (let i = 0; i < 30; i++) {
      const statements = [
        `UPDATE machines SET image = 'r${i}' WHERE id <= 20`,
        "UPDATE apps SET deploys = deploys + 100 WHERE id = 2",
        `INSERT INTO machines VALUES (${5000 + i}, 3, 'extra', 'up')`,
        `DELETE FROM machines WHERE id = ${100 + i}`,
      ];
      await Promise.all(
        [a, b, c].map((host, n) => write(host, statements[(i + n * n) % 4] as string, init)),
      );
      await write(b, "UPDATE apps SET deploys = deploys + 1 WHERE id = 2");
      await sleep(100);
    }
    const command = ["revert", "--by", "runaway", "--since", "10m", "--yes"];
    expect((await a.run(...command, "--token", token)).code).toBe(5);
    const results = await Promise.all([a, c].map((host) => host.run(...command)));
    expect(results).toMatchObject([{ code: 0 }, { code: 0 }]);
    await expectEverywhere("30 apps, 61.0 deploys", "2998 v1,2 v2");
    expect((await b.run(...command)).stderr).toContain("there is nothing to change");
    expect(await b.run("revert", "--by", "runway", "--since", "1h")).toMatchObject({ code: 6 });
    expect(await b.post("/v1/revert", { node: "a", sinec: "x" })).toMatchObject({ status: 422 });
  }));
