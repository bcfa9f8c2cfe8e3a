import { expect, test } from "vitest";
import { type Address, address } from "../../../../core/base/ids.ts";
import { TableComparison } from "../../../../core/life-cycle/table-comparison.ts";

const [a, b] = [address("a:1"), address("b:1")];
const table = (type: string): string[] => [`CREATE TABLE t (k TEXT PRIMARY KEY, v ${type})`];
const complete = (...peers: Address[]) => ({ complete: peers, incomplete: [] });
const objection = "of a:1 (t.v: type TEXT here, INTEGER there)";

function comparing(own: readonly string[] | null = table("TEXT")) {
  const asked: string[] = [];
  const tables = new TableComparison({ own: () => own, ask: (peer) => void asked.push(peer) });
  return { tables, asked };
}

test("RD17: a node asks again each second, and one peer with its definition outweighs another", () => {
  const { tables, asked } = comparing();
  tables.meet(0, complete(a));
  expect(tables.look(10, complete(a, b))).toContain("it compares its tables");
  tables.heard(a, table("INTEGER"));
  expect(tables.look(20, complete(a, b))).toContain(objection);
  expect(asked).toEqual([a]);
  tables.look(1000, complete(a, b));
  expect(asked).toEqual([a, b, a]);
  tables.heard(b, table("VARCHAR(9)"));
  expect(tables.look(1010, complete(a, b))).toBeNull();
});

test.each([[[]], [["CREATE TABLE t (k TEXT PRIMARY KEY)"]]])(
  "RD17: a peer that lacks the column confirms nothing: %j",
  (statements) => {
    const { tables } = comparing();
    tables.meet(0, complete(a, b));
    tables.heard(b, statements);
    expect(tables.look(0, complete(a, b))).toContain("it compares its tables");
    tables.heard(a, table("INTEGER"));
    expect(tables.look(0, complete(a, b))).toContain(objection);
  },
);

test("RD17: an objection outlasts the peer, and no other new node outweighs it", () => {
  const { tables } = comparing();
  const alone = { complete: [], incomplete: [b] };
  tables.meet(0, alone);
  tables.heard(b, table("TEXT"));
  tables.meet(10, complete(a));
  tables.heard(a, table("INTEGER"));
  tables.heard(a, null);
  tables.meet(5000, alone);
  expect(tables.look(5000, alone)).toContain(objection);
});

test("RD17: a node goes on if no peer answers", () => {
  const { tables } = comparing();
  tables.meet(0, complete(a));
  tables.heard(a, null);
  expect(tables.look(0, complete(a))).toBeNull();
});

test.each([
  ["CREATE TABLE T (k TEXT PRIMARY KEY, v TEXT)", "t: name t here, T there"],
  ["CREATE TABLE t (k TEXT PRIMARY KEY, V TEXT)", "t.v: name v here, V there"],
])("RD17: a name in another letter case is a contradiction: %s", (theirs, why) => {
  const { tables } = comparing();
  tables.meet(0, complete(a));
  tables.heard(a, [theirs]);
  expect(tables.look(0, complete(a))).toContain(why);
});

test("RD17: a node without peers, or with a schema that fits no message, asks nobody", () => {
  const [alone, large] = [comparing(), comparing(null)];
  alone.tables.meet(0, complete());
  large.tables.meet(0, complete(a));
  expect([alone.tables.look(0, complete()), large.tables.look(0, complete(a))]).toEqual([
    null,
    null,
  ]);
  expect([...alone.asked, ...large.asked]).toEqual([]);
});
