import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { TableComparison } from "../../../../core/life-cycle/table-comparison.ts";

const [a, b] = [address("a:1"), address("b:1")];
const table = (type: string): string[] => [`CREATE TABLE t (k TEXT PRIMARY KEY, v ${type})`];

function comparing(own: readonly string[] | null = table("TEXT")) {
  const asked: string[] = [];
  const tables = new TableComparison({ own: () => own, ask: (peer) => void asked.push(peer) });
  return { tables, asked };
}

test("RD17: a node asks one peer each second until one agrees, so that one odd peer stops nobody", () => {
  const { tables, asked } = comparing();
  tables.begin(0, [a, b]);
  expect(tables.look(10, [a, b])).toContain("it compares its tables");
  tables.heard(a, table("INTEGER"));
  expect(tables.look(20, [a, b])).toContain("of a:1 (t.v: type TEXT here, INTEGER there)");
  expect(asked).toEqual([a]);
  tables.look(1000, [a, b]);
  expect(asked).toEqual([a, b]);
  tables.heard(b, table("VARCHAR(9)"));
  expect(tables.look(1010, [a, b])).toBeNull();
});

test("RD17: silence ends the wait for a first answer, but voids no objection", () => {
  const { tables } = comparing();
  tables.heard(a, null);
  expect(tables.look(0, [a, b])).toBeNull();
  tables.heard(b, table("INTEGER"));
  tables.heard(b, null);
  expect(tables.look(0, [a, b])).toContain("of b:1");
});

test("RD17: a node without peers, or with a schema that fits no message, asks nobody", () => {
  const [alone, large] = [comparing(), comparing(null)];
  large.tables.begin(0, [a]);
  expect([alone.tables.look(0, []), large.tables.look(0, [a])]).toEqual([null, null]);
  expect([...alone.asked, ...large.asked]).toEqual([]);
});
