/** What uncloud, a program made for Corrosion, asks a node for: its requests byte by byte, over cleartext HTTP/2. */
import { appendFileSync } from "node:fs";
import { connect } from "node:http2";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { ask as command } from "../../support/admin-client.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { json, jsonType, lines, overHttp2, type Served, server } from "../http/served.ts";

/** As uncloud's client in Go writes them. */
const versions = '{"query":"SELECT site_id, db_version FROM crsql_db_versions","params":null}';
const gaps = '{"query":"SELECT actor_id, start, end FROM __corro_bookkeeping_gaps","params":null}';

test("every node reports the last version of each actor, as 16 bytes and a number, and no gap", async () => {
  const { token, hash } = createToken();
  const few = createToken();
  const cluster = await plannedCluster({ nodes: 2 });
  for (const { configFile } of cluster.plans) {
    appendFileSync(
      configFile,
      `\n[[api.tokens]]\nname = "all"\nhash = "${hash}"\nread = ["*"]\nwrite = ["*"]
      \n[[api.tokens]]\nname = "few"\nhash = "${few.hash}"\nread = ["kv"]\n`,
    );
  }
  const socket = (i: number) => join(cluster.dir, `admin${i}.sock`);
  await Promise.all(
    cluster.plans.map((_, i) => cluster.start(i, ["--set", `admin.path=${socket(i)}`])),
  );
  const ask = async (node: number, path: string, body: string, as = token) => {
    const { api: url } = cluster.node(node);
    const headers = { ...jsonType, accept: "application/json", authorization: `Bearer ${as}` };
    return await overHttp2({ url } as never, { method: "POST", path, headers, body });
  };
  const write = '[{"query":"INSERT INTO kv (k) VALUES (?)","params":["a"]}]';
  expect((await ask(0, "/v1/transactions", write)).status).toBe(200);
  const bytes = [...Buffer.from(cluster.node(0).actorId, "hex")];
  for (const node of [0, 1]) {
    await expect
      .poll(async () => lines(await ask(node, "/v1/queries", versions)).slice(0, -1))
      .toEqual([{ columns: ["site_id", "db_version"] }, { row: [1, [bytes, 1]] }]);
    expect(lines(await ask(node, "/v1/queries", gaps)).slice(0, -1)).toEqual([
      { columns: ["actor_id", "start", "end"] },
    ]);
  }
  const uuid = cluster.node(0).actorId.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  const state = { addr: cluster.plans[0]?.gossip, cluster_id: 0, last_sync_ts: null };
  expect(await command(socket(1), { Cluster: "Members" })).toMatchObject([
    { Json: { id: uuid, state } },
    "Success",
  ]);
  expect(await command(socket(1), { Sync: "Generate" })).toMatchObject([
    { Json: { heads: { [uuid]: 1 }, need: {} } },
    "Success",
  ]);
  const version = (number: number) =>
    command(socket(1), { Actor: { Version: { actor_id: uuid, version: number } } });
  expect(await version(1)).toEqual([
    { Json: { current: { db_version: 1, last_seq: null } } },
    "Success",
  ]);
  expect(await version(2)).toEqual([{ Json: null }, "Success"]);
  const refused = await ask(0, "/v1/queries", versions, few.token);
  expect([refused.status, json(refused)["code"]]).toEqual([403, "forbidden"]);
  const written = await ask(0, "/v1/transactions", '["DELETE FROM crsql_db_versions"]');
  expect([written.status, written.text]).toEqual([400, expect.stringContaining("it is a view")]);
  const read = "INSERT INTO kv SELECT site_id, 1 FROM crsql_db_versions";
  expect(json(await ask(0, "/v1/transactions", JSON.stringify([read])))).toMatchObject({
    results: [{ code: "refused", hint: "send it to /v1/queries" }],
  });
});

/** The lines of a stream that goes on. */
function follow({ url }: Served, method: string, path: string, body?: string) {
  const session = connect(url);
  onTestFinished(() => session.destroy());
  const stream = session.request({ ":method": method, ":path": path, ...jsonType });
  stream.setEncoding("utf8").end(body);
  const headers = new Promise<Record<string, unknown>>((resolve) => {
    stream.once("response", (fields) => resolve(fields));
  });
  const pieces = stream[Symbol.asyncIterator]() as AsyncIterator<string>;
  let text = "";
  const next = async (): Promise<unknown> => {
    while (!text.includes("\n")) {
      const piece = await pieces.next();
      if (piece.done === true) return "end";
      text += piece.value;
    }
    const end = text.indexOf("\n");
    const line = text.slice(0, end);
    text = text.slice(end + 1);
    return JSON.parse(line);
  };
  return { headers, next };
}

describe("the store of uncloud", () => {
  const schema = [
    `CREATE TABLE machines (
      id TEXT NOT NULL PRIMARY KEY,
      name TEXT AS (json_extract(info, '$.name')),
      info TEXT NOT NULL DEFAULT '{}' CHECK (json_valid(info)),
      created_at TIMESTAMP NOT NULL DEFAULT '1970-01-01 00:00:00'
    )`,
    `CREATE TABLE containers (
      id TEXT NOT NULL PRIMARY KEY,
      container TEXT NOT NULL DEFAULT '{}' CHECK (json_valid(container)),
      machine_id TEXT NOT NULL DEFAULT '',
      sync_status TEXT NOT NULL DEFAULT '',
      updated_at TIMESTAMP NOT NULL DEFAULT '1970-01-01 00:00:00'
    )`,
    "CREATE INDEX idx_machines_name ON machines (name)",
  ];
  const start = server({}, schema);

  const machines = '{"query":"SELECT id, info FROM machines ORDER BY name","params":null}';
  const containers =
    '{"query":"SELECT c.id, c.machine_id FROM containers c JOIN machines m ON m.id = c.machine_id WHERE c.sync_status = ?","params":["synced"]}';
  const insert = (id: string, name: string) =>
    JSON.stringify([
      {
        query: "INSERT INTO machines (id, info, created_at) VALUES (?, ?, datetime('now'))",
        params: [id, JSON.stringify({ id, name })],
      },
    ]);
  const upsert = `[{"query":"\\n\\t\\tINSERT INTO containers (id, container, machine_id, sync_status, updated_at)\\n\\t\\tVALUES (?, ?, ?, ?, datetime('now'))\\n\\t\\tON CONFLICT (id) DO UPDATE SET container   = excluded.container,\\n\\t\\t\\t\\t\\t\\t\\t\\t\\t   machine_id  = excluded.machine_id\\n\\t\\tWHERE containers.container != excluded.container\\n\\t\\t  OR containers.machine_id != excluded.machine_id","params":["c1","{}","m1","synced"]}]`;

  test("receives machines in order and containers whose machine exists, and resumes from zero or later", async () => {
    const served = await start();
    const write = async (body: string): Promise<unknown> => {
      const path = "/v1/transactions";
      const answer = await overHttp2(served, { method: "POST", path, headers: jsonType, body });
      expect(answer.status).toBe(200);
      return json(answer)["results"];
    };
    await write(insert("m1", "zoe"));
    await write(insert("m2", "ann"));
    const first = follow(served, "POST", "/v1/subscriptions", machines);
    const id = String((await first.headers)["corro-query-id"]);
    const ann = ["m2", '{"id":"m2","name":"ann"}'];
    const zoe = ["m1", '{"id":"m1","name":"zoe"}'];
    expect(await first.next()).toEqual({ columns: ["id", "info"] });
    expect(await first.next()).toEqual({ row: [expect.any(Number), ann] });
    expect(await first.next()).toEqual({ row: [expect.any(Number), zoe] });
    const eoq = { time: expect.any(Number) as number, change_id: 0 };
    expect(await first.next()).toEqual({ eoq });

    const joined = follow(served, "POST", "/v1/subscriptions", containers);
    expect(await joined.next()).toEqual({ columns: ["id", "machine_id"] });
    expect(await joined.next()).toEqual({ eoq });
    expect(await write(upsert)).toMatchObject([{ rows_affected: 1 }]);
    expect(await write(upsert)).toMatchObject([{ rows_affected: 0 }]);
    const change = ["insert", expect.any(Number), ["c1", "m1"], 1];
    expect(await joined.next()).toEqual({ change });

    await write(insert("m3", "bob"));
    const bob = ["m3", '{"id":"m3","name":"bob"}'];
    expect(await first.next()).toEqual({ change: ["insert", expect.any(Number), bob, 1] });
    const again = follow(served, "GET", `/v1/subscriptions/${id}?from=0`);
    expect(await again.next()).toEqual({ columns: ["id", "info"] });
    for (const row of [ann, bob, zoe]) {
      expect(await again.next()).toEqual({ row: [expect.any(Number), row] });
    }
    expect(await again.next()).toEqual({ eoq: { ...eoq, change_id: 1 } });
    const later = follow(served, "GET", `/v1/subscriptions/${id}?from=1`);
    await later.headers;
    await write('[{"query":"DELETE FROM machines WHERE id = ?","params":["m3"]}]');
    for (const { next } of [first, again, later]) {
      expect(await next()).toEqual({ change: ["delete", expect.any(Number), bob, 2] });
    }
    const gone = follow(
      served,
      "GET",
      "/v1/subscriptions/30485b71-011a-4430-a583-1cbb90520a9d?from=1",
    );
    expect(await gone.headers).toMatchObject({ ":status": 404 });
  });
});
