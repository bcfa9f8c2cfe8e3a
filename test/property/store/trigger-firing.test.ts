/**
 * Random triggers that write into each other's tables, into their own, and through views, on a store and on
 * a plain SQLite database as anybody opens it: the same of them fire, in the same order.
 */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { onBoth } from "../plain-sqlite.ts";
import { anyThresholds } from "../arbitraries.ts";

const t0 = 1_780_000_000_000;
const pick = (...list: string[]) => fc.constantFrom(...list);
const sql = (parts: TemplateStringsArray, ...values: fc.Arbitrary<string>[]) =>
  fc.tuple(...values).map((chosen) => parts.map((part, i) => part + (chosen[i] ?? "")).join(""));

const table = pick("a", "b", "c");
const or = pick("", "", "OR REPLACE ", "OR IGNORE ");
const key = pick("1", "2", "3");

/** Statements of a trigger on a table; `SIDE` is the row that it is about. */
const step = fc.oneof(
  { weight: 3, arbitrary: sql`UPDATE ${or}${table} SET n = n + 1 WHERE k = SIDE.k` },
  sql`UPDATE ${or}${table} SET u = 'x' WHERE k = ${key}`,
  sql`UPDATE ${or}${table} SET k = k + 1 WHERE k = ${key} AND SIDE.n < 3`,
  { weight: 2, arbitrary: sql`INSERT ${or}INTO ${table} (k, u) VALUES (SIDE.k, SIDE.u)` },
  sql`INSERT ${or}INTO ${table} (k, u) SELECT SIDE.k + 1, 'y' WHERE SIDE.k < 3`,
  sql`REPLACE INTO ${table} (k, u) VALUES (${key}, SIDE.u)`,
  { weight: 2, arbitrary: sql`DELETE FROM ${table} WHERE k = ${key}` },
  sql`DELETE FROM ${table} WHERE u = SIDE.u AND k <> SIDE.k`,
  sql`INSERT INTO v VALUES (SIDE.k + 3, 'v')`,
  sql`SELECT RAISE(IGNORE) WHERE SIDE.k = ${key}`,
  sql`INSERT INTO log (what) VALUES ('more ' || SIDE.k)`,
);
const event = pick(
  "INSERT",
  "INSERT",
  "UPDATE",
  "UPDATE OF n",
  "UPDATE OF k, u",
  "DELETE",
  "DELETE",
);
const trigger = fc.record({
  event,
  table,
  time: pick("AFTER", "AFTER", "BEFORE"),
  when: pick("", "", "WHEN SIDE.n < 4 ", "FOR EACH ROW WHEN SIDE.k <> 2 "),
  steps: fc.array(step, { minLength: 1, maxLength: 3 }),
});

const columns = "k INTEGER PRIMARY KEY, u TEXT UNIQUE, n INT NOT NULL DEFAULT 0";
const schema = fc.array(trigger, { minLength: 1, maxLength: 5 }).map((triggers) => [
  `CREATE TABLE a (${columns}); CREATE TABLE b (${columns}); CREATE TABLE c (${columns}, a INT REFERENCES a ON DELETE CASCADE);
   CREATE TABLE log (n INTEGER PRIMARY KEY, what TEXT); CREATE VIEW v AS SELECT k, u FROM a;
   CREATE TRIGGER "v's" INSTEAD OF INSERT ON v BEGIN INSERT INTO log (what) VALUES ('v'); INSERT INTO a (k, u) VALUES (new.k, new.u); END;`,
  ...triggers.map(({ event: on, table: name, time, when, steps }, i) => {
    const side = on === "DELETE" ? "old" : "new";
    const told = `INSERT INTO log (what) VALUES ('${i} ${on} ${name} ' || ${side}.k)`;
    const body = [told, ...steps].map((text) => `${text.replaceAll("SIDE", side)};`).join(" ");
    return `CREATE TRIGGER t${i} ${time} ${on} ON ${name} ${when.replace("SIDE", side)}BEGIN ${body} END`;
  }),
]);

const statement = fc.oneof(
  {
    weight: 2,
    arbitrary: sql`INSERT ${or}INTO ${table} (k, u) VALUES (${key}, ${pick("'x'", "'y'", "'z'", "NULL")})`,
  },
  sql`INSERT INTO c (k, a) SELECT k + 5, k FROM a`,
  sql`REPLACE INTO ${table} (k, u) SELECT k, u FROM ${table}`,
  sql`UPDATE ${or}${table} SET n = n + 1`,
  sql`UPDATE ${or}${table} SET k = ${key} WHERE k = ${key}`,
  sql`UPDATE ${or}${table} SET u = 'x' WHERE k = ${key}`,
  sql`DELETE FROM ${table} WHERE k >= ${key}`,
  sql`INSERT INTO v VALUES (${key}, 'x')`,
);

const shown = ["a", "b", "c", "log"].map((name) => `SELECT * FROM ${name} ORDER BY 1`);

describe("triggers that write where triggers are", () => {
  test("CR20: fire as in plain SQLite: not within themselves, nor for what REPLACE takes away", () => {
    fc.assert(
      fc.property(
        schema,
        fc.array(statement, { maxLength: 10 }),
        anyThresholds,
        (texts, statements, thresholds) => {
          const plain = new Database(":memory:");
          const actor = actorId("a".repeat(32));
          const store = new SqliteStore({ path: ":memory:", thresholds, schema: texts, actor });
          try {
            plain.exec(texts.join(";\n"));
            // Keys that are left out are chosen otherwise; their order is the same.
            const read = (all: (text: string) => readonly (readonly unknown[])[]) =>
              shown.map((text) =>
                all(text).map((row) => (text.includes("log") ? row.slice(1) : row)),
              );
            store.transact(t0, (transaction) => {
              for (const text of statements) {
                const [here, there] = onBoth(transaction, plain, text);
                expect(here, text).toEqual(there);
                expect(
                  read((query) => transaction.all(query)),
                  text,
                ).toEqual(read((query) => plain.prepare(query).raw().all() as unknown[][]));
              }
            });
            expect(store.check()).toEqual([]);
          } finally {
            store.close();
            plain.close();
          }
        },
      ),
      { numRuns: Number(process.env["PATINA_SQL_RUNS"] ?? deep(14)) },
    );
  });
});
