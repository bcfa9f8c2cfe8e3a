/** SQLite itself is the oracle of the bound on how large a query's values can get. */
import Database from "better-sqlite3";
import fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { resultBytes } from "../../runtime/live/process/queries/function-sizes.ts";
import type { Instruction } from "../../runtime/live/process/queries/nondeterminism.ts";
import { bytesOfRound, columnBytes } from "../../runtime/live/process/queries/value-sizes.ts";
import { deep } from "../depth.ts";

const db = new Database(":memory:");
afterAll(() => void db.close());
db.exec("CREATE TABLE t (x)");
const quotes = `"'\\`.repeat(columnBytes).slice(0, columnBytes);
const json = JSON.stringify({ a: quotes.slice(0, 100) });
const parameters = { short: "%30d", long: quotes.repeat(20) };

/** Every function that the bound knows, with the numbers of arguments that it takes. */
const functions = (
  db.prepare("SELECT DISTINCT name, narg, type FROM pragma_function_list").all() as {
    name: string;
    narg: number;
    type: string;
  }[]
).filter(({ name }) => {
  const small = { bytes: 1, padding: 0 };
  return /^\w+$/.test(name) && resultBytes(name, [small, small, small], 7) < Infinity;
});
const growing = /^(?:hex|quote|concat|json_(?:array|object|quote)|replace|printf|group_concat)/;

const { expression } = fc.letrec<{ expression: string }>((tie) => {
  const inner = tie("expression");
  const callOf = (some: typeof functions) =>
    fc.constantFrom(...some).chain(({ name, narg, type }) => {
      const count =
        narg < 0 ? { minLength: 1, maxLength: 4 } : { minLength: narg, maxLength: narg };
      const call = fc.array(inner, count).map((args) => `${name}(${args.join(", ")})`);
      return type === "s" ? call : call.map((text) => `(SELECT ${text} FROM (SELECT x))`);
    });
  const two = fc.tuple(inner, inner);
  return {
    expression: fc.oneof(
      { maxDepth: 4, depthSize: "large" },
      fc.constantFrom(
        "x",
        "x",
        "x",
        "'$.a'",
        "'%s%900d'",
        "'%J'",
        "@short",
        "@long",
        "NULL",
        "999",
      ),
      callOf(functions),
      callOf(functions.filter(({ name }) => growing.test(name))),
      two.map(([a, b]) => `(${a} || ${b})`),
      two.map(([a, b]) => `CASE WHEN x < 'z' THEN ${a} ELSE ${b} END`),
      inner.map((a) => `(length(${a}) + 1)`),
      inner.map((a) => `CAST(${a} AS BLOB)`),
    ),
  };
});

/** Ways to hand a value on to the next query, which may use it many times. */
const handOn: readonly ((value: string, from: string) => string)[] = [
  (value, from) => `SELECT ${value} AS x FROM ${from}`,
  (value, from) => `SELECT ${value} AS x FROM ${from} LIMIT 9 OFFSET 0`,
  (value, from) => `SELECT DISTINCT ${value} AS x FROM ${from} ORDER BY 1`,
  (value, from) => `SELECT ${value} AS x FROM ${from} UNION ALL SELECT 1 WHERE 0 LIMIT 9 OFFSET 0`,
  (value, from) => `SELECT ${value} AS x FROM ${from} GROUP BY x`,
  (value, from) => `WITH m AS MATERIALIZED (SELECT ${value} AS x FROM ${from}) SELECT x FROM m`,
];

const query = fc
  .array(fc.tuple(fc.constantFrom(...handOn), expression), { minLength: 1, maxLength: 4 })
  .map((steps) => steps.reduce((from, [step, value]) => `(${step(value, from)})`, "t"))
  .map((from) => `SELECT x FROM ${from}`);

test("LQ07: no query makes a value much longer than its bytecode says that it works on", () => {
  let long = 0;
  const isBounded = (sql: string, row: string): void => {
    db.exec("DELETE FROM t");
    db.prepare("INSERT INTO t VALUES (?)").run(row);
    let bound: number;
    let value: unknown;
    try {
      bound = bytesOfRound(
        db.prepare(`EXPLAIN ${sql}`).all(parameters) as Instruction[],
        parameters,
      );
      if (bound > 1e6) return;
      value = db.prepare(sql).pluck().get(parameters);
    } catch (error) {
      if (error instanceof Database.SqliteError) return;
      throw error;
    }
    const length = typeof value === "string" || value instanceof Buffer ? value.length : 0;
    if (length > 1000) long++;
    // JSON writes a control character with six.
    expect(length).toBeLessThanOrEqual(3 * (bound + columnBytes));
  };
  const runs = deep(6000);
  fc.assert(fc.property(query, fc.constantFrom(quotes, json), isBounded), { numRuns: runs });
  expect(long).toBeGreaterThan(runs / 100);
});
