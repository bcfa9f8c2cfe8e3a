import Database from "better-sqlite3";
import { afterAll, expect, test } from "vitest";
import { mostRowsInline } from "../../../../runtime/live/process/queries/inline-limit.ts";
import type { Instruction } from "../../../../runtime/live/process/queries/nondeterminism.ts";

const db = new Database(":memory:");
db.exec(
  "CREATE TABLE a (id INTEGER PRIMARY KEY, x, y); CREATE TABLE b (id INTEGER PRIMARY KEY, x, y)",
);
afterAll(() => void db.close());

const most = (sql: string): number | null =>
  mostRowsInline(db.prepare(`EXPLAIN ${sql}`).all() as Instruction[], []);

test.each([
  ["SELECT y FROM a ORDER BY id LIMIT 9", Infinity, Infinity],
  ["SELECT count(*), max(lower(y)) FROM a", 20_000, 100_000],
  ["SELECT instr(x, 'a'), trim(y) FROM a WHERE x LIKE '%' || 'a' || '%'", 10_000, 100_000],
  ["SELECT y FROM a ORDER BY x LIMIT 9", 20_000, 100_000],
  ["SELECT x, printf('%5d', count(*)) FROM a GROUP BY x", 10_000, 100_000],
  ["SELECT json_extract(x, '$.a'), json_object('y', y), x || ':' || y FROM a", 5000, 100_000],
  [`SELECT count(*) FROM a WHERE x || '${"a".repeat(40_000)}' > y`, 100, 1000],
  ["SELECT count(*) FROM a JOIN b ON b.id = a.x", 20_000, 100_000],
  ["SELECT count(*) FROM a, b WHERE a.x < b.x", 100, 300],
  ["SELECT count(*) FROM a WHERE x NOT IN (SELECT b.x + a.x FROM b, a)", 10, 50],
  [
    "SELECT count(*) FROM (SELECT DISTINCT a.x, b.y FROM a, b) u, (SELECT DISTINCT a.y, b.x FROM a, b)",
    1,
    15,
  ],
])(
  "LQ07: query %# runs in the shared process on tables of a size that fits its cost",
  (sql, least, highest) => {
    expect(most(sql)).toBeGreaterThanOrEqual(least);
    expect(most(sql)).toBeLessThanOrEqual(highest);
  },
);

test.each([
  "SELECT hex(zeroblob(x)) FROM a",
  "SELECT printf('%.*c', x, 'x') FROM a",
  "SELECT format('%99999999d', x) FROM a",
  "SELECT replace(replace(replace(x, 'a', x), 'a', x), 'a', x) FROM a",
  ...["hex", "quote"].map((name) => `SELECT ${`${name}(`.repeat(11)}x${")".repeat(11)} FROM a`),
  `SELECT x FROM ${"(SELECT x || x AS x FROM ".repeat(12)}a${" LIMIT 9 OFFSET 0)".repeat(12)}`,
  `SELECT ${"json_array('' || ".repeat(11)}x${")".repeat(11)} FROM a`,
  "SELECT printf('%' || '99999999d', x) FROM a",
  "SELECT printf(x, 1) FROM a",
  `SELECT ${Array(18).fill("x").join()} FROM a`,
  "SELECT replace(x, 'a', x) FROM a",
  "SELECT json_pretty(x, y) FROM a",
  "SELECT instr(x, y) FROM a",
  "SELECT id FROM a WHERE x LIKE '%' || y || '%'",
  `SELECT trim(x, '${"b".repeat(101)}') FROM a`,
  `SELECT id FROM a WHERE x LIKE '%${"a".repeat(60)}' || '${"a".repeat(60)}%'`,
  "SELECT json_patch(x, y) FROM a",
  "SELECT trim(x, y) FROM a",
  "SELECT y, value FROM a, json_each(a.x)",
  "SELECT max(y) OVER (ORDER BY x ROWS 9 PRECEDING EXCLUDE TIES) FROM a",
])("LQ07: %s may be slow on a single row, and never runs there", (sql) => {
  expect(most(sql)).toBeNull();
});
