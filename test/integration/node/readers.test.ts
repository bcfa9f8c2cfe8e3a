/** Reader processes: queries beside each other, slow ones, and readers of rows that take their time. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import type { ActorId } from "../../../core/base/ids.ts";
import type {
  RowLines,
  ServiceError,
  Statement,
} from "../../../runtime/engine/service/node-service.ts";
import { InlineReader } from "../../../runtime/engine/readers/inline-reader.ts";
import { ReaderPool, type ReaderPoolOptions } from "../../../runtime/engine/readers/reader-pool.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";

const endless =
  "SELECT max(x) FROM (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT x FROM c)";
const rowCount = 5000;

const schema = [
  "CREATE TABLE t (k INTEGER PRIMARY KEY NOT NULL, v TEXT)",
  "CREATE TABLE gone (k INTEGER PRIMARY KEY, t INTEGER)",
  "CREATE TRIGGER told AFTER DELETE ON t BEGIN INSERT INTO gone (t) VALUES (old.k); END",
  "CREATE TRIGGER again AFTER UPDATE ON t BEGIN UPDATE t SET v = lower(v) WHERE k = new.k; END",
];

function pool(maxReaders: number): ReaderPool {
  return poolAt(maxReaders).readers;
}

function poolAt(
  maxReaders: number,
  more: Partial<ReaderPoolOptions> = {},
): { readonly path: string; readonly readers: ReaderPool } {
  const folder = mkdtempSync(join(tmpdir(), "patina-readers-"));
  const path = join(folder, "a.db");
  const store = new SqliteStore({
    path,
    actor: "ab".repeat(16) as ActorId,
    schema,
  });
  store.transact(Date.now(), (transaction) => {
    for (let i = 0; i < rowCount; i++) transaction.run("INSERT INTO t VALUES (?, 'v')", [i]);
  });
  store.close();
  const readers = new ReaderPool({ path, maxReaders, idleMs: 60_000, lastIdleMs: 60_000, ...more });
  onTestFinished(() => {
    readers.close();
    rmSync(folder, { recursive: true, force: true });
  });
  return { path, readers };
}

async function all(
  readers: ReaderPool,
  sql: string,
  timeoutMs: number | null = null,
): Promise<unknown> {
  try {
    const { batches } = await readers.query({ sql, parameters: [], timeoutMs });
    const rows: (readonly unknown[])[] = [];
    for await (const batch of batches) rows.push(...batch);
    return rows;
  } catch (error) {
    return (error as ServiceError).code;
  }
}

test("a query that times out is stopped, and the queries behind it are answered", async () => {
  const readers = pool(1);
  expect(await all(readers, "SELECT 1")).toEqual([[1]]);
  const slow = all(readers, endless, 300);
  const behind = Array.from({ length: 10 }, (_, i) => all(readers, `SELECT ${i}`));
  expect(await slow).toBe("timeout");
  expect(await Promise.all(behind)).toEqual(Array.from({ length: 10 }, (_, i) => [[i]]));
  expect(readers.kills).toBe(1);
});

test("explaining a write returns its plan and writes nothing", async () => {
  const readers = pool(1);
  const writes = ["UPDATE t SET v = 'w' WHERE k = 7", "DELETE FROM t WHERE k = 7"];
  for (const sql of writes) {
    const plan = (await all(readers, `-- why?\nEXPLAIN QUERY PLAN ${sql}`)) as unknown[][];
    expect(plan.map(([, , , detail]) => detail)).toEqual([
      expect.stringMatching(/^SEARCH t USING/),
    ]);
    expect(await all(readers, `EXPLAIN ${sql}`)).toBeInstanceOf(Array);
    expect(await all(readers, sql)).toBe("not_readonly");
    expect(await all(readers, `WITH w AS (SELECT 1) ${sql}`)).toBe("not_readonly");
  }
  expect(await all(readers, "SELECT v FROM t WHERE k = 7")).toEqual([["v"]]);
});

test("a query resumes in another reader if its own is killed, unless its rows have changed", async () => {
  const { path, readers } = poolAt(1);
  const begin = async (): Promise<AsyncIterator<readonly (readonly unknown[])[]>> => {
    const sql = "SELECT k, v FROM t ORDER BY k";
    const { batches } = await readers.query({ sql, parameters: [], timeoutMs: null });
    return batches[Symbol.asyncIterator]();
  };
  const [same, other] = [await begin(), await begin()];
  const keys: unknown[] = [];
  const take = async (rows: typeof same): Promise<boolean> => {
    const next = await rows.next();
    if (next.done !== true) keys.push(...next.value.map(([key]) => key));
    return next.done !== true;
  };
  await take(same);
  expect(await all(readers, endless, 200)).toBe("timeout");
  while (await take(same));
  expect(keys).toEqual(Array.from({ length: rowCount }, (_, i) => i));
  expect(readers.kills).toBe(1);

  await other.next();
  const store = new SqliteStore({ path, actor: "ab".repeat(16) as ActorId, schema: null });
  store.transact(Date.now(), (transaction) => {
    transaction.run("UPDATE t SET v = 'w' WHERE k = 3", []);
  });
  store.close();
  await expect(other.next()).rejects.toMatchObject({ code: "store_failed" });
});

test("lines keep their numbers when a query resumes in another reader", async () => {
  const readers = pool(1);
  const { batches } = await readers.query({
    sql: "SELECT k FROM t ORDER BY k",
    parameters: [],
    timeoutMs: null,
    lines: { infinity: false, maxRowBytes: Infinity },
  });
  let text = "";
  for await (const batch of batches as AsyncIterable<unknown>) {
    if (text === "") expect(await all(readers, endless, 200)).toBe("timeout");
    text += Buffer.from((batch as RowLines).lines).toString();
  }
  expect(readers.kills).toBe(1);
  const lines = Array.from({ length: rowCount }, (_, k) => `{"row":[${k + 1},[${k}]]}\n`);
  expect(text).toBe(lines.join(""));
});

test("queries that are moved from busy readers, and come back, are answered whole", async () => {
  const readers = pool(2);
  const sql = "SELECT k FROM t ORDER BY v || k, k";
  const whole = await all(readers, sql);
  expect(whole).toHaveLength(rowCount);
  // A round of the event loop that takes long lets many answers come in late.
  const busy = setInterval(() => {
    const untilMs = performance.now() + 25;
    while (performance.now() < untilMs);
  }, 30);
  onTestFinished(() => clearInterval(busy));
  const answers = await Promise.all(Array.from({ length: 80 }, () => all(readers, sql)));
  for (const answer of answers) expect(answer).toEqual(whole);
});

test("two backups cannot write to one file at once, and an interrupted backup leaves no file", async () => {
  const { path, readers } = poolAt(1);
  const copy = `${path}.copy`;
  const first = readers.backup(copy);
  await expect(readers.backup(copy)).rejects.toMatchObject({ code: "sql" });
  await first;
  await expect(readers.backup(copy)).rejects.toMatchObject({ code: "sql" });
  const cut = readers.backup(`${path}.cut`);
  readers.close();
  await expect(cut).rejects.toMatchObject({ code: "shutting_down" });
  expect(readdirSync(dirname(path)).filter((name) => name.includes("cut"))).toEqual([]);
});

test("short queries do not wait behind a long one while another reader may be started", async () => {
  const readers = pool(2);
  const slow = all(readers, endless);
  expect(await Promise.all([1, 2, 3].map((n) => all(readers, `SELECT ${n}`)))).toEqual([
    [[1]],
    [[2]],
    [[3]],
  ]);
  expect(readers.kills).toBe(0);
  readers.close();
  expect(await slow).toBe("shutting_down");
});

test("a slow client delays no other, and sees a consistent snapshot", async () => {
  const readers = pool(1);
  const { batches } = await readers.query({
    sql: "SELECT k FROM t",
    parameters: [],
    timeoutMs: null,
  });
  const rows = batches[Symbol.asyncIterator]();
  const first = await rows.next();
  expect((first.value as unknown[]).length).toBeLessThan(rowCount);
  expect(await all(readers, "SELECT count(*) FROM t")).toEqual([[rowCount]]);
  let count = (first.value as unknown[]).length;
  for (let next = await rows.next(); next.done !== true; next = await rows.next()) {
    count += next.value.length;
    expect(await all(readers, "SELECT 7")).toEqual([[7]]);
  }
  expect(count).toBe(rowCount);
  const given = await readers.query({ sql: "SELECT k FROM t", parameters: [], timeoutMs: null });
  for await (const _ of given.batches) break;
  expect(await all(readers, "SELECT 8")).toEqual([[8]]);
});

test.each([
  ["INSERT INTO t VALUES (-1, 'x')", "not_readonly"],
  ["WITH x AS (SELECT 1) DELETE FROM t", "not_readonly"],
  ["ATTACH 'other.db' AS other", "refused"],
  ["PRAGMA journal_mode = DELETE", "refused"],
  ["VACUUM INTO 'copy.db'", "refused"],
  ["SELECT load_extension('x')", "sql"],
  ["SELECT nothing", "sql"],
])("%s is answered with %s", async (sql, code) => {
  expect(await all(pool(1), sql)).toBe(code);
});

test("a query that fails midway sends its earlier rows before the error", async () => {
  const readers = pool(1);
  const sql = "SELECT abs(v) FROM (SELECT 1 AS v UNION ALL SELECT -9223372036854775808)";
  const { columns, batches } = await readers.query({ sql, parameters: [], timeoutMs: null });
  const rows = batches[Symbol.asyncIterator]();
  expect([columns, (await rows.next()).value]).toEqual([["abs(v)"], [[1]]]);
  await expect(rows.next()).rejects.toMatchObject({ code: "sql", message: "integer overflow" });
  expect(await all(readers, "SELECT abs(-9223372036854775808)")).toBe("sql");
  expect(await all(readers, "SELECT 1")).toEqual([[1]]);
});

test("read-only pragmas are answered, also after the schema was read", async () => {
  const { path, readers } = poolAt(1);
  const near = new InlineReader(path);
  onTestFinished(() => near.close());
  for (const sql of [
    "PRAGMA table_info(t)",
    "PRAGMA main.table_info = 't';",
    "pragma TABLE_INFO(t)",
  ]) {
    for (let i = 0; i < 2; i++) {
      expect(await all(readers, sql), sql).toMatchObject([
        [0, "k", "INTEGER", 1, null, 1],
        [1, "v", "TEXT", 0, null, 0],
      ]);
      const here = near.query({ sql, parameters: [] });
      if (here !== null) expect(here.rows).toHaveLength(2);
    }
  }
  for (const sql of ["PRAGMA user_version = 7", "PRAGMA query_only(0)", "PRAGMA 'table_info'"]) {
    expect(await all(readers, sql), sql).toMatch(/refused|sql/);
  }
});

test("a signal cancels an abandoned query", async () => {
  const readers = pool(1);
  const gone = new AbortController();
  const asked = readers.query({
    sql: endless,
    parameters: [],
    timeoutMs: 60_000,
    signal: gone.signal,
  });
  await new Promise((resolve) => setTimeout(resolve, 100));
  gone.abort();
  await expect(asked).rejects.toThrow("the query was cancelled because its client has left");
  expect(await all(readers, "SELECT 1", 60_000)).toEqual([[1]]);
});

test("columns keep the names that the client wrote, even if parameters are renamed", async () => {
  const { path, readers } = poolAt(1);
  const near = new InlineReader(path);
  onTestFinished(() => near.close());
  const query = {
    sql: "SELECT :p1, :p4 + 1",
    original: "SELECT ?, ?4 + 1",
    parameters: { ":p1": 1, ":p4": 2 },
    timeoutMs: null,
  };
  expect(near.query(query)).toBeNull();
  const { columns, batches } = await readers.query(query);
  const rows: (readonly unknown[])[] = [];
  for await (const batch of batches) rows.push(...batch);
  expect([columns, rows]).toEqual([["?", "?4 + 1"], [[1, 3]]]);
});

test("after a change of the schema, columns and rows are those of the new one", async () => {
  const { path, readers } = poolAt(1);
  const near = new InlineReader(path);
  onTestFinished(() => near.close());
  const star = { sql: "SELECT * FROM t WHERE k = 1", parameters: [] };
  const renamed = {
    sql: "SELECT *, :p1 FROM t WHERE k = 1",
    original: "SELECT *, ? FROM t WHERE k = 1",
    parameters: { ":p1": 7 },
  };
  const long = { sql: "SELECT * FROM t ORDER BY v, k LIMIT 1", parameters: [] };
  const first = async (query: Statement): Promise<unknown> => {
    const { columns, batches } = await readers.query({ ...query, timeoutMs: null });
    for await (const rows of batches) return { columns, rows };
    return null;
  };
  const ask = async (): Promise<unknown> => [
    near.query(star),
    ...(await Promise.all([star, renamed, long].map(first))),
  ];
  const before = { columns: ["k", "v"], rows: [[1, "v"]] };
  const longBefore = { columns: ["k", "v"], rows: [[0, "v"]] };
  const renamedBefore = { columns: ["k", "v", "?"], rows: [[1, "v", 7]] };
  for (let i = 0; i < 3; i++) {
    expect(await ask()).toEqual([before, before, renamedBefore, longBefore]);
  }
  new SqliteStore({
    path,
    actor: "ab".repeat(16) as ActorId,
    schema: schema.with(0, "CREATE TABLE t (k INTEGER PRIMARY KEY NOT NULL, v TEXT, owner TEXT)"),
  }).close();
  const after = { columns: ["k", "v", "owner"], rows: [[1, "v", null]] };
  expect(await ask()).toEqual([
    after,
    after,
    { columns: ["k", "v", "owner", "?"], rows: [[1, "v", null, 7]] },
    { columns: ["k", "v", "owner"], rows: [[0, "v", null]] },
  ]);
});

test("short queries are answered at once, as a reader process answers them", async () => {
  const { path, readers } = poolAt(1);
  const near = new InlineReader(path);
  onTestFinished(() => near.close());
  for (const [sql, parameters] of [
    ["SELECT k, v FROM t WHERE k = ?", [7]],
    ["SELECT k FROM t WHERE k >= :from AND k < :to", { from: 3, to: 9 }],
    ["SELECT 9007199254740993, -0.0, 2.0, NULL, x'00ff', 'é'", []],
  ] as const) {
    const { columns, batches } = await readers.query({ sql, parameters, timeoutMs: null });
    const rows: (readonly unknown[])[] = [];
    for await (const batch of batches) rows.push(...batch);
    expect(near.query({ sql, parameters }), sql).toEqual({ columns, rows });
  }
});

test("short queries share a snapshot until the next turn of the event loop or the next reported commit", async () => {
  const { path } = poolAt(1);
  const near = new InlineReader(path);
  const store = new SqliteStore({
    path,
    actor: "ab".repeat(16) as ActorId,
    schema,
  });
  onTestFinished(() => {
    near.close();
    store.close();
  });
  const read = (): unknown =>
    near.query({ sql: "SELECT v FROM t WHERE k = 1", parameters: [] })?.rows;
  const write = (v: string): void => {
    store.transact(Date.now(), (transaction) => {
      transaction.run("UPDATE t SET v = ? WHERE k = 1", [v]);
    });
  };
  expect(read()).toEqual([["v"]]);
  write("before news");
  expect(read()).toEqual([["v"]]);
  near.refresh();
  expect(read()).toEqual([["before news"]]);
  write("before the next turn");
  await setImmediate();
  expect(read()).toEqual([["before the next turn"]]);
  expect(near.query({ sql: "SELECT nothing FROM t", parameters: [] })).toBeNull();
  near.refresh();
  write("after an error");
  expect(read()).toEqual([["after an error"]]);
});

test("slow, large and invalid queries go to reader processes", () => {
  const near = new InlineReader(poolAt(1).path);
  onTestFinished(() => near.close());
  const asks = (sql: string): unknown => near.query({ sql, parameters: [] });
  expect(asks("SELECT k FROM t WHERE k >= 4990")).not.toBeNull();
  for (const sql of [
    endless,
    "SELECT k FROM t",
    "SELECT k FROM t WHERE v = 'w'",
    "SELECT nothing FROM t",
    "SELECT k FROM t WHERE k = ?",
    "DELETE FROM t",
    "PRAGMA cache_size",
    "ATTACH 'other.db' AS o",
  ]) {
    expect(asks(sql), sql).toBeNull();
  }
  near.discard();
  expect(asks("SELECT count(*) FROM t")).toBeNull();
  expect(asks("SELECT k FROM t WHERE k = 1")).toEqual({ columns: ["k"], rows: [[1]] });
});

test.each([
  ["all but the last, which has a longer limit", 3_600_000, 1],
  ["the last too, after its own limit", 200, 0],
])("idle readers are stopped: %s", async (_, lastIdleMs, left) => {
  const { readers } = poolAt(3, { idleMs: 100, lastIdleMs });
  const long =
    "SELECT max(x) FROM (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 1000000) SELECT x FROM c)";
  const sizeAfterQuery = (): Promise<number> => all(readers, long).then(() => readers.size);
  await expect
    .poll(async () => Math.max(...(await Promise.all([1, 2, 3, 4].map(sizeAfterQuery)))))
    .toBeGreaterThan(1);
  await expect.poll(() => readers.size).toBe(left);
  await new Promise((resolve) => setTimeout(resolve, 300));
  expect(readers.size).toBe(left);
});
