import { expect, test } from "vitest";
import { parseSchema } from "../../../../core/schema/parse-schema.ts";
import {
  describeDifference,
  schemaDifferences,
} from "../../../../core/schema/schema-difference.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { schemaHash } from "../../../../sim/host/schema-hash.ts";

function tables(...sql: string[]): readonly TableSchema[] {
  const parsed = parseSchema(sql);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.tables;
}

const base =
  "CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT DEFAULT 'x', n INTEGER NOT NULL DEFAULT 0)";

test.each([
  ["nothing", base, []],
  ["a type", base.replace("a TEXT", "a INTEGER"), ["! t.a: type TEXT here, INTEGER there"]],
  ["a type's name", base.replace("a TEXT", "a VARCHAR"), ["t.a: type TEXT here, VARCHAR there"]],
  ["a default", base.replace("'x'", "'it''s'"), ["! t.a: default 'x' here, 'it''s' there"]],
  ["a real default", base.replace("'x'", "0.5"), ["! t.a: default 'x' here, '0.5' there"]],
  ["no default", base.replace(" DEFAULT 'x'", ""), ["! t.a: default 'x' here, none there"]],
  ["NOT NULL", base.replace("NOT NULL ", ""), ["t.n: NOT NULL only here"]],
  ["a column", base.replace(", n", ", m TEXT, n"), ["t.m: column only there"]],
  ["STRICT", `${base} STRICT`, ["! t: STRICT only there"]],
  [
    "a constraint",
    base.replace(/\)$/, ", CHECK (n > 1))"),
    ["t: constraint none here, CHECK (n > 1) there"],
  ],
  [
    "a constraint that no reload adds",
    base.replace(/\)$/, ", UNIQUE (n))"),
    ["! t: constraint none here, UNIQUE (n) there"],
  ],
  [
    "a column with a constraint",
    base.replace(/\)$/, ", m TEXT REFERENCES t)"),
    ["t.m: column only there", "t: constraint none here, m REFERENCES t there"],
  ],
  [
    "a generated column",
    base.replace(/\)$/, ", m AS (n + 1))"),
    ["t: constraint none here, m AS (n + 1) there"],
  ],
  [
    "a table",
    "CREATE TABLE u (k TEXT NOT NULL PRIMARY KEY)",
    ["t: table only here", "u: table only there"],
  ],
  [
    "a key",
    base
      .replace("k INTEGER PRIMARY KEY", "k INTEGER NOT NULL")
      .replace(/\)$/, ", PRIMARY KEY (n, k))"),
    ["! t: primary key k here, n, k there"],
  ],
])("CR18: %s: the difference is named by table and column", (_what, other, expected) => {
  const found = schemaDifferences(tables(base), tables(other));
  const told = found.map((one) => `${one.lasting ? "! " : ""}${describeDifference(one)}`);
  expect(told.filter((line) => !line.includes("k: "))).toEqual(expected);
});

test("CR18: formatting and the order of tables and columns are ignored", () => {
  const one = ["CREATE TABLE a (k TEXT NOT NULL PRIMARY KEY, n, m, CHECK (n > 1))", base];
  const two = [base, "create table a (k TEXT NOT NULL PRIMARY KEY, m, n,\n  CHECK(n>1) )"];
  expect(schemaDifferences(tables(...one), tables(...two))).toEqual([]);
});

test("CR18: a different default expression is a difference that a reload resolves", () => {
  const table = (rest: string) => tables(`CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT${rest})`);
  const now = table(" DEFAULT  CURRENT_TIMESTAMP");
  const told = (other: string) =>
    schemaDifferences(now, table(other)).map((one) => [one.lasting, describeDifference(one)]);
  expect(told("")).toEqual([[false, "t.a: default CURRENT_TIMESTAMP here, none there"]]);
  expect(told(" DEFAULT (random())")).toEqual([
    [false, "t.a: default CURRENT_TIMESTAMP here, ( random ( ) ) there"],
  ]);
  expect(told(" DEFAULT 'x'")).toEqual([[true, "t.a: default CURRENT_TIMESTAMP here, 'x' there"]]);
  const prints = ["", " DEFAULT (random())", " DEFAULT ( random ( ) )", " DEFAULT NULL"].map(
    (rest) => schemaHash(table(rest)),
  );
  expect(prints[0]).toBe(prints[3]);
  expect(prints[1]).toBe(prints[2]);
  expect(prints[0]).not.toBe(prints[1]);
});
