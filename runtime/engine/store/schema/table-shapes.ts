/** Tells cheaply which table definitions a schema change has altered, so that only those tables are inspected again. */
import { memoize } from "../../../../core/base/memoize.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { isWord } from "../../../../core/sql/quoting.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";

/** A table's *shape*: the SQL of the table and its UNIQUE indexes. Empty for a missing table, and for `patina_clock_*`. */
export type ShapeOf = (table: string) => string;

export function tableShapes(db: Db): ShapeOf {
  const select = db.prepare<[], [string, string]>(
    `SELECT lower(tbl_name), sql FROM main.sqlite_schema
      WHERE type = 'table' AND name NOT GLOB 'patina_clock_*' OR sql GLOB 'CREATE UNIQUE *'`,
  );
  const shapes = new Map<string, string>();
  for (const [table, sql] of select.raw().all())
    shapes.set(table, shapes.has(table) ? `${shapes.get(table)}\n;${sql}` : sql);
  return (table) => shapes.get(foldCase(table)) ?? "";
}

/** The case-folded names of the tables that a CREATE TABLE refers to. */
export const parentsIn = memoize((sql): readonly string[] => {
  const words = wordsOf(sql);
  return words.flatMap((token, i) =>
    "name" in token && isWord(words[i - 1], "REFERENCES") ? foldCase(token.name) : [],
  );
});
