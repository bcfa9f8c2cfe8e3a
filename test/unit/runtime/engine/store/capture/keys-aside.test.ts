/** Statements that change primary keys while rows stand aside. */
import { describe, expect, test } from "vitest";
import type { Value } from "../../../../../../core/crdt/value.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { ask, fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

type Rows = readonly (readonly Value[])[];

const seats = [
  "CREATE TABLE seat (hall INT NOT NULL, row TEXT NOT NULL UNIQUE, note BLOB, PRIMARY KEY (hall, row))",
];
/** Whoever has written first stands in the table, all others aside. */
const single = [
  "CREATE TABLE item (id INT PRIMARY KEY NOT NULL, one INT AS (1) STORED)",
  "CREATE UNIQUE INDEX alone ON item (one)",
];

describe("a key that changes while rows stand aside", () => {
  const open = storeMaker();

  /** Each of the lists is written by a node of its own, the first one first. */
  function merged(schema: readonly string[], ...lists: string[][]): [SqliteStore, SqliteStore] {
    const stores = lists.map((_, i) => open("abcd".charAt(i), schema));
    const [a, b] = stores as [SqliteStore, SqliteStore];
    lists.forEach((list, i) => {
      const store = stores[i] as SqliteStore;
      for (const statement of list) sql(store, statement);
    });
    for (const store of stores.slice(1)) sync(store, a);
    sync(a, b);
    return [a, b];
  }

  function expectRows(a: SqliteStore, b: SqliteStore, table: string, there: Rows, aside: Rows) {
    expect(rows(a, table)).toEqual(there);
    expect(ask(a, `SELECT * FROM patina_aside_${table} ORDER BY 1, 2`)).toEqual(aside);
    sync(a, b);
    expect(fullState(b)).toEqual(fullState(a));
    expect([...a.check(), ...b.check()]).toEqual([]);
  }

  test("CR25: is that of a row of the table, and OR IGNORE leaves both", () => {
    const [a, b] = merged(
      seats,
      ["INSERT INTO seat VALUES (1, 'c', 'x'), (2, 'b', 1)"],
      ["INSERT INTO seat VALUES (2, 'c', 'y')"],
    );
    sql(a, "UPDATE OR IGNORE seat SET row = 'b' WHERE row >= 'c'");
    expectRows(
      a,
      b,
      "seat",
      [
        [1, "c", "x"],
        [2, "b", 1],
      ],
      [[2, "c", "y"]],
    );
  });

  test("CR25: is tried again and again by OR IGNORE", () => {
    const [a, b] = merged(single, ["INSERT INTO item VALUES (0)"], ["INSERT INTO item VALUES (2)"]);
    sql(a, "UPDATE OR IGNORE item SET id = 0 WHERE id = 2");
    expectRows(a, b, "item", [[0]], [[2, 1]]);
    sql(a, "UPDATE OR IGNORE item SET id = id + 0 WHERE id = 2");
    sql(a, "UPDATE OR IGNORE item SET id = 3 WHERE id = 2");
    expectRows(a, b, "item", [[0]], [[3, 1]]);
  });

  test("CR25: is not that of a row aside for one of the table, which OR IGNORE leaves where it is", () => {
    const [a, b] = merged(single, ["INSERT INTO item VALUES (0)"], ["INSERT INTO item VALUES (2)"]);
    const answers: unknown[] = [];
    const outcome = a.transact(t0, (transaction) => {
      const statement = "UPDATE OR IGNORE item SET id = 2 WHERE id = 0 RETURNING id";
      answers.push(transaction.run(statement, [], ({ rows }) => answers.push(rows)));
    });
    expect([outcome.type, answers]).toEqual(["committed", [[], 0]]);
    expectRows(a, b, "item", [[0]], [[2, 1]]);
    expect(trySql(a, "UPDATE item SET id = 2 WHERE id = 0")).toMatchObject({
      code: "SQLITE_CONSTRAINT_PRIMARYKEY",
      hint: expect.stringContaining("patina_conflicts"),
    });
    sql(a, "UPDATE OR REPLACE item SET id = 2 WHERE id = 0");
    expectRows(a, b, "item", [[2]], []);
  });

  test("CR25: leaves no trace of what OR IGNORE leaves as it is", () => {
    const [a, b] = merged(
      [
        "CREATE TABLE parent (id INT PRIMARY KEY NOT NULL, name TEXT UNIQUE)",
        "CREATE TABLE child (id INT PRIMARY KEY NOT NULL, parent INT REFERENCES parent ON UPDATE SET NULL ON DELETE CASCADE)",
        "CREATE TABLE log (id INT PRIMARY KEY NOT NULL)",
        "CREATE TRIGGER moves AFTER UPDATE OF id ON parent BEGIN INSERT INTO log VALUES (OLD.id); END",
      ],
      ["INSERT INTO parent VALUES (1, 'x')", "INSERT INTO parent VALUES (3, 'y')"],
      ["INSERT INTO parent VALUES (2, 'x')", "INSERT INTO child VALUES (7, 2)"],
    );
    sql(a, "UPDATE OR IGNORE parent SET id = 3 WHERE id <> 3");
    expect([rows(a, "child"), rows(a, "log")]).toEqual([[[7, 2]], []]);
    expectRows(
      a,
      b,
      "parent",
      [
        [1, "x"],
        [3, "y"],
      ],
      [[2, "x"]],
    );
    sql(a, "UPDATE OR IGNORE parent SET id = 4 WHERE id = 2");
    expect([rows(a, "child"), rows(a, "log")]).toEqual([[[7, null]], [[2]]]);
    expectRows(
      a,
      b,
      "parent",
      [
        [1, "x"],
        [3, "y"],
      ],
      [[4, "x"]],
    );
  });

  test("CR25: is taken by one row of several, and the others go or stay as OR says", () => {
    const lists = [0, 1, 2, 3].map((id) => [`INSERT INTO item VALUES (${id})`]);
    const [a, b] = merged(single, ...lists);
    sql(a, "UPDATE OR IGNORE item SET id = 9 WHERE id > 1");
    expectRows(
      a,
      b,
      "item",
      [[0]],
      [
        [1, 1],
        [3, 1],
        [9, 1],
      ],
    );
    sql(a, "UPDATE item SET id = id + 1");
    expectRows(
      a,
      b,
      "item",
      [[1]],
      [
        [2, 1],
        [4, 1],
        [10, 1],
      ],
    );
    sql(a, "UPDATE OR REPLACE item SET id = 4 WHERE id <> 2");
    // Who had the value first keeps it, and 4 has been written anew.
    expectRows(a, b, "item", [[2]], [[4, 1]]);
  });

  test("CR25: is of the class that the key's column gives it, and text of whole characters", () => {
    const [a, b] = merged(
      ["CREATE TABLE item (id BLOB PRIMARY KEY NOT NULL, one INT UNIQUE)"],
      ["INSERT INTO item VALUES (1, 1)"],
      ["INSERT INTO item VALUES (2, 1)"],
    );
    sql(a, "UPDATE item SET id = id + 0.0");
    expectRows(a, b, "item", [[1, 1]], [[2, 1]]);
    expect(trySql(a, "UPDATE item SET id = CAST(x'ff' AS TEXT) WHERE id = 2")).toMatchObject({
      type: "failed",
      error: expect.stringContaining("UTF-8"),
    });
    sql(a, "DELETE FROM item WHERE id = 1");
    expectRows(a, b, "item", [[2, 1]], []);
  });
});
