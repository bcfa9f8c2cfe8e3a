/**
 * INSERTs that leave keys to SQLite, on a store and on a plain SQLite database: the same rows in the same
 * order, the same failures, the same answers, whatever the keys themselves are.
 */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { onBoth } from "../plain-sqlite.ts";
import { anyThresholds } from "../arbitraries.ts";

/** The key stands first, in the middle, and beside a generated column. */
const tables = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT, b TEXT UNIQUE, c INT DEFAULT 7)",
  "CREATE TABLE t (a INT, 'id' INTEGER NOT NULL PRIMARY KEY, b TEXT UNIQUE, c INT DEFAULT 7)",
  "CREATE TABLE t (a INT, b TEXT UNIQUE, twice INT AS (a * 2), c INT DEFAULT 7, [id] INTEGER, PRIMARY KEY (id)) STRICT",
];
const more = [
  "CREATE TABLE u (n INTEGER PRIMARY KEY, a INT, b TEXT)",
  `CREATE TRIGGER gone AFTER DELETE ON t BEGIN
     INSERT INTO u (a) VALUES (old.a), (old.c); INSERT INTO u SELECT NULL, old.id, CASE WHEN old.a > 2 THEN old.b END;
     INSERT OR REPLACE INTO u (b, n) VALUES ('x', CASE old.a WHEN 3 THEN 5 END) ON CONFLICT (n) DO NOTHING; END`,
  "CREATE VIEW v AS SELECT a, b FROM t",
  `CREATE TRIGGER through INSTEAD OF INSERT ON v BEGIN
     INSERT INTO t (a, b) VALUES (new.a, new.b); UPDATE t SET c = 1 WHERE id = last_insert_rowid(); END`,
];

const pick = (...list: string[]) => fc.constantFrom(...list);
/** No key is given twice, here or there. */
const counting = (text: string) =>
  text
    .replace("PRIMARY KEY (id)", "PRIMARY KEY (id AUTOINCREMENT)")
    .replace(/PRIMARY KEY(?=,)/, "$& AUTOINCREMENT");

const into = pick("INSERT", "INSERT", "INSERT OR REPLACE", "INSERT OR IGNORE", "REPLACE");
const target = pick("t", "main.t", '"T"', "[t]", "'t'", "t AS new_t");
const key = pick(
  "NULL",
  "null",
  "(NULL)",
  "nullif(1, 1)",
  "3",
  "-3",
  "'4'",
  "max(2, 3)",
  "(SELECT n FROM u WHERE 0)",
);
const few = pick("1", "2", "3", "NULL");
/** Of several rows of one statement SQLite may work out the values before it inserts the first. */
const a = pick("1", "2", "3", "NULL", "last_insert_rowid()");
const b = pick("'x'", "'y'", "'(z, '", "NULL", "'w' || 1");
const upsert = pick(
  "",
  "",
  " ON CONFLICT DO NOTHING",
  " ON CONFLICT (b) WHERE b > '' DO NOTHING",
  " ON CONFLICT (b) DO UPDATE SET a = excluded.a + 1 -- why",
);
/** Which of two tables has the higher keys is left open: nothing goes by that. */
const select = pick(
  "SELECT a, b || 'q' FROM t ORDER BY min(a, 1000) DESC, id",
  "SELECT a, n || 's' FROM u WHERE n < 1000",
  "VALUES (1, 'p') UNION ALL SELECT 2, 'o'",
  "WITH w (a) AS (SELECT 1 UNION ALL SELECT a + 1 FROM w WHERE a < 3) SELECT a, 'w' || a FROM w",
  "SELECT DISTINCT a, NULL FROM t WHERE a < 1000 ORDER BY 1 LIMIT 2 OFFSET 1",
);

const sql = (parts: TemplateStringsArray, ...values: fc.Arbitrary<string>[]) =>
  fc.tuple(...values).map((chosen) => parts.map((part, i) => part + (chosen[i] ?? "")).join(""));

const statement = fc.oneof(
  sql`${into} INTO ${target} (a, b) VALUES (${a}, ${b})${upsert}`,
  sql`${into} INTO ${target} (b, id, a) VALUES (${b}, ${key}, ${few}), (${b}, ${key}, ${few})${upsert}`,
  sql`${into} INTO ${target} (a, rowid) VALUES (${a}, ${key})${upsert}`,
  sql`${into} INTO ${target} DEFAULT VALUES`,
  sql`${into} INTO ${target} (a, b) ${select}`,
  sql`${into} INTO ${target} (a, b) SELECT * FROM (${select}) WHERE true${upsert}`,
  sql`${into} INTO ${target} (id, a) SELECT ${key}, a FROM t WHERE a = ${a}${upsert}`,
  sql`WITH given (a, b) AS (${select}), replace AS (SELECT 1) ${into} INTO ${target} (b) SELECT b FROM given`,
  sql`${into} INTO u VALUES (${key}, ${a}, ${b})`,
  sql`${into} INTO u SELECT id, a, b FROM t WHERE id < 1000 AND a = ${a}`,
  sql`${into} INTO u (b, a) SELECT * FROM (SELECT 'j') JOIN (SELECT 5 AS conflict) ON conflict = 5`,
  sql`${into} INTO v VALUES (${a}, ${b})`,
  sql`DELETE FROM t WHERE a = ${a}`,
  sql`INSERT INTO t (a, b) VALUES (${a}, ${b}, 1)`,
  sql`INSERT INTO t (a, none) VALUES (${a}, ${b})`,
);

/** Keys that were chosen, by their rank. @param rows keys and what may refer to them are above 1000 */
function ranked(rows: readonly (readonly unknown[])[], keys: readonly number[]): unknown[][] {
  return rows.map((row) => {
    return row.map((value) => {
      const rank = typeof value === "number" && value > 1000 ? keys.indexOf(value) : -1;
      return rank < 0 ? (typeof value === "number" && value > 1000 ? "gone" : value) : { rank };
    });
  });
}

const shown = ["SELECT id, a, b, c FROM t ORDER BY id", "SELECT n, a, b FROM u ORDER BY n"];

function all(read: (text: string) => readonly (readonly unknown[])[]): unknown[][][] {
  const found = shown.map(read);
  const keys = found.flatMap((rows) => rows.map(([id]) => id as number));
  const [ofT, ofU] = found as [readonly (readonly unknown[])[], readonly (readonly unknown[])[]];
  return [ranked(ofT, keys), ranked(ofU, keys)];
}

describe("keys that an INSERT leaves out", () => {
  test("CR24: all else is as if SQLite had chosen them", () => {
    fc.assert(
      fc.property(
        pick(...tables),
        fc.array(statement, { maxLength: 12 }),
        anyThresholds,
        (table, statements, thresholds) => {
          const plain = new Database(":memory:");
          const store = new SqliteStore({
            path: ":memory:",
            thresholds,
            actor: actorId("a".repeat(32)),
            schema: [table, ...more],
          });
          try {
            for (const text of [table, ...more]) plain.exec(counting(text));
            // What is given lies below, what is chosen above, and no key of one table is one of the other.
            const first = [
              "INSERT INTO t (id) VALUES (1000)",
              "INSERT INTO u (n) VALUES (1000000)",
            ];
            for (const text of first) plain.exec(text);
            const outcome = store.transact(1_780_000_000_000, (transaction) => {
              for (const text of first) transaction.run(text);
              // An INSERT elsewhere, so that last_insert_rowid() is a key that was chosen.
              for (const text of ["INSERT INTO t (b) VALUES ('first')", ...statements]) {
                const [here, there] = onBoth(transaction, plain, text);
                expect(here, text).toEqual(there);
                // SQLite gives the key of a row that was taken back once more, and last_insert_rowid() still tells it.
                if (typeof here === "string") {
                  const another = "INSERT INTO u (a) VALUES (0)";
                  transaction.run(another);
                  plain.exec(another);
                }
                expect(
                  all((query) => transaction.all(query)),
                  text,
                ).toEqual(all((query) => plain.prepare(query).raw().all() as unknown[][]));
              }
            });
            expect(outcome).toMatchObject({ type: "committed" });
            expect(store.check()).toEqual([]);
          } finally {
            store.close();
            plain.close();
          }
        },
      ),
      { numRuns: Number(process.env["PATINA_SQL_RUNS"] ?? deep(18)) },
    );
  });
});
