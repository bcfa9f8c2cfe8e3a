/** Schemas that declare a table's columns in another order than the table has. */
import { afterEach, describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask, sql, sync, t0 } from "../../store/stores.ts";

const files = (...texts: string[]) => texts.map((text, i) => ({ name: `${i + 1}.sql`, text }));
const nodes: NodeStore[] = [];
function open(name: string, ...texts: string[]): NodeStore {
  const options = { path: ":memory:", actor: actorId(name.repeat(32)), schema: files(...texts) };
  nodes.push(new NodeStore(options, () => {}));
  return nodes.at(-1) as NodeStore;
}
afterEach(() => {
  for (const one of nodes.splice(0)) one.sqlite.close();
});
const refused = "must name its columns";

describe.each(["", "/* patina: local */"])("a table %s", (kind) => {
  const table = (columns: string) => `CREATE TABLE t ${kind} (k INT PRIMARY KEY, ${columns})`;
  const insert = ({ sqlite }: NodeStore, k = 1) =>
    sql(sqlite, `INSERT INTO t VALUES (${k}, 'b', 'c')`);

  test("SC26: all nodes refuse an INSERT without columns until the files have the table's order", () => {
    const [a, b, late] = [open("a", table("c")), open("b", table("c")), open("c")];
    a.changeSchema(files(table("b, c")));
    for (const other of [b, late]) sync(a.sqlite, other.sqlite);
    for (const node of [a, b, late]) expect(() => insert(node)).toThrow(refused);
    expect(a.planSchema(files(table("b, c"))).steps).toEqual([]);
    sql(a.sqlite, "INSERT INTO t (k, b, c) VALUES (1, 'b', 'c')");
    expect(ask(a.sqlite, "SELECT * FROM t")).toEqual([[1, "c", "b"]]);

    // ALTER TABLE edits the stored statements.
    a.changeSchema(files(...a.schema().statements, "CREATE INDEX i ON t (b)"));
    expect(() => insert(a, 2)).toThrow(refused);

    a.changeSchema(files(table("c, b"), "CREATE INDEX i ON t (b)"));
    sync(a.sqlite, b.sqlite);
    insert(b, 2);
    expect(ask(b.sqlite, "SELECT c FROM t WHERE k = 2")).toEqual([["b"]]);
    a.undoSchema();
    expect(() => insert(a, 3)).toThrow(refused);
  });

  test("SC26: exchanging two columns in the files is a change", () => {
    const a = open("a", table("c, b"));
    expect(a.planSchema(files(table("b, c"))).steps).toEqual(["changed: 1 table (t)"]);
    a.changeSchema(files(table("b, c")));
    expect(() => insert(a)).toThrow(refused);
  });

  test.each([
    ["c", "c, b"],
    ["c, b", "g AS (1), c, b"],
    ["x, b", "c /* patina: was x */, b"],
    ["c, x, b", "c, b"],
  ])("SC26: from (%s) to (%s) keeps the order", (from, to) => {
    const a = open("a", table(from));
    a.changeSchema(files(table(to)), { destructive: true });
    insert(a);
    expect(ask(a.sqlite, "SELECT c, b FROM t")).toEqual([["b", "c"]]);
  });

  const source = "CREATE TABLE s (k INT PRIMARY KEY)";
  const trigger = (list: string) =>
    `CREATE TRIGGER copies AFTER INSERT ON s BEGIN INSERT INTO t ${list} VALUES (NEW.k, 'b', 'c'); END`;

  test.each(["migrate", "changeSchema"] as const)("SC26: %s refuses such a trigger", (propose) => {
    const a = open("a", source, table("c"));
    expect(() => a[propose](files(source, table("b, c"), trigger("")))).toThrow(
      /^3\.sql:1: trigger copies: .* must name its columns/,
    );
    a[propose](files(source, table("b, c"), trigger("(k, b, c)")));
    sql(a.sqlite, "INSERT INTO s VALUES (1)");
    expect(ask(a.sqlite, "SELECT b, c FROM t")).toEqual([["b", "c"]]);
  });

  test("SC26: such a trigger fails if the node has it all the same", () => {
    const { sqlite } = open("a", source, table("c"));
    sqlite.migrate(t0, [source, table("b, c"), trigger("")]);
    expect(() => sql(sqlite, "INSERT INTO s VALUES (1)")).toThrow(refused);
    sqlite.migrate(t0, [source, table("c, b"), trigger("")]);
    sql(sqlite, "INSERT INTO s VALUES (1)");
    expect(ask(sqlite, "SELECT c, b FROM t")).toEqual([["b", "c"]]);
  });
});
