import { describe, expect, test } from "vitest";
import { opOfCanary } from "../../../../core/schema/canary.ts";
import {
  type Declared,
  schemaFromRows,
  type SchemaRow,
} from "../../../../core/schema/schema-rows.ts";
import { stepsIn } from "../../../../core/schema/schema-history.ts";
import { rowsOf, rowsToWrite } from "../../../../core/schema/schema-to-rows.ts";
import type { Value } from "../../../../core/crdt/value.ts";

const table = (name: string, columns: string): Declared => ({
  kind: "table",
  name,
  local: false,
  sql: `CREATE TABLE ${name} (k TEXT NOT NULL PRIMARY KEY${columns})`,
});

describe("a change of the cluster's schema", () => {
  const before = [table("kv", ", v TEXT"), table("old", "")];
  const rows = rowsOf(before, new Map());

  test("SC01: writes what differs and nothing else", () => {
    expect(rowsToWrite(rows, before, before)).toEqual([]);
    const ops = rowsToWrite(rows, before, [table("kv", ", v TEXT, n INTEGER")]);
    expect(ops).toEqual([
      [
        "insert",
        "patina_schema",
        {
          kind: "column",
          owner: "kv",
          id: "n",
          name: "n",
          sql: "INTEGER",
          place: { real: 3 },
          dropped: 0,
        },
      ],
      ["update", "patina_schema", { kind: "table", owner: "", id: "old" }, { dropped: 1 }],
    ]);
  });

  test("CN01: leaves canary tables alone, and rows of kinds that only a newer program knows", () => {
    const [, , said] = opOfCanary({ table: "kv", first: ["a"], upTo: "", after: null });
    const { kind, owner, id, name, sql } = said as Record<string, Value> & SchemaRow;
    const canary: SchemaRow = { kind, owner, id, name, sql, place: 0, gone: false };
    const others = [canary, { ...canary, kind: "of 2030" }];
    expect(rowsToWrite([...rows, ...others], before, before)).toEqual([]);
    expect(schemaFromRows([...rows, ...others])).toEqual(schemaFromRows(rows));
  });
});

test.each([
  '{"anew":[],"held":null}',
  '{"anew":[null],"held":{}}',
  '{"anew":[{"from":"a","to":"b"}],"held":{}}',
  '{"anew":[{"from":"a","to":"b","columns":[1]}],"held":{"x":"y"}}',
  '{"region":7,"from":[]}',
])("SC10: a peer's malformed record of a change reads as a plain one: %s", (sql) => {
  const row = {
    kind: "change",
    owner: "",
    id: "a/1",
    name: "",
    sql,
    place: 1,
    gone: false,
  } as const;
  expect(stepsIn([row])).toMatchObject([{ region: null, anew: [], from: null }]);
  expect(stepsIn([row])[0]?.held).toEqual({});
});
