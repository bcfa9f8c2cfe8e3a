/** INSERTs, and other writes of unique values, while rows stand aside that have their keys or values. */
import { describe, expect, test } from "vitest";
import type { Value } from "../../../../../../core/crdt/value.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { ask, fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

const person = "CREATE TABLE person (id TEXT PRIMARY KEY NOT NULL, mail TEXT, phone TEXT)";
const indexes = [
  ["a plain index", "CREATE UNIQUE INDEX mails ON person (mail)"],
  [
    "an index that is worked out",
    "CREATE UNIQUE INDEX mails ON person (lower(mail)) WHERE phone <> 'old'",
  ],
] as const;

describe("rows that stand aside, and an INSERT", () => {
  const open = storeMaker();

  /** a and c are shown, b and d stand aside. */
  function merged(...more: string[]): [SqliteStore, SqliteStore] {
    const schema = [person, ...more];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO person VALUES ('a', 'ann@x', '1'), ('c', 'cat@x', '3')");
    sql(b, "INSERT INTO person VALUES ('b', 'ann@x', '2'), ('d', 'cat@x', '4')");
    sync(b, a);
    sync(a, b);
    expect(aside(a)).toEqual(["b", "d"]);
    return [a, b];
  }

  const aside = (store: SqliteStore) =>
    ask(store, "SELECT id FROM patina_aside_person ORDER BY id").map(([id]) => id);
  const shown = (store: SqliteStore) => rows(store, "person").map(([id]) => id);

  /** Runs one statement; how many rows it changed, and what it answered. */
  function run(store: SqliteStore, statement: string, ...parameters: Value[]): unknown {
    let found: unknown = null;
    const outcome = store.transact(t0, (transaction) => {
      const changes = transaction.run(statement, parameters, (answer) => (found = answer.rows));
      found ??= changes;
    });
    return outcome.type === "failed" ? outcome : found;
  }

  function same(a: SqliteStore, b: SqliteStore): void {
    sync(a, b);
    expect(fullState(b)).toEqual(fullState(a));
    expect(rows(b, "person")).toEqual(rows(a, "person"));
    expect(aside(b)).toEqual(aside(a));
    expect([...a.check(), ...b.check()]).toEqual([]);
  }

  describe.each(indexes)("with %s", (_, index) => {
    test("CR27: are deleted when OR REPLACE takes their value, and the new row is stored", () => {
      const [a, b] = merged(index);
      const statement = "INSERT OR REPLACE INTO person VALUES ('new', 'ann@x', '9') RETURNING id";
      expect(run(a, statement)).toEqual([["new"]]);
      expect([shown(a), aside(a)]).toEqual([["c", "new"], ["d"]]);
      expect(run(a, "UPDATE OR REPLACE person SET mail = 'cat@x' WHERE id = 'new'")).toBe(1);
      expect([shown(a), aside(a)]).toEqual([["new"], []]);
      same(a, b);
    });

    test.each([
      ["DELETE FROM person WHERE id = 'a'", "INSERT INTO person VALUES ('new', 'ann@x', '9')"],
      [
        "UPDATE person SET mail = NULL WHERE id = 'a'",
        "INSERT INTO person VALUES ('new', 'ann@x', '9')",
      ],
      ["DELETE FROM person WHERE id = 'a'", "UPDATE person SET mail = 'ann@x' WHERE id = 'c'"],
      ["DELETE FROM person WHERE id = 'a'", "INSERT INTO person VALUES ('a', 'ann@x', '1')"],
    ])("CR27: keep their values within a transaction as after it: %s; %s", (first, second) => {
      const [a, b] = merged(index);
      expect(trySql(a, first, second)).toMatchObject({
        code: "SQLITE_CONSTRAINT_UNIQUE",
        error: expect.stringMatching(/^UNIQUE constraint failed: person\.mail/),
        hint: expect.stringContaining("patina_conflicts"),
      });
      expect([shown(a), aside(a)]).toEqual([
        ["a", "c"],
        ["b", "d"],
      ]);
      sql(
        a,
        first,
        second.replace("INSERT", "INSERT OR REPLACE").replace("UPDATE", "UPDATE OR REPLACE"),
      );
      expect([...shown(a), ...aside(a)]).not.toContain("b");
      same(a, b);
    });
  });

  test("CR27: keep a value that leaves a partial index", () => {
    const [a, b] = merged(indexes[1][1]);
    const first = "UPDATE person SET phone = 'old' WHERE id = 'a'";
    const second = "INSERT INTO person VALUES ('new', 'ANN@x', '9')";
    expect(trySql(a, first, second)).toMatchObject({ code: "SQLITE_CONSTRAINT_UNIQUE" });
    sql(a, first);
    expect([shown(a), aside(a)]).toEqual([["a", "b", "c"], ["d"]]);
    same(a, b);
  });

  test.each([
    ["INSERT INTO person (id, mail) VALUES ('d', 'dan@x') ON CONFLICT DO NOTHING", 0],
    [
      "INSERT INTO person (id, mail) VALUES ('d', 'dan@x') ON CONFLICT (id) DO NOTHING RETURNING id",
      [],
    ],
    ["INSERT OR IGNORE INTO person (id, mail) VALUES ('d', 'dan@x')", 0],
    [
      "INSERT OR IGNORE INTO person (id, mail) VALUES ('d', 'dan@x'), ('e', 'eve@x') RETURNING id",
      [["e"]],
    ],
  ])("CR27: are left alone by %s", (statement, answer) => {
    const [a, b] = merged(indexes[0][1]);
    expect(run(a, statement)).toEqual(answer);
    expect(ask(a, "SELECT * FROM patina_aside_person WHERE id = 'd'")).toEqual([
      ["d", "cat@x", "4"],
    ]);
    same(a, b);
  });

  test("CR27: are updated by DO UPDATE, and keep their other columns", () => {
    const [a, b] = merged(indexes[0][1]);
    const statement = `INSERT INTO person (id, mail) VALUES ('d', ?), ('a', 'al@x'), ('e', 'eve@x')
      ON CONFLICT (id) DO UPDATE SET mail = excluded.mail WHERE person.phone <> '9' RETURNING id, phone`;
    expect(run(a, statement, "dan@x")).toEqual(
      expect.arrayContaining([
        ["d", "4"],
        ["a", "1"],
        ["e", null],
      ]),
    );
    expect(rows(a, "person")).toEqual([
      ["a", "al@x", "1"],
      ["b", "ann@x", "2"],
      ["c", "cat@x", "3"],
      ["d", "dan@x", "4"],
      ["e", "eve@x", null],
    ]);
    same(a, b);
  });

  test("CR27: may get another key by DO UPDATE, and no row comes in their place", () => {
    const [a, b] = merged(indexes[0][1]);
    const statement =
      "INSERT INTO person (id) VALUES ('d') ON CONFLICT (id) DO UPDATE SET id = 'e'";
    expect(run(a, statement)).toBe(1);
    expect([shown(a), aside(a)]).toEqual([
      ["a", "c"],
      ["b", "e"],
    ]);
    same(a, b);
  });

  test.each(["", "(mail) "])("CR27: keep their values from DO NOTHING %s", (target) => {
    const [a, b] = merged(indexes[0][1]);
    const statement = `INSERT INTO person VALUES ('new', 'ann@x', '9') ON CONFLICT ${target}DO NOTHING`;
    sql(a, "DELETE FROM person WHERE id = 'a'", statement);
    expect([shown(a), aside(a)]).toEqual([["b", "c"], ["d"]]);
    same(a, b);
  });

  test("CR27: are replaced whole by OR REPLACE", () => {
    const [a, b] = merged(indexes[0][1]);
    expect(run(a, "REPLACE INTO person (id, mail) VALUES ('d', 'dan@x')")).toBe(1);
    expect(rows(a, "person").at(-1)).toEqual(["d", "dan@x", null]);
    same(a, b);
  });

  test.each([
    ["INSERT INTO person VALUES (?, ?, ?)"],
    ["INSERT INTO person VALUES (?, ?, ?) ON CONFLICT (mail) DO UPDATE SET phone = excluded.phone"],
    ["INSERT OR ROLLBACK INTO person VALUES (?, ?, ?)"],
  ])("CR27: keep their keys from %s", (statement) => {
    const [a, b] = merged(indexes[0][1]);
    expect(run(a, statement, "d", "dan@x", "9")).toMatchObject({
      code: "SQLITE_CONSTRAINT_PRIMARYKEY",
      error: "UNIQUE constraint failed: person.id",
      hint: expect.stringContaining("UPDATE"),
    });
    same(a, b);
  });

  test("CR27: are reached by operations that name their key", () => {
    const [a, b] = merged(
      indexes[0][1],
      "CREATE TABLE seen (id TEXT PRIMARY KEY NOT NULL)",
      "CREATE TRIGGER sees AFTER INSERT ON seen BEGIN INSERT OR REPLACE INTO person (id) VALUES (NEW.id); END",
    );
    const taken = a.commit(t0, [
      ["delete", "person", { id: "a" }],
      ["insert", "person", { id: "new", mail: "ann@x" }],
      ["insert", "seen", { id: "c" }],
    ]);
    expect(taken).toMatchObject({ code: "SQLITE_CONSTRAINT_UNIQUE" });
    expect(a.commit(t0, [["insert", "person", { id: "d", mail: "dan@x" }]])).toMatchObject({
      code: "SQLITE_CONSTRAINT_PRIMARYKEY",
    });
    a.commit(t0, [["upsert", "person", { id: "d", mail: "dan@x" }]]);
    expect(rows(a, "person").at(-1)).toEqual(["d", "dan@x", "4"]);
    same(a, b);
  });

  test("CR27: conflict with INSERTs in triggers according to their conflict clauses", () => {
    const [a, b] = merged(
      indexes[0][1],
      "CREATE TABLE seen (id TEXT PRIMARY KEY NOT NULL)",
      "CREATE TRIGGER sees AFTER INSERT ON seen BEGIN INSERT OR IGNORE INTO person (id) VALUES (NEW.id); END",
    );
    sql(a, "INSERT INTO seen VALUES ('d'), ('e')");
    expect([shown(a), aside(a)]).toEqual([
      ["a", "c", "e"],
      ["b", "d"],
    ]);
    expect(trySql(a, "INSERT INTO person (id) VALUES ('b')")).toMatchObject({ type: "failed" });
    same(a, b);
  });

  test("CR27: are deleted only when a trigger replaces them", () => {
    const [a, b] = merged(
      indexes[0][1],
      "CREATE TABLE seen (id TEXT PRIMARY KEY NOT NULL, mail TEXT)",
      "CREATE TRIGGER sees AFTER INSERT ON seen BEGIN INSERT OR REPLACE INTO person (id, mail) VALUES (NEW.id, NEW.mail); END",
      "CREATE TRIGGER moves AFTER DELETE ON seen BEGIN UPDATE person SET mail = NULL WHERE id = 'c'; UPDATE person SET mail = 'cat@x' WHERE id = OLD.id; END",
    );
    sql(a, "INSERT INTO seen VALUES ('new', 'ann@x')");
    expect([shown(a), aside(a)]).toEqual([["c", "new"], ["d"]]);
    expect(trySql(a, "DELETE FROM seen")).toMatchObject({ code: "SQLITE_CONSTRAINT_UNIQUE" });
    same(a, b);
  });

  test("CR27: are met under an INTEGER PRIMARY KEY, which may be left out", () => {
    const schema = [
      "CREATE TABLE item (id INTEGER PRIMARY KEY, code TEXT UNIQUE, n INT DEFAULT 7)",
    ];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO item VALUES (1, 'x', 1)");
    sql(b, "INSERT INTO item VALUES (2, 'x', 2)");
    sync(b, a);
    const upsert =
      "INSERT INTO item (id, code) VALUES (?, ?) ON CONFLICT (id) DO UPDATE SET code = excluded.code";
    expect(run(a, upsert, 2, "y")).toBe(1);
    expect(rows(a, "item")).toEqual([
      [1, "x", 1],
      [2, "y", 2],
    ]);
    expect(run(a, upsert, null, "z")).toBe(1);
    expect(rows(a, "item").map(([, code]) => code)).toEqual(["x", "y", "z"]);
    expect(a.check()).toEqual([]);
  });

  test("CR27: are met by an upsert that leaves the key out, also by the first that asks for one", () => {
    const schema = ["CREATE TABLE item (id INTEGER PRIMARY KEY, code TEXT UNIQUE)"];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO item VALUES (1, 'x')");
    sql(b, "INSERT INTO item VALUES (2, 'x')");
    sync(b, a);
    const upsert =
      "INSERT INTO item (code) VALUES ('y') ON CONFLICT (id) DO UPDATE SET code = excluded.code";
    expect(run(a, upsert)).toBe(1);
    expect(rows(a, "item").map(([, code]) => code)).toEqual(["x", "y"]);
    expect(a.check()).toEqual([]);
  });

  test("CR25: are named where a foreign key fails for them, and only there", () => {
    const [a, b] = merged(
      indexes[0][1],
      "CREATE TABLE pass (id INT PRIMARY KEY NOT NULL, person TEXT REFERENCES person, desk INT REFERENCES desk)",
      "CREATE TABLE desk (id INT PRIMARY KEY NOT NULL)",
    );
    sql(a, "INSERT INTO pass VALUES (1, 'a', NULL)");
    const hintOf = (...statement: [string, ...Value[]]) => {
      const outcome = trySql(a, statement);
      expect(outcome).toMatchObject({ error: "FOREIGN KEY constraint failed" });
      return (outcome as { hint?: string }).hint;
    };
    const isAside = expect.stringContaining("the referenced row stands aside");
    expect(hintOf("INSERT INTO pass VALUES (?, ?, ?)", 2, "b", null)).toEqual(isAside);
    expect(hintOf("INSERT INTO pass VALUES (2, 'b', NULL)")).toEqual(isAside);
    expect(hintOf("UPDATE pass SET person = 'b'")).toEqual(isAside);
    expect(hintOf("INSERT INTO pass VALUES (2, 'nobody', NULL)")).toBeUndefined();
    expect(hintOf("INSERT INTO pass VALUES (2, 'a', 7)")).toBeUndefined();
    expect(hintOf("DELETE FROM person WHERE id = 'a'")).toBeUndefined();
    same(a, b);
  });
});
