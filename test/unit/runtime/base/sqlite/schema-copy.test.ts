import { expect, test } from "vitest";
import { knownColumns, schemaCopy } from "../../../../../runtime/base/sqlite/schema-copy.ts";
import {
  columnNames,
  foreignKeysOf,
  rowidOf,
} from "../../../../../runtime/base/sqlite/table-info.ts";

const copy = schemaCopy([
  "CREATE TABLE seats (a, b, PRIMARY KEY (b, a)) WITHOUT ROWID",
  "CREATE TABLE tickets (x, y, RowId AS (x), FOREIGN KEY (x, y) REFERENCES seats ON DELETE CASCADE)",
  "CREATE VIEW trouble AS SELECT c.kind, s.*, l.id FROM patina_conflicts c, patina_aside_seats s, patina_left_out l",
  "CREATE VIEW actors AS SELECT * FROM patina_actor",
]);

test("a view has columns if it reads only the internal tables that are meant for users", () => {
  expect(columnNames(copy, "trouble")).toEqual(["kind", "a", "b", "id"]);
  expect(knownColumns(copy, "actors")).toEqual([]);
});

test("a generated column hides the rowid of the same name", () => {
  expect([rowidOf(copy, "tickets"), rowidOf(copy, "seats")]).toEqual(["_rowid_", null]);
});

test("a foreign key without a column list refers to the primary key, in its order", () => {
  expect(foreignKeysOf(copy, "tickets")).toMatchObject([
    { parent: "seats", from: ["x", "y"], to: ["b", "a"], onDelete: "CASCADE" },
  ]);
});
