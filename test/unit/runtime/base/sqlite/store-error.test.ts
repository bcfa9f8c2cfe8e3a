import { describe, expect, test } from "vitest";
import { isAboutRow, storeError } from "../../../../../runtime/base/sqlite/store-error.ts";
import { rows, sql, storeMaker, t0, trySql } from "../../engine/store/stores.ts";

const error = (code: string) => Object.assign(new Error("why"), { code });

describe("an error of SQLite", () => {
  test.each([
    "SQLITE_CONSTRAINT_NOTNULL",
    "SQLITE_CONSTRAINT_DATATYPE",
    "SQLITE_CONSTRAINT_TRIGGER",
    "SQLITE_ERROR",
    "SQLITE_MISMATCH",
    "SQLITE_TOOBIG",
    // Of a virtual table that does not fit the rows that it is about.
    "SQLITE_CORRUPT_VTAB",
  ])("CR15: %s is about a row", (code) => {
    expect(isAboutRow(error(code))).toBe(true);
    expect(storeError("a.db", error(code))).toBeNull();
  });

  test.each([
    ["SQLITE_CORRUPT_INDEX", true],
    ["SQLITE_NOTADB", true],
    ["SQLITE_IOERR_WRITE", false],
    ["SQLITE_FULL", false],
    ["SQLITE_READONLY_DBMOVED", false],
    ["SQLITE_CANTOPEN", false],
    ["SQLITE_BUSY_SNAPSHOT", false],
    ["SQLITE_LOCKED", false],
    ["SQLITE_NOMEM", false],
  ])("BK33: %s is about the file or the machine", (code, damaged) => {
    expect(isAboutRow(error(code))).toBe(false);
    expect(storeError("a.db", error(code))).toMatchObject({ code, damaged });
  });
});

describe("an alarm of SQLite without damage", () => {
  const open = storeMaker();
  const malformed = { code: "SQLITE_CORRUPT" };

  test("BK33: fails only the statement: the file is checked before it is treated as damaged", () => {
    const store = open("a", ["CREATE TABLE t (k INTEGER PRIMARY KEY)"]);
    const failed = store.transact(t0, (transaction) => {
      transaction.run("INSERT INTO t VALUES (1)", []);
      throw Object.assign(new Error("database disk image is malformed"), malformed);
    });
    expect(failed).toMatchObject({
      type: "failed",
      error: expect.stringMatching(/because of a bug in SQLite/),
    });
    sql(store, "INSERT INTO t VALUES (2)");
    expect(rows(store, "t")).toEqual([[2]]);
  });

  test("BK33: an upsert for which SQLite 3.54.1 raises it does not stop the node", () => {
    const store = open("a", [
      `CREATE TABLE part (id REAL NOT NULL, id2 TEXT NOT NULL, a BLOB, b ANY AS (id + id) VIRTUAL,
         PRIMARY KEY (id, id2), UNIQUE (id2, b)) STRICT`,
    ]);
    sql(store, "INSERT INTO part (id, id2) VALUES (0.5, 'b')");
    trySql(
      store,
      "INSERT INTO part (id, id2) VALUES (0.5, 'c'), (0.5, 'b'), (-2.25, 'a') ON CONFLICT (id, id2) DO UPDATE SET id2 = excluded.id2",
    );
    sql(store, "INSERT INTO part (id, id2) VALUES (9, 'z')");
    expect(store.check()).toEqual([]);
  });
});
