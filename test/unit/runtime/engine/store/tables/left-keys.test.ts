/** Keys that an INSERT leaves out, over restarts, copies of files and several nodes. */
import { copyFileSync } from "node:fs";
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../files.ts";
import { fullState, rows, sql, storeMaker, sync, trySql } from "../stores.ts";

const orders = "CREATE TABLE orders (id INTEGER PRIMARY KEY, what TEXT NOT NULL)";
const keysOf = (store: SqliteStore, table = "orders") =>
  rows(store, table).map(([id]) => id as number);
const isRising = (keys: readonly number[]) =>
  keys.every((key, i) => i === 0 || key > (keys[i - 1] as number));

describe("keys that an INSERT leaves out", () => {
  const open = storeMaker();

  test("CR24: two nodes that insert at the same moment keep all rows", () => {
    const [a, b] = [open("a", [orders]), open("b", [orders])];
    for (const store of [a, b]) {
      for (let i = 0; i < 40; i++)
        sql(store, ["INSERT INTO orders (what) VALUES (?)", `order ${i}`]);
    }
    sync(a, b);
    sync(b, a);
    expect(keysOf(a)).toHaveLength(80);
    expect(keysOf(a).every((key) => key >= 2 ** 48 && key < 2 ** 52)).toBe(true);
    expect(fullState(a)).toEqual(fullState(b));
  });

  test.each([
    "INSERT INTO t (v) VALUES ('a')",
    "INSERT INTO t VALUES (NULL, 'a')",
    "INSERT INTO t VALUES (nullif(1, 1), 'a')",
    "INSERT INTO t DEFAULT VALUES",
    "INSERT INTO t (v) VALUES ('a'), ('b')",
    "INSERT INTO t (v) SELECT 'a'",
    "INSERT INTO t (v) SELECT value FROM json_each('[1, 2]')",
    "INSERT INTO orders (what) VALUES ('a'), ('b')",
  ])("CR24: a BEFORE trigger sees the key that the row gets: %s", (insert) => {
    const a = open("a", [
      orders,
      "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)",
      "CREATE TABLE seen (id INTEGER PRIMARY KEY)",
      "CREATE TRIGGER note BEFORE INSERT ON t BEGIN INSERT INTO seen VALUES (new.id); END",
      "CREATE TRIGGER copy AFTER INSERT ON orders BEGIN INSERT INTO t (v) VALUES (new.what); END",
    ]);
    sql(a, insert, insert);
    expect(keysOf(a, "t").length).toBeGreaterThanOrEqual(2);
    expect(keysOf(a, "seen")).toEqual(keysOf(a, "t"));
  });

  test("CR24: the plan of an INSERT changes no row", () => {
    const a = open("a", [orders]);
    const counts: number[] = [];
    a.transact(1, (transaction) => {
      counts.push(transaction.run("EXPLAIN INSERT INTO orders (what) VALUES ('a')", [], () => {}));
    });
    expect([counts, keysOf(a)]).toEqual([[0], []]);
  });

  test("CR24: if another node's keys lie ahead, a node continues after them", () => {
    const a = open("a", [orders]);
    sql(a, "INSERT INTO orders (what) VALUES ('first')");
    const [first = 0] = keysOf(a);
    const [near, far] = [first + 3, first + 1000];
    sql(a, ["INSERT INTO orders VALUES (?, 'near'), (?, 'far')", near, far]);
    sql(a, ...Array.from({ length: 5 }, () => "INSERT INTO orders (what) VALUES ('more')"));
    const keys = keysOf(a);
    expect(keys).toHaveLength(8);
    expect(keys[3]).toBeGreaterThan(far + 1);
    expect(isRising(keys)).toBe(true);
  });

  test("CR24: a key near the maximum leaves room for others", () => {
    const a = open("a", [orders]);
    sql(a, ["INSERT INTO orders VALUES (?, 'last')", 2n ** 63n - 1n]);
    sql(a, ["INSERT INTO orders VALUES (?, 'last of JavaScript')", 2 ** 53 - 1]);
    sql(a, "INSERT INTO orders (what) SELECT 'more' FROM orders");
    expect(keysOf(a).filter((key) => key < 2 ** 52)).toHaveLength(2);
  });

  test("CR24: a transaction that fails gives no key twice, and the next is stored", () => {
    const a = open("a", [orders]);
    expect(
      trySql(
        a,
        "INSERT INTO orders (what) VALUES ('x')",
        "INSERT INTO orders (what) VALUES (NULL)",
      ),
    ).toMatchObject({ code: "SQLITE_CONSTRAINT_NOTNULL" });
    sql(a, "INSERT INTO orders (what) VALUES ('x')");
    a.transact(0, (transaction) => {
      expect(transaction.all("SELECT next FROM patina_key")).toEqual([[expect.any(Number)]]);
    });
    expect(keysOf(a)).toHaveLength(1);
  });

  test("CR18: AUTOINCREMENT is refused, and the schema works without it", () => {
    const refused = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a)";
    expect(() => open("a", [refused])).toThrow(/remove it/);
    const a = open("a", [refused.replace(" AUTOINCREMENT", "")]);
    sql(a, "INSERT INTO t (a) VALUES (1)");
    expect(rows(a, "t")).toHaveLength(1);
  });
});

describe("keys that an INSERT leaves out, in a file", () => {
  const files = storeFiles([
    orders,
    "CREATE TABLE log (n INTEGER PRIMARY KEY, what TEXT)",
    "CREATE TRIGGER logs AFTER INSERT ON orders BEGIN INSERT INTO log (what) VALUES (new.what); END",
  ]);
  const insert = "INSERT INTO orders (what) VALUES ('x'), ('y')";

  test("CR24: rise from one opening to the next, after a crash too", () => {
    let store = files.open("a");
    for (const [i, letter] of ["b", "c", "d", "e"].entries()) {
      sql(store, insert);
      if (i % 2 === 0) store.close();
      else store.abandon();
      store = files.open(letter);
    }
    sql(store, insert);
    for (const table of ["orders", "log"]) {
      expect(keysOf(store, table)).toHaveLength(10);
      expect(isRising(keysOf(store, table))).toBe(true);
    }
    // In the order in which they were made, which is that of the log's own numbers.
    expect(rows(store, "log").map(([, what]) => what)).toEqual(
      Array.from({ length: 10 }, (_, i) => (i % 2 === 0 ? "x" : "y")),
    );
  });

  test("CR24: a copy of the file generates different keys from the original", () => {
    const first = files.open("a");
    sql(first, insert);
    first.close();
    copyFileSync(files.path("state.db"), files.path("copy.db"));
    const [one, two] = [files.open("b"), files.open("c", { path: files.path("copy.db") })];
    for (const store of [one, two]) sql(store, insert);
    sync(one, two);
    expect(keysOf(two)).toHaveLength(6);
  });

  test("CR24: triggers of a file that an earlier program made ask for keys too", () => {
    files.open("a").close();
    const db = new Database(files.path("state.db"));
    db.exec("DROP TABLE patina_key; DROP TRIGGER logs");
    db.exec(
      "CREATE TRIGGER logs AFTER INSERT ON orders WHEN patina_is_local() BEGIN INSERT INTO log (what) VALUES (new.what); END",
    );
    db.close();
    const store = files.open("b", { schema: null });
    sql(store, insert);
    expect(keysOf(store, "log").every((key) => key > 2 ** 48)).toBe(true);
    expect(keysOf(store, "log")).toHaveLength(2);
  });
});
