/** Subscriptions and followers of a table while the cluster's schema changes. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { actorId } from "../../../../../../../core/base/ids.ts";
import { testFolder } from "../../../../../../support/folders.ts";
import { inThread } from "../../../../../../support/live-in-thread.ts";
import { LiveProcess } from "../../../../../../../runtime/engine/live/host/live-process.ts";
import { SubscribedQuery } from "../../../../../../../runtime/engine/live/process/queries/live-query.ts";
import { LiveSchema } from "../../../../../../../runtime/engine/live/process/queries/live-schema.ts";
import { WriteReports } from "../../../../../../../runtime/engine/live/host/write-reports.ts";
import { SqlInspector } from "../../../../../../../runtime/engine/rights/sql-inspector.ts";
import { storedStatements } from "../../../../../../../runtime/engine/store/file/stored-statements.ts";
import { SqliteStore } from "../../../../../../../runtime/engine/store/sqlite-store.ts";
import {
  ChangeListeners,
  listenTo,
} from "../../../../../../../runtime/engine/writer/change-listeners.ts";
import { Subscriber } from "../../../../../../search/live/subscriber.ts";
import { alwaysReadable } from "../../../../../../support/always-readable.ts";

const table = (columns = "w TEXT", key = "k", name = "b"): string =>
  `CREATE TABLE ${name} (k INT NOT NULL, i INT NOT NULL, ${columns}, PRIMARY KEY (${key}));`;

function started(schema = table()) {
  const folder = testFolder();
  const path = join(folder, "a.db");
  const store = new SqliteStore({ path, actor: actorId("a".repeat(32)), schema: [schema] });
  const statements = (): string[] => storedStatements(store.engine.db);
  const listeners: ChangeListeners = new ChangeListeners((order) =>
    listenTo(store, order, listeners),
  );
  const watchers = new Set<() => void>();
  const live = new LiveProcess({
    node: {
      ...alwaysReadable,
      onChange: (changed, wish = { tables: null }) => listeners.add(changed, wish),
      onSchema: (changed) => {
        watchers.add(changed);
        return () => watchers.delete(changed);
      },
      schema: () => ({ statements: statements(), hash: "", tables: [], version: 0 }),
    },
    path,
    logPath: null,
    keepMs: 60_000,
    logBytes: 1e6,
    start: inThread(),
  });
  onTestFinished(() => {
    live.abandon();
    store.close();
  });
  let wallMs = 1_780_000_000_000;
  const write = (sql: string): void =>
    expect(store.commitSql(wallMs++, [sql]).type).toBe("committed");
  const apply = (sql: string): void => {
    store.changeSchema(wallMs++, [sql], { mayDrop: () => true });
    for (const changed of watchers) changed();
  };
  const subscribe = async (sql: string): Promise<Subscriber> => {
    const inspector = new SqlInspector(statements);
    const found = inspector.inspect(sql);
    inspector.close();
    const reads = found.type === "statement" ? found.reads : null;
    const statement = { sql, parameters: [] };
    const client = new Subscriber(false);
    await live.subscribe(
      { statement, reads, schemaVersion: 0, prompt: true, ordered: false },
      { from: null, skipRows: false, ordered: false, versions: false },
      client,
    );
    while (client.change === null) await new Promise((resolve) => setImmediate(resolve));
    return client;
  };
  return { store, live, write, apply, subscribe };
}

test.each([
  ["renamed", "ww /* patina: was w */ TEXT"],
  ["dropped", "other TEXT"],
])("LQ06: a column that is %s ends only the subscription that compares it", async (_, column) => {
  const { write, apply, subscribe } = started();
  const broken = await subscribe("SELECT k FROM b WHERE w = 'x'");
  const other = await subscribe("SELECT k FROM b WHERE i = 1");
  write("INSERT INTO b VALUES (1, 1, 'x')");
  apply(table(column));
  await expect.poll(() => broken.ended?.message).toContain("no such column");
  write("INSERT INTO b VALUES (2, 1, 'x')");
  await expect.poll(() => other.rows.length).toBe(2);
  expect(other.ended).toBeNull();
});

test("LQ06: a query whose first run meets another primary key goes on", async () => {
  const { write, apply, subscribe } = started(table("w TEXT", "k, i"));
  await subscribe("SELECT count(*) FROM b");
  const opening = subscribe("SELECT w FROM b WHERE w = 'x'");
  queueMicrotask(() => queueMicrotask(() => apply(table("w TEXT", "i, k"))));
  const client = await opening;
  write("INSERT INTO b VALUES (1, 2, 'x')");
  await expect.poll(() => client.rows.length).toBe(1);
  write("DELETE FROM b");
  await expect.poll(() => client.rows.length).toBe(0);
});

test("LQ06: a generated column can be renamed in a table whose rows may stand aside", async () => {
  const { write, apply, subscribe } = started(table("w TEXT UNIQUE, g AS (abs(i))"));
  apply(table("w TEXT UNIQUE, h /* patina: was g */ AS (abs(i))"));
  write("INSERT INTO b VALUES (1, -2, 'x')");
  expect((await subscribe("SELECT h FROM b")).rows).toMatchObject([{ cells: "[2]" }]);
});

test.each([
  ["a new name", table("w TEXT", "k", "c /* patina: was b */"), "schema_changed"],
  ["a drop", table("w TEXT", "k", "c"), "schema_changed"],
  ["another key", table("w TEXT", "k, i"), "schema_changed"],
  ["another type", table("w INT"), "schema_changed"],
  ["a dropped column", table("other TEXT"), "schema_changed"],
  ["a new column and index", `${table("w TEXT, more TEXT")} CREATE INDEX x ON b (w);`, "open"],
])("LQ06: the updates of a table after %s", async (_, schema, outcome) => {
  const { live, write, apply } = started();
  write("INSERT INTO b VALUES (1, 1, '07')");
  let state = "open";
  await live.watch("b", null, { take: () => {}, end: ({ code }) => (state = code) });
  apply(schema);
  expect(state).toBe(outcome);
});

test("LQ01: queries on the schema follow it, and those on the state of the file are refused", async () => {
  const { apply, subscribe } = started();
  const columns = await subscribe("PRAGMA table_info(b)");
  const indexes = await subscribe("SELECT name FROM sqlite_schema WHERE name = 'x'");
  apply(`${table("w TEXT, more TEXT")} CREATE INDEX x ON b (w);`);
  await expect.poll(() => [columns.rows.length, indexes.rows.length]).toEqual([4, 1]);
  for (const sql of [
    "PRAGMA page_count",
    "PRAGMA user_version",
    "; pragma foreign_keys",
    "PRAGMA database_list",
    'pragma /* c */ main."Foreign_Key_Check"(b)',
    "SELECT * FROM pragma_freelist_count",
    "SELECT count(*) FROM dbstat",
  ]) {
    await expect(subscribe(sql)).rejects.toThrow("cannot subscribe to");
  }
});

test.each(["dbstat", "pragma_page_count", "json_each"])(
  "LQ01: a table called %s is followed",
  async (name) => {
    const { write, subscribe } = started(table("w TEXT", "k", name));
    const client = await subscribe(`SELECT w FROM ${name}`);
    write(`INSERT INTO ${name} VALUES (1, 1, 'x')`);
    await expect.poll(() => client.rows.length).toBe(1);
  },
);

test("LQ01: a write to the rows of a virtual table during the first run is not missed", async () => {
  const search = "CREATE VIRTUAL TABLE words USING fts5(w, content='b');";
  const { write, subscribe } = started(`${table()} ${search}`);
  await subscribe("SELECT count(*) FROM b");
  // As when another query of this table is being opened: no newly watched table causes a second run.
  const watch = vi.spyOn(WriteReports.prototype, "watch").mockReturnValue();
  onTestFinished(() => watch.mockRestore());
  const open = vi.spyOn(SubscribedQuery.prototype, "open");
  open.mockImplementation(async function (this: SubscribedQuery) {
    open.mockRestore();
    const rows = await this.open();
    write("INSERT INTO b VALUES (1, 1, 'x')");
    return rows;
  });
  const client = await subscribe("SELECT w FROM (SELECT 'x' AS w) JOIN words USING (w)");
  await expect.poll(() => client.rows.length).toBe(1);
});

test("LQ01, LQ06: a write by another program reaches live queries, and ends the updates of local tables", async () => {
  const local = "CREATE TABLE health /* patina: local */ (state TEXT);";
  const { store, live, write, subscribe } = started(`${table()} ${local}`);
  const client = await subscribe("SELECT state FROM health");
  const ended: string[] = [];
  for (const name of ["b", "health"]) {
    await live.watch(name, null, { take: () => {}, end: () => ended.push(name) });
  }
  write("INSERT INTO health VALUES ('passing')");
  store.engine.db.pragma("wal_checkpoint(TRUNCATE)");
  store.engine.changes.noticeOutsideWrites();
  expect(ended).toEqual([]);
  const other = new Database(store.engine.db.name);
  other.exec("UPDATE health SET state = 'critical'");
  other.close();
  store.engine.changes.noticeOutsideWrites();
  expect(ended).toEqual(["health"]);
  await expect.poll(() => client.rows).toMatchObject([{ cells: '["critical"]' }]);
});

test("the texts of a query include the views within its views, in any order", () => {
  const inner = 'CREATE VIEW "in""ner" AS WITH c AS (SELECT k FROM b) SELECT k FROM c';
  const { store } = started(`${table()} ${inner}; CREATE VIEW shown AS SELECT k FROM "in""ner";`);
  expect(new LiveSchema(store.engine.db).textsOf("SELECT k FROM shown")).toContain(inner);
});

test("LQ06: a change of the schema runs only the queries again that may use what has changed", async () => {
  const schema = (columns: string, least: number): string => `
    ${table("w TEXT", "k", "goods")} ${table(columns, "k", "tills")}
    CREATE VIEW large AS SELECT k FROM goods WHERE i >= ${least};
    CREATE VIEW shown AS SELECT k FROM large;`;
  const { write, apply, subscribe } = started(schema("w TEXT", 2));
  write("INSERT INTO goods VALUES (1, 1, 'x'), (2, 2, 'y')");
  const queries = ["SELECT k FROM goods", "SELECT k FROM tills", "SELECT k FROM shown"];
  const [goods, tills, shown] = await Promise.all(queries.map(subscribe));
  const adopt = vi.spyOn(SubscribedQuery.prototype, "adopt");
  onTestFinished(() => adopt.mockRestore());
  const adopted = () =>
    (adopt.mock.contexts as SubscribedQuery[]).map(({ request }) => request.statement.sql);

  apply(schema("w TEXT, note TEXT", 2));
  write("INSERT INTO tills (k, i) VALUES (1, 1)");
  write("INSERT INTO goods VALUES (3, 3, 'z')");
  await expect.poll(() => [goods, tills, shown].map((one) => one?.rows.length)).toEqual([3, 1, 2]);
  expect(adopted()).toEqual([queries[1]]);

  apply(schema("w TEXT, note TEXT", 1));
  await expect.poll(() => shown?.rows.length).toBe(3);
  expect(adopted()).toEqual(queries.slice(1));
});
