import { expect, test } from "vitest";
import { rows, sql, storeMaker, t0, trySql } from "../stores.ts";

const open = storeMaker();

test.each([
  "a TEXT PRIMARY KEY, b TEXT",
  "a TEXT NULL PRIMARY KEY DEFAULT NULL -- the key\n, b TEXT",
  "a INTEGER PRIMARY KEY DESC, b TEXT",
  "a VARCHAR(9), b INT, PRIMARY KEY (b, a)",
])("CR18: the key of (%s) refuses NULL", (columns) => {
  const store = open("a", [`CREATE TABLE t (${columns})`]);
  sql(store, "INSERT INTO t VALUES ('x', 'y')");
  for (const write of ["INSERT INTO t (b) VALUES (1)", "UPDATE t SET a = NULL"])
    expect(trySql(store, write)).toMatchObject({ error: "NOT NULL constraint failed: t.a" });
});

test("CR18: a reload may add or remove NOT NULL in a key", () => {
  const table = (says: string) => `CREATE TABLE t (a TEXT ${says} PRIMARY KEY)`;
  const store = open("a", [table("NOT NULL")]);
  for (const says of ["", "NOT NULL"]) {
    store.migrate(t0, [table(says)]);
    expect(trySql(store, "INSERT INTO t VALUES (NULL)").type).toBe("failed");
  }
  expect(rows(store, "t")).toEqual([]);
});

test.each(["/* patina: local */ CREATE TABLE t", "CREATE TABLE t /* patina: local */"])(
  "CR18: the key of %s takes NULL, as in SQLite",
  (head) => {
    const store = open("a", [`${head} (a TEXT PRIMARY KEY)`]);
    store.migrate(t0, [`${head} (a TEXT PRIMARY KEY, b)`]);
    expect(trySql(store, "INSERT INTO t VALUES (NULL, 1)").type).toBe("committed");
  },
);
