/** Schema files that reach nodes at different times, and what is remembered of a schema. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import type { NodePlan } from "../../../runtime/lab/cluster/cluster-files.ts";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { kvSchema, plannedCluster, startedCluster } from "../../support/node-process.ts";

const grown = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT, owner TEXT);";
const insert = JSON.stringify(["INSERT OR REPLACE INTO kv VALUES ('a', '1', 'x')"]);
const json = { "content-type": "application/json" };

test("a version that waits for a schema does not count as applied until its rows can be read", async () => {
  const cluster = await plannedCluster({ nodes: 2 });
  const files = [0, 1].map((i) => join(cluster.dir, `schema-${i}.sql`));
  const schemaOf = (i: number): string[] => ["--set", `db.schema_paths=${files[i] as string}`];
  writeFileSync(files[0] as string, grown);
  writeFileSync(files[1] as string, kvSchema);
  const writer = await cluster.start(0, schemaOf(0));
  let behind = await cluster.start(1, schemaOf(1));
  const write = async (wait: string): Promise<unknown> => {
    const url = `${writer.api}/v1/transactions?${wait}`;
    const answer = await fetch(url, { method: "POST", headers: json, body: insert });
    return answer.json();
  };
  await expect.poll(async () => (await writer.status()).members.alive).toBe(2);
  const { version, actor_id: actor } = (await write("wait=all&wait_timeout=2")) as {
    version: number;
    actor_id: string;
  };
  const read = async (timeout: number): Promise<unknown> => {
    const answer = await fetch(`${behind.api}/v1/queries?timeout=${timeout}`, {
      method: "POST",
      headers: { ...json, "x-patina-min-version": `${actor}:${version}` },
      body: JSON.stringify("SELECT k FROM kv"),
    });
    const lines = (await answer.text()).trim().split("\n");
    return answer.status === 200 ? JSON.parse(lines[1] as string) : answer.status;
  };
  await expect.poll(async () => (await behind.status()).db.quarantined).toBe(1);
  expect(await read(1)).not.toEqual({ row: [1, ["a"]] });
  expect(await write("wait=all&wait_timeout=1")).toMatchObject({
    peers: { wanted: 1, applied: 0 },
  });

  const waiting = read(60);
  writeFileSync(files[1] as string, grown);
  expect((await behind.post("/v1/reload", {})).status).toBe(200);
  expect(await waiting).toEqual({ row: [1, ["a"]] });

  // The same where the new files are there at the next start.
  writeFileSync(files[0] as string, grown.replace("owner", "owner TEXT, more"));
  expect((await writer.post("/v1/reload", {})).status).toBe(200);
  await writer.commit(["INSERT INTO kv (k, more) VALUES ('b', 2)"]);
  await expect.poll(async () => (await behind.status()).db.quarantined).toBe(1);
  await behind.end("SIGTERM");
  writeFileSync(files[1] as string, grown.replace("owner", "owner TEXT, more"));
  behind = await cluster.start(1, schemaOf(1));
  expect((await behind.status()).db.quarantined).toBe(0);
  expect(await behind.rows("SELECT more FROM kv WHERE k = 'b'")).toEqual([["2"]]);
});

test("log, status and metrics report how the schemas of nodes differ, and when they agree again", async () => {
  const cluster = await plannedCluster({ nodes: 2 });
  const other = join(cluster.dir, "other.sql");
  writeFileSync(other, grown);
  const nodes = await Promise.all([
    cluster.start(0),
    cluster.start(1, ["--set", `db.schema_paths=${other}`]),
  ]);
  const told = async (node: NodeProcess): Promise<readonly unknown[]> => {
    const metrics = await (await fetch(`${node.api}/metrics`)).text();
    return [
      (await node.status()).schema_differences,
      /^patina_schema_differing_peers (\d+)$/m.exec(metrics)?.[1],
    ];
  };
  const timeout = 30_000;
  await expect
    .poll(() => told(nodes[0]), { timeout })
    .toEqual([["n1: kv.owner: column only there"], "1"]);
  await expect
    .poll(() => told(nodes[1]), { timeout })
    .toEqual([["n0: kv.owner: column only here"], "1"]);
  const schemaLines = (i: number): string[] => {
    return (
      cluster.log(i).match(/(?:INFO|WARN|ERROR) .*?nodes have .*?schemas?\b(?: again)?/g) ?? []
    );
  };
  const reload = async (i: number, file: string, schema: string): Promise<void> => {
    writeFileSync(join(cluster.dir, file), schema);
    expect((await nodes[i]?.post("/v1/reload", {}))?.status).toBe(200);
  };
  const over = async (): Promise<void> => {
    for (const node of nodes) await expect.poll(() => told(node)).toEqual([[], "0"]);
  };
  // They were started with different files.
  for (const i of [0, 1]) {
    await expect
      .poll(() => schemaLines(i), { timeout })
      .toEqual([`WARN  [n${i}] nodes have different schemas`]);
  }
  await reload(0, "schema.sql", grown);
  await over();
  // New files reach one after the other.
  const next = grown.replace("owner TEXT", "owner TEXT, more");
  await reload(0, "schema.sql", next);
  await expect
    .poll(() => schemaLines(1).at(-1), { timeout })
    .toBe("INFO  [n1] nodes have different schemas");
  await reload(1, "other.sql", next);
  await over();
  for (const i of [0, 1]) {
    const last = (): string | undefined => schemaLines(i).at(-1);
    await expect.poll(last, { timeout }).toMatch(/nodes have the same schema again/);
    const levels = schemaLines(i).map((line) => line.slice(0, 4));
    expect([levels[0], levels.at(-1)]).toEqual(["WARN", "INFO"]);
  }
  // The hash of a schema says nothing of indexes.
  const unique = `${next}; CREATE UNIQUE INDEX one_owner ON kv (owner)`;
  await reload(0, "schema.sql", unique);
  const index = "kv: UNIQUE index";
  await expect
    .poll(() => told(nodes[0]), { timeout })
    .toEqual([[`n1: ${index} (owner) here, none there`], "1"]);
  await expect
    .poll(() => told(nodes[1]), { timeout })
    .toEqual([[`n0: ${index} none here, (owner) there`], "1"]);
  await reload(1, "other.sql", unique);
  await over();
});

test("full-text search added by a reload finds existing rows and other nodes' writes", async () => {
  const cluster = await startedCluster({ nodes: 2 });
  const [a, b] = cluster.nodes as [NodeProcess, NodeProcess];
  await a.commit(["INSERT INTO kv VALUES ('1', 'red fox'), ('2', 'blue fox')"]);
  const search =
    "SELECT k FROM kv_fts JOIN kv ON kv.rowid = kv_fts.rowid WHERE kv_fts MATCH 'fox' ORDER BY k";
  writeFileSync(
    join(cluster.dir, "schema.sql"),
    `${kvSchema} CREATE VIRTUAL TABLE kv_fts USING fts5(v, content='kv');`,
  );
  for (const node of [a, b]) expect((await node.post("/v1/reload", {})).status).toBe(200);
  await expect.poll(() => b.rows(search)).toEqual([["1"], ["2"]]);
  await a.commit(["DELETE FROM kv WHERE k = '1'", "INSERT INTO kv VALUES ('3', 'a fox')"]);
  await expect.poll(() => b.rows(search)).toEqual([["2"], ["3"]]);
  await b.commit(["UPDATE kv SET v = 'hen' WHERE k = '3'"]);
  await expect.poll(() => a.rows(search)).toEqual([["2"]]);
});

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
