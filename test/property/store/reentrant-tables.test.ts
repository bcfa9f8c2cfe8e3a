/**
 * Random SQL on tables whose rows refer to themselves, to each other and in circles, with all foreign-key
 * actions and with triggers that change the same row again: the same rows as in plain SQLite, here and on
 * a peer.
 */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";

const t0 = 1_780_000_000_000;
const pick = (...list: string[]) => fc.constantFrom(...list);
const sql = (parts: TemplateStringsArray, ...values: fc.Arbitrary<string>[]) =>
  fc.tuple(...values).map((chosen) => parts.map((part, i) => part + (chosen[i] ?? "")).join(""));

const action = pick("CASCADE", "CASCADE", "SET NULL", "SET DEFAULT", "NO ACTION", "RESTRICT");
const deferred = pick("", "", " DEFERRABLE INITIALLY DEFERRED");
const actions = sql`ON UPDATE ${action} ON DELETE ${action}${deferred}`;

/** `k` is the key, `u` another unique column; `p` refers to a row, `q` to one of the other table or of this. */
const tables = fc.oneof(
  sql`CREATE TABLE a (k INTEGER PRIMARY KEY, u INT UNIQUE, p INT DEFAULT 1 REFERENCES a ${actions}, q INT DEFAULT 2 REFERENCES b ${actions}, n INT);
      CREATE TABLE b (k TEXT NOT NULL PRIMARY KEY, u INT UNIQUE, p INT REFERENCES b (u) ${actions}, q INT REFERENCES a (u) ${actions}, n INT)`,
  sql`CREATE TABLE a (k INT NOT NULL PRIMARY KEY REFERENCES a ${actions}, u INT, p INT REFERENCES a ${actions}, q INT, n INT) WITHOUT ROWID;
      CREATE TABLE b (k INT NOT NULL, u INT NOT NULL, p INT, q INT, n INT, PRIMARY KEY (k, u), FOREIGN KEY (p, q) REFERENCES b ${actions})`,
  sql`CREATE TABLE a (k TEXT NOT NULL PRIMARY KEY, u INT, p TEXT REFERENCES a ${actions}, q TEXT, n ANY) STRICT;
      CREATE TABLE b (k INTEGER PRIMARY KEY, u INT UNIQUE REFERENCES b (k) ${actions}, p INT REFERENCES b (u) ${actions}, q INT, n INT)`,
);
const when = pick("BEFORE", "AFTER", "AFTER");
const trigger = fc.oneof(
  { weight: 2, arbitrary: fc.constant("") },
  sql`CREATE TRIGGER one ${when} ${pick("UPDATE", "UPDATE OF p", "INSERT", "DELETE")} ON ${pick("a", "b")} BEGIN
      UPDATE a SET n = ifnull(n, 0) + 1 WHERE n < 5 OR n IS NULL; END`,
  sql`CREATE TRIGGER one AFTER ${pick("UPDATE", "DELETE")} ON ${pick("a", "b")} BEGIN
      INSERT OR IGNORE INTO a (k, u, n) VALUES (OLD.k, OLD.u, 7); END`,
);

const value = pick("1", "2", "3", "4", "NULL");
/** A node chooses other keys than SQLite where they are left out. */
const key = pick("1", "2", "3", "4");
const table = pick("a", "b");
const or = pick("", "", "", "OR REPLACE ", "OR IGNORE ");
const where = fc.oneof(sql`WHERE k = ${value}`, sql`WHERE p = ${value}`, fc.constant(""));
const statement = fc.oneof(
  {
    weight: 4,
    arbitrary: sql`INSERT ${or}INTO ${table} (k, u, p, q, n) VALUES (${key}, ${value}, ${value}, NULL, 0)`,
  },
  sql`INSERT ${or}INTO ${table} (k, u, p, q) VALUES (${key}, ${value}, ${value}, ${value})`,
  { weight: 3, arbitrary: sql`UPDATE ${or}${table} SET k = ${value} ${where}` },
  sql`UPDATE ${or}${table} SET k = k + 1 ${where}`,
  sql`UPDATE ${or}${table} SET u = ${value}, p = ${value} ${where}`,
  sql`UPDATE ${or}${table} SET k = ${value}, u = ${value}, p = ${value}, n = 9 ${where}`,
  sql`UPDATE ${table} SET p = k`,
  sql`UPDATE ${table} SET p = ${value}, q = ${value} ${where}`,
  sql`DELETE FROM ${table} ${where}`,
  sql`SAVEPOINT s; DELETE FROM ${table}; ROLLBACK TO s`,
);
const program = fc.record({
  schema: sql`${tables}; ${trigger}`,
  transactions: fc.array(fc.array(statement, { minLength: 1, maxLength: 4 }), { maxLength: 12 }),
});

function plainRun(db: Database.Database, statements: readonly string[]): boolean {
  db.exec("BEGIN");
  try {
    for (const text of statements) db.exec(text);
    db.exec("COMMIT");
    return true;
  } catch {
    if (db.inTransaction) db.exec("ROLLBACK");
    return false;
  }
}

function rowsOf(store: SqliteStore): unknown[] {
  return ["a", "b"].map((name) => sorted([...store.rows(name)]));
}

function plainRows(db: Database.Database): unknown[] {
  return ["a", "b"].map((name) => {
    return sorted(db.prepare(`SELECT k, u, p, q, n FROM ${name}`).raw().all() as unknown[][]);
  });
}

function sorted(rows: readonly (readonly unknown[])[]): string[] {
  return rows.map((row) => row.map(String).join("|")).sort((a, b) => (a < b ? -1 : 1));
}

describe("tables whose rows change each other", () => {
  test("CR20: hold what plain SQLite holds after any transactions, and so do their peers", () => {
    fc.assert(
      fc.property(program, anyThresholds, ({ schema, transactions }, thresholds) => {
        const plain = new Database(":memory:");
        plain.exec(schema);
        // Without a trigger on updates, SQLite lets OR REPLACE insert a row that refers to nothing (3.54).
        for (const name of ["a", "b"]) {
          plain.exec(`CREATE TRIGGER ${name}_set AFTER UPDATE ON ${name} BEGIN SELECT 1; END`);
        }
        const options = {
          path: ":memory:",
          thresholds,
          schema: [schema],
          actor: actorId("a".repeat(32)),
        };
        const store = new SqliteStore(options);
        const peer = new SqliteStore({ ...options, actor: actorId("b".repeat(32)) });
        try {
          for (const statements of transactions) {
            const parts = statements.flatMap((text) => text.split("; "));
            const outcome = store.transact(t0, (transaction) => {
              for (const text of parts) transaction.run(text);
            });
            expect([parts, outcome.type === "committed"]).toEqual([parts, plainRun(plain, parts)]);
            expect(rowsOf(store), parts.join("; ")).toEqual(plainRows(plain));
          }
          expect(store.check()).toEqual([]);
          const { chunks } = store.serve([{ actor: store.actor, from: 1, to: 1e6 }], 1e9);
          for (const chunk of chunks) peer.receive(t0, [chunk], []);
          expect(rowsOf(peer)).toEqual(plainRows(plain));
          expect(peer.summary()).toEqual(store.summary());
          expect(peer.check()).toEqual([]);
        } finally {
          store.close();
          peer.close();
          plain.close();
        }
      }),
      { numRuns: Number(process.env["PATINA_SQL_RUNS"] ?? deep(14)) },
    );
  });
});
