/** An assignment is a write, also of the value that the node already shows. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { upsert } from "../../../../../../runtime/engine/catalog/statements.ts";
import { ask, fullState, sql, storeMaker, sync, t0 } from "../stores.ts";

const open = storeMaker();
const skip = "/* patina: skip unchanged */";
const columns = "a TEXT, b, u INTEGER UNIQUE";
const others = `
  CREATE TABLE orders (n INTEGER PRIMARY KEY, id, a, b);
  CREATE TRIGGER sets_a AFTER INSERT ON orders WHEN NEW.a IS NOT NULL BEGIN UPDATE t SET a = NEW.a WHERE id = NEW.id; END;
  CREATE TRIGGER sets_b AFTER INSERT ON orders WHEN NEW.b IS NOT NULL BEGIN UPDATE t SET b = NEW.b WHERE id = NEW.id; END;`;
const table = (comment = "") => `CREATE TABLE t ${comment} (id INTEGER PRIMARY KEY, ${columns})`;

const tables = {
  "an integer key": table(),
  "a key of another type": "CREATE TABLE t (id INT PRIMARY KEY, a TEXT, b, u INTEGER)",
  "no rowid": `CREATE TABLE t (id INT PRIMARY KEY, ${columns}) WITHOUT ROWID`,
  "STRICT and a counter": `CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT, b ANY, u INT UNIQUE,
    n INT /* patina: counter */ NOT NULL DEFAULT 0) STRICT`,
  "a trigger that may change the row again": `${table()};
    CREATE TRIGGER again BEFORE UPDATE ON t BEGIN DELETE FROM t WHERE 0; END`,
};

type Form = (column: string, value: string, id: number) => string[];
const forms: readonly Form[] = [
  (c, v, id) => [`UPDATE t SET ${c} = '${v}' WHERE id = ${id}`],
  (c, v, id) => [`UPDATE t SET (id, ${c}) = (id, '${v}') WHERE id = ${id}`],
  (c, v, id) => [`UPDATE t SET ${c} = o.v FROM (SELECT '${v}' AS v) AS o WHERE id = ${id}`],
  (c, v, id) => [
    `INSERT INTO t (id, ${c}) VALUES (${id}, '${v}') ON CONFLICT (id) DO UPDATE SET ${c} = excluded.${c}`,
  ],
  (c, v, id) => [`INSERT INTO orders (id, ${c}) VALUES (${id}, '${v}')`],
  (c, v, id) => ["other", v].map((one) => `UPDATE t SET ${c} = '${one}' WHERE id = ${id}`),
];

function syncAll(stores: readonly SqliteStore[]): void {
  for (const from of stores) for (const to of stores) if (from !== to) sync(from, to);
}

test.each(Object.entries(tables))(
  "CR19: with %s, each cell ends with the value that was last assigned to it",
  (_, definition) => {
    const stores = ["a", "b", "c"].map((name) => open(name, [definition, others]));
    // Row 1 has several generations. Where `u` is unique, rows 3 and 4 conflict, so that one stands aside.
    for (const [i, store] of stores.entries()) {
      sql(
        store,
        `INSERT INTO t (id, a, b, u) VALUES (1, 'on', 'on', 1), (${i + 2}, 'on', 'on', ${i === 0 ? 2 : 3})`,
      );
    }
    syncAll(stores);
    const last = new Map([1, 2, 3, 4].map((id) => [id, { a: "on", b: "on" }]));
    const aside = definition.includes("UNIQUE") ? "UNION SELECT id, a, b FROM patina_aside_t" : "";
    const step = fc.record({
      at: fc.constantFrom(...stores.keys()),
      from: fc.option(fc.constantFrom(...stores.keys()), { freq: 2 }),
      form: fc.constantFrom(...forms),
      column: fc.constantFrom("a", "b"),
      value: fc.constantFrom("on", "off"),
      id: fc.constantFrom(...last.keys()),
    });
    const property = fc.property(fc.array(step, { maxLength: 12, size: "max" }), (steps) => {
      for (const { at, from, form, column, value, id } of steps) {
        const store = stores[at] as SqliteStore;
        if (from !== null && from !== at) sync(stores[from] as SqliteStore, store);
        sql(store, ...form(column, value, id));
        Object.assign(last.get(id) as object, { [column]: value });
      }
      syncAll(stores);
      const wanted = Array.from(last, ([id, { a, b }]) => [id, a, b]);
      for (const store of stores)
        expect(ask(store, `SELECT id, a, b FROM t ${aside} ORDER BY id`)).toEqual(wanted);
    });
    fc.assert(property, { numRuns: 25 });
    for (const store of stores) {
      expect(fullState(store)).toEqual(fullState(stores[0] as SqliteStore));
      expect(store.check()).toEqual([]);
    }
  },
);

test("CR19: assigning the default of a MAX column that nobody has written beats a lower value", () => {
  const [a, b] = [open("a", []), open("b", [])];
  const change = (more: string, atMs: number) =>
    a.changeSchema(atMs, [{ name: "s.sql", text: `CREATE TABLE t (id INT PRIMARY KEY${more})` }]);
  change("", t0);
  sql(a, "INSERT INTO t VALUES (1)");
  change(", top INTEGER MAX DEFAULT 10", t0 + 1e6);
  sync(a, b);
  sql(a, "UPDATE t SET top = 10");
  sql(b, "UPDATE t SET top = 5");
  syncAll([a, b]);
  expect(ask(b, "SELECT top FROM t")).toEqual([[10]]);
  expect(sql(a, "UPDATE t SET top = 10")).toEqual([]);
});

test.each([table(), table("/* patina: whole rows */"), tables["a key of another type"]])(
  "CR26: in %s, listeners hear nothing of a row that only gets new timestamps",
  (definition) => {
    const [a, b] = [open("a", [definition]), open("b", [definition])];
    sql(a, "INSERT INTO t VALUES (1, 'on', 1, 1), (2, 'on', 2, 2)");
    sync(a, b);
    const heard: unknown[] = [];
    for (const store of [a, b])
      store.onChanges((changes) => heard.push(...changes.flatMap(({ keys }) => keys)));
    for (const set of ["a = 'on' WHERE id = 1", "a = a, b = b, u = u", "a = 'on', b = 2"]) {
      expect(sql(a, `UPDATE t SET ${set}`)).toHaveLength(1);
      sync(a, b);
    }
    expect(heard).toEqual([[1], [1]]);
  },
);

test("CR40: the comment in a statement holds for that statement, which writes what it changes", () => {
  const [a, b] = [open("a", [table()]), open("b", [table()])];
  sql(a, "INSERT INTO t VALUES (1, 'on', 1, 1)");
  sync(a, b);
  sql(b, "UPDATE t SET a = 'off'");
  expect(sql(a, `UPDATE t SET a = 'on' ${skip}`)).toEqual([]);
  const { sql: text, parameters } = upsert("t", "id", { id: 1, a: "on", b: 2 });
  a.transact(t0, (transaction) => transaction.run(text, parameters));
  syncAll([a, b]);
  expect(ask(a, "SELECT a, b FROM t")).toEqual([["off", 2]]);
  expect(sql(a, `UPDATE t SET b = 2 ${skip}`, "UPDATE t SET a = 'off'")).toHaveLength(1);
});

test("CR40: the comment of a table comes and goes with the cluster's schema, and stays through a rename", () => {
  const [a, b] = [open("a", [table()]), open("b", [table()])];
  sql(a, "INSERT INTO t VALUES (1, 'on', 1, 1)");
  const renamed = (comment: string) =>
    table(comment).replace("a TEXT", "c /* patina: was a */ TEXT");
  const versions = [table(skip), renamed(skip), renamed("")].map((text, i) => {
    a.changeSchema(t0 + i, [{ name: "s.sql", text }]);
    sync(a, b);
    return sql(b, "UPDATE t SET b = 1").length;
  });
  expect(versions).toEqual([0, 0, 1]);
});
