/**
 * Rows that leave columns to their defaults, on a store and on a plain SQLite database whose clock and chance
 * are the same: whatever statement inserts them, a default is worked out as often as SQLite does, and peers
 * get what it gave.
 */
import Database from "better-sqlite3";
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { VirtualFunctions } from "../../../runtime/engine/store/virtual-functions.ts";
import { deep } from "../../depth.ts";
import { onBoth } from "../plain-sqlite.ts";
import { anyThresholds } from "../arbitraries.ts";

const t0 = 1_780_000_000_000;
const pick = (...list: string[]) => fc.constantFrom(...list);
const sql = (parts: TemplateStringsArray, ...values: fc.Arbitrary<string>[]) =>
  fc.tuple(...values).map((chosen) => parts.map((part, i) => part + (chosen[i] ?? "")).join(""));

const text = pick(
  "CURRENT_TIMESTAMP",
  "(datetime('subsec'))",
  "(hex(randomblob(2)))",
  "(json_array(random()))",
  "word",
  "(char(97, 98))",
);
const integer = pick("(unixepoch())", "(random())", "(abs(random() % 3))", "(1 + 1)", "-'5'", "7");
const any = fc.oneof(text, integer, pick("NULL", "(randomblob(3))", "(1 / 3.0)", "(nullif(1, 1))"));
const key = pick(
  "id TEXT PRIMARY KEY NOT NULL DEFAULT (lower(hex(randomblob(16))))",
  "id INTEGER PRIMARY KEY NOT NULL DEFAULT (abs(random() % 9))",
  "id INT PRIMARY KEY NOT NULL DEFAULT (abs(random() % 9))",
  "id ANY_TEXT NOT NULL DEFAULT (strftime('%f', 'now') || random()) PRIMARY KEY",
);
const tables = fc
  .tuple(key, text, integer, any, any, pick("", " WITHOUT ROWID"))
  .map(([id, a, b, c, d, last]) => [
    `CREATE TABLE t (${id}, a TEXT NOT NULL DEFAULT ${a}, b INTEGER DEFAULT ${b} CHECK (b <> 2), long AS (length(a)), c DEFAULT ${c}, d NUMERIC UNIQUE DEFAULT ${d})${last}`,
    `CREATE TABLE u (n INTEGER PRIMARY KEY, t DEFAULT ${c} REFERENCES t ON DELETE SET DEFAULT ON UPDATE CASCADE, a NOT NULL DEFAULT ${a})`,
    "CREATE TRIGGER log AFTER DELETE ON t BEGIN INSERT INTO u (n) VALUES ((SELECT ifnull(max(n), 0) + 1 FROM u)); END",
  ]);

const verb = pick("INSERT", "INSERT OR REPLACE", "INSERT OR IGNORE", "REPLACE");
const id = pick("1", "2", "3", "'x'");
const value = pick("1", "2", "NULL", "'y'");
const upsert = pick(
  "",
  "",
  " ON CONFLICT DO NOTHING",
  " ON CONFLICT (id) DO UPDATE SET a = excluded.a, c = excluded.d",
);
const next = "(SELECT ifnull(max(n), 0) + 1 FROM u)";
const statement = fc.oneof(
  sql`${verb} INTO t (id) VALUES (${id})${upsert}`,
  sql`${verb} INTO t (id, c) VALUES (${id}, ${value}), (${id}, ${value})${upsert}`,
  sql`${verb} INTO t (id, a, b) VALUES (${id}, NULL, ${value})${upsert}`,
  sql`${verb} INTO t (d, id) SELECT n, 'n' || n FROM u WHERE n < 3`,
  sql`INSERT INTO t (id, b) VALUES (${id}, ${value}) RETURNING a, c, d`,
  sql`${verb} INTO u (n, t) VALUES (${pick(next)}, ${id})`,
  sql`${verb} INTO u (n) VALUES (${pick(next)})`,
  sql`UPDATE t SET id = ${id} WHERE id = ${id}`,
  sql`UPDATE OR REPLACE t SET a = NULL, d = ${value} WHERE id = ${id}`,
  sql`DELETE FROM t WHERE id = ${id}`,
);
/** Of an INTEGER PRIMARY KEY the store chooses another than SQLite. */
const keyless = sql`${verb} INTO ${pick("t DEFAULT VALUES", "t (b) VALUES (1), (3)", "t (a) SELECT a FROM t LIMIT 2")}`;

const shown = [
  "SELECT id, a, b, c, d, long FROM t ORDER BY id",
  "SELECT n, t, a FROM u ORDER BY n",
];

test("CR04: defaults are worked out as often as in SQLite, and once for all nodes", () => {
  fc.assert(
    fc.property(
      tables,
      fc.array(fc.oneof({ weight: 3, arbitrary: statement }, keyless), { maxLength: 12 }),
      anyThresholds,
      (schema, statements, thresholds) => {
        const prepare = (db: Database.Database) => new VirtualFunctions("a", t0).install(db);
        const plain = new Database(":memory:");
        prepare(plain);
        const options = { path: ":memory:", thresholds, schema, prepare };
        const store = new SqliteStore({ ...options, actor: actorId("a".repeat(32)) });
        const peer = new SqliteStore({ ...options, actor: actorId("b".repeat(32)) });
        const read = (from: SqliteStore): unknown[] => {
          let rows: unknown[] = [];
          from.transact(t0, (transaction) => {
            rows = shown.map((query) => transaction.all(query));
          });
          return rows;
        };
        try {
          for (const one of schema) plain.exec(one);
          const isChosen =
            schema[0]?.includes("INTEGER PRIMARY KEY NOT NULL") === true &&
            !schema[0].endsWith("ROWID");
          store.transact(t0, (transaction) => {
            for (const one of statements) {
              if (isChosen && !one.includes("id")) continue;
              const [here, there] = onBoth(transaction, plain, one);
              expect(here, one).toEqual(there);
              for (const query of shown) {
                const found = plain.prepare(query).raw().safeIntegers().all() as unknown[][];
                const rows = transaction.all(query).map((row) => row.map(String));
                expect(rows, one).toEqual(found.map((row) => row.map(shownValue)));
              }
            }
          });
          const { chunks } = store.serve([{ actor: store.actor, from: 1, to: 1e6 }], 1e9);
          for (const chunk of chunks) peer.receive(t0, [chunk], []);
          expect(read(peer)).toEqual(read(store));
          expect(peer.summary()).toEqual(store.summary());
          expect([store.check(), peer.check()]).toEqual([[], []]);
        } finally {
          store.close();
          peer.close();
          plain.close();
        }
      },
    ),
    { numRuns: Number(process.env["PATINA_SQL_RUNS"] ?? deep(18)) },
  );
});

/** As the store's value shows itself. */
function shownValue(value: unknown): string {
  return String(value instanceof Uint8Array ? new Uint8Array(value) : value);
}
