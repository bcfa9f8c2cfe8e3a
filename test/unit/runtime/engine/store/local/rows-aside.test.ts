/** Local transactions and rows that stand aside: found, changed, deleted and cascaded over like any other. */
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import type { AnsweredRows } from "../../../../../../runtime/engine/store/local/answered-rows.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../files.ts";
import { ask, fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

const shows = [
  "CREATE TABLE show (id TEXT PRIMARY KEY NOT NULL)",
  `CREATE TABLE ticket (id TEXT PRIMARY KEY NOT NULL, show TEXT REFERENCES show ON DELETE CASCADE, seat INT,
     code TEXT COLLATE NOCASE, up TEXT AS (upper(code)), CHECK (seat < 100), UNIQUE (show, seat))`,
  "CREATE TABLE meal (id INTEGER PRIMARY KEY, ticket TEXT REFERENCES ticket ON DELETE CASCADE, dish TEXT UNIQUE)",
];

describe("a row that stands aside", () => {
  const open = storeMaker();
  const files = storeFiles(shows);

  /** Ann and Bob have bought one seat, and Bob's ticket stands aside. */
  function soldTwice(...more: string[]): [SqliteStore, SqliteStore] {
    const [a, b] = [open("a", [...shows, ...more]), open("b", [...shows, ...more])];
    sql(a, "INSERT INTO show VALUES ('x'), ('y')");
    sync(a, b);
    sql(a, "INSERT INTO ticket VALUES ('ann', 'x', 7, 'aa')");
    sql(
      b,
      "INSERT INTO ticket VALUES ('bob', 'x', 7, 'bb')",
      "INSERT INTO meal VALUES (1, 'bob', 'rice')",
    );
    sync(a, b);
    sync(b, a);
    expect(rows(a, "ticket").map(([id]) => id)).toEqual(["ann"]);
    expect(a.counts().aside).toBe(1);
    return [a, b];
  }

  function same(a: SqliteStore, b: SqliteStore): void {
    sync(a, b);
    expect(fullState(b)).toEqual(fullState(a));
    for (const table of ["show", "ticket", "meal"]) expect(rows(b, table)).toEqual(rows(a, table));
    expect(b.conflicts()).toEqual(a.conflicts());
    expect([...a.check(), ...b.check()]).toEqual([]);
  }

  test("CR25: is deleted by cascade with its parent, and so are its children", () => {
    const [a, b] = soldTwice();
    sql(a, "DELETE FROM show WHERE id = 'x'");
    expect([rows(a, "ticket"), rows(a, "meal"), a.conflicts()]).toEqual([[], [], []]);
    same(a, b);
  });

  test.each([
    ["its key", "id = 'bob'", ["ann"]],
    ["a value that another has too", "seat = 7", []],
    ["a value as its column compares it", "code = 'BB'", ["ann"]],
    ["a generated column", "ticket.up = 'BB'", ["ann"]],
    ["nothing", "1", []],
    ["the key of the row before it", "id = 'ann'", ["bob"]],
  ])("CR25: is deleted by %s, or comes forward", (_, where, left) => {
    const [a, b] = soldTwice();
    sql(b, `DELETE FROM ticket WHERE ${where}`);
    expect(rows(b, "ticket").map(([id]) => id)).toEqual(left);
    expect(b.counts().aside).toBe(0);
    same(b, a);
  });

  test("CR25: is in the table once its values are free, and keeps what others write to it meanwhile", () => {
    const [a, b] = soldTwice();
    sql(a, "UPDATE ticket SET seat = 8 WHERE id = 'bob'");
    sql(b, "UPDATE ticket SET code = 'new' WHERE id = 'bob'");
    expect(rows(a, "ticket").map(([id]) => id)).toEqual(["ann", "bob"]);
    sync(b, a);
    same(a, b);
    expect(rows(b, "ticket")).toEqual([
      ["ann", "x", 7, "aa"],
      ["bob", "x", 8, "new"],
    ]);
  });

  test("CR25: must satisfy constraints when it changes, and follows the OR clause", () => {
    const [a, b] = soldTwice();
    sql(a, "INSERT INTO ticket VALUES ('eve', 'x', 9, 'ee')");
    const failed = (statement: string) => trySql(a, statement);
    expect(failed("UPDATE ticket SET seat = 9 WHERE id = 'bob'")).toMatchObject({
      code: "SQLITE_CONSTRAINT_UNIQUE",
      error: "UNIQUE constraint failed: ticket.show, ticket.seat",
    });
    expect(failed("UPDATE ticket SET seat = 200 WHERE id = 'bob'")).toMatchObject({
      code: "SQLITE_CONSTRAINT_CHECK",
    });
    expect(failed("UPDATE ticket SET id = 'eve' WHERE id = 'bob'")).toMatchObject({
      code: "SQLITE_CONSTRAINT_PRIMARYKEY",
      error: "UNIQUE constraint failed: ticket.id",
    });
    expect(failed("UPDATE ticket SET id = 'bob' WHERE id = 'eve'")).toMatchObject({
      code: "SQLITE_CONSTRAINT_PRIMARYKEY",
    });
    sql(a, "UPDATE OR IGNORE ticket SET seat = 9 WHERE id = 'bob'");
    expect(a.conflicts()).toMatchObject([
      { kind: "foreign key" },
      { kind: "unique", key: ["bob"] },
    ]);
    sql(a, "UPDATE OR REPLACE ticket SET seat = 9 WHERE id = 'bob'");
    expect(rows(a, "ticket").map(([id]) => id)).toEqual(["ann", "bob"]);
    same(a, b);
  });

  test("CR25: is counted and answered by RETURNING, and comes back with a savepoint", () => {
    const [a] = soldTwice();
    const found: AnsweredRows[] = [];
    const counts: number[] = [];
    a.transact(t0, (transaction) => {
      transaction.run("SAVEPOINT s");
      counts.push(transaction.run("DELETE FROM ticket WHERE seat = 7"));
      transaction.run("ROLLBACK TO s");
      const statement = "UPDATE ticket SET code = ? WHERE seat = 7 RETURNING *";
      counts.push(transaction.run(statement, ["z"], (answer) => found.push(answer)));
    });
    expect(counts).toEqual([2, 2]);
    expect(found).toEqual([
      {
        columns: ["id", "show", "seat", "code", "up"],
        rows: [
          ["ann", "x", 7, "z", "Z"],
          ["bob", "x", 7, "z", "Z"],
        ],
      },
    ]);
    expect(a.check()).toEqual([]);
  });

  test.each(["RESTRICT", "NO ACTION"])("CR25: keeps what it refers to, ON DELETE %s", (action) => {
    const unique = "CREATE UNIQUE INDEX codes ON ticket (code)";
    const schema = [...shows.map((text) => text.replaceAll("CASCADE", action)), unique];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO show VALUES ('x'), ('y')");
    sync(a, b);
    sql(a, "INSERT INTO ticket VALUES ('ann', 'y', 7, 'same')");
    sql(b, "INSERT INTO ticket VALUES ('bob', 'x', 7, 'Same')");
    sql(b, "INSERT INTO meal VALUES (1, 'bob', 'rice')");
    sync(a, b);
    expect(rows(b, "ticket").map(([id]) => id)).toEqual(["ann"]);
    for (const statement of [
      "DELETE FROM show WHERE id = 'x'",
      "DELETE FROM ticket WHERE id = 'bob'",
    ]) {
      expect(trySql(b, statement)).toMatchObject({
        error: "FOREIGN KEY constraint failed",
        hint: expect.stringContaining("patina_conflicts"),
      });
    }
  });

  test("CR25: fires triggers, and is reached by what they do", () => {
    const [a, b] = soldTwice(
      "CREATE TABLE gone (what TEXT PRIMARY KEY NOT NULL, n INTEGER COUNTER NOT NULL DEFAULT 0)",
      "CREATE TRIGGER sold AFTER DELETE ON ticket WHEN OLD.seat > 0 BEGIN INSERT INTO gone VALUES (OLD.id, 1); END",
      "CREATE TRIGGER code AFTER UPDATE OF seat ON ticket BEGIN UPDATE ticket SET code = code || NEW.seat WHERE ticket.id = NEW.id; END",
      "CREATE TRIGGER no_dish AFTER UPDATE OF dish ON meal BEGIN DELETE FROM ticket WHERE id = OLD.ticket; END",
    );
    sql(a, "UPDATE ticket SET seat = 5");
    expect(rows(a, "ticket")).toEqual([["ann", "x", 5, "aa5"]]);
    expect(ask(a, "SELECT id, seat, code FROM patina_aside_ticket")).toEqual([["bob", 5, "bb5"]]);
    sql(a, "UPDATE meal SET dish = NULL");
    expect([a.counts().aside, rows(a, "gone"), rows(a, "meal")]).toEqual([0, [["bob", 1]], []]);
    same(a, b);
    expect(rows(b, "gone")).toEqual([["bob", 1]]);
  });

  test("CR25: is reached by operations that name its key", () => {
    const [a, b] = soldTwice();
    a.commit(t0, [["update", "ticket", { id: "bob" }, { seat: 8 }]]);
    expect(rows(a, "ticket").map(([id]) => id)).toEqual(["ann", "bob"]);
    same(a, b);
    const [c, d] = soldTwice();
    c.commit(t0, [["delete", "ticket", { id: "bob" }]]);
    expect([c.counts().aside, rows(c, "meal")]).toEqual([0, []]);
    same(c, d);
  });

  test("CR25: is reached in a file of an earlier program", () => {
    const other = open("b", shows);
    const first = files.open("a");
    sql(first, "INSERT INTO show VALUES ('x')");
    sql(first, "INSERT INTO ticket VALUES ('ann', 'x', 7, 'aa')");
    sync(first, other);
    first.close();
    const db = new Database(files.path("state.db"));
    db.exec(
      `DROP TABLE patina_aside_ticket;
       CREATE TABLE "patina_aside_ticket" ("id" TEXT, "show" TEXT, "seat" INTEGER, "code" TEXT, PRIMARY KEY ("id")) WITHOUT ROWID`,
    );
    db.close();
    const again = files.open("a");
    sql(other, "UPDATE ticket SET seat = 8", "INSERT INTO ticket VALUES ('bob', 'x', 7, 'bb')");
    sql(again, "INSERT INTO ticket VALUES ('eve', 'x', 8, 'ee')");
    sync(other, again);
    expect(again.counts().aside).toBe(1);
    sql(again, "DELETE FROM show");
    expect([ask(again, "SELECT * FROM patina_aside_ticket"), rows(again, "ticket")]).toEqual([
      [],
      [],
    ]);
    expect(again.check()).toEqual([]);
  });
});
