/** What the writer does when the store meets something that it does not expect, in a file that SQLite finds sound. */
import { writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { InvariantError } from "../../../../../../core/base/assert.ts";
import { actorId, nodeId } from "../../../../../../core/base/ids.ts";
import { Maintenance } from "../../../../../../runtime/engine/writer/process/maintenance.ts";
import type { OpenStore } from "../../../../../../runtime/engine/writer/messages.ts";
import { OutcomeTable } from "../../../../../../runtime/engine/writer/process/outcome-table.ts";
import { StoreClient } from "../../../../../../runtime/engine/writer/client/store-client.ts";
import { StoreServer } from "../../../../../../runtime/engine/writer/process/store-server.ts";
import { storeFiles } from "../../store/files.ts";
import { rows, sql, storeMaker, sync, t0 } from "../../store/stores.ts";

const schema = ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v UNIQUE)"];
const files = storeFiles(schema);
const make = storeMaker();
const forty = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 40)";

function options(): OpenStore {
  writeFileSync(files.path("progress"), new Uint8Array(64));
  return {
    path: files.path("state.db"),
    name: "n",
    synchronous: "normal",
    pagesKiB: 8192,
    scrubHours: 0,
    idempotencyHours: 24,
    schema: null,
    freshActor: actorId("1".repeat(32)),
    freshNode: nodeId("2".repeat(32)),
    signing: null,
    progressPath: files.path("progress"),
    lockWaitMs: 0,
  };
}

/** Fills the file with 40 rows, and then changes its bookkeeping. @returns a peer that has the rows too */
function fileWith(change: string, definitions = schema) {
  const [store, peer] = [files.open("a", { schema: definitions }), make("b", definitions)];
  sql(store, `${forty} INSERT INTO kv SELECT 'k' || i, i FROM s`);
  sync(store, peer);
  store.close();
  const db = new Database(files.path("state.db"));
  db.function("patina_writes_only_through_a_node", () => null);
  db.exec(change);
  db.close();
  return peer;
}

describe.each([
  ["an invalid span", "UPDATE patina_span SET step = 0.5"],
  ["a clock without its version", "UPDATE patina_span SET c = 99"],
  ["a live row with a tombstone", "UPDATE patina_span SET c = -c"],
])("%s", (_, change) => {
  test("BK38: fails one transaction of a group, and is not called damage", () => {
    fileWith(change, ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v)"]);
    const server = new StoreServer();
    server.carryOut({ type: "open", options: options() });
    onTestFinished(() => void server.carryOut({ type: "close" }));
    const members = [
      "INSERT INTO kv VALUES ('a', 0)",
      "UPDATE kv SET v = -v",
      "INSERT INTO kv VALUES ('b', 0)",
    ].map((text) => ({ statements: [[text, []]], deadlineMs: null, key: null }));
    const { answer } = server.runGroup({ type: "group", group: 1, members } as never);
    expect(answer).toMatchObject({
      results: [{ version: 2 }, { error: { code: "internal" } }, { version: 3 }],
    });
    expect(JSON.stringify(answer)).not.toMatch(/damage/);
  });
});

test("BK38: a merge that meets a missing row fails, and other merges go on", () => {
  const peer = fileWith("DELETE FROM kv WHERE k = 'k1'");
  const server = new StoreServer();
  server.carryOut({ type: "open", options: options() });
  const receive = (statement: string) => {
    const chunks = sql(peer, statement);
    const request = { type: "receive", chunks, overwritten: [], via: "sync" } as const;
    return server.carryOut({ type: "protocol", request });
  };
  expect(receive("UPDATE kv SET v = 0 WHERE k = 'k1'")).toMatchObject({
    response: {
      versions: [
        { type: "quarantined", why: expect.stringMatching(/is missing the row.*doctor --deep/) },
      ],
    },
  });
  expect(receive("DELETE FROM kv WHERE k = 'k2'")).toMatchObject({ response: { type: "receive" } });
  server.carryOut({ type: "close" });
});

test("BK38: a schema change that hits one fails, and the writer process is restarted", async () => {
  fileWith("DELETE FROM kv WHERE k = 'k1'");
  const ended = vi.fn();
  const opened = await StoreClient.open({
    path: files.path("state.db"),
    clientSocket: null,
    open: options,
    ownHead: () => 1,
    followed: () => {},
    committed: () => {},
    log: () => {},
    ended,
  });
  if (!("client" in opened)) throw new Error(opened.why);
  const { client } = opened;
  const text = "CREATE TABLE kv (k TEXT NOT NULL, v INTEGER NOT NULL, PRIMARY KEY (k, v))";
  const change = { destructive: true };
  const command = { type: "changeSchema", schema: [{ name: "s.sql", text }], options: change };
  expect(await client.call({ type: "operate", command } as never)).toMatchObject({
    type: "failed",
    code: "bug",
  });
  expect(await client.call({ type: "info" })).toMatchObject({ type: "info" });
  expect([client.restarts, ended.mock.calls]).toEqual([1, []]);
  await client.close(60_000);
});

test("BK38: a bug in work after a commit leaves the commit standing, and upkeep reports it once", () => {
  const [store, peer] = [files.open("a"), make("b", schema)];
  sql(store, "INSERT INTO kv VALUES ('a', 1)");
  sql(peer, "INSERT INTO kv VALUES ('b', 1)");
  sync(peer, store);
  const outcomes = new OutcomeTable(store.engine.db, 1000);
  const maintenance = new Maintenance(store, files.path("state.db"), outcomes, null);
  // The row that stands aside returns in a transaction of its own.
  vi.spyOn(store.engine, "inTransaction").mockImplementationOnce(() => {
    throw new InvariantError("rows return");
  });
  const [[shown]] = rows(store, "kv") as [[string]];
  expect(sql(store, ["UPDATE kv SET v = 2 WHERE k = ?", shown])).toHaveLength(1);
  expect(() => maintenance.run(t0, true)).toThrow("rows return");
  expect(() => maintenance.run(t0, true)).not.toThrow();
});
