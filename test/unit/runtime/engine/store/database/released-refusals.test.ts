/**
 * A file that the program of layout 8 left (`test/golden/stores`), with which its node could not run: a
 * CHECK of a merged row cannot be worked out, a reference is to no table, and a row that stands aside
 * would be refused by SQLite if it came forward.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { storeFiles } from "../files.ts";
import { rows, sql } from "../stores.ts";

const schema = [
  `CREATE TABLE p (id INTEGER PRIMARY KEY, name TEXT UNIQUE, a TEXT, b TEXT, shown TEXT NOT NULL AS (coalesce(a, b)));
CREATE TABLE q (id TEXT NOT NULL PRIMARY KEY, a INT, b INT, CHECK (abs(q.a + b) > -1));
CREATE TABLE r (id INTEGER PRIMARY KEY, q TEXT REFERENCES nowhere)`,
];
const files = storeFiles(schema);

test("CR15: rows that crashed an earlier release stand aside", () => {
  const old = new URL("../../../../../golden/stores/refused-rows.db.gz", import.meta.url);
  const path = files.path("old.db");
  writeFileSync(path, gunzipSync(readFileSync(old)));
  const open = () => files.open("a", { path });
  const listed = () =>
    store.conflicts().map(({ kind, table, key, constraint }) => [kind, table, ...key, constraint]);
  let store = open();
  const { hash } = store.summary();
  expect(store.conflictCount()).toBe(2);
  // Another row has the name of 4, too.
  const expected = [
    ["refused", "p", 4, "NOT NULL constraint failed: p.shown"],
    ["refused", "q", "k", "integer overflow"],
  ];
  expect(listed()).toEqual(expected);
  sql(store, "DELETE FROM p WHERE id = 3");
  expect(listed()).toEqual(expected);
  expect(rows(store, "p").map(([id]) => id)).toEqual([1, 2]);
  expect(store.summary().hash).not.toBe(hash);
  expect(store.check()).toEqual([]);
  store.close();
  store = open();
  expect(listed()).toEqual(expected);
  expect(store.check()).toEqual([]);
});
