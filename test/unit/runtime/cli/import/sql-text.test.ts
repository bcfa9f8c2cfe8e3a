/** SQL text in the scratch database of an import. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { runSqlText } from "../../../../../runtime/cli/import/database/run-sql-text.ts";
import { Input } from "../../../../../runtime/cli/import/input.ts";
import { testFolder } from "../../../../support/folders.ts";

const node = new Database(":memory:").exec("CREATE TABLE orders (id INTEGER PRIMARY KEY, what)");

/** The values that the text leaves in `t`. */
async function valuesAfter(sql: string): Promise<unknown[]> {
  const file = join(testFolder(), "text.sql");
  writeFileSync(file, `CREATE TABLE t (a);\n${sql}`);
  const input = await Input.open(file, undefined);
  await runSqlText(input, `${file}.db`, node).finally(() => input.close());
  const db = new Database(`${file}.db`);
  onTestFinished(() => void db.close());
  return db.prepare("SELECT * FROM t").pluck().all();
}

test.each([
  "sqlite_version()",
  "json_array_insert('[1,3]', '$[1]', 2)",
  "(SELECT median(value) FROM jsonb_each('[1,2,9]'))",
  "CAST(0.1 + 0.2 AS TEXT)",
])("%s has the value that it has on a node", async (value) => {
  const expected = node.prepare(`SELECT ${value}`).pluck().all();
  expect(await valuesAfter(`INSERT INTO t VALUES (${value})`)).toEqual(expected);
});

test.each<[string, unknown[]]>([
  [
    `INSERT INTO "t" ("a") VALUES ("a"), ("it's; ""so"""), (""), ("upper"("t"))`,
    ["a", `it's; "so"`, "", "T"],
  ],
  [`INSERT INTO t VALUES ("x"); UPDATE "t" SET "a" = "a" || "t" || "t" WHERE "a" = "x"`, ["xtt"]],
  [
    `INSERT INTO t VALUES (1); INSERT INTO t VALUES ("a" || (SELECT "a" || "b" FROM t))`,
    [1, "a1b"],
  ],
  [
    `CREATE TABLE u (b CHECK ("b" IN ("x"))); INSERT OR IGNORE INTO u VALUES ("x"), ("y"); INSERT INTO t SELECT b FROM u`,
    ["x"],
  ],
  [`CREATE TEMP VIEW v AS SELECT "x" AS "x"; INSERT INTO t SELECT "x" FROM v`, ["x"]],
  [
    `BEGIN; CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET a = "a" || "!"; END; INSERT INTO t VALUES ("x"); COMMIT`,
    ["x!"],
  ],
  [
    `CREATE VIEW v AS SELECT "x", a FROM t; ALTER TABLE t RENAME a TO b; INSERT INTO t (b) VALUES (1)`,
    [1],
  ],
])("double quotes make a string where no column has the name: %s", async (sql, values) => {
  expect(await valuesAfter(sql)).toEqual(values);
});

test("a new form of ALTER TABLE is rolled back with its transaction", async () => {
  const sql = "BEGIN; ALTER TABLE t ALTER a SET NOT NULL; ROLLBACK; INSERT INTO t VALUES (NULL)";
  expect(await valuesAfter(sql)).toEqual([null]);
});

test("most pragmas and empty statements are skipped", async () => {
  const sql = `PRAGMA main."query_only" = 1;; /* a */ ;\n\ufeffINSERT INTO t VALUES (1); -- end`;
  expect(await valuesAfter(sql)).toEqual([1]);
});

test.each([
  "UPDATE orders SET what = 1",
  "UPDATE orders SET what = 1 WHERE rowid = 1",
  "DELETE FROM orders WHERE id = 1",
  "DROP TABLE orders",
  "INSERT INTO t SELECT count(*) FROM orders",
  "INSERT INTO orders VALUES ((SELECT max(id) + 1 FROM orders), 1)",
  "CREATE TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM orders; END; INSERT INTO t VALUES (1)",
])("a table of the cluster only takes rows: %s", async (sql) => {
  await expect(valuesAfter(`INSERT INTO orders VALUES (1, 1); ${sql}`)).rejects.toThrow(
    "can only insert into the cluster's table orders",
  );
});

test("the text's own tables may fill one of the cluster", async () => {
  const sql = `CREATE TABLE u (id, what); INSERT INTO u VALUES (1, 2); INSERT INTO orders SELECT * FROM u;
    CREATE INDEX i ON u (id); CREATE TABLE w AS SELECT * FROM u; INSERT INTO t SELECT what FROM w; DROP TABLE u`;
  expect(await valuesAfter(sql)).toEqual([2]);
});

test.each([
  ["INSERT INTO t VALUES (load_extension('./none'))", "not authorized"],
  ["SET search_path = public;", 'near "SET": syntax error; this looks like SQL for PostgreSQL'],
])("%s is refused", async (sql, why) => {
  await expect(valuesAfter(sql)).rejects.toThrow(why);
});
