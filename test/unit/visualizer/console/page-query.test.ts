import { DatabaseSync } from "node:sqlite";
import { describe, expect, test } from "vitest";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Statement } from "../../../../visualizer/console/follow.ts";
import type { Filter } from "../../../../visualizer/console/tables/filters.ts";
import {
  countQuery,
  firstPage,
  pageQuery,
  pageSize,
  rowOf,
  type Selection,
} from "../../../../visualizer/console/tables/page-query.ts";
import { column, runOn, tableOf } from "./tables.ts";

const db = new DatabaseSync(":memory:");
db.exec(`CREATE TABLE "a""b" (shelf TEXT NOT NULL, n INTEGER NOT NULL, word TEXT COLLATE NOCASE, mixed, PRIMARY KEY (n, shelf));
  CREATE INDEX by_word ON "a""b" (word, n, shelf);
  WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 450)
  INSERT INTO "a""b" SELECT char(97 + i % 3), i / 3, '[null,"b","B","100%","a_c [Élodie?] Москва",null]' ->> (i % 6),
    CASE i % 5 WHEN 0 THEN NULL WHEN 1 THEN i % 7 WHEN 2 THEN i / 7 + 0.5 WHEN 3 THEN 'x' || (i % 4) ELSE x'00ff' END FROM s`);

const table = tableOf('a"b', [
  column("shelf", "TEXT", 2),
  column("n", "INTEGER", 1),
  column("word", "TEXT"),
  column("mixed", ""),
]);
const all: Selection = { search: "", filters: [], sort: null, descending: false };

const run = (statement: Statement): Value[][] => runOn(db, statement);

/** The keys of all pages, in the order in which they are read. */
function walk(selection: Selection, backward: boolean): string[] {
  const ids: string[] = [];
  const sorted = table.columns.findIndex(({ name }) => name === selection.sort);
  for (let after: Value[] | null = null; ; ) {
    const found = run(pageQuery(table, selection, { ...firstPage, backward, after }));
    const rows = found.slice(0, pageSize).map((values) => rowOf(table, values));
    ids.push(...rows.map(({ key }) => JSON.stringify(key)));
    const last = rows.at(-1);
    if (found.length <= pageSize || last === undefined) return ids;
    after = [...(sorted < 0 ? [] : [last.cells[sorted]?.value ?? null]), ...last.key];
  }
}

describe("pages of a table", () => {
  const orders = [null, "shelf", "n", "word", "mixed"].flatMap((sort) => [
    [sort, false] as const,
    [sort, true] as const,
  ]);
  test.each(orders)(
    "sorted by %s, descending %s, hold every row once in both directions",
    (sort, descending) => {
      const terms = [sort ?? "n", "n", "shelf"].map((name) => (descending ? `${name} DESC` : name));
      const expected = run([`SELECT n, shelf FROM "a""b" ORDER BY ${terms.join()}`, []]).map(
        (key) => JSON.stringify(key),
      );
      expect(walk({ ...all, sort, descending }, false)).toEqual(expected);
      expect(walk({ ...all, sort, descending }, true).reverse()).toEqual(expected);
    },
  );

  test.each(orders)(
    "sorted by %s, descending %s, know how many rows precede them",
    (sort, descending) => {
      const selection = { ...all, sort, descending };
      const found = run(pageQuery(table, selection, firstPage, { rows: 450, bytes: 400 }));
      const sorted = table.columns.findIndex(({ name }) => name === sort);
      for (const place of [0, 100, 200, 449]) {
        const { cells, key } = rowOf(table, found[place] ?? []);
        const after = [...(sorted < 0 ? [] : [cells[sorted]?.value ?? null]), ...key];
        expect(run(countQuery(table, selection, { ...firstPage, after }))).toEqual([[450, place]]);
      }
    },
  );

  test.each([
    [null, [70, "a"]],
    ["word", ["b", 70, "a"]],
    ["word", [null, 70, "a"]],
  ])("sorted by %s, the page after %j is found without a scan", (sort, after) => {
    for (const backward of [false, true]) {
      const [sql, parameters] = pageQuery(
        table,
        { ...all, sort },
        { ...firstPage, backward, after },
      );
      const steps = run([`EXPLAIN QUERY PLAN ${sql}`, parameters]).map((step) => step[3]);
      expect(steps).toContainEqual(expect.stringMatching(/^SEARCH t /));
      expect(steps).not.toContainEqual(expect.stringMatching(/^SCAN t\b/));
    }
  });

  test.each<[Filter, number]>([
    [["word", "contains", "%"], 75],
    [["word", "starts with", "_"], 0],
    [["word", "contains", "[éLODIE?] москва"], 75],
    [["word", "contains", "é*"], 0],
    [["word", "starts with", "é"], 0],
    [["word", "≠", "b"], 300],
    [["word", "is NULL", ""], 150],
    [["word", "=", "' OR 1 --"], 0],
    [["n", "≤", "9"], 29],
    [["mixed", "=", "x'00FF'"], 90],
  ])("the filter %j finds %i rows", (filter, rows) => {
    expect(run(countQuery(table, { ...all, filters: [filter] }))).toEqual([[rows, 0]]);
  });
});
