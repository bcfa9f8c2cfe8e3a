/** Tables from which many rows were deleted and then purged, with every kind of key. */
import { describe, expect, test } from "vitest";
import { usualThresholds } from "../../../../../../runtime/base/process/thresholds.ts";
import { storeFiles } from "../files.ts";
import { ask, beginEra, collect, fullState, sql, storeMaker, sync, t0 } from "../stores.ts";

const open = storeMaker();

/** The definition of table t, and the key of row number i. */
const keys = [
  ["(k TEXT PRIMARY KEY NOT NULL, n, v)", "'key' || i"],
  ["(k BLOB PRIMARY KEY NOT NULL, n, v)", "CAST('key' || i AS BLOB)"],
  ["(k REAL PRIMARY KEY NOT NULL, n, v)", "i + 0.5"],
  ["(k INT PRIMARY KEY NOT NULL, n, v)", "i"],
  ["(k INTEGER PRIMARY KEY, n, v)", "i"],
  ["(a TEXT NOT NULL, b INTEGER NOT NULL, n, v, PRIMARY KEY (a, b))", "'a' || (i % 3), i"],
  ["(k TEXT PRIMARY KEY NOT NULL, n, v) WITHOUT ROWID", "'key' || i"],
  ["(k TEXT PRIMARY KEY NOT NULL, n UNIQUE, v)", "'key' || i"],
] as const;

describe.each(keys)("purged rows of t %s", (definition, key) => {
  const schema = [`CREATE TABLE t ${definition}`];
  const files = storeFiles(schema);
  const insert = (from: number, to: number) =>
    `WITH RECURSIVE s(i) AS (SELECT ${from} UNION ALL SELECT i + 1 FROM s WHERE i < ${to}) INSERT INTO t SELECT ${key}, i, 'a' FROM s`;

  test.each([
    ["n > 20", 20],
    ["n <= 140", 20],
    ["n % 8 > 0", 20],
    ["true", 0],
  ])("CT01: after deleting WHERE %s, writes and merges go on", (deleted, left) => {
    const [first, peer] = [files.open("a"), open("b", schema)];
    sql(first, insert(1, 160));
    sync(first, peer);
    sql(first, `DELETE FROM t WHERE ${deleted}`);
    sync(first, peer);
    collect(first, peer);
    expect(first.counts().tombstones).toBe(0);
    const spans = first.engine.db.prepare("SELECT count(*) FROM patina_span").pluck().get();
    expect(spans).toBeLessThanOrEqual(left);
    first.close();
    const store = files.open("a");
    for (const [writer, other, from] of [
      [store, peer, 200],
      [peer, store, 300],
    ] as const) {
      sql(writer, "UPDATE t SET v = v || 'b'");
      sql(writer, insert(from, from + 19));
      sync(writer, other);
    }
    expect(ask(store, "SELECT count(*), sum(length(v)) FROM t")).toEqual([
      [left + 40, 3 * left + 60],
    ]);
    expect(fullState(peer)).toEqual(fullState(store));
    expect([...store.check(), ...peer.check()]).toEqual([]);
  });
});

describe("tombstones that share a span", () => {
  const schema = ["CREATE TABLE t (k INTEGER PRIMARY KEY, v)"];
  const files = storeFiles(schema);
  const insert =
    "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 40) INSERT INTO t SELECT i, 'a' FROM s";

  test("CT01: a span whose rows were all reinserted is dropped, even if its version was dropped first", () => {
    const store = files.open("a");
    for (const statement of [insert, "DELETE FROM t", insert, "DELETE FROM t WHERE k = 1"]) {
      sql(store, statement);
      store.checkpoint();
    }
    collect(store);
    expect(store.check()).toEqual([]);
  });

  test("CT01: a file that counts a missing version works, and repairs itself", () => {
    const first = files.open("a");
    sql(first, insert);
    sql(first, "DELETE FROM t");
    first.checkpoint();
    first.engine.live.add(1, 0);
    first.close();
    const store = files.open("a");
    store.checkpoint();
    expect(store.check()).toEqual([]);
  });

  test("CT02: of rows deleted one by one, those deleted before the era began are purged", () => {
    const [store, peer] = [files.open("a"), open("b", schema)];
    sql(store, insert);
    for (let k = 1; k <= 10; k++) sql(store, `DELETE FROM t WHERE k = ${k}`);
    sync(store, peer);
    const stable = [{ actor: store.actor, from: 1, to: 11 }];
    for (let k = 11; k <= 30; k++) sql(store, `DELETE FROM t WHERE k = ${k}`);
    for (const one of [store, peer])
      one.keepCollection({ era: 1, stable, members: [], free: true, agreed: null });
    for (const one of [store, peer]) while (one.forgetDead(50));
    expect(store.counts().tombstones).toBe(20);
    store.close();
    const again = files.open("a");
    sql(peer, "INSERT INTO t VALUES (1, 'new')");
    sync(peer, again);
    expect(ask(again, "SELECT v FROM t WHERE k = 1")).toEqual([["new"]]);
    expect(again.check()).toEqual([]);
  });

  test("CT02: a table that is rewritten while its tombstones are dropped has the rest of them dropped too", () => {
    const store = files.open("a");
    sql(store, insert);
    sql(store, "DELETE FROM t WHERE k % 2 = 1");
    beginEra(store);
    store.forgetDead(1);
    const typed = ["CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT)"];
    store.changeSchema(t0, typed, { mayDrop: () => true });
    while (store.forgetDead(50));
    expect(store.counts().tombstones).toBe(0);
  });
});

test("CR1: a scan that reads one span at a time finds every row", () => {
  const thresholds = { ...usualThresholds, scanRows: 1, spanRows: 2, denseRows: 1 };
  const store = open("a", ["CREATE TABLE t (k INTEGER PRIMARY KEY, v)"], { thresholds });
  sql(store, "INSERT INTO t VALUES (1, 0), (2, 0)");
  sql(store, "INSERT INTO t VALUES (5, 0), (6, 0)");
  expect(store.check()).toEqual([]);
});
