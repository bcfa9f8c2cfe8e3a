import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { deep } from "../../../../../depth.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

const users = "CREATE TABLE users (id INTEGER NOT NULL PRIMARY KEY, email TEXT, note TEXT)";
const byEmail = "CREATE UNIQUE INDEX users_email ON users (lower(email))";
const members =
  "CREATE TABLE members (id INTEGER NOT NULL PRIMARY KEY, team TEXT, deleted_at TEXT, doc TEXT)";
const byTeam = "CREATE UNIQUE INDEX one_a_team ON members (team) WHERE deleted_at IS NULL";

const conflicts = (store: SqliteStore) =>
  store.conflicts().map(({ kind, table, key, constraint }) => [kind, table, ...key, constraint]);

function exchange(...stores: SqliteStore[]): void {
  for (let i = 0; i < 2; i++)
    for (const from of stores) for (const to of stores) if (from !== to) sync(from, to);
}

describe("UNIQUE on expressions and on some rows", () => {
  const open = storeMaker();

  test("CR15: of two rows equal by an expression, the first is in the table on every node until it frees the value", () => {
    const [a, b] = [open("a", [users, byEmail]), open("b", [users, byEmail])];
    sql(a, "INSERT INTO users VALUES (1, 'Ann@x', 'a')");
    sql(b, "INSERT INTO users VALUES (2, 'ann@X', 'b')");
    exchange(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "users")).toEqual([[1, "Ann@x", "a"]]);
      expect(conflicts(store)).toEqual([["unique", "users", 2, "UNIQUE"]]);
    }
    expect(fullState(a)).toEqual(fullState(b));
    // What no index reads leaves the order alone.
    sql(a, "UPDATE users SET note = 'c'");
    exchange(a, b);
    expect(rows(b, "users")).toEqual([[1, "Ann@x", "c"]]);
    sql(b, "UPDATE users SET email = 'eve@x' WHERE id = 1");
    exchange(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "users").map(([id]) => id)).toEqual([1, 2]);
      expect(conflicts(store)).toEqual([]);
    }
  });

  test("CR15: rows collide where both are in a partial index, and no longer when one leaves it", () => {
    const [a, b] = [open("a", [members, byTeam]), open("b", [members, byTeam])];
    sql(a, "INSERT INTO members VALUES (1, 'red', NULL, ''), (3, 'red', '2020', '')");
    sql(b, "INSERT INTO members VALUES (2, 'red', NULL, '')");
    exchange(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "members").map(([id]) => id)).toEqual([1, 3]);
      expect(conflicts(store)).toEqual([["unique", "members", 2, "UNIQUE"]]);
    }
    sql(b, "UPDATE members SET deleted_at = '2021' WHERE id = 1");
    exchange(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "members").map(([id]) => id)).toEqual([1, 2, 3]);
      expect(conflicts(store)).toEqual([]);
    }
    // Two come back at once.
    sql(a, "UPDATE members SET deleted_at = '2022' WHERE id = 2");
    exchange(a, b);
    sql(a, "UPDATE members SET deleted_at = NULL WHERE id = 3");
    sql(b, "UPDATE members SET deleted_at = NULL WHERE id = 1");
    exchange(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "members").map(([id]) => id)).toEqual([2, 3]);
      expect(conflicts(store)).toEqual([["unique", "members", 1, "UNIQUE"]]);
    }
  });

  test("CR20: a local transaction must satisfy them, and may name them in a conflict clause", () => {
    const a = open("a", [users, byEmail, members, byTeam]);
    sql(a, "INSERT INTO users VALUES (1, 'Ann@x', 'a')");
    expect(trySql(a, "INSERT INTO users VALUES (2, 'ann@X', 'b')")).toMatchObject({
      code: "SQLITE_CONSTRAINT_UNIQUE",
    });
    sql(
      a,
      "INSERT INTO users VALUES (2, 'ANN@x', 'b') ON CONFLICT (lower(email)) DO UPDATE SET note = excluded.note",
    );
    expect(rows(a, "users")).toEqual([[1, "Ann@x", "b"]]);
    sql(a, "INSERT INTO users (email) VALUES ('ANN@x') ON CONFLICT (lower(email)) DO NOTHING");
    expect(rows(a, "users")).toHaveLength(1);
    sql(a, "INSERT OR REPLACE INTO users VALUES (2, 'ANN@x', 'c')");
    expect(rows(a, "users")).toEqual([[2, "ANN@x", "c"]]);
    sql(a, "INSERT INTO members VALUES (1, 'red', NULL, 'one')");
    sql(
      a,
      "INSERT INTO members VALUES (2, 'red', NULL, 'two') ON CONFLICT (team) WHERE deleted_at IS NULL DO UPDATE SET doc = excluded.doc",
    );
    expect(rows(a, "members")).toEqual([[1, "red", null, "two"]]);
  });

  test("CR15: a row whose index entry SQLite cannot compute stands aside as refused, in any order", () => {
    const byDoc = "CREATE UNIQUE INDEX doc_id ON members (json_extract(doc, '$.id'))";
    const [a, b, plain] = [
      open("a", [members, byDoc]),
      open("b", [members, byDoc]),
      open("c", [members]),
    ];
    sql(a, `INSERT INTO members VALUES (1, 'red', NULL, '{"id":7}')`);
    sql(plain, `INSERT INTO members VALUES (2, 'blue', NULL, '{'), (3, 'blue', NULL, '{"id":7}')`);
    exchange(a, b, plain);
    for (const store of [a, b]) {
      expect(rows(store, "members").map(([id]) => id)).toEqual([1]);
      expect(conflicts(store)).toEqual([
        ["refused", "members", 2, "malformed JSON"],
        ["unique", "members", 3, "UNIQUE"],
      ]);
    }
    expect(rows(plain, "members")).toHaveLength(3);
    expect(fullState(plain)).toEqual(fullState(a));
    sql(plain, `UPDATE members SET doc = '{"id":8}' WHERE id = 2`);
    exchange(a, b, plain);
    expect(rows(b, "members").map(([id]) => id)).toEqual([1, 2]);
  });

  test.each([
    [byTeam, [1, 3]],
    [
      "CREATE UNIQUE INDEX i ON members (lower(team) COLLATE RTRIM DESC, deleted_at IS NULL)",
      [1, 3],
    ],
    ["CREATE UNIQUE INDEX i ON members ((1))", [1]],
  ])("BK30: %s comes to a table that breaks it, and goes again", (index, left) => {
    const a = open("a", [members]);
    sql(a, "INSERT INTO members (id, team) VALUES (1, 'red'), (2, 'red'), (3, 'blue')");
    const { hash } = a.summary();
    a.migrate(t0, [members, index]);
    expect(rows(a, "members").map(([id]) => id)).toEqual(left);
    expect(conflicts(a)).toHaveLength(3 - left.length);
    a.migrate(t0, [members, index, "CREATE UNIQUE INDEX doc ON members (doc)"]);
    expect(rows(a, "members").map(([id]) => id)).toEqual(left);
    a.migrate(t0, [members]);
    expect(rows(a, "members")).toHaveLength(3);
    expect(conflicts(a)).toEqual([]);
    expect(a.summary().hash).toBe(hash);
  });

  test("BK30: an index that rows break comes together with another default", () => {
    const table = "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT UNIQUE, b TEXT)";
    const a = open("a", [table]);
    sql(a, "INSERT INTO t VALUES (1, 'x', 'y'), (2, 'z', 'Y')");
    const other = table.replace("b TEXT", "b TEXT DEFAULT CURRENT_TIMESTAMP");
    a.migrate(t0, [other, "CREATE UNIQUE INDEX i ON t (lower(b))"]);
    expect(rows(a, "t")).toEqual([[1, "x", "y"]]);
    expect(conflicts(a)).toEqual([["unique", "t", 2, "UNIQUE"]]);
  });

  test("BK30: it takes no row from a table with a column named rowid", () => {
    const table = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, rowid INTEGER, _rowid_ TEXT)";
    const a = open("a", [table]);
    sql(a, "INSERT INTO t VALUES ('a', 70, 'x'), ('b', 2, 'X'), ('c', 2, 'y'), ('d', NULL, 'z')");
    a.migrate(t0, [table, "CREATE UNIQUE INDEX i ON t (lower(_rowid_))"]);
    expect(rows(a, "t").map(([id]) => id)).toEqual(["a", "c", "d"]);
    expect(conflicts(a)).toEqual([["unique", "t", "b", "UNIQUE"]]);
  });

  test("CR15: generated columns may be unique, and rank by the columns that they are computed from", () => {
    const table =
      "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT, b TEXT, mail TEXT AS (lower(a)), UNIQUE (mail, b))";
    const [a, b] = [open("a", [table]), open("b", [table])];
    sql(a, "INSERT INTO t VALUES ('1', 'X', 'y')");
    sql(b, "INSERT INTO t VALUES ('2', 'x', 'y'), ('3', 'x', NULL)");
    sql(a, "UPDATE t SET a = 'x'");
    exchange(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "t").map(([id]) => id)).toEqual(["2", "3"]);
      expect(conflicts(store)).toEqual([["unique", "t", "1", "UNIQUE"]]);
    }
  });

  test.each([
    ["lower(emial))", /no such column: emial$/],
    ["random())", /non-deterministic .* move this one to the query$/],
    ["(SELECT 1))", /subqueries prohibited .* store the value in a column/],
    ["email) WHERE note > date('now', '-1 day')", /use of date\(\) in an index: .* to the query$/],
    ["email) WHERE note > unixepoch()", /use of unixepoch\(\) in an index: /],
  ])("CR18: an index over (%s is refused where it stands, before any row comes", (rest, why) => {
    const index = `CREATE UNIQUE INDEX i ON users (${rest}`;
    for (const row of ["", "INSERT INTO users VALUES (1, 'Ann@x', 'a')"]) {
      const a = open("a", [users]);
      if (row !== "") sql(a, row);
      const migrate = () => a.migrate(t0, [users, index]);
      expect(migrate).toThrow(why);
      expect(migrate).toThrow(/^schema 2:1: index i: /);
      expect(rows(a, "users")).toHaveLength(row === "" ? 0 : 1);
    }
    open("b", [users, "CREATE UNIQUE INDEX i ON users (date(note, '-1 day'))"]);
  });

  /** Each step: on one of three nodes, a statement, or a delivery of everything from one to another. */
  const word = fc.constantFrom("x", "X", "y", "{", '{"id":1}', '{"id": 1, "x": 2}', null);
  const step = fc.oneof(
    fc.record({
      at: fc.nat(2),
      id: fc.nat(4),
      team: word,
      doc: word,
      kind: fc.constantFrom("put", "put", "team", "doc", "deleted_at", "id", "drop"),
    }),
    fc.record({ from: fc.nat(2), to: fc.nat(2) }),
  );
  const indexes = fc.subarray(
    [
      "CREATE UNIQUE INDEX i1 ON members (lower(team)) WHERE deleted_at IS NULL",
      "CREATE UNIQUE INDEX i2 ON members (json_extract(doc, '$.id'))",
      "CREATE UNIQUE INDEX i3 ON members (deleted_at, doc COLLATE NOCASE)",
      "CREATE UNIQUE INDEX i4 ON members (team)",
    ],
    { minLength: 1 },
  );

  test("CR12: any history and any delivery show the same rows and put the same aside", () => {
    fc.assert(
      fc.property(
        indexes,
        fc.array(step, { maxLength: 40 }),
        fc.infiniteStream(fc.nat(1000)),
        (given, steps, orders) => {
          const schema = [members, ...given];
          // One of them gets its indexes late.
          const stores = ["a", "b", "c"].map((letter) => {
            return open(letter, letter === "c" ? [members] : schema);
          });
          const all: Chunk[] = [];
          for (const one of steps) {
            if ("from" in one) {
              sync(stores[one.from] as SqliteStore, stores[one.to] as SqliteStore);
              continue;
            }
            const { at, id, team, doc, kind } = one;
            const statements: Record<string, [string, ...(string | number | null)[]]> = {
              put: ["INSERT OR REPLACE INTO members VALUES (?, ?, NULL, ?)", id, team, doc],
              team: ["UPDATE OR IGNORE members SET team = ? WHERE id = ?", team, id],
              doc: ["UPDATE OR REPLACE members SET doc = ? WHERE id = ?", doc, id],
              deleted_at: [
                "UPDATE OR IGNORE members SET deleted_at = iif(deleted_at IS NULL, 1, NULL) WHERE id = ?",
                id,
              ],
              id: ["UPDATE OR REPLACE members SET id = (id + 1) % 5 WHERE id = ?", id],
              drop: ["DELETE FROM members WHERE id = ?", id],
            };
            const statement = statements[kind] as [string, string];
            const outcome = trySql(stores[at] as SqliteStore, statement);
            if (outcome.type === "committed") all.push(...outcome.chunks);
          }
          const [a, b, c] = stores as [SqliteStore, SqliteStore, SqliteStore];
          c.migrate(t0, schema);
          exchange(a, b, c);
          const late = open("d", schema);
          const order = orders.take(all.length);
          const mixed = all.map((chunk) => ({ chunk, at: order.next().value ?? 0 }));
          for (const { chunk } of mixed.sort((x, y) => x.at - y.at)) late.receive(t0, [chunk], []);
          for (const store of [b, c, late]) {
            expect(fullState(store)).toEqual(fullState(a));
            expect(rows(store, "members")).toEqual(rows(a, "members"));
            expect(conflicts(store)).toEqual(conflicts(a));
          }
        },
      ),
      { numRuns: deep(11) },
    );
  });
});
