/**
 * Random UPDATEs of primary keys, with every OR clause, of several rows at once, to keys that others have,
 * had or get, and to keys of another storage class, while rows stand aside. Beside the node plain SQLite
 * has all its rows in one table. Where several rows go to one key, which of them does depends on the order
 * in which SQLite comes to them: what holds in any order is checked then.
 */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { LocalTransaction } from "../../../runtime/engine/store/local/local-transaction.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";

const t0 = 1_780_000_000_000;

/** `n` names the row, whatever its key becomes. */
const schemas = fc.constantFrom(
  "CREATE TABLE t (k INTEGER PRIMARY KEY, u INT UNIQUE, n INT)",
  "CREATE TABLE t (k INT NOT NULL PRIMARY KEY, u INT UNIQUE, n INT)",
  "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY, u INT UNIQUE, n INT)",
  "CREATE TABLE t (k BLOB NOT NULL PRIMARY KEY, u INT UNIQUE, n INT)",
  "CREATE TABLE t (k INT NOT NULL PRIMARY KEY, u INT UNIQUE, n INT) STRICT, WITHOUT ROWID",
  "CREATE TABLE t (k INT NOT NULL, l INT NOT NULL DEFAULT 1, u INT, n INT, PRIMARY KEY (l, k), UNIQUE (u, l))",
  "CREATE TABLE t (k INT NOT NULL PRIMARY KEY, u INT, n INT); CREATE UNIQUE INDEX x ON t (u + 0)",
);
const key = fc.constantFrom("0", "1", "2", "3", "4", "5", "6");
const or = fc.constantFrom(
  "",
  "OR IGNORE ",
  "OR IGNORE ",
  "OR REPLACE ",
  "OR ROLLBACK ",
  "OR FAIL ",
);
const to = fc.oneof(
  key,
  key,
  fc.constantFrom("k + 1", "k - 1", "7 - k", "k / 2", "k % 3", "n", "u"),
  fc.constantFrom("k + 0.0", "CAST(k AS TEXT)", "CAST(k AS BLOB)", "CAST(k AS INT)", "'x'", "-0.0"),
  fc.constantFrom("NULL", "1.5", "CAST(x'ff' AS TEXT)", "(SELECT 5)", "9223372036854775807"),
);
const where = fc.oneof(
  fc.constant(""),
  key.map((k) => `WHERE k = ${k}`),
  key.map((k) => `WHERE k >= ${k}`),
  key.map((n) => `WHERE n = ${n}`),
  key.map((u) => `WHERE u <> ${u}`),
);
const change = fc.tuple(or, to, where).map(([clause, value, which]) => ({ clause, value, which }));
type Change = typeof change extends fc.Arbitrary<infer T> ? T : never;

const other = fc.oneof(
  fc.tuple(key, key).map(([k, u]) => `INSERT OR REPLACE INTO t (k, u, n) VALUES (${k}, ${u}, 9)`),
  fc.tuple(key, where).map(([u, which]) => `UPDATE OR IGNORE t SET u = ${u} ${which}`),
  fc.tuple(key, where).map(([u, which]) => `UPDATE OR REPLACE t SET k = k + 1, u = ${u} ${which}`),
  fc.constantFrom("SAVEPOINT s", "DELETE FROM t WHERE k = 3", "DELETE FROM t WHERE n = 9"),
);
const step = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      at: fc.nat(1),
      changes: fc.array(change, { minLength: 1, maxLength: 3 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ at: fc.nat(1), sql: fc.array(other, { minLength: 1, maxLength: 3 }) }),
  },
  { weight: 1, arbitrary: fc.record({ from: fc.nat(1) }) },
);
/** The unique values of the rows that each node writes before it hears of the other. */
const few = fc.array(fc.constantFrom(1, 1, 2), { minLength: 1, maxLength: 4 });

type Row = readonly [k: unknown, u: unknown, n: unknown];

function all(transaction: LocalTransaction): Row[] {
  const rows = transaction.all(
    "SELECT k, u, n FROM t UNION ALL SELECT k, u, n FROM patina_aside_t",
  );
  return rows.map((row) => [...row] as unknown as Row);
}

function sorted(rows: readonly Row[]): string[] {
  return rows.map((row) => JSON.stringify(row.map(plainly))).sort();
}

function plainly(value: unknown): unknown {
  if (value instanceof Uint8Array) return { bytes: Buffer.from(value).toString("hex") };
  if (typeof value === "object" && value !== null && "real" in value) return value.real;
  return typeof value === "bigint" ? Number(value) : value;
}

interface Plain {
  readonly error: string | null;
  readonly after: Row[];
  /** How many rows are meant. */
  readonly meant: number;
  /** The rows where nothing is in the way of any. */
  readonly wanted: Row[];
}

/** What plain SQLite makes of it. */
function plain(schema: string, rows: readonly Row[], { clause, value, which }: Change): Plain {
  const db = new Database(":memory:");
  try {
    db.exec(schema.replace("INT UNIQUE", "INT").replace(/, UNIQUE \(u, l\)|; CREATE UNIQUE.*/, ""));
    const into = db.prepare("INSERT INTO t (k, u, n) VALUES (?, ?, ?)");
    for (const row of rows) into.run(...row.map(stored));
    const meant = db.prepare(`SELECT count(*) FROM t ${which}`).pluck().get() as number;
    let error: string | null = null;
    try {
      db.prepare(`UPDATE ${clause.replace("ROLLBACK", "ABORT")}t SET k = ${value} ${which}`).run();
    } catch (thrown) {
      error = (thrown as Error).message;
    }
    const read = (table: string) => db.prepare(`SELECT k, u, n FROM ${table}`).raw().all() as Row[];
    const after = read("t");
    const type = db.prepare("SELECT type FROM pragma_table_info('t') WHERE name = 'k'").pluck();
    db.exec(`CREATE TABLE free (k ${type.get() as string}, u INT, n INT)`);
    const beside = db.prepare("INSERT INTO free VALUES (?, ?, ?)");
    for (const row of rows) beside.run(...row.map(stored));
    db.exec(`UPDATE free SET k = ${value} ${which}`);
    return { error, after, meant, wanted: read("free") };
  } finally {
    db.close();
  }
}

function stored(value: unknown): unknown {
  if (typeof value === "number" && Number.isSafeInteger(value)) return BigInt(value);
  return typeof value === "object" && value !== null && "real" in value ? value.real : value;
}

/** What holds in whatever order SQLite comes to the rows. */
function checkAnyOrder(
  clause: string,
  before: readonly Row[],
  after: readonly Row[],
  wanted: Row[],
) {
  const [had, has, would] = [sorted(before), sorted(after), sorted(wanted)];
  if (clause === "OR REPLACE ") {
    // SQLite changes a row again that has come to the key of one that it was still to come to.
    const data = (rows: readonly Row[]) => sorted(rows.map(([, u, n]) => [null, u, n]));
    expect(data(before)).toEqual(expect.arrayContaining(data(after)));
    expect(after.length).toBeGreaterThan(0);
    return;
  }
  expect(has.length).toBe(had.length);
  if (clause !== "OR IGNORE ") expect(has).toEqual(would);
  expect([...had, ...would]).toEqual(expect.arrayContaining(has));
  const taken = new Set([...before, ...after, [null]].map(([k]) => JSON.stringify(plainly(k))));
  for (const [k] of wanted) expect(taken).toContain(JSON.stringify(plainly(k)));
}

function sync(from: SqliteStore, to: SqliteStore): void {
  const wants = from.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
  const { chunks, overwritten } = from.serve(wants, Number.MAX_SAFE_INTEGER);
  to.receive(t0, chunks, overwritten);
}

function shown(store: SqliteStore): unknown {
  return [[...store.rows("t")], store.conflicts(), store.summary(), store.check()];
}

const refusals = /constraint failed|datatype mismatch|UTF-8|cannot store/;

describe("keys that change while rows stand aside", () => {
  test("CR25: go to who may have them, and never harm the node", () => {
    let compared = 0;
    fc.assert(
      fc.property(
        schemas,
        few,
        few,
        fc.array(step, { minLength: 1, maxLength: 8 }),
        anyThresholds,
        (schema, ours, theirs, steps, thresholds) => {
          const [a, b] = ["a", "b"].map((letter) => {
            return new SqliteStore({
              path: ":memory:",
              thresholds,
              actor: actorId(letter.repeat(32)),
              schema: [schema],
            });
          }) as [SqliteStore, SqliteStore];
          const stores = [a, b];
          let wallMs = t0;
          try {
            [ours, theirs].forEach((list, node) => {
              list.forEach((u, i) => {
                const n = 2 * i + node;
                stores[node]?.transact(wallMs++, (transaction) => {
                  transaction.run(`INSERT OR IGNORE INTO t (k, u, n) VALUES (${n}, ${u}, ${n})`);
                });
              });
            });
            sync(a, b);
            sync(b, a);
            for (const step of steps) {
              if ("from" in step) {
                sync(stores[step.from] as SqliteStore, stores[1 - step.from] as SqliteStore);
                continue;
              }
              const store = stores[step.at] as SqliteStore;
              const outcome = store.transact(wallMs++, (transaction) => {
                if ("sql" in step) {
                  for (const sql of step.sql) transaction.run(sql);
                  return;
                }
                for (const change of step.changes) {
                  const before = all(transaction);
                  const expected = plain(schema, before, change);
                  const { clause, value, which } = change;
                  let error: string | null = null;
                  try {
                    transaction.run(`UPDATE ${clause}t SET k = ${value} ${which}`);
                  } catch (thrown) {
                    error = (thrown as Error).message;
                  }
                  if (error !== null) {
                    expect(error).toMatch(refusals);
                    if (!error.includes("UTF-8")) expect(expected.error).not.toBeNull();
                    // SQLite itself undoes some statements by half: then nothing stays.
                    if (clause === "OR ROLLBACK " || /mismatch|UTF-8/.test(error)) return;
                    expect(sorted(all(transaction))).toEqual(sorted(before));
                    continue;
                  }
                  compared++;
                  const after = all(transaction);
                  if (expected.meant < 2) {
                    expect(expected.error).toBeNull();
                    expect(sorted(after)).toEqual(sorted(expected.after));
                    continue;
                  }
                  checkAnyOrder(clause, before, after, expected.wanted);
                }
              });
              if (outcome.type === "failed") expect(outcome.error).toMatch(refusals);
              expect(store.check()).toEqual([]);
            }
            for (const [from, to] of [
              [a, b],
              [b, a],
              [a, b],
            ] as const)
              sync(from, to);
            expect(shown(b)).toEqual(shown(a));
            expect(b.check()).toEqual([]);
          } finally {
            for (const store of stores) store.close();
          }
        },
      ),
      { numRuns: deep(21) },
    );
    expect(compared).toBeGreaterThan(0);
  });
});
