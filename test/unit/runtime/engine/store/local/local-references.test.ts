/** Rows of local tables that refer to replicated ones. */
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import { storeFiles } from "../files.ts";
import { rows, sql, storeMaker, sync } from "../stores.ts";

const schema = [
  "CREATE TABLE svc (id INTEGER PRIMARY KEY, n TEXT)",
  "CREATE TABLE note /* patina: local */ (rowid TEXT, svc INT REFERENCES svc ON DELETE CASCADE)",
  "CREATE TABLE mark /* patina: local */ (a TEXT, b INT REFERENCES svc, PRIMARY KEY (b, a)) WITHOUT ROWID",
];

describe("rows of local tables", () => {
  const open = storeMaker();
  const files = storeFiles(schema);

  test("CR15: are listed where a merge deletes what they refer to", () => {
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO svc VALUES (1, 'x'), (2, 'y')");
    sync(a, b);
    for (const store of [a, b]) sql(store, "INSERT INTO note VALUES ('mine', 1), ('mine', 2)");
    sql(b, "INSERT INTO mark VALUES ('it''s', 1)");
    expect(b.conflicts()).toEqual([]);
    sql(a, "DELETE FROM svc WHERE id = 1");
    sync(a, b);
    expect(rows(b, "svc")).toEqual([[2, "y"]]);
    expect(a.conflicts()).toEqual([]);
    const constraint = (column: string) => `(${column}) REFERENCES svc`;
    expect(b.conflicts()).toEqual([
      { kind: "foreign key", table: "mark", key: [1, "it's"], constraint: constraint("b") },
      { kind: "foreign key", table: "note", key: [1], constraint: constraint("svc") },
    ]);
    expect(b.conflictCount()).toBe(2);
    sql(b, "DELETE FROM note WHERE _rowid_ = 1", "DELETE FROM mark");
    expect(b.conflictCount()).toBe(0);
  });

  test("BK30: are listed in a file of an earlier program too", () => {
    files.open("a").close();
    const db = new Database(files.path("state.db"));
    db.exec(
      "DROP VIEW patina_conflicts; CREATE VIEW patina_conflicts (kind) AS SELECT why FROM patina_reason WHERE 0",
    );
    db.close();
    const view = "SELECT sql FROM sqlite_schema WHERE name = 'patina_conflicts'";
    files.open("b", { schema: null }).transact(0, (transaction) => {
      expect(transaction.all(view)[0]?.[0]).toContain('"note"');
    });
  });
});
