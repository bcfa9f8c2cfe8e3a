import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { isSmall } from "../../../../runtime/live/small-query.ts";
import type { Instruction } from "../../../../runtime/live/nondeterminism.ts";

test("a query is small by how often its loops can go round", () => {
  const db = new Database(":memory:");
  db.exec("CREATE TABLE a (x, y); CREATE TABLE b (x, y)");
  /** The rows that its tables may have; null: it is never small. */
  const most = (sql: string): number | null => {
    let limit: number | null = null;
    isSmall(db.prepare(`EXPLAIN ${sql}`).all() as Instruction[], [sql], (rows) => {
      limit = rows;
      return true;
    });
    return limit;
  };
  expect(most("SELECT count(*), max(lower(y)) FROM a")).toBe(20_000);
  expect(most("SELECT y FROM a ORDER BY x LIMIT 9")).toBe(20_000);
  expect(most("SELECT a.y FROM a LEFT JOIN b USING (x)")).toBe(141);
  expect(most("SELECT y FROM a WHERE x NOT IN (SELECT b.x FROM b, a)")).toBe(27);
  expect(most("SELECT hex(zeroblob(1000000000)) FROM a")).toBeNull();
  expect(most("SELECT y, value FROM a, json_each(a.x)")).toBeNull();
  const count = "WITH c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c, a";
  expect(most(count)).toBeNull();
  db.close();
});
