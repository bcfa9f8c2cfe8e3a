/** Indexes, CHECKs and generated columns that SQLite takes, and then no row, or not every row, with them. */
import { describe, expect, test } from "vitest";
import { storeFiles } from "../files.ts";
import { ask, rows, sql, storeMaker, sync, t0 } from "../stores.ts";

const person = "CREATE TABLE person (id INTEGER PRIMARY KEY, mail TEXT, seen TEXT, doc TEXT)";
const refuse = (why: Error): never => {
  throw why;
};

describe("what asks for the time", () => {
  const open = storeMaker();
  const now = [
    "datetime('now', '-1 day')",
    "datetime()",
    "strftime('%s')",
    "strftime('%s', 'NOW')",
    "unixepoch('subsec')",
    "date('2020-01-01', 'localtime')",
  ];
  const forms = (time: string): [string, string][] => [
    [person, `CREATE INDEX i ON person (mail) WHERE seen > ${time}`],
    [person, `CREATE INDEX i ON person (seen > ${time})`],
    [person, `CREATE UNIQUE INDEX i ON person (mail) WHERE seen > ${time}`],
    [person, `CREATE TABLE t (id INTEGER PRIMARY KEY, at TEXT, CHECK (at > ${time}))`],
    [person, `CREATE TABLE t (id INTEGER PRIMARY KEY, at TEXT CHECK (at > ${time}))`],
    [person, `CREATE TABLE t (id INTEGER PRIMARY KEY, at TEXT, late AS (at > ${time}))`],
    [person, `CREATE TABLE t /* patina: local */ (at TEXT, late AS (at > ${time}))`],
    [person.replace(")", `, late GENERATED ALWAYS AS (seen > ${time}))`), ""],
  ];

  test.each(now)("CR18: %s is refused before any row comes, and beside rows", (time) => {
    for (const row of ["", "INSERT INTO person (mail) VALUES ('a'), ('b')"]) {
      const store = open("a", [person]);
      if (row !== "") sql(store, row);
      for (const schema of forms(time)) {
        const migrate = () => store.migrate(t0, schema);
        expect(migrate).toThrow(
          /^schema [12]:1: .*: non-deterministic use of \w+\(\) in an? .*: .+/,
        );
      }
      expect(rows(store, "person")).toHaveLength(row === "" ? 0 : 2);
      sql(store, "INSERT INTO person (mail) VALUES ('c')");
    }
  });

  test("CR18: a time stored in the row is allowed, and so is a default", () => {
    const store = open("a", [
      "CREATE TABLE t (id INTEGER PRIMARY KEY, at TEXT DEFAULT (datetime('now')), day AS (date(at, '-1 day')), CHECK (unixepoch(at, 'subsec') > 0))",
      "CREATE INDEX i ON t (strftime('%Y', at)) WHERE date(at) > '2000-01-01'",
    ]);
    sql(store, "INSERT INTO t (id) VALUES (1)");
    expect(rows(store, "t")).toHaveLength(1);
  });
});

describe("an index that SQLite cannot work out for a row", () => {
  const open = storeMaker();
  const files = storeFiles([person]);
  const index = "CREATE INDEX doc_n ON person (mail DESC, json_extract(doc, '$.n') DESC)";

  test.each([
    [index, 3],
    ["CREATE INDEX doc_n ON person (json_extract(doc, '$.n')) WHERE id > 3", 4],
    ["CREATE INDEX doc_n ON person (mail) WHERE json_extract(doc, '$.n') = 1", 3],
  ])("CR18: %s is refused by a reload with the row's key, and hides nothing", (wrong, key) => {
    const store = open("a", [person]);
    sql(store, `INSERT INTO person (id, doc) VALUES (1, '{"n":1}'), (2, NULL), (3, '{'), (4, 'x')`);
    expect(() => store.migrate(t0, [person, wrong], { unfit: refuse })).toThrow(
      `schema 2:1: index doc_n: malformed JSON in the row with key ${key}; correct the row, or exclude such rows from the index with WHERE`,
    );
    expect(rows(store, "person")).toHaveLength(4);
    store.migrate(t0, [person, `${index} WHERE json_valid(doc)`], { unfit: refuse });
    expect(rows(store, "person")).toHaveLength(4);
    expect(store.conflicts()).toEqual([]);
  });

  test("BK30: a start with another schema says which rows it has put aside", () => {
    const first = files.open("a");
    sql(first, "INSERT INTO person (mail) VALUES ('a'), ('a'), ('b')");
    first.close();
    const unique = [person, "CREATE UNIQUE INDEX one ON person (mail)"];
    for (const [schema, told] of [
      [unique, ["person: 1 row stands aside (patina_conflicts)"]],
      [unique, []],
      [[person], ["person: 1 row is back in the table"]],
    ] as const) {
      const store = files.open("a", { schema });
      expect(store.asideByStart).toEqual(told);
      store.close();
    }
  });

  test("CR15: a start loses no row and does not fail; rows merged later stand aside", () => {
    const first = files.open("a");
    sql(first, "INSERT INTO person (id, doc) VALUES (1, '{')");
    first.close();
    const told: string[] = [];
    const options = { schema: [person, index], unfit: (why: Error) => told.push(why.message) };
    const second = files.open("a", options);
    expect(told).toEqual([expect.stringContaining("the row with key 1;")]);
    expect(rows(second, "person")).toHaveLength(1);
    sql(second, "UPDATE person SET doc = '{}'");
    second.close();
    const third = files.open("a", options);
    expect(told).toHaveLength(1);
    expect(ask(third, "SELECT name FROM sqlite_schema WHERE name = 'doc_n'")).toEqual([["doc_n"]]);
    const peer = open("b", [person]);
    sql(peer, "INSERT INTO person (id, doc) VALUES (2, '{')");
    sync(peer, third);
    expect(rows(third, "person")).toHaveLength(1);
    expect(third.conflicts()).toMatchObject([{ kind: "refused", key: [2] }]);
    third.close();
    const fourth = files.open("a", options);
    expect(told).toHaveLength(1);
    expect(fourth.conflicts()).toHaveLength(1);
  });
});
