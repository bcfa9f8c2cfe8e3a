/** Which variables of a statement meet TEXT, as SQLite itself would treat them. */
import { expect, test } from "vitest";
import { SqlInspector } from "../../../../../../runtime/engine/rights/sql-inspector.ts";

const inspector = new SqlInspector(() => [
  "CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT, n INTEGER, x)",
  "CREATE INDEX t_v ON t (v)",
  "CREATE TABLE s (k INTEGER PRIMARY KEY, g TEXT AS (n || 'x') VIRTUAL, v TEXT, n INTEGER) STRICT",
  "CREATE TABLE w (v VARCHAR(20) PRIMARY KEY, n) WITHOUT ROWID",
  "CREATE VIRTUAL TABLE f USING fts5(v)",
  "CREATE VIEW board AS SELECT * FROM t",
  "CREATE TRIGGER changed AFTER UPDATE ON t BEGIN UPDATE t SET x = 1 WHERE k = new.k; END",
]);

test.each<[sql: string, numbers: readonly number[]]>([
  ["INSERT INTO t VALUES (?, ?, ?, ?)", [2]],
  ["INSERT INTO t (n, v) VALUES (?, ?), (?, ?)", [2, 4]],
  ["INSERT INTO t (n, v) SELECT ?, ?", [2]],
  ["INSERT INTO t (n, v) SELECT ?, ? FROM t", [2]],
  ["INSERT INTO s (k, v, n) VALUES (?, ?, ?)", [2]],
  ["INSERT INTO w VALUES (?, ?)", [1]],
  ["INSERT INTO t (k, v) VALUES (?, ?) ON CONFLICT (k) DO UPDATE SET n = ?, v = ?", [2, 4]],
  ["REPLACE INTO t (v) VALUES (?2)", [2]],
  ["UPDATE t SET n = ?, v = ?, x = ? WHERE v <> ?", [2, 4]],
  ["UPDATE t SET (n, v) = (?, ?)", [2]],
  ["UPDATE s SET v = ? WHERE k = ?", [1]],
  ["DELETE FROM t WHERE n = ? OR v = ?", [2]],
  ["SELECT * FROM t WHERE n = ? AND ? = v AND x = ?", [2]],
  ["SELECT * FROM t WHERE v IN (?, ?) AND n IN (?, ?)", [1, 2]],
  ["SELECT * FROM t WHERE n BETWEEN ? AND ? AND v BETWEEN ? AND ? LIMIT ?", [3, 4]],
  ["SELECT * FROM t WHERE v LIKE ? AND length(v) > ?", [1]],
  ["SELECT * FROM board WHERE n = ? AND v IS ?", [2]],
  ["SELECT * FROM t a JOIN w b USING (v) WHERE a.n > ? AND b.v = ?", [2]],
  ["SELECT ?, ? + 1, CASE v WHEN ? THEN 1 END FROM t", [3]],
  ["SELECT v FROM t GROUP BY v HAVING count(*) > ? AND v > ?", [2]],
  ["INSERT INTO t (v, n) VALUES (trim(?), abs(?))", [1]],
  ["INSERT INTO t (v, n) VALUES ('v' || ?, ? + 1)", [1]],
  ["UPDATE t SET v = replace(v, ?, ?), n = round(?, ?)", [1, 2]],
  ["UPDATE t SET v = concat(v, ?, '.', ?), n = ?", [1, 2]],
  ["UPDATE t SET v = coalesce(?, v), n = coalesce(?, n)", [1]],
  ["SELECT * FROM t WHERE lower(v) = ? AND length(v) > ? AND ? <> upper(v)", [1, 3]],
  ["SELECT * FROM t WHERE lower(v) = lower(?) AND abs(n) = ?", [1]],
  ["SELECT * FROM t WHERE lower(v) IN (?, ?) AND v || 'x' = ?", [1, 2, 3]],
  ["SELECT * FROM f WHERE f MATCH ? AND rowid > ? ORDER BY rank LIMIT ?", [1]],
  ["SELECT * FROM f(?)", [1]],
  ["SELECT ?", []],
  ["SELECT nothing FROM t WHERE v = ?", []],
])("%s", (sql, numbers) => {
  expect(inspector.textVariables(sql)).toEqual(numbers);
});
