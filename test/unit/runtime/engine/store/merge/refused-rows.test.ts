import { describe, expect, test } from "vitest";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../files.ts";
import { fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

type Three = [SqliteStore, SqliteStore, SqliteStore];

/** Two writes, each valid where it is made, whose merge SQLite does not take into the table. */
const cases = {
  "a generated column that is NOT NULL": {
    schema: [
      "CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT, b TEXT, shown TEXT NOT NULL AS (coalesce(a, b)) STORED)",
    ],
    first: "'x', 'y'",
    one: "a = NULL",
    other: "b = NULL",
    mend: "b = 'z'",
    why: "NOT NULL constraint failed: p.shown",
  },
  "an index over an expression": {
    schema: [
      "CREATE TABLE p (id INTEGER PRIMARY KEY, a INT, b INT)",
      "CREATE INDEX i ON p (abs(a + b))",
    ],
    first: "0, 0",
    one: "a = -9223372036854775807",
    other: "b = -1",
    mend: "b = 1",
    why: "integer overflow",
  },
  "a generated column of a STRICT table": {
    schema: [
      "CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT, b TEXT, n INT AS (iif(a = 'p' AND b = 'q', 'x', 1)) STORED) STRICT",
    ],
    first: "'x', 'y'",
    one: "a = 'p'",
    other: "b = 'q'",
    mend: "b = 'r'",
    why: "cannot store TEXT value in INT column p.n",
  },
  "an index over some rows": {
    schema: [
      "CREATE TABLE p (id TEXT NOT NULL PRIMARY KEY, a TEXT, b TEXT)",
      "CREATE INDEX i ON p (a) WHERE json_extract(a || b, '$') > 1",
    ],
    first: "'1', '2'",
    one: "a = '{'",
    other: "b = '}}'",
    mend: "a = '4'",
    why: "malformed JSON",
    valid: { one: "a = '{', b = '}'", other: "b = '3'" },
  },
  "a CHECK that SQLite cannot work out": {
    schema: [
      "CREATE TABLE p (id TEXT NOT NULL PRIMARY KEY, a INT, b INT, CHECK (abs(p.a + b) > -1 /* ) */ AND id <> 'a  b'))",
    ],
    first: "0, 0",
    one: "a = -9223372036854775807",
    other: "b = -1",
    mend: "b = 1",
    why: "integer overflow",
  },
} as const;

describe("a merged row that SQLite does not take into its table", () => {
  const open = storeMaker();
  const files = storeFiles([]);
  const conflicts = (store: SqliteStore) =>
    store.conflicts().map(({ kind, key, constraint }) => [kind, ...key, constraint]);

  test("CR15: is reported as refused whether or not another row has its unique value, in any order", () => {
    const schema = [
      "CREATE TABLE p (id INTEGER PRIMARY KEY, u INT UNIQUE, a INT, b INT, CHECK (abs(a + b) > -1))",
    ];
    const [a, b, c, d] = ["a", "b", "c", "d"].map((letter) => open(letter, schema)) as [
      ...Three,
      Three[0],
    ];
    sql(a, "INSERT INTO p VALUES (1, NULL, 0, 0)");
    for (const store of [b, c, d]) sync(a, store);
    sql(c, "INSERT INTO p VALUES (2, 7, 0, 0)");
    sql(a, "UPDATE p SET u = 7, a = -9223372036854775807 WHERE id = 1");
    sql(b, "UPDATE p SET b = -1 WHERE id = 1");
    for (const from of [a, b, c]) sync(from, d);
    sync(c, a);
    sync(b, a);
    const told = [["refused", 1, "integer overflow"]];
    expect([a, d].map(conflicts)).toEqual([told, told]);
  });

  test.each(Object.entries(cases))("CR15: stands aside whole, and comes back: %s", (_, given) => {
    const { schema, first, one, other, mend, why } = given;
    const [a, b, c] = ["a", "b", "c"].map((letter) => open(letter, schema)) as Three;
    const id = schema[0].includes("TEXT NOT NULL PRIMARY") ? "1" : 1;
    sql(a, `INSERT INTO p (id, a, b) VALUES (1, ${first}), (2, ${first})`);
    for (const store of [b, c]) sync(a, store);
    sql(a, `UPDATE p SET ${"valid" in given ? given.valid.one : one} WHERE id = 1`);
    sql(b, `UPDATE p SET ${"valid" in given ? given.valid.other : other} WHERE id = 1`);
    // One that has heard of neither.
    sql(c, `UPDATE p SET ${mend} WHERE id = 1`);
    sync(a, b);
    sync(b, a);
    for (const store of [a, b]) {
      expect(conflicts(store)).toEqual([["refused", id, why]]);
      expect(store.conflictCount()).toBe(1);
      expect(rows(store, "p")).toHaveLength(1);
      expect(store.summary().rows).toBe(2);
      expect(store.check()).toEqual([]);
    }
    expect(fullState(a)).toEqual(fullState(b));
    sync(a, c);
    for (const store of [a, b]) sync(c, store);
    for (const store of [a, b, c]) {
      expect(conflicts(store)).toEqual([]);
      expect(rows(store, "p")).toEqual(rows(c, "p"));
      expect(rows(store, "p")).toHaveLength(2);
      expect(store.check()).toEqual([]);
    }
  });

  test("CR15: comes back when an index goes, and stands aside when one comes", () => {
    const [table, index] = cases["an index over an expression"].schema;
    const [a, b] = [open("a", [table]), open("b", [table, index])];
    sql(a, "INSERT INTO p VALUES (1, -9223372036854775807, -1), (2, 0, 0)");
    sync(a, b);
    expect(conflicts(b)).toEqual([["refused", 1, "integer overflow"]]);
    a.migrate(t0, [table, index]);
    expect(conflicts(a)).toEqual(conflicts(b));
    expect(fullState(a)).toEqual(fullState(b));
    for (const store of [a, b]) {
      store.migrate(t0, [table]);
      expect(conflicts(store)).toEqual([]);
      expect(rows(store, "p")).toHaveLength(2);
      expect(store.check()).toEqual([]);
    }
  });

  test("CR15: a column that comes with a constraint leaves the rows that break it listed, or aside", () => {
    const table = "CREATE TABLE p (id TEXT NOT NULL PRIMARY KEY, a TEXT)";
    const grown = [
      "CREATE TABLE p (id TEXT NOT NULL PRIMARY KEY, a TEXT, c INT DEFAULT 3 CHECK (c + length(a) < 5), d AS (a) NOT NULL, e INT DEFAULT 1 CHECK (json(a) <> 'x'))",
    ];
    const [a, b] = [open("a", [table]), open("b", grown)];
    sql(a, "INSERT INTO p VALUES ('long', '1234'), ('none', NULL), ('text', '{'), ('fine', '1')");
    sync(a, b);
    a.migrate(t0, grown);
    for (const store of [a, b]) {
      expect(conflicts(store)).toEqual([
        ["check", "long", "c CHECK (c + length(a) < 5)"],
        ["refused", "none", "NOT NULL constraint failed: p.d"],
        ["refused", "text", "malformed JSON"],
      ]);
      expect(store.check()).toEqual([]);
    }
    expect(rows(a, "p")).toEqual(rows(b, "p"));
    expect(a.summary()).toEqual(b.summary());
  });

  test("CR15: rows for which a VIRTUAL column cannot be computed stand aside", () => {
    const table = "CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT)";
    const grown = ["CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT, j AS (json(a)))"];
    const [a, b] = [open("a", [table]), open("b", grown)];
    sql(a, "INSERT INTO p VALUES (1, '{'), (2, '{}')");
    sync(a, b);
    a.migrate(t0, grown);
    for (const store of [a, b]) {
      expect(rows(store, "p")).toEqual([[2, "{}"]]);
      expect(conflicts(store)).toEqual([["refused", 1, "malformed JSON"]]);
      expect(store.check()).toEqual([]);
    }
  });

  test("CR15: is taken in when its node starts with a schema that knows it", () => {
    const table = "CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT)";
    const grown = [
      "CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT, b TEXT, j AS (json(a || b)) NOT NULL)",
    ];
    const [a, b] = [
      open("a", [table.replace(")", ", b TEXT)")]),
      files.open("b", { schema: [table] }),
    ];
    sql(a, "INSERT INTO p VALUES (1, '{', '}'), (2, '{', '{')");
    sync(a, b);
    expect(b.counts().quarantined).toBe(1);
    b.close();
    const again = files.open("b", { schema: grown });
    expect(rows(again, "p")).toHaveLength(1);
    expect(conflicts(again)).toEqual([["refused", 2, "malformed JSON"]]);
    expect(again.check()).toEqual([]);
  });

  test("CR10: is reinserted despite a far-future timestamp", () => {
    const schema = ["CREATE TABLE p (id INTEGER PRIMARY KEY, name TEXT UNIQUE)"];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO p VALUES (1, 'ann')");
    b.transact(t0 + 86_400_000, (transaction) => {
      transaction.run("INSERT INTO p VALUES (2, 'ann'), (9, 'far')", []);
    });
    sync(a, b);
    sync(b, a);
    for (const store of [a, b]) expect(conflicts(store)).toEqual([["unique", 2, "UNIQUE"]]);
    sql(a, "INSERT OR REPLACE INTO p VALUES (0, 'new'), (2, 'bob')");
    sync(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "p").map(([, name]) => name)).toEqual(["new", "ann", "bob", "far"]);
      expect(store.check()).toEqual([]);
    }
  });

  test("CR15: releases its unique values, and claims them again when it is valid", () => {
    const schema = [
      "CREATE TABLE p (id INTEGER PRIMARY KEY, name TEXT UNIQUE, a TEXT, b TEXT, shown TEXT NOT NULL AS (coalesce(a, b)))",
    ];
    const [a, b, c] = ["a", "b", "c"].map((letter) => open(letter, schema)) as Three;
    sql(a, "INSERT INTO p VALUES (1, 'ann', 'x', 'y')");
    for (const store of [b, c]) sync(a, store);
    sql(a, "UPDATE p SET a = NULL");
    sql(b, "UPDATE p SET b = NULL");
    sql(c, "UPDATE p SET b = 'z'");
    sync(a, b);
    sync(b, a);
    sql(a, "INSERT INTO p VALUES (2, 'ann', 'x', 'y')");
    sync(a, b);
    for (const store of [a, b]) expect(rows(store, "p").map(([id]) => id)).toEqual([2]);
    sync(a, c);
    for (const store of [a, b]) sync(c, store);
    for (const store of [a, b, c]) {
      expect(rows(store, "p").map(([id]) => id)).toEqual([1]);
      expect(conflicts(store)).toEqual([["unique", 2, "UNIQUE"]]);
      expect(store.check()).toEqual([]);
    }
  });

  test("CR20: a local transaction is refused whatever SQLite refuses, regardless of aside rows", () => {
    const schema = [
      "CREATE TABLE part (id INTEGER PRIMARY KEY, name TEXT UNIQUE, whole INT REFERENCES part, n INT CHECK (n < 10), m INT, CHECK (n + m < 15))",
    ];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO part VALUES (1, 'one', NULL, 0, 0)");
    sync(a, b);
    sql(b, "INSERT INTO part VALUES (2, 'two', 1, 0, 0)");
    sql(a, "DELETE FROM part WHERE id = 1", "INSERT INTO part VALUES (3, 'two', NULL, 8, 0)");
    sync(a, b);
    sync(b, a);
    for (const store of [a, b]) {
      expect(conflicts(store)).toEqual([
        ["foreign key", 2, "(whole) REFERENCES part"],
        ["unique", 3, "UNIQUE"],
      ]);
    }
    // The one that comes forward for it may break what local transactions are held to.
    sql(a, "UPDATE part SET name = 'three' WHERE id = 2");
    sql(b, "INSERT INTO part VALUES (4, 'two', NULL, 0, 0) ON CONFLICT DO NOTHING");
    sync(a, b);
    sync(b, a);
    for (const store of [a, b]) {
      expect(rows(store, "part").map(([id, name]) => [id, name])).toEqual([
        [2, "three"],
        [3, "two"],
      ]);
      expect(conflicts(store)).toEqual([["foreign key", 2, "(whole) REFERENCES part"]]);
    }
    expect(trySql(a, "UPDATE part SET n = 11 WHERE id = 3")).toMatchObject({
      code: "SQLITE_CONSTRAINT_CHECK",
    });
  });
});
