/** Reloads and changes of the schema that race with the processes of a node. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import type { NodePlan } from "../../../runtime/lab/cluster/cluster-files.ts";
import { plannedCluster } from "../../support/node-process.ts";

const grown = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT, owner TEXT);";
const json = { "content-type": "application/json" };

test("a writer process that is started again keeps the schema of the last reload", async () => {
  const cluster = await plannedCluster({ nodes: 1 });
  const node = await cluster.start(0);
  writeFileSync(
    join(cluster.dir, "schema.sql"),
    `${grown} CREATE TABLE more (k TEXT PRIMARY KEY NOT NULL);`,
  );
  expect((await node.post("/v1/reload", {})).status).toBe(200);
  const endless =
    "INSERT INTO kv SELECT 'never', max(x), 1 FROM (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT x FROM c)";
  const cut = await fetch(`${node.api}/v1/transactions?timeout=1`, {
    method: "POST",
    headers: json,
    body: JSON.stringify([endless]),
  });
  expect(await cut.json()).toMatchObject({ code: "timeout" });
  await node.commit(["INSERT INTO more VALUES ('a')", "INSERT INTO kv VALUES ('a', 'b', 'c')"]);
  expect(await node.rows("SELECT * FROM kv, more")).toEqual([["a", "b", "c", "a"]]);
});

test("a queued write does not run if its token is revoked while it waits", async () => {
  const tokens = ["boss", "team"].map((name) => ({ name, ...createToken() }));
  const [boss, team] = tokens.map(({ token }) => ({ ...json, authorization: `Bearer ${token}` }));
  const cluster = await plannedCluster({ nodes: 1 });
  const { configFile, dbPath } = cluster.plans[0] as NodePlan;
  const text = readFileSync(configFile, "utf8");
  const withTokens = (names: readonly string[]): void => {
    const blocks = tokens
      .filter(({ name }) => names.includes(name))
      .map(
        ({ name, hash }) => `[[api.tokens]]\nname = "${name}"\nhash = "${hash}"\nadmin = true\n`,
      );
    writeFileSync(configFile, `${text}\n${blocks.join("")}`);
  };
  withTokens(["boss", "team"]);
  const node = await cluster.start(0);
  const write = async (headers: object, sql: string): Promise<{ status: number; text: string }> => {
    const answer = await fetch(`${node.api}/v1/transactions`, {
      method: "POST",
      headers: headers as Record<string, string>,
      body: JSON.stringify([sql]),
    });
    return { status: answer.status, text: await answer.text() };
  };
  // No write can run until the test releases the lock, however late the reload is.
  const db = new Database(dbPath);
  onTestFinished(() => void db.close());
  db.exec("BEGIN IMMEDIATE");
  // The first waits in the writer process, the others in the queue. One that arrives after the reload is refused as well.
  const late = [];
  for (const i of [1, 2, 3]) {
    late.push(write(team as object, `INSERT INTO kv VALUES ('late ${i}', 'x')`));
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const allowed = write(boss as object, "INSERT INTO kv VALUES ('allowed', 'x')");
  withTokens(["boss"]);
  const reload = { method: "POST", headers: boss as Record<string, string>, body: "{}" };
  const reloaded = fetch(`${node.api}/v1/reload`, reload);
  for (const { status } of await Promise.all(late)) expect(status).toBe(401);
  db.exec("ROLLBACK");
  expect((await reloaded).status).toBe(200);
  expect((await allowed).status).toBe(200);
  const answer = await fetch(`${node.api}/v1/queries`, {
    ...reload,
    body: JSON.stringify("SELECT k FROM kv"),
  });
  const told = await answer.text();
  expect(told).toContain('"allowed"');
  expect(told).not.toContain("late");
});

test("rights are checked against the schema that a query runs on, even before its change is announced", async () => {
  const { token, hash } = createToken();
  const tables =
    "CREATE TABLE a (id INTEGER PRIMARY KEY, v TEXT); CREATE TABLE b (id INTEGER PRIMARY KEY, v TEXT);";
  const cluster = await plannedCluster({
    nodes: 1,
    schema: `${tables} CREATE VIEW board AS SELECT id, v FROM a;`,
  });
  const { configFile, dbPath } = cluster.plans[0] as NodePlan;
  const team = `[[api.tokens]]\nname = "team"\nhash = "${hash}"\nread = ["a"]\nwrite = ["a"]\n`;
  writeFileSync(configFile, `${readFileSync(configFile, "utf8")}\n${team}`);
  const node = await cluster.start(0);
  const ask = async (path: string, body: unknown): Promise<number> => {
    const headers = { ...json, authorization: `Bearer ${token}` };
    const asked = { method: "POST", headers, body: JSON.stringify(body) };
    const answer = await fetch(`${node.api}/v1/${path}`, asked);
    await answer.text();
    return answer.status;
  };
  const requests = [
    ["queries", "SELECT v FROM board WHERE id = 1"],
    ["queries", "SELECT count(*), v FROM board ORDER BY v"],
    ["transactions", ["INSERT INTO a (v) SELECT v FROM board"]],
  ] as const;
  const db = new Database(dbPath);
  onTestFinished(() => void db.close());
  for (const [path, body] of requests) {
    // As the store does it, but nobody is told.
    for (const [table, status] of [
      ["a", 200],
      ["b", 403],
    ] as const) {
      const view = `CREATE VIEW board AS SELECT id, v FROM ${table}`;
      db.exec(`BEGIN IMMEDIATE; DROP VIEW board; ${view};
        UPDATE patina_object SET sql = '${view}' WHERE name = 'board'; COMMIT`);
      // Any query makes the node look, and what is allowed again is let in.
      if (table === "a") await ask("queries", "SELECT v FROM a WHERE id = 1");
      expect(await ask(path, body), `${path} on ${table}`).toBe(status);
    }
  }
});
