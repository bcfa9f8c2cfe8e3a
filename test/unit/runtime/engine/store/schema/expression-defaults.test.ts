/** Defaults that are worked out where a row is inserted, and what rows have that nobody inserted so. */
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import type { Value } from "../../../../../../core/crdt/value.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../files.ts";
import { ask, fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

const time = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/;

/** All that SQLite takes behind DEFAULT. Two nodes that worked one of the first out would hardly get the same. */
const changing = [
  "(lower(hex(randomblob(16))))",
  "(random())",
  "(abs(random()) % 1000000007)",
  "(-random())",
  "(strftime('%f', 'now') || random())",
  "(printf('%s-%s', hex(randomblob(8)), total_changes()))",
];
const others = [
  "CURRENT_TIMESTAMP",
  "current_date",
  "Current_Time",
  "(CURRENT_TIMESTAMP)",
  "(datetime('now'))",
  "(datetime('now', 'localtime'))",
  "(unixepoch())",
  "(unixepoch('subsec'))",
  "(CAST(strftime('%s', 'now') AS INTEGER) * 1000)",
  "(julianday('now'))",
  "-CURRENT_TIMESTAMP",
  "- '5'",
  "(1 + 1)",
  "(1.0 / 3)",
  "(json_array())",
  "(json_object('a', 1, 'b', json('[]')))",
  "(lower('ABC') || x'6465')",
  "(CAST('7' AS INTEGER))",
  "(char(0, 97, 0))",
  "(zeroblob(3))",
  "(9e999)",
  "(nullif(1, 1))",
  "(CASE WHEN 1 THEN 'a)' ELSE '(' END /* why ( */)",
  "(1 -- one\n)",
  "abc",
  '"two words"',
];
const all = [...changing, ...others];

describe("a default that is an expression", () => {
  const open = storeMaker();

  test("CR04: is evaluated once, by the node that inserts the row, however it is inserted", () => {
    const columns = all.map((expression, i) => `c${i} DEFAULT ${expression}`);
    const schema = [`CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT, ${columns.join(", ")})`];
    const [one, two, three] = [open("a", schema), open("b", schema), open("c", schema)];
    sql(one, "INSERT INTO t (k) VALUES (1), (2)");
    sql(one, "INSERT INTO t (a, k) VALUES ('x', 3)", [
      "INSERT INTO t (k, a) VALUES (?, ?)",
      4,
      "y",
    ]);
    sql(one, "INSERT INTO t DEFAULT VALUES", "INSERT OR REPLACE INTO t (k) VALUES (3)");
    sql(one, "INSERT INTO t (k, a) VALUES (4, 'z') ON CONFLICT DO UPDATE SET a = excluded.c0");
    sql(one, "UPDATE t SET k = 7 WHERE k = 2");
    const before = rows(one, "t");
    expect(before).toHaveLength(5);
    expect(new Set(before.map((row) => row[2])).size).toBe(5);
    for (const value of before[0]?.slice(2, 2 + changing.length) ?? [])
      expect(value).not.toBeNull();
    sync(one, two);
    sql(two, "UPDATE t SET a = 'w' WHERE k = 1");
    sync(two, three);
    sync(one, three);
    sync(two, one);
    for (const store of [one, two, three]) {
      const found = rows(store, "t");
      expect(found.map((row) => row.slice(2))).toEqual(before.map((row) => row.slice(2)));
      expect(fullState(store)).toEqual(fullState(one));
      expect(store.check()).toEqual([]);
    }
  });

  test.each(all)("CR04: DEFAULT %s gives what SQLite itself gives", (expression) => {
    const types = ["", "TEXT", "INTEGER", "REAL", "NUMERIC", "BLOB"];
    const columns = types.map((type, i) => `c${i} ${type} DEFAULT ${expression}`);
    const create = `CREATE TABLE t (k INTEGER PRIMARY KEY, ${columns.join(", ")})`;
    const [store, peer] = [open("a", [create]), open("b", [create])];
    const plain = new Database(":memory:");
    plain.exec(`${create}; INSERT INTO t (k) VALUES (1)`);
    sql(store, "INSERT INTO t (k) VALUES (1)");
    plain.exec("INSERT INTO t (k) VALUES (2)");
    sync(store, peer);
    const compared = changing.includes(expression)
      ? ["typeof(c0)"]
      : types.map((_, i) => `quote(c${i})`);
    for (const column of compared) {
      const select = `SELECT ${column} FROM t ORDER BY k`;
      const [before, after] = plain.prepare(select).pluck().all() as [string, string];
      const found = ask(peer, select)[0]?.[0] as string;
      // The clock advances between the three inserts.
      const isBetween = before < found && found < after;
      if (!isBetween) expect([before, after], column).toContain(found);
    }
    plain.close();
  });

  test("CR04: works with keys, SET DEFAULT foreign keys, generated columns, CHECK and UNIQUE", () => {
    const id = "id TEXT PRIMARY KEY NOT NULL DEFAULT (lower(hex(randomblob(16))))";
    const schema = [
      `CREATE TABLE person (${id}, born TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP CHECK (born > '2'), year AS (substr(born, 1, 4)), code TEXT UNIQUE DEFAULT (hex(randomblob(8))))`,
      "CREATE TABLE pet (a INTEGER NOT NULL DEFAULT (abs(random() % 1000000)), b TEXT NOT NULL DEFAULT (hex(randomblob(4))), owner TEXT DEFAULT ('no' || 'body') REFERENCES person ON DELETE SET DEFAULT, PRIMARY KEY (a, b)) STRICT, WITHOUT ROWID",
    ];
    const [one, two] = [open("a", schema), open("b", schema)];
    sql(one, "INSERT INTO person (id) VALUES ('nobody')");
    for (let i = 0; i < 3; i++) sql(one, "INSERT INTO person DEFAULT VALUES");
    sync(one, two);
    sql(two, "INSERT INTO pet (owner) SELECT id FROM person WHERE id <> 'nobody'");
    sql(two, "DELETE FROM person WHERE id <> 'nobody'");
    sync(two, one);
    expect(rows(one, "pet").map((row) => row[2])).toEqual(["nobody", "nobody", "nobody"]);
    expect(ask(one, "SELECT length(year), length(code) FROM person")).toEqual([[4, 16]]);
    expect(fullState(one)).toEqual(fullState(two));
  });

  test("CR18: in the key says that the key is never NULL", () => {
    const id = (expression: string) => `id TEXT PRIMARY KEY DEFAULT (${expression}) /* id */`;
    const schema = (expression: string) => [
      `CREATE TABLE t (${id(expression)}, v)`,
      "CREATE TABLE u (a TEXT DEFAULT 'x', b INT DEFAULT (random()) CHECK (b IS NOT NULL), PRIMARY KEY (a, b))",
    ];
    const [one, two] = [open("a", schema("hex(randomblob(9))")), open("b", schema("random()"))];
    sql(one, "INSERT INTO t (v) VALUES (1), (2)", "INSERT INTO u DEFAULT VALUES");
    one.migrate(t0, schema("random()"));
    sql(one, "INSERT INTO t (v) VALUES (3)");
    for (const text of ["INSERT INTO t VALUES (NULL, 1)", "INSERT INTO u (a) VALUES (NULL)"]) {
      expect(trySql(one, text)).toMatchObject({ code: "SQLITE_CONSTRAINT_NOTNULL" });
    }
    sync(one, two);
    expect(ask(two, "SELECT v, typeof(id) FROM t ORDER BY v")).toEqual(
      [1, 2, 3].map((v) => [v, "text"]),
    );
    expect(fullState(two)).toEqual(fullState(one));
  });

  test("CR18: that no row could store is refused, naming the column", () => {
    const refusal = (column: string, more = ""): string => {
      try {
        open("a", [`CREATE TABLE t (k INTEGER PRIMARY KEY, c ${column})${more}`]);
      } catch (error) {
        return (error as Error).message;
      }
      return "";
    };
    expect(refusal("DEFAULT (nosuch())")).toMatch(
      /^schema 1:1: column c of t: no such function: nosuch: correct its DEFAULT$/,
    );
    expect(refusal("DEFAULT (json('x'))")).toMatch(
      /column c of t: malformed JSON: correct its DEFAULT/,
    );
    expect(refusal("INTEGER DEFAULT CURRENT_TIMESTAMP", " STRICT")).toMatch(
      /column c of the STRICT table t requires integer, not text: correct its DEFAULT/,
    );
    expect(refusal("INTEGER COUNTER NOT NULL DEFAULT CURRENT_TIMESTAMP")).toMatch(
      /column c of t is a counter and requires an integer: correct its DEFAULT/,
    );
    expect(refusal("DEFAULT (patina_is_local())")).toMatch(/reserved for Patina/);
    for (const column of ["DEFAULT (k)", "DEFAULT (SELECT 1)", "DEFAULT (?)", "DEFAULT"]) {
      expect(refusal(column)).not.toBe("");
    }
  });
});

const old = "CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT)";

describe("a column that comes later with an expression for its default", () => {
  const open = storeMaker();
  const files = storeFiles([old]);

  test("BK30: existing rows get a constant default's value, otherwise NULL, also on nodes that always had the column", () => {
    const constants: [string, Value][] = [
      ["(1 + 1)", 2],
      ["(json_array())", "[]"],
      ["(char(0, 97, 0))", "\0a\0"],
      ["(1.0 / 3)", 1 / 3],
      ["(CAST('7' AS INTEGER))", 7],
      ["(nullif(1, 1))", null],
      ["CURRENT_TIMESTAMP", null],
      ["(random())", null],
      ["-CURRENT_TIMESTAMP", null],
      ["(CAST(CURRENT_TIMESTAMP AS TEXT))", null],
    ];
    const columns = constants.map(([expression], i) => `c${i} DEFAULT ${expression}`).join(", ");
    const grown = `CREATE TABLE t (k INTEGER PRIMARY KEY, ${columns}, a TEXT)`;
    const [one, two, three] = [open("a", [old]), open("b", [old]), open("c", [grown])];
    sql(one, "INSERT INTO t VALUES (1, 'x'), (2, 'y')");
    sync(one, two);
    two.migrate(t0, [grown]);
    sql(two, "INSERT INTO t (k) VALUES (3)", "UPDATE t SET a = 'z' WHERE k = 2");
    for (const store of [one, three]) sync(two, store);
    one.migrate(t0, [grown]);
    sync(one, three);
    for (const store of [one, two, three]) {
      const [first, second, third] = rows(store, "t");
      expect(first).toEqual([1, ...constants.map(([, value]) => value), "x"]);
      expect(second).toEqual([2, ...constants.map(([, value]) => value), "z"]);
      expect(third?.[7]).toMatch(time);
      expect(third).toEqual(rows(two, "t")[2]);
      expect(fullState(store)).toEqual(fullState(two));
      expect(store.check()).toEqual([]);
    }
  });

  test("BK30: a NOT NULL one needs a value for existing rows, and the error's suggestion works", () => {
    const store = open("a", [old]);
    sql(store, "INSERT INTO t VALUES (1, 'x')");
    const grown = (column: string) => [old.replace("a TEXT", `a TEXT, ${column}`)];
    expect(() => store.migrate(t0, grown("at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP"))).toThrow(
      "column at of t is new and NOT NULL, but DEFAULT CURRENT_TIMESTAMP would not give existing rows the same value on all nodes; use a literal",
    );
    store.migrate(t0, grown("at TEXT DEFAULT CURRENT_TIMESTAMP"));
    store.migrate(
      t0,
      grown("at TEXT DEFAULT CURRENT_TIMESTAMP, tags TEXT NOT NULL DEFAULT (json_array())"),
    );
    sql(store, "INSERT INTO t (k) VALUES (2)");
    expect(rows(store, "t")).toEqual([
      [1, "x", null, "[]"],
      [2, null, expect.stringMatching(time), "[]"],
    ]);
  });

  test("BK30: a default may change if no row depends on it, on a node with rows and in its file", () => {
    const table = (a: string, b: string, c: string) => [
      `CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT /* patina: max */${a}, b TEXT NOT NULL${b}, c${c} CHECK (c <> 7))`,
    ];
    const store = files.open("a", { schema: table("", "", "") });
    sql(store, "INSERT INTO t VALUES (1, NULL, 'x', 3)");
    store.migrate(t0, table(" DEFAULT CURRENT_TIMESTAMP", " DEFAULT (hex(randomblob(2)))", ""));
    sql(store, "INSERT INTO t (k) VALUES (2)");
    expect(() => store.migrate(t0, table("", "", " DEFAULT 5"))).toThrow(
      /column c of t was «c CHECK .*» and cannot become «c DEFAULT 5 CHECK .*» in place; restore the DEFAULT and give the value in the INSERT/,
    );
    sql(store, "INSERT INTO t (k) VALUES (3)");
    store.migrate(t0, table("", " DEFAULT ''", " DEFAULT (random())"));
    sql(store, "INSERT INTO t (k) VALUES (4)");
    expect(rows(store, "t")).toEqual([
      [1, null, "x", 3],
      [2, expect.stringMatching(time), expect.stringMatching(/^[0-9A-F]{4}$/), null],
      [3, expect.stringMatching(time), expect.stringMatching(/^[0-9A-F]{4}$/), null],
      [4, null, "", expect.anything()],
    ]);
    store.migrate(t0, table("", " DEFAULT CURRENT_DATE", " DEFAULT NULL"));
    const before = rows(store, "t");
    store.close();
    const again = files.open("a", { schema: table("", " DEFAULT CURRENT_DATE", " DEFAULT NULL") });
    expect(rows(again, "t")).toEqual(before);
    expect(again.check()).toEqual([]);
  });

  test("BK30: existing rows keep the default that the column had when it was added", () => {
    const table = (...columns: string[]) => [old.replace(")", `, ${columns.join(", ")})`)];
    const store = open("a", [old]);
    sql(store, "INSERT INTO t VALUES (1, 'x')");
    store.migrate(t0, table("b TEXT NOT NULL DEFAULT ''", "c DEFAULT none"));
    for (const [b, c] of [
      ["b TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP", "c DEFAULT none"],
      ["b TEXT NOT NULL DEFAULT ''", "c DEFAULT CURRENT_TIMESTAMP"],
    ] as const) {
      expect(() => store.migrate(t0, table(b, c))).toThrow(
        /cannot become .* in place; restore the/,
      );
    }
    expect(rows(store, "t")).toEqual([[1, "x", "", "none"]]);
  });

  test("BK30: the rows of a local table get any default", () => {
    const local = (columns: string) => [old, `CREATE TABLE here /* patina: local */ (a${columns})`];
    const store = open("a", local(""));
    sql(store, "INSERT INTO here VALUES (1)");
    store.migrate(t0, local(" DEFAULT (random()), b DEFAULT CURRENT_TIMESTAMP, c DEFAULT (1 + 1)"));
    sql(store, "INSERT INTO here DEFAULT VALUES");
    expect(ask(store, "SELECT typeof(a), b, c FROM here")).toEqual([
      ["integer", expect.stringMatching(time), 2],
      ["integer", expect.stringMatching(time), 2],
    ]);
  });

  test("BK31: a start, a copy of the file and ordinary tools find it as it was", () => {
    const grown = [
      "CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT, at TEXT DEFAULT CURRENT_TIMESTAMP /* then */) ",
    ];
    const first = files.open("a");
    sql(first, "INSERT INTO t VALUES (1, 'x')");
    first.migrate(t0, grown);
    sql(first, "INSERT INTO t (k) VALUES (2)");
    const before = rows(first, "t");
    first.close();
    const again: SqliteStore = files.open("a", { schema: grown });
    expect(rows(again, "t")).toEqual(before);
    const shell = new Database(files.path("state.db"), { readonly: true });
    expect(shell.pragma("integrity_check")).toEqual([{ integrity_check: "ok" }]);
    expect(
      shell
        .prepare("SELECT dflt_value FROM pragma_table_info('t') WHERE name = 'at'")
        .pluck()
        .get(),
    ).toBe("CURRENT_TIMESTAMP");
    shell.close();
    expect(trySql(again, "INSERT INTO t (k) VALUES (3)").type).toBe("committed");
  });
});
