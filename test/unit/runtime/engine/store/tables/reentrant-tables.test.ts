import { describe, expect, test } from "vitest";
import { fullState, rows, sql, storeMaker, sync } from "../stores.ts";

describe("a row that is changed within its own change", () => {
  const open = storeMaker();

  test.each([
    ["CASCADE", [[2, 2]]],
    ["SET NULL", [[2, null]]],
    ["SET DEFAULT", [[2, 2]]],
  ] as const)("CR20: refers to itself and gets another key, ON UPDATE %s", (action, expected) => {
    const schema = [
      `CREATE TABLE t (k INTEGER PRIMARY KEY, p INT DEFAULT 2 REFERENCES t ON UPDATE ${action})`,
    ];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO t VALUES (1, 1)");
    sql(a, "UPDATE t SET k = 2 WHERE k = 1");
    sync(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "t")).toEqual(expected);
      expect(store.check()).toEqual([]);
    }
    expect(fullState(a)).toEqual(fullState(b));
  });

  test("CR20: is inserted again by a trigger of the rows that went with it", () => {
    const schema = [
      "CREATE TABLE whole (k TEXT NOT NULL PRIMARY KEY, n INT)",
      "CREATE TABLE part (k INTEGER PRIMARY KEY, whole TEXT REFERENCES whole ON DELETE CASCADE)",
      "CREATE TRIGGER part_gone AFTER DELETE ON part BEGIN INSERT INTO whole VALUES (OLD.whole, OLD.k); END",
    ];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO whole VALUES ('w', 0), ('x', 0)", "INSERT INTO part VALUES (7, 'w')");
    sql(a, "DELETE FROM whole");
    sync(a, b);
    for (const store of [a, b]) {
      expect(rows(store, "whole")).toEqual([["w", 7]]);
      expect(rows(store, "part")).toEqual([]);
      expect(store.check()).toEqual([]);
    }
  });
});
