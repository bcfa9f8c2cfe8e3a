/** The user's triggers, as existing schemas have them. */
import { describe, expect, test } from "vitest";
import { rows, sql, storeMaker, sync, t0 } from "../stores.ts";

const task =
  "CREATE TABLE task (id INTEGER PRIMARY KEY, title TEXT, touched INT NOT NULL DEFAULT 0)";

describe("triggers of the schema files", () => {
  const open = storeMaker();

  test.each([
    "AFTER UPDATE ON task BEGIN UPDATE task SET touched = touched + 1 WHERE id = new.id; END",
    "AFTER UPDATE OF title ON task FOR EACH ROW BEGIN UPDATE task SET touched = old.touched + 1 WHERE rowid = new.rowid; END",
    "AFTER UPDATE ON task WHEN old.touched = new.touched BEGIN UPDATE task SET touched = touched + 1 WHERE id = old.id; END",
    "AFTER UPDATE ON task BEGIN REPLACE INTO task VALUES (new.id, new.title, old.touched + 1); END",
  ])("CR20: keep the time of the last change: %s", (trigger) => {
    const schema = [task, `CREATE TRIGGER touch ${trigger}`];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO task (id, title) VALUES (1, 'draft'), (2, 'other')");
    sql(a, "UPDATE task SET title = 'final'");
    sql(a, "UPDATE task SET title = 'last' WHERE id = 2");
    sync(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "task")).toEqual([
        [1, "final", 1],
        [2, "last", 2],
      ]);
    }
  });

  test("BK30: a plain trigger does not fire recursively when a later one closes a cycle", () => {
    const log = "CREATE TABLE log (n INTEGER PRIMARY KEY, id INT)";
    const logs =
      "CREATE TRIGGER logs AFTER UPDATE ON task BEGIN INSERT INTO log (id) VALUES (new.id); END";
    const counts =
      "CREATE TRIGGER counts AFTER INSERT ON log BEGIN UPDATE task SET touched = touched + 1 WHERE id = new.id; END";
    const a = open("a", [task, log, logs]);
    sql(a, "INSERT INTO task (id) VALUES (1)", "UPDATE task SET title = 'x'");
    a.migrate(t0, [task, log, logs, counts]);
    sql(a, "UPDATE task SET title = 'y'");
    expect(rows(a, "task")).toEqual([[1, "y", 1]]);
    expect(rows(a, "log")).toHaveLength(2);
    a.migrate(t0, [task, log, logs]);
    sql(a, "UPDATE task SET title = 'z'");
    expect(rows(a, "task")).toEqual([[1, "z", 1]]);
  });
});
