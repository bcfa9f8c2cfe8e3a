import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { type Filter, filterText } from "../../../../visualizer/console/tables/filters.ts";
import {
  allRows,
  exportQuery,
  refusalOf,
} from "../../../../visualizer/console/tables/page-query.ts";
import { column, runOn, tableOf } from "./tables.ts";

const types = {
  day: "DATE",
  at: "DATETIME",
  clock: "TIME",
  price: "REAL",
  n: "INTEGER",
  flag: "BOOLEAN",
  data: "BLOB",
  loose: "",
};
const columns = Object.entries(types).map(([name, type]) => column(name, type));
const table = tableOf("t", [column("id", "INTEGER", 1), ...columns]);
const db = new DatabaseSync(":memory:");
db.exec(`CREATE TABLE t (id INTEGER PRIMARY KEY, ${columns.map(({ name, type }) => `${name} ${type}`).join()});
  CREATE INDEX t_at ON t (at);
  INSERT INTO t VALUES
    (1, '2024-01-01', '2024-01-30 23:59:59.9999',  '09:00',      1.0,   7,     1,    x'00ff', 7),
    (2, '2024-01-31', '2024-01-31 00:00:00',       '14:30:00',   1.5,   10,    0,    'abc',   '7'),
    (3, '2024-02-29', '2024-01-31T14:30:20.500Z',  '14:30:20.5', 2.0,   'n/a', NULL, NULL,    'it''s'),
    (4, '2024-12-31', '2024-02-01T01:00:00+02:00', '23:59:59',   'n/a', NULL,  NULL, NULL,    NULL),
    (5, 'long ago',   unixepoch('2024-01-31 12:00'),        NULL, NULL, NULL, NULL, NULL, NULL),
    (6, NULL,         unixepoch('2024-01-31 13:00') * 1000, NULL, NULL, NULL, NULL, NULL, NULL),
    (7, NULL,         julianday('2024-02-01 06:00'),        NULL, NULL, NULL, NULL, NULL, NULL)`);

const queryOf = (filter: Filter) =>
  exportQuery(table, { ...allRows, filters: [filter], sort: "id" });
const found = (filter: Filter) => runOn(db, queryOf(filter)).map(([id]) => id);

test.each<[...Filter, number[]]>([
  ["day", "≥", "2025", []],
  ["day", "<", "2025", [1, 2, 3, 4]],
  ["day", "=", "2024", [1, 2, 3, 4]],
  ["day", "≤", "2024-02", [1, 2, 3]],
  ["day", ">", "2024-01", [3, 4]],
  ["day", "≠", "2024-01", [3, 4, 5, 6, 7]],
  ["day", "≤", "9999", [1, 2, 3, 4]],
  ["day", "≥", "0000", [1, 2, 3, 4]],
  ["day", "=", "'long ago'", [5]],
  ["day", "≥", "'2025'", [5]],
  ["at", "=", " 2024-01-31 ", [2, 3, 4, 5, 6]],
  ["at", "≤", "2024-01-31", [1, 2, 3, 4, 5, 6]],
  ["at", ">", "2024-01-31", [7]],
  ["at", "<", "2024-01-31 12:30", [1, 2, 5]],
  ["at", "=", "2024-01-31 14:30", [3]],
  ["at", "=", "2024-01-31T09:30:20.5-05:00", [3]],
  ["at", "=", "2024-01-30 23:59:59.9999", [1]],
  ["at", "≥", "1706706000", [3, 4, 6, 7]],
  ["at", "=", "1706706000000", [6]],
  ["clock", "=", "14:30", [2, 3]],
  ["clock", "≥", "09:00:00", [1, 2, 3, 4]],
  ["clock", "<", "15:30+01:00", [1]],
  ["price", "<", "1.5", [1]],
  ["price", ">", "1", [2, 3]],
  ["n", "=", "007", [1]],
  ["n", "<", "99999999999999999999", [1, 2]],
  ["n", "=", "'n/a'", [3]],
  ["flag", "=", "false", [2]],
  ["loose", ">", "5", [1]],
  ["loose", "<", "1,5", []],
])("%s %s %s finds %j", (name, operator, text, ids) => {
  expect(found([name, operator, text])).toEqual(ids);
});

test.each([
  ["day", "12/01/2024"],
  ["day", "2024-02-30"],
  ["day", "2024-13"],
  ["day", "2024-1-5"],
  ["day", "20240131"],
  ["day", ""],
  ["at", "2024-01-31 25:00"],
  ["at", "yesterday"],
  ["clock", "9"],
  ["clock", "2:30 pm"],
  ["price", "1,5"],
  ["price", "$3"],
  ["n", "1 000"],
  ["n", ""],
  ["flag", "maybe"],
  ["data", "00ff"],
])("comparing %s with %j is refused, also in an export", (name, text) => {
  expect(refusalOf(table, [[name, ">", text]])).toMatch(`Compare ${name} with `);
  expect(() => queryOf([name, "=", text])).toThrow(RangeError);
});

test("a filter made from a stored value finds that value only", () => {
  for (const [id, ...values] of runOn(db, ["SELECT * FROM t", []]))
    for (const [i, value] of values.entries()) {
      const { name, type } = columns[i] ?? expect.fail();
      // A number in a column of times is entered as the time that it means.
      if (value === null || (name === "at" && typeof value === "number")) continue;
      expect(found([name, "=", filterText(value, type)]), name).toEqual([id]);
    }
});

test("a filter by date uses the column's index", () => {
  const [sql, parameters] = exportQuery(table, { ...allRows, filters: [["at", "=", "2024-01"]] });
  const steps = runOn(db, [`EXPLAIN QUERY PLAN ${sql}`, parameters]).map((step) => step[3]);
  expect(steps).not.toContainEqual(expect.stringMatching(/^SCAN/));
});
