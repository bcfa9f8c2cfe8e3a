/** A small search of each run; `npm run search:sql` looks for longer. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { PrepareCost } from "../../../../../runtime/engine/rights/prepare-cost.ts";
import { SqlInspector } from "../../../../../runtime/engine/rights/sql-inspector.ts";
import { NearCost, shapeOf, tooLongMs } from "../../../../search/sql/near-cost.ts";
import { shapedSchema } from "../../../../search/sql/sql-shapes.ts";

test("no statement blocks the main thread", () => {
  const cost = new NearCost();
  try {
    const shapes = Array.from({ length: 1500 }, (_, n) => shapeOf(`small ${n}`));
    const costs = shapes.map((sql) => cost.of(sql, tooLongMs));
    // A slow machine gets a higher limit, in proportion to the average cost.
    const meanMs = costs.reduce((sum, ms) => sum + Math.min(ms, tooLongMs), 0) / costs.length;
    const limitMs = Math.max(tooLongMs, 40 * meanMs);
    expect(shapes.filter((_, i) => (costs[i] ?? 0) >= limitMs)).toEqual([]);
  } finally {
    cost.close();
  }
});

test("a statement with many tables never counts as cheap, whatever separates its words", () => {
  const inspector = new SqlInspector(() => shapedSchema);
  const easy = new PrepareCost(inspector.definitions());
  const hidden =
    "/* ' */|-- '\n|\ufeff|\n\f|/*/ ' */|'',|\"'\",|`'`,|['],|$a('),|:a::b('),|#a('),|x'00',|1,|?1,|''''||''',";
  const piece = fc.constantFrom(...hidden.split("|").filter((text) => text !== ""));
  const between = fc.array(piece, { maxLength: 4 }).map((pieces) => pieces.join(""));
  const many = [
    "FROM b t0 JOIN b t1 JOIN b t2 JOIN b t3 JOIN b t4 JOIN b t5",
    "FROM b t0,b t1,b t2,b t3,b t4,b t5",
    'FROM "quads" t0, [quads] t1',
    "FROM b t0 JOIN b t1 ON 1,b t2,b t3,b t4,b t5",
    "FROM (SELECT 1 WHERE 1),b t1,b t2,b t3,b t4,b t5",
    "FROM b constructor,b t1,(b t2,b t3),b t4,b t5",
  ];
  let understood = 0;
  fc.assert(
    fc.property(between, between, fc.constantFrom(...many), (before, after, tables) => {
      const blank = after.replace(/[^\s\ufeff]/g, "") || " ";
      const sql = `SELECT ${before}1 ${after.replaceAll(",", "")}${tables.replaceAll(" ", blank)}`;
      const inspection = inspector.inspect(sql);
      // With a mark within, the words are one name.
      if (inspection.type !== "statement" || inspection.reads.length === 0) return;
      understood++;
      expect(easy.isCheap(sql), JSON.stringify(sql)).toBe(false);
    }),
    { numRuns: 1500 },
  );
  expect(understood).toBeGreaterThan(200);
});
