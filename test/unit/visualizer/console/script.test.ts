import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import {
  placeOf,
  type ScriptStatement,
  splitScript,
} from "../../../../visualizer/console/sql/script.ts";

test("a script is split at semicolons outside quotes and comments", () => {
  const text = `select ';', "a;""b", [c;] -- ;\n; /* ; */ ;with x(a) as (select 1) delete from t; SELECT 'open;`;
  expect(splitScript(text).map(({ verb, sql }) => [verb, sql])).toEqual([
    ["SELECT", `select ';', "a;""b", [c;] -- ;\n`],
    ["DELETE", "with x(a) as (select 1) delete from t"],
    ["SELECT", "SELECT 'open;"],
  ]);
});

const db = new DatabaseSync(":memory:");
db.exec("CREATE TABLE t (a, b)");

function messageOf(sql: string): string {
  try {
    db.prepare(sql);
    return "";
  } catch (error) {
    return (error as Error).message;
  }
}

test.each([
  "SELECT a, b,«,» a, b FROM t",
  "SELECT (SELECT a FROM t), «FROM» t WHERE a IN (SELECT b FROM t)",
  "SELECT 'c', «c» FROM t",
  "SELECT t.a, «t.c» FROM t",
  'SELECT a FROM «"No Such"»',
  "SELECT «nope»(a) FROM t",
  "INSERT INTO t (a, «c») VALUES (1, 2)",
  "SELECT a FROM t «WHERE»",
  "SELECT «'open»",
])("the error is placed in %s", async (marked) => {
  const sql = marked.replace(/[«»]/g, "");
  const message = messageOf(sql);
  const [statement] = splitScript(sql) as [ScriptStatement];
  const { from, to } = await placeOf(statement, message, (start) =>
    Promise.resolve(messageOf(start) === message),
  );
  expect(`${sql.slice(0, from)}«${sql.slice(from, to)}»${sql.slice(to)}`).toBe(marked);
});
