/**
 * Rows that stand aside since others have their unique values, under random UPDATEs and DELETEs with
 * foreign-key actions of every kind. Beside each node plain SQLite has all its rows in tables without
 * UNIQUE, and does the same: what stood aside must have gone, changed and stayed as it did there. In the
 * end all nodes show the same and put the same aside.
 */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";

const t0 = 1_780_000_000_000;
const tables = ["person", "desk", "pass", "tally"] as const;
const columns = {
  person: "id, mail, boss",
  desk: "id, person, seat",
  pass: "id, desk, code",
  tally: "id, n",
};
/** What people have triggers for: to count, to follow by hand, to mark what has changed. */
const triggers = [
  "CREATE TRIGGER gone AFTER DELETE ON desk BEGIN UPDATE tally SET n = n + 1; END",
  "CREATE TRIGGER sat AFTER UPDATE OF seat ON desk WHEN NEW.seat > 1 BEGIN UPDATE tally SET n = n + NEW.seat; END",
  "CREATE TRIGGER left AFTER DELETE ON pass BEGIN DELETE FROM desk WHERE id = OLD.desk; END",
  "CREATE TRIGGER moved AFTER UPDATE OF desk ON pass BEGIN UPDATE pass SET code = NULL WHERE pass.id = NEW.id; END",
];

const action = fc.constantFrom(
  "CASCADE",
  "CASCADE",
  "SET NULL",
  "SET DEFAULT",
  "RESTRICT",
  "NO ACTION",
);
const actions = fc.record({ onDelete: action, onUpdate: action }).map(({ onDelete, onUpdate }) => {
  return `ON DELETE ${onDelete} ON UPDATE ${onUpdate}`;
});
const schemas = fc.record({
  // Within a table, what RESTRICT refuses depends on which row SQLite comes to first.
  boss: actions.map((clauses) => clauses.replaceAll("RESTRICT", "NO ACTION")),
  person: actions,
  desk: actions,
  keys: fc.constantFrom("INTEGER PRIMARY KEY", "INT NOT NULL PRIMARY KEY"),
  firing: fc.subarray(triggers),
});
type Schema = typeof schemas extends fc.Arbitrary<infer T> ? T : never;

function statementsOf({ boss, person, desk, keys, firing }: Schema, unique: string): string[] {
  return [
    `CREATE TABLE person (id ${keys}, mail TEXT COLLATE NOCASE ${unique}, boss INT DEFAULT 1 REFERENCES person ${boss})`,
    `CREATE TABLE desk (id TEXT NOT NULL PRIMARY KEY, person INT DEFAULT 1 REFERENCES person (id) ${person}, seat INT ${unique}, CHECK (seat < 9))`,
    `CREATE TABLE pass (id ${keys}, desk TEXT REFERENCES desk ${desk}, code INT ${unique})`,
    "CREATE TABLE tally (id INTEGER PRIMARY KEY, n INT)",
    ...firing,
  ];
}

const id = fc.constantFrom("1", "2", "3", "4", "5", "6");
const some = fc.constantFrom("1", "2", "3", "4", "NULL");
const few = fc.constantFrom("1", "1", "2", "NULL");
const mail = fc.constantFrom("'a'", "'A'", "'b'", "NULL");
const insert = fc.oneof(
  fc.tuple(id, mail, some).map((row) => `INSERT INTO person VALUES (${row.join(", ")})`),
  fc.tuple(id, some, few).map((row) => `INSERT INTO desk VALUES (${row.join(", ")})`),
  fc.tuple(id, some, few).map((row) => `INSERT INTO pass VALUES (${row.join(", ")})`),
);
/** What two nodes write before they hear of each other: the first has odd keys, the second even ones. */
const first = fc.array(fc.tuple(mail, few, few, fc.boolean()), { minLength: 2, maxLength: 3 });
function firstRows(rows: readonly (readonly [string, string, string, boolean])[], node: number) {
  return rows.flatMap(([who, seat, code, hasBoss], i) => {
    const key = 2 * i + node + 1;
    const boss = hasBoss && i > 0 ? key - 2 : "NULL";
    return [
      `INSERT OR IGNORE INTO person VALUES (${key}, ${who}, ${boss})`,
      `INSERT OR IGNORE INTO desk SELECT ${key}, id, ${seat} FROM person WHERE id = ${key}`,
      `INSERT OR IGNORE INTO pass SELECT ${key}, id, ${code} FROM desk WHERE id = ${key}`,
    ];
  });
}
const where = fc.oneof(
  fc.tuple(id).map(([key]) => `id = ${key}`),
  fc.constantFrom("1", "id > 2", "id IN (VALUES (1), (3))"),
);
/** Of one row: else the order in which SQLite comes to them decides who gets a key. */
const or = fc.constantFrom("", "OR IGNORE ", "OR REPLACE ");
const change = fc.oneof(
  fc
    .tuple(fc.constantFrom(...tables), where)
    .map(([table, which]) => `DELETE FROM ${table} WHERE ${which}`),
  mail.map((value) => `DELETE FROM person AS p WHERE p.mail = ${value}`),
  some.map((value) => `DELETE FROM desk WHERE desk.seat = ${value}`),
  fc.tuple(mail, where).map(([value, which]) => `UPDATE person SET mail = ${value} WHERE ${which}`),
  fc.tuple(some, where).map(([value, which]) => `UPDATE person SET boss = ${value} WHERE ${which}`),
  fc
    .tuple(or, fc.constantFrom("person", "desk", "pass"), id, id)
    .map(
      ([clause, table, to, from]) => `UPDATE ${clause}${table} SET id = ${to} WHERE id = ${from}`,
    ),
  fc.constantFrom("person", "pass").map((table) => `UPDATE ${table} SET id = id - 1`),
  fc
    .tuple(some, where)
    .map(([value, which]) => `UPDATE desk SET seat = seat + ${value} WHERE ${which}`),
  fc.tuple(some, where).map(([value, which]) => `UPDATE pass SET desk = ${value} WHERE ${which}`),
);
const steps = fc.array(
  fc.oneof(
    { weight: 1, arbitrary: fc.record({ at: fc.nat(1), insert }) },
    { weight: 6, arbitrary: fc.record({ at: fc.nat(1), change }) },
    { weight: 2, arbitrary: fc.record({ from: fc.nat(1) }) },
  ),
  { minLength: 5, maxLength: 20 },
);

function sync(from: SqliteStore, to: SqliteStore): void {
  const wants = from.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
  const { chunks, overwritten } = from.serve(wants, Number.MAX_SAFE_INTEGER);
  to.receive(t0, chunks, overwritten);
}

/** All living rows, wherever they stand. */
function all(store: SqliteStore): Record<string, unknown[][]> {
  const found: Record<string, unknown[][]> = {};
  store.transact(t0, (transaction) => {
    for (const table of tables) {
      const from = (name: string) => `SELECT ${columns[table]} FROM ${name}`;
      const aside = table === "tally" ? "" : ` UNION ALL ${from(`patina_aside_${table}`)}`;
      const both = `${from(table)}${aside} ORDER BY id`;
      found[table] = transaction.all(both).map((row) => [...row]);
    }
  });
  return found;
}

/** What plain SQLite makes of it; a text: why it refuses. */
function plainly(schema: Schema, rows: Record<string, unknown[][]>, sql: string) {
  const db = new Database(":memory:");
  try {
    db.pragma("foreign_keys = OFF");
    for (const statement of statementsOf(schema, "")) db.exec(statement);
    for (const table of tables) {
      const places = columns[table].replaceAll(/\w+/g, "?");
      const into = db.prepare(`INSERT INTO ${table} VALUES (${places})`);
      for (const row of rows[table] ?? []) into.run(...row);
    }
    db.pragma("foreign_keys = ON");
    let changes: number;
    try {
      changes = db.prepare(sql).run().changes;
    } catch (error) {
      return (error as Error).message;
    }
    const after = Object.fromEntries(
      tables.map((table) => [
        table,
        db.prepare(`SELECT ${columns[table]} FROM ${table} ORDER BY id`).raw().all(),
      ]),
    );
    return { changes, after };
  } finally {
    db.close();
  }
}

function shown(store: SqliteStore): unknown {
  return {
    rows: tables.map((table) => [...store.rows(table)]),
    conflicts: store.conflicts(),
    summary: store.summary(),
    problems: store.check(),
  };
}

describe("rows that stand aside", () => {
  test("CR25: change, go and follow what they refer to as in a table that holds them all", () => {
    let compared = 0;
    fc.assert(
      fc.property(
        schemas,
        first,
        first,
        steps,
        anyThresholds,
        (schema, ours, theirs, history, thresholds) => {
          const stores = ["a", "b", "c"].map(
            (letter) =>
              new SqliteStore({
                path: ":memory:",
                thresholds,
                actor: actorId(letter.repeat(32)),
                schema: statementsOf(schema, "UNIQUE"),
              }),
          );
          const [a, b, c] = stores as [SqliteStore, SqliteStore, SqliteStore];
          let wallMs = t0;
          const run = (store: SqliteStore, sql: string) => {
            let changes = 0;
            const outcome = store.transact(wallMs++, (transaction) => {
              changes = transaction.run(sql);
            });
            return { outcome, changes };
          };
          try {
            run(a, "INSERT INTO tally VALUES (1, 0)");
            for (const sql of firstRows(ours, 0)) run(a, sql);
            for (const sql of firstRows(theirs, 1)) run(b, sql);
            sync(a, b);
            sync(b, a);
            for (const step of history) {
              if ("from" in step) {
                sync(stores[step.from] as SqliteStore, stores[1 - step.from] as SqliteStore);
                continue;
              }
              const store = stores[step.at] as SqliteStore;
              if ("insert" in step) {
                run(store, step.insert);
                continue;
              }
              const before = all(store);
              const aside = store.counts().aside;
              const hadDangling = store.conflicts().some(({ kind }) => kind === "foreign key");
              const expected = plainly(schema, before, step.change);
              const { outcome, changes } = run(store, step.change);
              if (outcome.type === "failed") {
                expect(all(store)).toEqual(before);
                if (typeof expected === "string") continue;
                // Here values are unique, and no row can be made to refer to one that stands aside.
                expect(step.change).toMatch(/^UPDATE/);
                const why = aside > 0 ? /^(UNIQUE|FOREIGN KEY) constraint/ : /^UNIQUE constraint/;
                expect(outcome.error).toMatch(why);
                continue;
              }
              // SQLite counts: a row that goes and referred to nothing makes up for one that refers to nothing now.
              if (hadDangling && expected === "FOREIGN KEY constraint failed") continue;
              expect(all(store)).toEqual((expected as { readonly after: unknown }).after);
              // Of rows that go along with others of their table SQLite counts those that it comes to first.
              if (!step.change.startsWith("DELETE FROM person")) {
                expect(expected).toMatchObject({ changes });
              }
              if (aside > 0) compared++;
            }
            for (const [from, to] of [
              [a, b],
              [b, c],
              [c, a],
              [a, b],
            ] as const)
              sync(from, to);
            const expected = shown(a);
            expect(expected).toMatchObject({ problems: [] });
            for (const store of [b, c]) expect(shown(store)).toEqual(expected);
          } finally {
            for (const store of stores) store.close();
          }
        },
      ),
      { numRuns: deep(5) },
    );
    expect(compared).toBeGreaterThan(0);
  });
});
